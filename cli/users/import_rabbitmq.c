// The users and permissions of a definitions.json. Only a broker knows the namespaces of the
// vhosts, so the broker's import of definitions does the work.
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/import.h"
#include "cli/users/users.h"

// Returns the import's path. With a non-default --namespace, the file's single vhost goes there.
static const char *import_request_path(struct users_import *import) {
    const struct users_import_flags *flags = import->flags;
    const char *last =
        strcmp(flags->space, "public/default") == 0
            ? "/definitions"
            : users_space_path(&import->session, &import->arena, flags->space, "definitions");
    if (!last) return NULL;
    return rt_arena_print(&import->arena,
                          "/admin/v3/amqp%s?strict-users=true&dry-run=%s&skip-invalid=%s",
                          strchr(last, '/'), flags->is_dry_run ? "true" : "false",
                          flags->skips_invalid ? "true" : "false");
}

bool users_import_rabbitmq(struct users_import *import) {
    const char *path = import_request_path(import);
    struct rt_bytes text;
    json_error_t error;
    if (!path || !users_import_read(import, import->source, &text)) return false;
    json_t *file = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, &error);
    json_t *part = json_pack("{s:O*, s:O*, s:O*}", "users", json_object_get(file, "users"),
                             "permissions", json_object_get(file, "permissions"),
                             "topic_permissions", json_object_get(file, "topic_permissions"));
    json_t *report = NULL;
    if (!file)
        pulsar_complain(import->session.command, "%s:%d: this is not JSON", import->source,
                        error.line);
    else if (!json_object_size(part))
        pulsar_complain(import->session.command, "%s has no users and no permissions",
                        import->source);
    else
        report = users_send(&import->session, "POST", path, json_incref(part));
    if (report) admin_amqp_report_print(report, import->flags->is_dry_run);
    import->is_finished = report != NULL;
    json_decref(report);
    json_decref(part);
    json_decref(file);
    return import->is_finished;
}
