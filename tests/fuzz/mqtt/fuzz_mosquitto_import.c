// The import of Mosquitto's files. The input has four files, separated by form feeds: the
// mosquitto.conf, and those whose paths end in "conf", "passwd" and anything else. The frame and
// the file system are imitated.
#include <assert.h>

#include "cli/shared/pulsar_run.h"
#include "cli/users/import.h"
#include "runtime/file.h"
#include "tests/fuzz/fuzz.h"

enum { FILES = 4 };
static struct rt_bytes files[FILES];

bool users_import_read(struct users_import *import, const char *path, struct rt_bytes *text) {
    const size_t index = path == import->source   ? 0
                         : strstr(path, ".conf")  ? 1
                         : strstr(path, "passwd") ? 2
                                                  : 3;
    *text = files[index];
    return !strstr(path, "unreadable");
}

void users_import_add_user(struct users_import *import, const char *what, json_t *edit) {
    (void)import, (void)what;
    assert(!edit || json_string_length(json_object_get(edit, "name")));
    json_decref(edit);
}

// Only limits of size are left for the server to refuse.
void users_import_add_rules(struct users_import *import, const char *what, const char *space,
                            json_t *edit) {
    (void)import, (void)what, (void)space;
    const json_t *lines = json_object_get(json_object_get(edit, "add"), "mosquitto");
    assert(json_is_array(lines));
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const json_t *topic = json_object_get(json_array_get(lines, i), "topic");
        assert(topic ? json_string_length(topic) > 0 : json_array_size(lines) == 1);
    }
    json_decref(edit);
}

void users_import_leave_out(struct users_import *import, const char *what, const char *format,
                            ...) {
    (void)import;
    assert(what && format);
}

void users_import_lose_denial(struct users_import *import, const char *principal) {
    (void)import;
    assert(principal);
}

void users_import_note(struct users_import *import, const char *format, ...) {
    (void)import, (void)format;
}

void pulsar_complain(const char *command, const char *format, ...) {
    (void)command, (void)format;
}

rt_err rt_path_exists_now(struct rt_machine *machine, const char *path, bool *exists) {
    (void)machine;
    *exists = path[0] != '/';
    return RT_OK;
}

rt_err rt_dir_list_now(struct rt_machine *machine, const char *path, struct rt_dir_listing *listing,
                       struct rt_why *why) {
    static struct rt_dir_entry entries[] = {{.name = "b.conf"}, {.name = "B.conf"}, {.name = "a"}};
    (void)machine;
    if (strstr(path, "unreadable")) return rt_why_set(why, RT_EACCESS, "unreadable");
    *listing = (struct rt_dir_listing){entries, sizeof(entries) / sizeof(entries[0])};
    return RT_OK;
}

void rt_dir_listing_fini(struct rt_dir_listing *listing) {
    (void)listing;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct users_import_flags flags = {.space = (char[]){"t/n"}};
    struct users_import import = {.flags = &flags, .source = "etc/mosquitto.conf"};
    struct rt_bytes rest = RT_BYTES(data, size);
    for (size_t i = 0; i < FILES; i++) {
        const uint8_t *end = rest.size ? memchr(rest.data, '\f', rest.size) : NULL;
        files[i] = RT_BYTES(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        rest = rt_bytes_skip(rest, files[i].size + 1);
    }
    (void)users_import_mosquitto(&import);
    rt_arena_fini(&import.arena);
    return 0;
}
