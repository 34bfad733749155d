// The source is read whole before the target is changed, and is never written to.
#include "cli/migrate/schemas.h"

#include <ctype.h>
#include <stdio.h>

#include "cli/admin/admin_session.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/arena.h"
#include "runtime/config/option_rows.h"

static const char command_name[] = "migrate schemas";

enum { TIMEOUT_S = 60, REFERENCE_DEPTH_MAX = 256 };

struct copy_config {
    struct admin_access from, to;
    bool keeps_importing;
};

#define AT(member) offsetof(struct copy_config, member)

static const struct rt_option options[] = {
    TEXT_OPTION("from", AT(from.url), "", "URL of the registry to copy, such as http://old:8081."),
    TEXT_OPTION("fromUser", AT(from.user), "", "User, or API key, at that registry."),
    TEXT_OPTION("fromPasswordFile", AT(from.password_file), "", "File with that user's password."),
    TEXT_OPTION("fromCaFile", AT(from.ca_file), "",
                "File with the CA certificates of that registry."),
    TEXT_OPTION("to", AT(to.url), "", "URL of Geminga's registry, such as http://broker:8081."),
    TEXT_OPTION("toUser", AT(to.user), "", "User at Geminga, who administers the namespace."),
    TEXT_OPTION("toPasswordFile", AT(to.password_file), "",
                "File with that user's password, or a token."),
    TEXT_OPTION("toCaFile", AT(to.ca_file), "", "File with the CA certificates of Geminga."),
    BOOL_OPTION(
        "keepImporting", AT(keeps_importing), "false",
        "Leave Geminga's registry in the mode IMPORT, because the other one is still in use."),
};
static const struct rt_option_table table = OPTION_TABLE("migrate schemas", options);

struct copy {
    struct admin_session session;
    struct rt_bytes root;  // the path of the session's URL
    json_t *answer;        // the last one
    json_t *versions;      // of the source, by path; each is removed when its turn has come
    json_t *levels;        // by the path of their config
    json_t *modes;         // of subjects that are not READWRITE, by the encoded subject
    json_t *subjects;      // a set of their encoded names
    json_t *deleted;       // paths of soft-deleted versions, in the order of their import
    struct rt_arena arena;
};

// REQUESTS

// Sends a request, and takes over `body`, which may be NULL. With `may_lack`, 404 is a success
// without an answer.
static bool registry_request_send(struct copy *self, const char *method, const char *path,
                                  json_t *body, bool may_lack) {
    struct admin_session *session = &self->session;
    struct rt_buf text = {0};
    if (body) rt_json_print(body, &text);
    json_decref(body);
    json_decref(self->answer);
    self->answer = NULL;
    const char *target = rt_arena_print(&self->arena, "%.*s/%s", (int)self->root.size,
                                        (const char *)self->root.data, path);
    const bool has_answered = admin_ask(session, method, target, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    if (!has_answered || (may_lack && session->status == 404)) return has_answered;
    if (!rt_json_parse(RT_BYTES(session->body, session->body_size), &self->answer, NULL) &&
        session->status == 200)
        return true;
    // Prints the message as JSON, since it is text from another server.
    rt_json_print(json_object_get(self->answer, "message"), &text);
    pulsar_complain(command_name, "%s: %s %s is answered with %d: %.*s", session->answer.server,
                    method, target, session->status, (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
    return false;
}

static const char *subject_encode(struct copy *self, const json_t *subject) {
    struct rt_buf text = {0};
    for (const char *at = json_is_string(subject) ? json_string_value(subject) : ""; *at; at++) {
        const unsigned char c = (unsigned char)*at;
        rt_buf_print(&text, isalnum(c) || strchr("-_.", c) ? "%c" : "%%%02X", c);
    }
    const char *encoded = rt_arena_text(&self->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return encoded;
}

static const char *version_path(struct copy *self, const json_t *subject, const json_t *number) {
    return rt_arena_print(&self->arena, "subjects/%s/versions/%d", subject_encode(self, subject),
                          (int)json_integer_value(number));
}

static int registry_session_run(struct copy *self, struct admin_access access,
                                bool (*run)(struct copy *self)) {
    char none[] = "";
    access.auth_plugin = access.auth_params = access.cert_file = access.key_file = none;
    access.verify_host = true;
    access.timeout_s = TIMEOUT_S;
    const int status = admin_session_open(&self->session, command_name, &access);
    if (status) return status;
    self->session.has_own_flags = true;
    const char *host = strstr(access.url, "://") + strlen("://");
    self->root = rt_bytes_of(host + strcspn(host, "/"));
    while (self->root.size && self->root.data[self->root.size - 1] == '/') self->root.size--;
    const bool has_succeeded = run(self);
    admin_session_close(&self->session);
    return has_succeeded ? CLI_OK : CLI_FAILED;
}

// READING

static bool compatibility_level_read(struct copy *self, const char *path) {
    if (!registry_request_send(self, "GET", path, NULL, true)) return false;
    json_t *level = json_object_get(self->answer, "compatibilityLevel");
    if (level) json_object_set(self->levels, path, level);
    return true;
}

static const char *mode_path(struct copy *self, const char *name) {
    return rt_arena_print(&self->arena, "mode/%s", name);
}

static bool mode_read(struct copy *self, const char *name) {
    if (!registry_request_send(self, "GET", mode_path(self, name), NULL, true)) return false;
    const char *mode = rt_json_text_of(self->answer, "mode");
    if (*mode && strcmp(mode, "READWRITE") != 0)
        json_object_set_new(self->modes, name, json_string(mode));
    return true;
}

static bool subject_read_topic(struct copy *self, const json_t *subject) {
    const char *name = subject_encode(self, subject);
    const char *list = rt_arena_print(&self->arena, "subjects/%s/versions", name);
    if (!registry_request_send(self, "GET", rt_arena_print(&self->arena, "%s?deleted=true", list),
                               NULL, false))
        return false;
    json_t *all = json_incref(self->answer);
    bool is_read = registry_request_send(self, "GET", list, NULL, true);
    json_t *live = json_incref(self->answer);
    for (size_t i = 0; is_read && i < json_array_size(all); i++) {
        const json_t *number = json_array_get(all, i);
        const char *path = version_path(self, subject, number);
        bool is_live = false;
        for (size_t k = 0; k < json_array_size(live); k++)
            is_live |= json_equal(number, json_array_get(live, k));
        is_read = registry_request_send(
            self, "GET", rt_arena_print(&self->arena, "%s?deleted=true", path), NULL, false);
        json_object_set_new(self->answer, "deleted", json_boolean(!is_live));
        json_object_set(self->versions, path, self->answer);
    }
    json_decref(all);
    json_decref(live);
    return is_read &&
           compatibility_level_read(self, rt_arena_print(&self->arena, "config/%s", name)) &&
           mode_read(self, name);
}

// Reads the next page of subjects, which follows those in `seen`.
static bool subjects_page_read(struct copy *self, json_t *seen) {
    const char *path =
        rt_arena_print(&self->arena, "subjects?deleted=true&offset=%zu", json_object_size(seen));
    if (!registry_request_send(self, "GET", path, NULL, false)) return false;
    json_t *subjects = json_incref(self->answer);
    bool is_read = json_is_array(subjects);
    if (!is_read) pulsar_complain(command_name, "--from is no schema registry");
    for (size_t i = 0; is_read && i < json_array_size(subjects); i++) {
        const json_t *subject = json_array_get(subjects, i);
        const char *name = subject_encode(self, subject);
        if (json_object_get(seen, name)) continue;
        json_object_set_new(seen, name, json_true());
        is_read = subject_read_topic(self, subject);
    }
    json_decref(subjects);
    return is_read;
}

// Reads pages until no new subject comes: some registries silently cut a long list, and others
// ignore the offset.
static bool source_read(struct copy *self) {
    json_t *seen = self->subjects;
    bool is_read = compatibility_level_read(self, "config");
    for (size_t count = SIZE_MAX; is_read && count != json_object_size(seen);) {
        count = json_object_size(seen);
        is_read = subjects_page_read(self, seen);
    }
    return is_read;
}

// WRITING

// Imports a version of a schema, after the versions that it references.
static bool version_import(struct copy *self, const char *path, unsigned depth) {
    json_t *version = json_object_get(self->versions, path);
    if (!version || depth > REFERENCE_DEPTH_MAX) return true;
    json_incref(version);
    json_object_del(self->versions, path);
    const json_t *references = json_object_get(version, "references");
    bool is_imported = true;
    for (size_t i = 0; is_imported && i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        is_imported = version_import(self,
                                     version_path(self, json_object_get(reference, "subject"),
                                                  json_object_get(reference, "version")),
                                     depth + 1);
    }
    if (json_is_true(json_object_get(version, "deleted")))
        json_array_append_new(self->deleted, json_string(path));
    const char *list =
        rt_arena_text(&self->arena, RT_BYTES(path, (size_t)(strrchr(path, '/') - path)));
    if (is_imported && !registry_request_send(self, "POST", list, json_incref(version), false)) {
        pulsar_complain(command_name, "%s is not copied", path);
        is_imported = false;
    }
    json_decref(version);
    return is_imported;
}

static bool mode_set(struct copy *self, const char *mode) {
    return registry_request_send(self, "PUT", "mode?force=true", json_pack("{s:s}", "mode", mode),
                                 false);
}

static bool target_write(struct copy *self) {
    const char *path;
    json_t *level, *unused;
    bool is_written = true;
    if (!mode_set(self, "IMPORT")) return false;
    // Deletes what an earlier run may have set: subject modes, which would block the import, and
    // compatibility levels that the source no longer has.
    json_object_foreach(self->subjects, path, unused) {
        const char *config = rt_arena_print(&self->arena, "config/%s", path);
        is_written = is_written &&
                     registry_request_send(self, "DELETE", mode_path(self, path), NULL, true) &&
                     (json_object_get(self->levels, config) ||
                      registry_request_send(self, "DELETE", config, NULL, true));
    }
    while (is_written && json_object_size(self->versions)) {
        path = json_object_iter_key(json_object_iter(self->versions));
        is_written = version_import(self, rt_arena_text(&self->arena, rt_bytes_of(path)), 0);
    }
    for (size_t i = json_array_size(self->deleted); is_written && i > 0; i--)
        is_written = registry_request_send(
            self, "DELETE", json_string_value(json_array_get(self->deleted, i - 1)), NULL, false);
    json_object_foreach(self->levels, path, level) {
        is_written =
            is_written && registry_request_send(self, "PUT", path,
                                                json_pack("{s:O}", "compatibility", level), false);
    }
    if (!is_written)
        pulsar_complain(command_name,
                        "the registry stays in the mode IMPORT, so that it gives no missing id to "
                        "another schema; the command can be repeated");
    return is_written;
}

static bool import_mode_leave(struct copy *self) {
    const char *name;
    json_t *mode;
    json_object_foreach(self->modes, name, mode) {
        const char *path = rt_arena_print(&self->arena, "%s?force=true", mode_path(self, name));
        if (!registry_request_send(self, "PUT", path, json_pack("{s:O}", "mode", mode), false))
            return false;
        printf("The subject %s keeps its mode %s.\n", name, rt_json_text_of(self->answer, "mode"));
    }
    return mode_set(self, "READWRITE");
}

static bool is_url(const char *text) {
    struct rt_bytes rest = rt_bytes_of(text);
    return (rt_bytes_strip(&rest, "http://") || rt_bytes_strip(&rest, "https://")) &&
           !strpbrk(text, ",@? \r\n");
}

static int run_schemas(const struct cli_call *call) {
    struct copy_config config = {0};
    int status = pulsar_config_load(call, command_name, &config, NULL, NULL);
    if (status) return status;
    struct copy self = {.versions = json_object(),
                        .levels = json_object(),
                        .modes = json_object(),
                        .subjects = json_object(),
                        .deleted = json_array()};
    if (!is_url(config.from.url) || !is_url(config.to.url)) {
        pulsar_complain(command_name, "--from and --to are each one URL, such as http://host:8081");
        status = CLI_USAGE;
    }
    if (!status) status = registry_session_run(&self, config.from, source_read);
    const size_t count = json_object_size(self.versions);
    if (!status) status = registry_session_run(&self, config.to, target_write);
    if (!status && !config.keeps_importing)
        status = registry_session_run(&self, config.to, import_mode_leave);
    if (!status)
        printf("Copied %zu versions with their ids, %zu of them soft-deleted. The mode is %s.\n",
               count, json_array_size(self.deleted),
               config.keeps_importing ? "IMPORT" : "READWRITE");
    json_decref(self.answer);
    json_decref(self.versions);
    json_decref(self.levels);
    json_decref(self.modes);
    json_decref(self.subjects);
    json_decref(self.deleted);
    rt_arena_fini(&self.arena);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_migrate_schemas = {
    .name = "schemas",
    .summary = "Copy a schema registry with Confluent's API into Geminga's, with its ids.",
    .usage = "--from URL --to URL [FLAGS]",
    .about =
        "Copies subjects, versions, references, soft deletions, compatibility levels and the\n"
        "modes of subjects. It only reads the other registry, and can be repeated. Geminga's\n"
        "registry is in the mode IMPORT meanwhile, and refuses an id that it has given to\n"
        "another schema.",
    .options = &table,
    .run = run_schemas,
};
