// Reads and writes the files of `geminga init`.
#include <stdio.h>
#include <string.h>

#include "cli/init_plan.h"
#include "runtime/config/config.h"
#include "runtime/file.h"
#include "runtime/host.h"

enum { PUBLIC_FILE = 0644, PUBLIC_FOLDER = 0755, PRIVATE_FOLDER = 0700, PATH_SIZE = 4096 };

const char *init_path(struct init_plan *plan, const char *folder, const char *name) {
    return rt_arena_print(&plan->arena, "%s/%s", folder, name);
}

const char *init_path_absolute(struct init_plan *plan, const char *path) {
    char here[PATH_SIZE];
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') size--;
    path = rt_arena_text(&plan->arena, RT_BYTES(path, size));
    if (path[0] == '/') return path;
    if (!rt_host_working_dir(here, sizeof(here))) return NULL;
    if (strcmp(path, ".") == 0) return rt_arena_text(&plan->arena, rt_bytes_of(here));
    return init_path(plan, here, path);
}

static rt_err path_failure(struct init_plan *plan, const char *path, rt_err err) {
    return err ? rt_why_set(&plan->why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

rt_err init_file_read(struct init_plan *plan, const char *path, struct rt_bytes *text) {
    struct rt_buf read = {0};
    bool exists = false;
    *text = (struct rt_bytes){0};
    rt_err err = path_failure(plan, path, rt_path_exists_now(plan->machine, path, &exists));
    if (err || !exists) return err;
    err = rt_config_read_file(path, &read, &plan->why);
    if (!err) *text = RT_BYTES(rt_arena_text(&plan->arena, rt_buf_bytes(&read)), read.size);
    rt_buf_fini(&read);
    return err;
}

// Creates the temporary file anew, so that no process still has it open from a time with wider
// permissions.
static rt_err temp_file_write(struct init_plan *plan, const char *draft, struct rt_bytes text) {
    struct rt_file *file;
    RT_IGNORE(rt_path_remove_now(plan->machine, draft));  // an interrupted run may have left it
    rt_err err = rt_file_open_now(
        plan->machine, draft, RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_SECRET, &file, &plan->why);
    if (err) return err;
    err = rt_file_write_now(file, 0, text);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    return path_failure(plan, draft, err);
}

rt_err init_file_write(struct init_plan *plan, const char *path, enum init_access access,
                       struct rt_bytes text) {
    const char *draft = rt_arena_print(&plan->arena, "%s.new", path);
    const char *folder =
        rt_arena_print(&plan->arena, "%.*s/", (int)(strrchr(path, '/') - path), path);
    bool is_for_service = access == INIT_FOR_SERVERS && strcmp(plan->folder, INIT_SERVICE_DIR) == 0;
    rt_err err = temp_file_write(plan, draft, text);
    if (err) return rt_why_prefix(&plan->why, err, "%s cannot be written", path);
    if ((access == INIT_PUBLIC && !rt_host_mode_set(draft, PUBLIC_FILE)) ||
        (is_for_service && !rt_host_owner_set(draft, "geminga")))
        return rt_why_set(&plan->why, RT_EIO, "%s: %s", draft, rt_host_last_error());
    err = rt_path_rename_now(plan->machine, draft, path);
    return path_failure(plan, path, err ? err : rt_dir_sync_now(plan->machine, folder));
}

rt_err init_folder_ensure(struct init_plan *plan, const char *path, enum init_access access) {
    bool exists = false;
    rt_err err = path_failure(plan, path, rt_path_exists_now(plan->machine, path, &exists));
    if (!err) err = rt_dir_create_now(plan->machine, path, &plan->why);
    if (err || exists ||
        rt_host_mode_set(path, access == INIT_PUBLIC ? PUBLIC_FOLDER : PRIVATE_FOLDER))
        return err;
    return rt_why_set(&plan->why, RT_EIO, "%s: %s", path, rt_host_last_error());
}
