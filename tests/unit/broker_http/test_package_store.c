// The folder of packages, on a real file system.
#include <criterion/criterion.h>
#include <stdlib.h>

#include "broker/http/functions/package_store.h"
#include "runtime/real/real.h"

Test(package_store, upload_cannot_commit_after_the_deletion_of_its_namespace) {
    char root[] = "/tmp/geminga-packages-XXXXXX";
    struct rt_machine *machine;
    struct rt_why why = {{0}};
    cr_assert_not_null(mkdtemp(root));
    cr_assert(!rt_real_open(&(struct rt_real_options){0}, &machine, &why), "%s", why.text);
    rt_real_start(machine);
    struct package_access late = {.machine = machine, .root = root, .broker = "b"};
    struct package_access deletion = late, namesake = late;
    late.path = "sink/t/n/p/1";
    deletion.path = "t/n";
    namesake.path = "sink/t/n/p/2";
    cr_assert(!package_upload_begin_now(&late) && !package_upload_prepare_now(&late));
    cr_assert(!package_owner_delete_now(&deletion));
    cr_assert(!package_upload_begin_now(&namesake) && !package_upload_prepare_now(&namesake));
    cr_expect_eq(package_upload_commit_now(&namesake), RT_OK);
    cr_expect_eq(package_upload_commit_now(&late), RT_ENOTFOUND);
    cr_expect_eq(package_metadata_read_now(&late), RT_ENOTFOUND);
    cr_expect(!package_release_now(&late) && !package_release_now(&namesake));
    package_access_fini(&late);
    package_access_fini(&deletion);
    package_access_fini(&namesake);
    cr_expect(!rt_path_remove_tree_now(machine, root));
    rt_real_close(machine);
}
