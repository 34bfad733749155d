// The users of the cluster, and the rules of a namespace. Lists come from this broker's copy.
// broker/service/manage/table_edits.h describes the edits and their results.
#include "broker/http/cluster/users.h"

#include <stdlib.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/auth/known_users.h"
#include "broker/http/topics/manage_call.h"
#include "broker/service/manage/table_edits.h"

enum {
    PAGE_DEFAULT = 1000,
    PAGE_MAX = 10000,
    PAGE_BYTES = 1 << 20,  // A page ends with the entry that exceeds them.
    USER_BODY_BYTES_MAX = 16 << 10,
    AUDITED_NAMES_MAX = 5
};

// READING

static json_t *entry_value_json(const struct broker_entry *entry) {
    struct rt_why why = {{0}};
    json_t *value = NULL;
    return rt_json_parse(entry->text, &value, &why) ? NULL : value;
}

static json_t *user_json(struct admin_call *call, const struct broker_entry *entry) {
    const struct broker_user *user = entry->value;
    json_t *tags = json_array();
    for (size_t i = 0; i < user->tag_count; i++)
        json_array_append_new(tags, json_string(user->tags[i]));
    json_t *shown = json_pack("{so sb so sb}", "name", rt_json_text(entry->key), "superuser",
                              user->is_superuser, "tags", tags, "hasPassword", !!user->password_id);
    if (!user->password_id || !admin_query_is_true(call, "hashes", false) ||
        !admin_is_superuser(call))
        return shown;
    json_t *value = entry_value_json(entry);
    json_object_set_new(shown, "hash",
                        rt_json_text(broker_password_hash(json_object_get(value, "password"))));
    json_decref(value);
    return shown;
}

static json_t *rules_json(struct admin_call *call, const struct broker_entry *entry) {
    json_t *shown = json_pack("{so s[] s[] s[]}", "principal", rt_json_text(entry->key), "kafka",
                              "rabbitmq", "mosquitto");
    (void)call;
    json_object_update_new(shown, entry_value_json(entry));
    return shown;
}

static void table_error_refuse(struct admin_call *call, rt_err err) {
    if (err == RT_EUNREACHABLE) return admin_refuse(call, 503, "The broker is starting");
    admin_refuse(call, 500, "A record of users or rules is damaged; the broker's log names it");
}

// If `only` is not NULL, the page has at most the entry with that key.
static void page_reply(struct admin_call *call, enum broker_table_kind kind, const char *space,
                       const char *only) {
    const char *given = admin_query(call, "limit"), *after = admin_query(call, "after");
    const struct broker_table *table;
    const struct broker_entry *entry = NULL, *last = NULL;
    char *end = NULL;
    size_t bytes = 0, limit = given && *given ? strtoul(given, &end, 10) : PAGE_DEFAULT;
    if (!limit || limit > PAGE_MAX || (end && *end))
        return admin_refuse(call, 400, "The limit is a number from 1 to %d", PAGE_MAX);
    json_t *list = json_array();
    json_t *page = json_pack("{so}", kind == BROKER_TABLE_USERS ? "users" : "rules", list);
    rt_err err =
        broker_tables_get(broker_auth_tables(call->site->auth), kind, rt_bytes_of(space), &table);
    if (!err)
        err = only ? broker_table_find(table, rt_bytes_of(only), &entry)
                   : broker_table_next(table, rt_bytes_of(after ? after : ""), &entry);
    while (!err && json_array_size(list) < limit && bytes < PAGE_BYTES) {
        json_array_append_new(list,
                              (kind == BROKER_TABLE_USERS ? user_json : rules_json)(call, entry));
        bytes += entry->text.size;
        last = entry;
        err = only ? RT_ENOTFOUND : broker_table_next(table, last->key, &entry);
    }
    if (!err && last) json_object_set_new(page, "next", rt_json_text(last->key));
    if (!err || err == RT_ENOTFOUND) return admin_reply_json(call, page);
    json_decref(page);
    table_error_refuse(call, err);
}

static void list_users(struct admin_call *call) {
    page_reply(call, BROKER_TABLE_USERS, "", NULL);
}

// Checks that the client is a superuser or the user that the path names. Returns false after
// refusing the call.
static bool self_or_superuser_require(struct admin_call *call) {
    if (admin_is_superuser(call)) return true;
    if (call->role && strcmp(call->role, admin_param(call, "user")) == 0) return true;
    admin_deny(call, ADMIN_SUPERUSER);
    return false;
}

static void get_user(struct admin_call *call) {
    const struct broker_entry *entry;
    if (!self_or_superuser_require(call)) return;
    rt_err err =
        broker_tables_find(broker_auth_tables(call->site->auth), BROKER_TABLE_USERS,
                           RT_BYTES("", 0), rt_bytes_of(admin_param(call, "user")), &entry);
    if (err == RT_ENOTFOUND) return admin_refuse(call, 404, "The user does not exist");
    if (err) return table_error_refuse(call, err);
    admin_reply_json(call, user_json(call, entry));
}

static void on_namespace_read(struct admin_call *call, rt_err err) {
    const char *only = admin_query(call, "principal");
    if (admin_namespace_err(call, err)) return admin_finish_namespace(call, err);
    page_reply(call, BROKER_TABLE_RULES, admin_namespace(call), only && *only ? only : NULL);
}

static void list_rules(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}

// EDITING. The call's body has the edits.

// Sets the audit detail. It lists the first changed entries, the field names in their edits, and
// the rules added or removed.
static void audit_detail_set(struct admin_call *call, const json_t *results) {
    struct rt_buf text = {0};
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(results); i++) {
        const json_t *result = json_array_get(results, i);
        const char *word = json_string_value(json_object_get(result, "result")), *member;
        json_t *edit = json_array_get(call->body, i), *value;
        if (json_object_get(result, "reason") || strcmp(word, "unchanged") == 0) continue;
        if (++count > AUDITED_NAMES_MAX) continue;
        const json_t *key = json_object_get(edit, "name");
        rt_buf_print(&text, "%s%s %s", text.size ? "; " : "", word,
                     json_string_value(key ? key : json_object_get(edit, "principal")));
        json_object_foreach(edit, member, value) {
            if (strcmp(member, "superuser") == 0)
                rt_buf_print(&text, " superuser=%s", json_is_true(value) ? "true" : "false");
            else if (!strstr("name principal action", member))
                rt_buf_print(&text, " %s", member);
            if (!key && (strcmp(member, "add") == 0 || strcmp(member, "remove") == 0))
                rt_json_print(value, &text);
        }
    }
    if (count > AUDITED_NAMES_MAX) rt_buf_print(&text, "; %zu more", count - AUDITED_NAMES_MAX);
    call->audit_detail =
        count ? rt_arena_text(call->arena, rt_buf_bytes(&text)) : "nothing has changed";
    rt_buf_fini(&text);
}

static void on_edited(struct admin_call *call, const struct broker_manage_result *result) {
    if (admin_manage_has_failed(call, result)) return;
    audit_detail_set(call, result->value);
    admin_reply_json(call, json_incref(result->value));
}

static bool changes_credentials(const json_t *edit) {
    const char *action = json_string_value(json_object_get(edit, "action"));
    return json_object_get(edit, "password") || json_object_get(edit, "hash") ||
           json_object_get(edit, "scram") || (action && strcmp(action, "remove") == 0);
}

static void on_user_edited(struct admin_call *call, const struct broker_manage_result *result) {
    const char *reason;
    if (admin_manage_has_failed(call, result)) return;
    json_t *own = json_array_get(result->value, 0);
    enum broker_manage_error error = broker_edit_error(own, &reason);
    const json_t *edit = json_array_get(call->body, 0);
    const bool is_in_file = broker_known_user_is_in_file(broker_auth_known_users(call->site->auth),
                                                         rt_bytes_of(admin_param(call, "user")));
    if (is_in_file && error == BROKER_MANAGE_NOT_FOUND)
        reason = rt_arena_print(call->arena,
                                "%s among the stored users. The name is in basicAuthConf: edit "
                                "that file. Deleting a line leaves the grants of its name",
                                reason);
    if (is_in_file && !error && changes_credentials(edit))
        json_object_set_new(own, "warning",
                            json_string("The name is also in basicAuthConf. Until you delete its "
                                        "line, that line's password counts instead of the stored "
                                        "one, except in SCRAM logins"));
    if (error)
        return admin_refuse(
            call, error == BROKER_MANAGE_INVALID ? 400 : broker_manage_status(error), "%s", reason);
    audit_detail_set(call, result->value);
    admin_reply_json(call, json_incref(own));
}

static void edits_run(struct admin_call *call, enum broker_manage_action action,
                      admin_managed *next) {
    const char *dry = admin_query(call, "dryRun");
    bool is_dry_run = admin_query_is_true(call, "dryRun", false);
    if (dry && !is_dry_run && strcmp(dry, "false") != 0)
        return admin_refuse(call, 400, "dryRun is true or false");
    struct broker_manage_request *request = admin_manage_namespace(call, action);
    request->value = json_incref(call->body);
    request->is_dry_run = is_dry_run;
    request->is_permitted = action != BROKER_MANAGE_EDIT_USERS;
    admin_manage_run(request, next);
}

static void edit_users(struct admin_call *call) {
    if (admin_body_parse(call)) edits_run(call, BROKER_MANAGE_EDIT_USERS, on_edited);
}

static void edit_rules(struct admin_call *call) {
    if (admin_body_parse(call)) edits_run(call, BROKER_MANAGE_EDIT_RULES, on_edited);
}

static void single_user_edit(struct admin_call *call) {
    json_t *name = json_string(admin_param(call, "user"));
    if (!name) return admin_refuse(call, 400, "A user's name is UTF-8");
    json_object_set_new(call->body, "name", name);
    call->body = json_pack("[o]", call->body);
    edits_run(call, BROKER_MANAGE_EDIT_USERS, on_user_edited);
}

static void put_user(struct admin_call *call) {
    if (!self_or_superuser_require(call)) return;
    if (rt_http_body(call->http).size > USER_BODY_BYTES_MAX)
        return admin_refuse(call, 413, "The body is too large for a user");
    if (!admin_body_parse(call)) return;
    if (!json_is_object(call->body)) return admin_refuse(call, 400, "The body is a JSON object");
    single_user_edit(call);
}

static void delete_user(struct admin_call *call) {
    call->body = json_pack("{ss}", "action", "remove");
    single_user_edit(call);
}

#define USER_PATH "/admin/v2/users/:user"
#define RULES_PATH "/admin/v2/namespaces/:tenant/:namespace/rules"
static const struct admin_route routes[] = {
    {"GET", "/admin/v2/users", ADMIN_SUPERUSER, list_users,
     .help = "List ?limit= users ?after= a name; ?hashes=true shows their hashes"},
    {"POST", "/admin/v2/users", ADMIN_SUPERUSER, edit_users,
     .help = "Add, change and remove many users; ?dryRun=true"},
    {"GET", USER_PATH, ADMIN_KNOWN, get_user, .help = "Show a user, to itself or a superuser"},
    {"PUT", USER_PATH, ADMIN_KNOWN, put_user,
     .help = "Add or change a user as a superuser, or change the own password"},
    {"DELETE", USER_PATH, ADMIN_SUPERUSER, delete_user, .help = "Remove a user and its rules"},
    {"GET", RULES_PATH, ADMIN_GET_PERMISSION, list_rules,
     .help = "List the rules of ?limit= principals ?after= one, or of one ?principal="},
    {"POST", RULES_PATH, ADMIN_GRANT_PERMISSION, edit_rules,
     .help = "Add and remove rules; ?dryRun=true"},
};
const struct admin_table admin_users = ADMIN_TABLE(routes);
