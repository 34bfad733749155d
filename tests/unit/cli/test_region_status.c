#include <criterion/criterion.h>
#include <string.h>

#include "broker/json.h"
#include "cli/region/status_view.h"

Test(region_status, a_refusal_is_shown_without_its_tag) {
    json_t *status = json_pack("{s[{sss[ss]}]}", "namespaces", "name", "a/b", "heldUp",
                               "t: west: geminga.claim: It waits", "u: west: It is full");
    struct rt_buf out = {0};
    region_status_print(status, &out);
    rt_buf_append(&out, RT_BYTES("", 1));
    const char *text = (const char *)out.data;
    cr_expect(strstr(text, "  a/b: t: west: It waits\n  a/b: u: west: It is full\n"), "%s", text);
    rt_buf_fini(&out);
    json_decref(status);
}
