// Edits of users, rules and quotas. table_edits.h describes them.
#include "broker/service/manage/table_edits.h"

#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/auth/removals.h"
#include "broker/auth/rules/rules.h"
#include "broker/service/manage/edit_job.h"
#include "broker/service/manage/operations.h"
#include "runtime/text/comma_list.h"

enum { OWN_PASSWORDS_MAX = 8 };  // that roles which are no superusers change at a time

static json_t *edit_at(const struct edit_job *self, size_t item) {
    return json_array_get(self->job.request->value, item);
}

struct broker_tables *broker_service_tables(const struct broker_service *service) {
    return broker_auth_tables(service->auth);
}

// RESULTS

static const struct {
    const char *word;
    rt_err err;
    enum broker_manage_error error;
} failures[] = {{"exists", RT_EEXIST, BROKER_MANAGE_EXISTS},
                {"missing", RT_ENOTFOUND, BROKER_MANAGE_NOT_FOUND},
                {"full", RT_ETOOBIG, BROKER_MANAGE_LIMIT},
                {"invalid", RT_EINVAL, BROKER_MANAGE_INVALID}};
enum { FAILURES = sizeof(failures) / sizeof(failures[0]) };

enum broker_manage_error broker_edit_error(const json_t *result, const char **reason) {
    const char *word = json_string_value(json_object_get(result, "result"));
    *reason = json_string_value(json_object_get(result, "reason"));
    for (size_t i = 0; word && i < FAILURES; i++) {
        if (strcmp(word, failures[i].word) == 0) return failures[i].error;
    }
    return BROKER_MANAGE_OK;
}

static json_t *result_of(const struct broker_table_item *item) {
    static const char *const words[] = {[BROKER_ENTRY_UNCHANGED] = "unchanged",
                                        [BROKER_ENTRY_CREATED] = "created",
                                        [BROKER_ENTRY_CHANGED] = "changed",
                                        [BROKER_ENTRY_REMOVED] = "removed"};
    size_t at = 0;
    if (!item->err) return json_pack("{ss}", "result", words[item->change]);
    while (at < FAILURES - 1 && failures[at].err != item->err) at++;
    return json_pack("{ss so}", "result", failures[at].word, "reason",
                     rt_json_text(rt_bytes_of(item->why)));
}

static void results_return(struct edit_job *self) {
    self->job.result->value = json_array();
    for (size_t i = 0; i < self->count; i++)
        json_array_append_new(self->job.result->value, result_of(&self->items[i]));
    manage_finish(&self->job);
}

bool edit_job_refuse(struct edit_job *self, rt_err err) {
    if (err == RT_ECORRUPT)
        manage_refuse(&self->job, BROKER_MANAGE_FAILED,
                      "A record of users or rules is damaged; the broker's log names it");
    else if (err)
        broker_steps_refuse_err(&self->job.steps, err, "Namespace does not exist");
    return err != RT_OK;
}

void edit_job_end(struct broker_table_edit *edit, rt_err err) {
    if (!edit_job_refuse(edit_job_of_edit(edit), err)) results_return(edit_job_of_edit(edit));
}

// WHAT ALL KINDS SHARE

static void item_refuse(struct broker_table_item *item, const char *why) {
    *item = (struct broker_table_item){.err = RT_EINVAL, .why = why};
}

// The first of `members` has the key. Returns false after refusing the request.
static bool items_build(struct edit_job *self, const char *const *members) {
    struct manage_job *job = &self->job;
    self->count = json_array_size(job->request->value);
    if (!json_is_array(job->request->value) || self->count > BROKER_EDITS_MAX) {
        manage_refuse(job, BROKER_MANAGE_MALFORMED, "The edits are a list of up to %d objects",
                      BROKER_EDITS_MAX);
        return false;
    }
    self->items = rt_arena_zero(job->arena, self->count + 1, sizeof(*self->items));
    for (size_t i = 0; i < self->count; i++) {
        const json_t *key = json_object_get(edit_at(self, i), members[0]);
        size_t known = 0;
        for (const char *const *name = members; *name; name++)
            known += json_object_get(edit_at(self, i), *name) != NULL;
        if (!json_string_length(key))
            item_refuse(&self->items[i],
                        rt_arena_print(job->arena, "The edit needs the text \"%s\"", members[0]));
        else if (known != json_object_size(edit_at(self, i)))
            item_refuse(&self->items[i], "The edit has an unknown member");
        else
            self->items[i].key = RT_BYTES(json_string_value(key), json_string_length(key));
    }
    return true;
}

void edit_job_start(struct edit_job *self, struct broker_table_edit edit) {
    if (self->job.management->is_stopping) return (void)edit_job_refuse(self, RT_ECANCELED);
    self->edit = edit;
    if (!edit.items) self->edit.items = self->items;
    if (!edit.items) self->edit.count = self->count;
    self->edit.is_dry_run = self->job.request->is_dry_run;
    self->edit.arena = self->job.arena;
    broker_table_edit_start(&self->edit, broker_service_tables(self->job.service));
}

static bool namespace_is_valid(struct manage_job *job) {
    if (!strchr(job->tenant, '/')) return manage_namespace_path(job);
    manage_refuse(job, BROKER_MANAGE_BAD_NAME, "The path contains an invalid name");
    return false;
}

void edit_drop_if_empty(json_t **value) {
    if (json_object_size(*value)) return;
    json_decref(*value);
    *value = NULL;
}

// QUOTAS

static rt_err quota_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                          struct rt_why *why) {
    json_t *changes = json_object_get(edit_at(edit_job_of_edit(edit), item), "set"), *member;
    const char *name;
    if (!json_is_object(changes)) return rt_why_set(why, RT_EINVAL, "\"set\" is an object");
    if (!*value) *value = json_object();
    json_object_foreach(changes, name, member) {
        if (json_is_null(member))
            json_object_del(*value, name);
        else
            json_object_set_new(*value, name, json_deep_copy(member));
    }
    edit_drop_if_empty(value);
    return RT_OK;
}

static void quotas_run(struct manage_job *job) {
    static const char *const members[] = {"key", "set", NULL};
    if (!namespace_is_valid(job) || !items_build(edit_job_of(job), members)) return;
    edit_job_start(edit_job_of(job),
                   (struct broker_table_edit){BROKER_TABLE_QUOTAS, rt_bytes_of(job->full),
                                              .merge = quota_merge, .done = edit_job_end});
}

const struct manage_operation manage_edit_quotas = {quotas_run, sizeof(struct edit_job), NULL};

// RULES. All edits of one principal form a single item of the table's edit, so that its rules are
// checked and serialized once. The item has the index of the first of these edits.

static rt_err kinds_check(const json_t *kinds, struct rt_why *why) {
    size_t known = 0;
    for (size_t i = 0; i < BROKER_RULE_KINDS; i++)
        known += rt_json_has_text(kinds, broker_rule_kind_name((enum broker_rule_kind)i));
    if (!kinds || (json_is_array(kinds) && known == json_array_size(kinds))) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "\"clear\" lists some of kafka, rabbitmq and mosquitto");
}

// Returns whether `value` has changed. `rules` may be NULL.
static bool rules_apply_each(json_t *value, const struct broker_rules *rules,
                             bool (*apply)(json_t *value, const struct broker_rule *rule)) {
    bool has_changed = false;
    for (size_t kind = 0; rules && kind < BROKER_RULE_KINDS; kind++) {
        for (size_t i = 0; i < rules->of[kind].count; i++)
            has_changed |= apply(value, &rules->of[kind].items[i]);
    }
    return has_changed;
}

// An edit that fails changes nothing.
static void rules_edit(struct edit_job *self, size_t number, json_t *value) {
    struct broker_table_item *item = &self->items[number];
    const json_t *given = edit_at(self, number), *kinds = json_object_get(given, "clear"),
                 *lists[] = {json_object_get(given, "remove"), json_object_get(given, "add")};
    struct broker_rules *parsed[2] = {NULL, NULL};
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    bool has_changed = false;
    rt_err err = kinds_check(kinds, &why);
    for (size_t i = 0; !err && i < 2; i++) {
        if (lists[i]) err = broker_rules_parse(item->key, lists[i], &arena, &parsed[i], &why);
        if (err) parsed[i] = NULL;
    }
    if (!err && parsed[1]) err = broker_rules_admit(self->job.service->config, parsed[1], &why);
    for (size_t i = 0; !err && i < BROKER_RULE_KINDS; i++)
        has_changed |= rt_json_has_text(kinds, broker_rule_kind_name((enum broker_rule_kind)i)) &&
                       json_object_del(value, broker_rule_kind_name((enum broker_rule_kind)i)) == 0;
    if (!err) has_changed |= rules_apply_each(value, parsed[0], broker_rules_remove);
    if (!err) has_changed |= rules_apply_each(value, parsed[1], broker_rules_add);
    for (size_t i = 0; i < 2; i++) {
        if (parsed[i]) broker_rules_release(parsed[i]);
    }
    rt_arena_fini(&arena);
    item->err = err;
    item->why = err ? rt_arena_text(self->job.arena, rt_bytes_of(why.text)) : NULL;
    item->change = has_changed ? BROKER_ENTRY_CHANGED : BROKER_ENTRY_UNCHANGED;
}

static size_t rules_count(const json_t *rules) {
    size_t count = 0;
    for (size_t i = 0; i < BROKER_RULE_KINDS; i++)
        count += json_array_size(
            json_object_get(rules, broker_rule_kind_name((enum broker_rule_kind)i)));
    return count;
}

// The number of rules is limited, since each is compared with all rules of its principal in one
// turn of the loop.
static rt_err rules_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                          struct rt_why *why) {
    struct edit_job *self = edit_job_of_edit(edit);
    size_t removed = 0, added = 0;
    for (size_t i = item; i < self->count; i = self->next_edits[i]) {
        removed += rules_count(json_object_get(edit_at(self, i), "remove"));
        added += rules_count(json_object_get(edit_at(self, i), "add"));
    }
    if (removed > BROKER_RULES_MAX || added > BROKER_RULES_MAX)
        return rt_why_set(why, RT_ETOOBIG, "A request may add and remove %d rules of a principal",
                          BROKER_RULES_MAX);
    if (!*value) *value = json_object();
    for (size_t i = item; i < self->count; i = self->next_edits[i]) rules_edit(self, i, *value);
    edit_drop_if_empty(value);
    return RT_OK;
}

// Each edit that changed something gets the result of its principal's item.
static void on_rules_edited(struct broker_table_edit *edit, rt_err err) {
    struct edit_job *self = edit_job_of_edit(edit);
    for (size_t first = 0; first < self->count; first++) {
        const struct broker_table_item *whole = &edit->items[first];
        for (size_t i = first; whole->key.size && i < self->count; i = self->next_edits[i]) {
            if (!self->items[i].err && (whole->err || self->items[i].change))
                self->items[i] = *whole;
        }
    }
    edit_job_end(edit, err);
}

static void rules_run(struct manage_job *job) {
    static const char *const members[] = {"principal", "clear", "remove", "add", NULL};
    struct edit_job *self = edit_job_of(job);
    if (!namespace_is_valid(job) || !items_build(self, members)) return;
    struct broker_table_item *wholes = rt_arena_zero(job->arena, self->count + 1, sizeof(*wholes));
    json_t *firsts = json_object();
    self->next_edits = rt_arena_zero(job->arena, self->count + 1, sizeof(*self->next_edits));
    for (size_t i = self->count; i-- > 0;) {
        const char *principal = (const char *)self->items[i].key.data;
        if (self->items[i].err) continue;
        const json_t *next = json_object_get(firsts, principal);
        self->next_edits[i] = next ? (size_t)json_integer_value(next) : self->count;
        wholes[self->next_edits[i]].key = RT_BYTES("", 0);
        wholes[i].key = self->items[i].key;
        json_object_set_new(firsts, principal, json_integer((json_int_t)i));
    }
    json_decref(firsts);
    edit_job_start(self, (struct broker_table_edit){BROKER_TABLE_RULES, rt_bytes_of(job->full),
                                                    wholes, self->count, .merge = rules_merge,
                                                    .done = on_rules_edited});
}

const struct manage_operation manage_edit_rules = {rules_run, sizeof(struct edit_job), NULL};

// USERS

static bool has_action(const json_t *given, const char *action) {
    const char *word = json_string_value(json_object_get(given, "action"));
    return word && strcmp(word, action) == 0;
}

// Kafka removes a user by deleting its verifiers.
static bool deletes_verifiers(const json_t *given) {
    json_t *changes = json_object_get(given, "scram");
    for (void *at = json_object_iter(changes); at; at = json_object_iter_next(changes, at)) {
        if (!json_is_null(json_object_iter_value(at))) return false;
    }
    return json_object_size(changes) > 0;
}

static rt_err user_mark_for_removal(json_t *user) {
    const int64_t generation = broker_user_generation(user);
    json_object_clear(user);
    json_object_set_new(user, BROKER_REMOVAL_MARK, json_true());
    if (generation) json_object_set_new(user, BROKER_USER_GENERATION, json_integer(generation));
    return RT_OK;
}

static rt_err user_create(const struct edit_job *self, struct rt_bytes name, json_t **user,
                          struct rt_why *why) {
    struct broker_removal removal;
    if (broker_removal_find(broker_service_tables(self->job.service), name, &removal))
        return rt_why_set(why, RT_EINVAL,
                          "A record of removed users is damaged; the broker's log names it");
    *user = removal.ms
                ? json_pack("{sI sI}", BROKER_USER_GENERATION, (json_int_t)removal.generation,
                            BROKER_USER_REMOVAL_MS, (json_int_t)removal.ms)
                : json_object();
    return RT_OK;
}

static void member_set(json_t *user, const char *name, json_t *value) {
    if (value)
        json_object_set_new(user, name, value);
    else
        json_object_del(user, name);
}

static rt_err scram_merge(json_t *user, json_t *changes, struct rt_why *why) {
    const char *mechanism;
    json_t *hash;
    json_object_foreach(changes, mechanism, hash) {
        json_t *password = NULL;
        if (!json_is_null(hash) && !json_string_length(hash))
            return rt_why_set(why, RT_EINVAL, "\"scram\" has hashes or null");
        rt_err err = broker_password_set_scram(
            json_object_get(user, "password"), mechanism,
            rt_bytes_of(json_is_null(hash) ? "" : json_string_value(hash)), &password, why);
        if (err) return err;
        member_set(user, "password", password);
    }
    return RT_OK;
}

static rt_err password_merge(const struct edit_job *self, size_t item, json_t *user,
                             struct rt_why *why) {
    const json_t *given = edit_at(self, item), *hash = json_object_get(given, "hash");
    json_t *password = NULL;
    if (json_object_get(given, "password"))
        member_set(user, "password", json_deep_copy(self->passwords[item]));
    if (!hash) return scram_merge(user, json_object_get(given, "scram"), why);
    rt_err err = broker_password_import(json_object_get(user, "password"),
                                        rt_bytes_of(json_string_value(hash)), &password, why);
    if (!err) member_set(user, "password", password);
    return err;
}

static rt_err user_merge(struct broker_table_edit *edit, size_t item, json_t **user,
                         struct rt_why *why) {
    const struct edit_job *self = edit_job_of_edit(edit);
    const json_t *given = edit_at(self, item), *tags = json_object_get(given, "tags"),
                 *superuser = json_object_get(given, "superuser");
    bool is_own = !self->job.is_superuser && !self->job.request->is_permitted;
    const char *fault = *user ? NULL : broker_user_name_fault(edit->items[item].key);
    if (*user && has_action(given, "remove")) return user_mark_for_removal(*user);
    // A broker that does not know the removal mark may have set a password and left the mark in
    // place.
    if (json_object_get(*user, "password")) json_object_del(*user, BROKER_REMOVAL_MARK);
    if (json_object_get(*user, BROKER_REMOVAL_MARK))
        return deletes_verifiers(given)
                   ? RT_OK
                   : rt_why_set(
                         why, RT_EINVAL,
                         "The removal of a user of this name has not ended; remove it again");
    if (*user && has_action(given, "add")) return rt_why_set(why, RT_EEXIST, "The user exists");
    if (!*user && (has_action(given, "change") || has_action(given, "remove")))
        return rt_why_set(why, RT_ENOTFOUND, "The user does not exist");
    if (is_own && !json_object_get(*user, "password"))
        return rt_why_set(why, RT_ENOTFOUND, "The user does not exist, or has no password");
    if (fault) return rt_why_set(why, RT_EINVAL, "%s", fault);
    rt_err err = *user ? RT_OK : user_create(self, edit->items[item].key, user, why);
    if (err) return err;
    bool has_no_tags = json_is_array(tags) && !json_array_size(tags);
    if (tags) member_set(*user, "tags", has_no_tags ? NULL : json_deep_copy(tags));
    if (superuser)
        member_set(*user, "superuser", json_is_false(superuser) ? NULL : json_deep_copy(superuser));
    err = password_merge(self, item, *user, why);
    if (err || !deletes_verifiers(given) || json_object_get(*user, "password")) return err;
    return user_mark_for_removal(*user);
}

static bool is_edited(const struct edit_job *self, struct rt_bytes name) {
    for (size_t i = 0; i < self->count; i++) {
        if (rt_bytes_equal(self->items[i].key, name)) return true;
    }
    return false;
}

static bool may_be_demoted(const struct edit_job *self, struct rt_bytes name) {
    for (size_t i = 0; i < self->count; i++) {
        const json_t *given = edit_at(self, i);
        if (rt_bytes_equal(self->items[i].key, name) &&
            (has_action(given, "remove") || deletes_verifiers(given) ||
             json_is_false(json_object_get(given, "superuser"))))
            return true;
    }
    return false;
}

// Finds a superuser that remains after the request, or fails with RT_ENOTFOUND. If it is a stored
// user, the write is made conditional on it, since another broker may be removing it.
static rt_err other_superuser_find(struct edit_job *self) {
    const struct broker_table *users;
    const struct broker_entry *entry = NULL;
    const char *rest = self->job.service->config->superusers;
    for (struct rt_bytes role; (role = rt_comma_list_next(&rest)).size;) {
        if (!is_edited(self, role)) return RT_OK;
    }
    rt_err err = broker_tables_get(broker_service_tables(self->job.service), BROKER_TABLE_USERS,
                                   RT_BYTES("", 0), &users);
    if (!err) err = broker_table_next(users, RT_BYTES("", 0), &entry);
    for (; !err; err = broker_table_next(users, entry->key, &entry)) {
        const struct broker_user *user = entry->value;
        if (!user->is_superuser || may_be_demoted(self, entry->key)) continue;
        self->edit.relied_on = entry->key;
        return RT_OK;
    }
    return err;
}

// Whether changing this user could leave the cluster without a superuser. If the acting role is in
// superUserRoles, it keeps its rights, but may need its own password to use them. Any other role
// may have lost its rights since the request began, so each stored superuser counts.
static bool is_needed_superuser_entry(const struct manage_job *job, struct rt_bytes name,
                                      const json_t *user) {
    if (!job->role || !job->service->config->authorizes) return false;
    const bool is_own = rt_bytes_equal(name, rt_bytes_of(job->role));
    if (rt_comma_list_has(job->service->config->superusers, rt_bytes_of(job->role)))
        return is_own && json_object_get(user, "password");
    return (is_own || !job->request->is_global) && json_is_true(json_object_get(user, "superuser"));
}

static rt_err user_merge_keeping_superuser(struct broker_table_edit *edit, size_t item,
                                           json_t **user, struct rt_why *why) {
    struct edit_job *self = edit_job_of_edit(edit);
    const struct rt_bytes name = edit->items[item].key;
    const bool gave_superuser = is_needed_superuser_entry(&self->job, name, *user);
    rt_err err = user_merge(edit, item, user, why);
    if (err || !gave_superuser || is_needed_superuser_entry(&self->job, name, *user)) return err;
    err = other_superuser_find(self);
    if (err == RT_ENOTFOUND)
        return rt_why_set(why, RT_EINVAL,
                          "This is the last superuser; first make another user a superuser");
    return err ? rt_why_set(why, err, "The other users cannot be read now") : RT_OK;
}

static const char *user_edit_fault(const json_t *given) {
    const json_t *password = json_object_get(given, "password"),
                 *hash = json_object_get(given, "hash"), *scram = json_object_get(given, "scram");
    if (has_action(given, "remove"))
        return json_object_size(given) > 2u + !!json_object_get(given, "ms")
                   ? "A removal has only \"name\" and \"action\""
                   : NULL;
    if (json_object_get(given, "action") && !has_action(given, "add") &&
        !has_action(given, "change") && !has_action(given, "put"))
        return "\"action\" is add, change, put or remove";
    if (!!password + !!hash + !!scram > 1)
        return "An edit has only one of \"password\", \"hash\" and \"scram\"";
    if ((password && !json_is_string(password) && !json_is_null(password)) ||
        (hash && !json_is_string(hash)) || (scram && !json_is_object(scram)))
        return "\"password\" is a text or null, \"hash\" a text, and \"scram\" an object";
    return NULL;
}

static bool is_removal(const struct edit_job *self, size_t item) {
    const json_t *given = edit_at(self, item);
    if (self->items[item].err) return false;
    return has_action(given, "remove") ||
           (deletes_verifiers(given) && edit_job_is_marked(self, self->items[item].key));
}

static void on_users_edited(struct broker_table_edit *edit, rt_err err) {
    struct edit_job *self = edit_job_of_edit(edit);
    struct manage_job *job = &self->job;
    if (edit_job_refuse(self, err)) return;
    self->removed =
        (const char **)rt_arena_zero(job->arena, self->count + 1, sizeof(*self->removed));
    for (size_t i = 0; i < self->count; i++) {
        if (!is_removal(self, i)) continue;
        self->items[i].change = BROKER_ENTRY_REMOVED;
        self->removed[self->removal_count++] = (const char *)self->items[i].key.data;
    }
    if (!self->removal_count || job->request->is_dry_run) return results_return(self);
    if (job->request->is_global)
        self->removal_ms = json_integer_value(json_object_get(edit_at(self, 0), "ms"));
    edit_job_remove_users(self);
}

static void password_hash_next(struct edit_job *self);

static void on_password_hashed(void *owner, json_t *password) {
    struct edit_job *self = owner;
    json_array_append_new(self->job.scratch, password);
    self->passwords[self->job.at++] = password;
    password_hash_next(self);
}

static void password_hash_next(struct edit_job *self) {
    struct manage_job *job = &self->job;
    for (; job->at < self->count && !job->management->is_stopping; job->at++) {
        struct broker_table_item *item = &self->items[job->at];
        const json_t *clear = json_object_get(edit_at(self, job->at), "password");
        const struct broker_user *user;
        struct rt_why why = {{0}};
        json_t *former = NULL;
        if (item->err || !json_is_string(clear)) continue;
        if (broker_user_find(broker_service_tables(job->service), item->key, &user, &former))
            former = NULL;
        rt_err err =
            broker_password_make(job->service->loop, former,
                                 RT_BYTES(json_string_value(clear), json_string_length(clear)),
                                 self, on_password_hashed, &why);
        json_decref(former);
        if (!err) return;
        item_refuse(item, rt_arena_text(job->arena, rt_bytes_of(why.text)));
    }
    edit_job_start(self, (struct broker_table_edit){BROKER_TABLE_USERS,
                                                    .merge = user_merge_keeping_superuser,
                                                    .done = on_users_edited});
}

// Returns whether the request only changes the caller's own password. A proxy can name any role, so
// it needs the right to change any password.
static bool changes_own_password(const struct manage_job *job) {
    if (job->proxy && !broker_auth_is_superuser(job->service->auth, job->proxy, job->lists.proxy))
        return false;
    const json_t *edits = job->request->value, *given = json_array_get(edits, 0);
    const char *name = json_string_value(json_object_get(given, "name"));
    return json_array_size(edits) == 1 && name && job->role && strcmp(name, job->role) == 0 &&
           strcmp(name, job->service->config->anonymous_role) != 0 &&
           json_is_string(json_object_get(given, "password")) &&
           json_object_size(given) ==
               2u + (has_action(given, "change") || has_action(given, "put"));
}

// Limits the requests in which users change their own password, since each occupies a thread while
// it hashes.
static bool has_too_many_password_changes(const struct manage_job *job) {
    size_t count = 0;
    rt_list_each (link, &job->management->jobs) {
        const struct manage_job *other = rt_container_of(link, struct manage_job, link);
        if (other == job || other->is_superuser || other->request->action != job->request->action)
            continue;
        count += other->role && strcmp(other->role, job->role) == 0 ? OWN_PASSWORDS_MAX : 1;
    }
    return count >= OWN_PASSWORDS_MAX;
}

static void users_run(struct manage_job *job) {
    const char *const members[] = {
        "name",  "action", "password",  "hash",
        "scram", "tags",   "superuser", job->request->is_global ? "ms" : NULL,
        NULL};
    struct edit_job *self = edit_job_of(job);
    if (!job->is_superuser && !job->request->is_permitted) {
        if (!changes_own_password(job)) return manage_refuse_non_superuser(job);
        if (has_too_many_password_changes(job))
            return manage_refuse(job, BROKER_MANAGE_BUSY,
                                 "Too many passwords are being changed; retry later");
    }
    if (!items_build(self, members)) return;
    json_t *removed = json_object();
    for (size_t i = 0; i < self->count; i++) {
        if (self->items[i].err) continue;
        const char *name = (const char *)self->items[i].key.data;
        const char *fault = json_object_get(removed, name) ? "The request has removed this user"
                                                           : user_edit_fault(edit_at(self, i));
        if (fault)
            item_refuse(&self->items[i], fault);
        else if (has_action(edit_at(self, i), "remove"))
            json_object_set_new(removed, name, json_true());
    }
    json_decref(removed);
    job->scratch = json_array();
    self->passwords = rt_arena_zero(job->arena, self->count + 1, sizeof(json_t *));
    password_hash_next(self);
}

const struct manage_operation manage_edit_users = {users_run, sizeof(struct edit_job), NULL};
