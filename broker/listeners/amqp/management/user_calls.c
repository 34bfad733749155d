// Lists and changes users, permissions and topic permissions.
#include "broker/listeners/amqp/management/listing.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "broker/listeners/amqp/management/users.h"
#include "broker/service/manage/table_edits.h"

enum { ENTRIES_A_STEP = 512 };

static const struct broker_tables *tables_of(const struct amqp_call *call) {
    return broker_service_tables(call->server->service);
}

static void unreadable_refuse(struct amqp_call *call) {
    amqp_call_refuse(call, 503, "the users or permissions cannot be read now");
}

static struct rt_bytes user_argument(const struct amqp_call *call) {
    return amqp_member_bytes(call->arguments, "user");
}

// WALKING THROUGH TABLES

struct walk {
    struct amqp_scope *scope;  // whose rules are read; NULL: the users are
    struct rt_bytes after;
    void (*visit)(struct amqp_call *call, const struct broker_entry *entry);
    json_t *rows, *topic_rows;  // Either may be NULL.
    const json_t *left_out;     // an object with names of users, or NULL
};

// The argument "user" limits the walk to one entry of each table.
static rt_err entry_next(struct amqp_call *call, const struct broker_entry **entry) {
    const struct walk *walk = call->state;
    const struct broker_table *table = NULL;
    const char *user = amqp_call_argument(call, "user");
    rt_err err =
        broker_tables_get(tables_of(call), walk->scope ? BROKER_TABLE_RULES : BROKER_TABLE_USERS,
                          rt_bytes_of(walk->scope ? walk->scope->space : ""), &table);
    if (err || !user) return err ? err : broker_table_next(table, walk->after, entry);
    if (walk->after.size) return RT_ENOTFOUND;
    if (walk->scope) user = rt_arena_print(&call->arena, BROKER_PRINCIPAL_PREFIX "%s", user);
    return broker_table_find(table, rt_bytes_of(user), entry);
}

static void walk_continue(struct amqp_call *call) {
    struct walk *walk = call->state;
    for (size_t i = 0; i < ENTRIES_A_STEP; i++) {
        const struct broker_entry *entry = NULL;
        rt_err err = entry_next(call, &entry);
        if (err && err != RT_ENOTFOUND) return unreadable_refuse(call);
        if (!err) walk->visit(call, entry);
        walk->after = err ? RT_BYTES_LITERAL("") : entry->key;
        if (err && (!walk->scope || !(walk->scope = amqp_scope_next(call, walk->scope)))) return;
    }
    walk->after = rt_arena_copy(&call->arena, walk->after);
    call->next = walk_continue;
}

static void walk_start(struct amqp_call *call, struct walk walk) {
    call->state = rt_arena_alloc(&call->arena, sizeof(walk));
    *(struct walk *)call->state = walk;
    walk_continue(call);
}

static void user_visit(struct amqp_call *call, const struct broker_entry *entry) {
    const struct walk *walk = call->state;
    const struct broker_user *user;
    const char *name = (const char *)entry->key.data;
    json_t *password = NULL;
    if (json_object_get(walk->left_out, name)) return;
    if (broker_user_find(tables_of(call), entry->key, &user, &password))
        return unreadable_refuse(call);
    json_t *tags = amqp_tags_json(user, user->is_superuser);
    json_array_append_new(walk->rows, amqp_user_json(entry->key, tags, password));
    json_decref(password);
}

static void rules_visit(struct amqp_call *call, const struct broker_entry *entry) {
    const struct walk *walk = call->state;
    const struct broker_rules *rules = entry->value;
    const struct broker_rule_list *list = &rules->of[BROKER_RULE_RABBITMQ];
    const struct rt_bytes user = rt_bytes_skip(entry->key, strlen(BROKER_PRINCIPAL_PREFIX));
    for (size_t i = 0; i < list->count; i++) {
        const struct broker_rabbitmq_permission *permission = &list->items[i].permission;
        json_t *rows = permission->is_of_topics ? walk->topic_rows : walk->rows;
        if (rows)
            json_array_append_new(rows, amqp_permission_json(permission, user, walk->scope->name));
    }
}

static void rules_walk(struct amqp_call *call, json_t *rows, json_t *topic_rows) {
    struct amqp_scope *first = amqp_scope_next(call, NULL);
    if (first)
        walk_start(call, (struct walk){first, .visit = rules_visit, .rows = rows,
                                       .topic_rows = topic_rows});
}

void amqp_step_export_users(struct amqp_call *call) {
    json_t *rows = json_object_get(call->answer, "users");
    if (rows && broker_principal_is_superuser(&call->principal))
        walk_start(call, (struct walk){.visit = user_visit, .rows = rows});
}

void amqp_step_export_permissions(struct amqp_call *call) {
    if (call->is_of_all_vhosts)
        rules_walk(call, json_object_get(call->answer, "permissions"),
                   json_object_get(call->answer, "topic_permissions"));
}

// EDITS

// Sets the status from the edit's result. Only removals have several results; for them a missing
// user is no error.
static void on_edit_done(struct amqp_scope *scope, const struct broker_manage_result *result) {
    struct amqp_call *call = scope->call;
    if (result->error)
        return amqp_call_refuse(call, broker_manage_status(result->error), "%s", result->why);
    for (size_t i = 0; i < json_array_size(result->value); i++) {
        const json_t *one = json_array_get(result->value, i);
        const char *reason;
        const enum broker_manage_error error = broker_edit_error(one, &reason);
        if (error == BROKER_MANAGE_NOT_FOUND && amqp_call_argument(call, "user"))
            amqp_call_refuse(call, 404, "Not Found");
        else if (error && error != BROKER_MANAGE_NOT_FOUND)
            amqp_call_refuse(call, 400, "%s", reason);
        else if (!call->reason && !scope->vhost && amqp_member_is(one, "result", "created"))
            call->status = 201;
    }
}

// USERS

static void superuser_check(struct amqp_call *call) {
    if (!broker_principal_is_superuser(&call->principal))
        amqp_call_refuse(call, 401,
                         "only a superuser may see and change users; the tag administrator does "
                         "not make one");
}

static void users_collect(struct amqp_call *call) {
    walk_start(call, (struct walk){.visit = user_visit, .rows = call->rows});
}

// Collects the users without any permission. On entry the rows are the permissions of all vhosts.
static void unpermitted_users_collect(struct amqp_call *call) {
    json_t *permitted = amqp_call_keep(call, json_object()), *row;
    size_t i;
    json_array_foreach(call->rows, i, row) {
        json_object_set(permitted, json_string_value(json_object_get(row, "user")), row);
    }
    call->rows = amqp_call_keep(call, json_array());
    walk_start(call, (struct walk){.visit = user_visit, .rows = call->rows, .left_out = permitted});
}

// Creates or updates a user. Superusers are shown with the tag administrator, so setting tags
// without it clears the superuser flag.
static void user_put(struct amqp_call *call) {
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    json_t *edit = amqp_user_edit(&members, user_argument(call));
    if (!edit) return amqp_call_refuse(call, 400, "%s", members.fault);
    const json_t *tags = json_object_get(edit, "tags");
    if (tags && !rt_json_has_text(tags, "administrator"))
        json_object_set_new(edit, "superuser", json_false());
    amqp_scope_manage_value(amqp_cluster_scope(call), BROKER_MANAGE_EDIT_USERS,
                            json_pack("[o]", edit), on_edit_done);
}

static void users_delete(struct amqp_call *call) {
    json_t *names = json_object_get(call->body, "users"), *edits = json_array();
    if (amqp_call_argument(call, "user"))
        names = amqp_call_keep(call, json_pack("[o]", rt_json_text(user_argument(call))));
    for (size_t i = 0; json_is_string(json_array_get(names, i)); i++)
        json_array_append_new(
            edits, json_pack("{s:O, s:s}", "name", json_array_get(names, i), "action", "remove"));
    if (json_is_array(names) && json_array_size(names) == json_array_size(edits))
        return amqp_scope_manage_value(amqp_cluster_scope(call), BROKER_MANAGE_EDIT_USERS,
                                       json_deep_copy(amqp_call_keep(call, edits)), on_edit_done);
    json_decref(edits);
    amqp_call_refuse(call, 400, "'users' must be a list of names");
}

// Whether a user without a tag may use the API depends on its grants.
static void untagged_caller_check(struct amqp_call *call) {
    if (amqp_call_lacks_tags(call)) amqp_step_open_vhosts(call);
}

static void whoami_answer(struct amqp_call *call) {
    const struct broker_user *user = NULL;
    if (broker_user_find(tables_of(call), rt_bytes_of(call->user), &user, NULL)) user = NULL;
    json_t *tags = amqp_tags_json(user, broker_principal_is_superuser(&call->principal));
    if (!json_array_size(tags)) json_array_append_new(tags, json_string("management"));
    call->answer =
        json_pack("{s:o, s:o}", "name", rt_json_text(rt_bytes_of(call->user)), "tags", tags);
}

// PERMISSIONS. The flag "topics" selects topic permissions.

static void permissions_collect(struct amqp_call *call) {
    const bool is_of_topics = amqp_call_flag(call, "topics");
    if (!amqp_scope_next(call, NULL) && !broker_principal_is_superuser(&call->principal))
        return amqp_call_refuse(call, 401, "user '%s' administers no vhost", call->user);
    rules_walk(call, is_of_topics ? NULL : call->rows, is_of_topics ? call->rows : NULL);
}

static void permission_put(struct amqp_call *call) {
    struct amqp_members members = {.object = call->body, .arena = &call->arena};
    const struct broker_rabbitmq_permission permission =
        amqp_permission_read(&members, amqp_call_flag(call, "topics"));
    json_t *edit = amqp_permission_edit(&members, user_argument(call), "add", permission);
    if (!edit) return amqp_call_refuse(call, 400, "%s", members.fault);
    if (!json_array_size(call->rows)) call->status = 201;
    amqp_scope_manage_value(call->scopes, BROKER_MANAGE_EDIT_RULES, json_pack("[o]", edit),
                            on_edit_done);
}

static void permissions_delete(struct amqp_call *call) {
    const json_t *exchange = json_object_get(call->arguments, "exchange");
    json_t *edits = json_array(), *row;
    size_t i;
    json_array_foreach(call->rows, i, row) {
        struct amqp_members members = {.object = row, .arena = &call->arena};
        if (exchange && !json_equal(exchange, json_object_get(row, "exchange"))) continue;
        const struct broker_rabbitmq_permission permission =
            amqp_permission_read(&members, amqp_call_flag(call, "topics"));
        json_array_append_new(
            edits, amqp_permission_edit(&members, user_argument(call), "remove", permission));
    }
    if (json_array_size(edits))
        return amqp_scope_manage_value(call->scopes, BROKER_MANAGE_EDIT_RULES, edits, on_edit_done);
    json_decref(edits);
    amqp_call_refuse(call, 404, "Not Found");
}

// A user has one permission in a vhost, but a list of topic permissions.
static void permission_answer(struct amqp_call *call) {
    if (!amqp_call_flag(call, "topics") || !json_array_size(call->rows))
        return amqp_step_answer_row(call);
    call->answer = json_deep_copy(call->rows);
}

const struct amqp_operation amqp_list_users = {
    .steps = {superuser_check, users_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_list_idle_users = {
    .steps = {superuser_check, amqp_step_open_vhosts, permissions_collect,
              unpermitted_users_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_show_user = {
    .steps = {superuser_check, users_collect, amqp_step_answer_row}};
const struct amqp_operation amqp_put_user = {
    .steps = {superuser_check, amqp_step_parse_body, user_put}};
const struct amqp_operation amqp_delete_users = {
    .steps = {superuser_check, amqp_step_parse_body, users_delete}};
const struct amqp_operation amqp_show_caller = {.steps = {untagged_caller_check, whoami_answer}};

const struct amqp_operation amqp_list_permissions = {
    AMQP_RIGHT_ADMINISTER,
    {amqp_step_open_vhosts, permissions_collect, amqp_step_filter_rows, amqp_step_answer_rows}};
const struct amqp_operation amqp_show_permission = {
    AMQP_RIGHT_ADMINISTER, {amqp_step_open_vhosts, permissions_collect, permission_answer}};
const struct amqp_operation amqp_put_permission = {
    AMQP_RIGHT_ADMINISTER,
    {amqp_step_open_vhosts, amqp_step_parse_body, permissions_collect, permission_put}};
const struct amqp_operation amqp_delete_permissions = {
    AMQP_RIGHT_ADMINISTER, {amqp_step_open_vhosts, permissions_collect, permissions_delete}};
