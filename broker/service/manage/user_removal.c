// Removes users. The first edit has replaced their entries by a mark. Next the removal is recorded,
// which ends their MQTT sessions. Then their rules, grants, administrator roles, MQTT patterns and
// groups are removed, and the entries last. So an interrupted removal leaves a user that is listed,
// cannot log in, and can only be removed again.
#include <string.h>

#include "broker/auth/own_login.h"
#include "broker/auth/owners.h"
#include "broker/auth/removals.h"
#include "broker/auth/tables/neighbours.h"
#include "broker/service/documents/snapshot.h"
#include "broker/service/manage/edit_job.h"
#include "broker/service/manage/management.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/machine.h"

// All brokers and gateways close the connections of a removed password within CLOSING_MS.
enum { CLOSING_MS = 2000 };
// Polled because a stop only sets a flag for the jobs that run.
enum { STOP_POLL_MS = 100 };
enum { KEEPER_WAITS_MAX = 600 };
// Polled because the keeper of a replicated right works in the background, and only a repeated
// request shows its result.
enum { KEEPER_POLL_MS = 50 };
// A bucket with more than CROWDED_BUCKET entries forgets the removals that are older than
// KEPT_DAYS.
enum { CROWDED_BUCKET = 1024, KEPT_DAYS = 30 };
enum { TENANT_DEPTH = 1, DEPTH_MAX = 3 };  // Names of the first version have a cluster, too.

// A record below /admin/policies.
struct removal_place {
    struct removal_place *next;
    const char *name;  // "", "/TENANT", "/TENANT/NAMESPACE"
    unsigned depth;
};

static struct edit_job *edit_job_of_steps(struct broker_steps *steps) {
    return edit_job_of(manage_job_of(steps));
}

// The job's `scratch` has the names of the removed users as keys.
static bool is_removed(const struct edit_job *self, const char *role) {
    return role && json_object_get(self->job.scratch, role);
}

// WAITING for the user's connections to close. An MQTT shard does not know the password of a device
// at another broker or gateway, and would authorize it without its rules and patterns.

// The wait has steps, so that it does not delay a stop.
static void closing_fire(struct rt_timer *timer) {
    struct edit_job *self = rt_container_of(timer, struct edit_job, closing);
    if (self->job.management->is_stopping) return (void)edit_job_refuse(self, RT_ECANCELED);
    self->waited_ms += STOP_POLL_MS;
    if (self->waited_ms < CLOSING_MS) return rt_timer_after(timer, STOP_POLL_MS * RT_NS_PER_MS);
    // Another cluster, or a broker that does not know the removal mark, may have replaced the mark
    // by a password.
    for (size_t i = 0; i < self->removal_count; i++) {
        const struct broker_user *user;
        if (!broker_user_find(broker_service_tables(self->job.service),
                              rt_bytes_of(self->removed[i]), &user, NULL) &&
            user->password_id)
            return manage_refuse(
                &self->job, BROKER_MANAGE_CONFLICT,
                "A user got a password while it was being removed; repeat the request");
    }
    self->closed(&self->job);
}

static void closing_await(struct edit_job *self, manage_fn *closed) {
    self->closed = closed;
    rt_timer_init(&self->closing, self->job.service->loop, closing_fire, "manage.user_closing");
    rt_timer_after(&self->closing, STOP_POLL_MS * RT_NS_PER_MS);
}

// SHARED RIGHTS. If the removal comes from another cluster, a new user of the same name may already
// have rights.

// Returns whether this job may replace the definition's value by `rest`.
static bool replicated_right_withdraw(struct edit_job *self, const char *space, const char *kind,
                                      const char *key, json_t *rest) {
    if (!self->removal_ms) return true;
    const rt_err err = self->job.management->withdraw(
        self->job.service, &(struct broker_withdrawal){space, kind, key, rest, self->removal_ms});
    self->awaits_keeper |= err == RT_EAGAIN;
    return !err;
}

static void withdrawal_fire(struct rt_timer *timer) {
    struct edit_job *self = rt_container_of(timer, struct edit_job, closing);
    if (self->job.management->is_stopping) return (void)edit_job_refuse(self, RT_ECANCELED);
    if (++self->keeper_waits > KEEPER_WAITS_MAX)
        return manage_refuse(&self->job, BROKER_MANAGE_BUSY,
                             "A replicated right of the user is not removed yet");
    self->closed(&self->job);
}

// Returns true if `again` will repeat the step.
static bool withdrawal_await(struct edit_job *self, manage_fn *again) {
    if (!self->awaits_keeper) return false;
    self->awaits_keeper = false;
    self->closed = again;
    rt_timer_init(&self->closing, self->job.service->loop, withdrawal_fire, "manage.user_rights");
    rt_timer_after(&self->closing, KEEPER_POLL_MS * RT_NS_PER_MS);
    return true;
}

// ENTRIES

// Returns the generation of a marked user, or -1.
static int64_t removal_marked_generation(const struct edit_job *self, struct rt_bytes user) {
    const struct broker_entry *entry;
    json_t *value = NULL;
    const bool is_marked = !broker_tables_find(broker_service_tables(self->job.service),
                                               BROKER_TABLE_USERS, RT_BYTES("", 0), user, &entry) &&
                           !rt_json_parse(entry->text, &value, NULL) &&
                           json_object_get(value, BROKER_REMOVAL_MARK);
    const int64_t generation = is_marked ? broker_user_generation(value) : -1;
    json_decref(value);
    return generation;
}

bool edit_job_is_marked(const struct edit_job *self, struct rt_bytes user) {
    return removal_marked_generation(self, user) >= 0;
}

// Keeps a real user's entry, since another request may have ended the removal and reused the name.
static rt_err removal_mark_clear(struct broker_table_edit *edit, size_t item, json_t **value,
                                 struct rt_why *why) {
    (void)edit, (void)item, (void)why;
    if (*value) json_object_del(*value, BROKER_REMOVAL_MARK);
    if (json_object_size(*value) == 1) json_object_del(*value, BROKER_USER_GENERATION);
    edit_drop_if_empty(value);
    return RT_OK;
}

static void entries_remove(struct edit_job *self) {
    struct broker_table_item *items =
        rt_arena_zero(self->job.arena, self->removal_count, sizeof(*items));
    for (size_t i = 0; i < self->removal_count; i++)
        items[i] = (struct broker_table_item){.key = rt_bytes_of(self->removed[i])};
    edit_job_start(self, (struct broker_table_edit){
                             BROKER_TABLE_USERS, .items = items, .count = self->removal_count,
                             .merge = removal_mark_clear, .done = edit_job_end});
}

static void namespaces_list(struct edit_job *self, enum broker_table_kind kind) {
    const struct broker_tables *tables = broker_service_tables(self->job.service);
    while (broker_tables_namespace_at(tables, kind, self->space_count).size) self->space_count++;
    self->spaces =
        (const char **)rt_arena_zero(self->job.arena, self->space_count + 1, sizeof(*self->spaces));
    for (size_t i = 0; i < self->space_count; i++)
        self->spaces[i] =
            rt_arena_text(self->job.arena, broker_tables_namespace_at(tables, kind, i));
}

// GROUPS AND TRANSACTIONAL IDS. They are handled after the grants are gone, when the role can no
// longer claim new ones.

// Transfers the name to a role that no client has, since any role with a grant could use an
// ownerless name.
static rt_err owner_replace(struct broker_table_edit *edit, size_t item, json_t **value,
                            struct rt_why *why) {
    (void)item, (void)why;
    if (is_removed(edit_job_of_edit(edit), json_string_value(json_object_get(*value, "role"))))
        json_object_set_new(*value, "role", json_string(BROKER_OWN_ROLE));
    return RT_OK;
}

static void owners_replace_next(struct manage_job *job);

static void on_owners_replaced(struct broker_table_edit *edit, rt_err err) {
    struct edit_job *self = edit_job_of_edit(edit);
    for (size_t i = 0; !err && i < edit->count; i++) err = edit->items[i].err;
    if (err == RT_ENOTFOUND || !edit_job_refuse(self, err)) owners_replace_next(&self->job);
}

static void owners_replace_next(struct manage_job *job) {
    struct edit_job *self = edit_job_of(job);
    const struct broker_table *table = NULL;
    const struct broker_entry *entry;
    size_t count = 0;
    if (!self->space_count) return entries_remove(self);
    const struct rt_bytes space = rt_bytes_of(self->spaces[--self->space_count]);
    rt_err err =
        broker_tables_get(broker_service_tables(job->service), BROKER_TABLE_OWNERS, space, &table);
    struct broker_table_item *items = NULL;
    for (struct rt_bytes key = {0}; !err && !(err = broker_table_next(table, key, &entry));) {
        const struct broker_name_owner *owner = entry->value;
        key = entry->key;
        if (!owner ||
            !json_object_getn(job->scratch, (const char *)owner->role.data, owner->role.size))
            continue;
        if (!items) items = rt_arena_zero(job->arena, broker_table_count(table), sizeof(*items));
        items[count++].key = rt_arena_copy(job->arena, key);
    }
    if (err != RT_ENOTFOUND) return (void)edit_job_refuse(self, err);
    if (!count) return manage_yield(job, owners_replace_next);
    edit_job_start(self,
                   (struct broker_table_edit){BROKER_TABLE_OWNERS, space, items, count,
                                              .merge = owner_replace, .done = on_owners_replaced});
}

// GRANTS AND ADMINISTRATORS. These functions return whether they have changed something.

static bool removed_users_strip_from_list(const struct edit_job *self, json_t *roles) {
    const size_t count = json_array_size(roles);
    for (size_t i = count; i-- > 0;) {
        if (is_removed(self, json_string_value(json_array_get(roles, i))))
            json_array_remove(roles, i);
    }
    return json_array_size(roles) < count;
}

// `parts` is the key of the grant as a definition, and is released.
static bool grant_withdraw(struct edit_job *self, json_t *parts) {
    struct rt_buf key = {0};
    rt_json_print(parts, &key);
    rt_buf_append(&key, RT_BYTES("", 1));
    const bool is_withdrawn = replicated_right_withdraw(
        self, self->places->name + 1, BROKER_KIND_GRANTS, (const char *)key.data, NULL);
    rt_buf_fini(&key);
    json_decref(parts);
    return is_withdrawn;
}

// `topic` is NULL for the grants on the namespace.
static bool removed_users_strip_from_map(struct edit_job *self, json_t *roles, const char *topic) {
    const char *member = topic ? "destination_auth" : "namespace_auth", *role;
    bool has_changed = false;
    json_t *actions;
    void *behind;
    json_object_foreach_safe(roles, behind, role, actions) {
        if (!is_removed(self, role)) continue;
        for (size_t i = json_array_size(actions); i-- > 0;) {
            if (grant_withdraw(
                    self, json_pack("[s s* s O]", member, topic, role, json_array_get(actions, i))))
                has_changed |= json_array_remove(actions, i) == 0;
        }
        if (!json_array_size(actions)) has_changed |= json_object_del(roles, role) == 0;
    }
    return has_changed;
}

// A subscription without roles is open to all consumers, so its last role is replaced by one that
// no client has. The replacement is stored before the keeper of replicated rights can remove the
// last real role.
static bool subscription_strip(struct edit_job *self, const char *name, json_t *roles) {
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(roles); i++)
        count += is_removed(self, json_string_value(json_array_get(roles, i)));
    bool has_changed = count && count == json_array_size(roles);
    if (has_changed) json_array_append_new(roles, json_string(BROKER_OWN_ROLE));
    if (has_changed && self->removal_ms) return self->awaits_keeper = true;
    for (size_t i = json_array_size(roles); i-- > 0;) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (is_removed(self, role) &&
            grant_withdraw(self, json_pack("[sss]", "subscription_auth_roles", name, role)))
            has_changed |= json_array_remove(roles, i) == 0;
    }
    return has_changed;
}

static bool grants_strip(struct edit_job *self, json_t *grants) {
    json_t *topics = json_object_get(grants, "destination_auth"), *roles;
    bool has_changed =
        removed_users_strip_from_map(self, json_object_get(grants, "namespace_auth"), NULL);
    const char *name;
    void *behind;
    json_object_foreach_safe(topics, behind, name, roles) {
        if (!removed_users_strip_from_map(self, roles, name)) continue;
        has_changed = true;
        if (!json_object_size(roles)) json_object_del(topics, name);
    }
    json_object_foreach(json_object_get(grants, "subscription_auth_roles"), name, roles) {
        has_changed |= subscription_strip(self, name, roles);
    }
    return has_changed;
}

// Removes the permissions of the users' patterns. As with rules, denials stay.
static bool patterns_strip(const struct edit_job *self, json_t *patterns) {
    bool has_changed = false;
    for (size_t i = json_array_size(patterns); i-- > 0;) {
        json_t *pattern = json_array_get(patterns, i);
        if (!is_removed(self, json_string_value(json_object_get(pattern, "role")))) continue;
        has_changed |= json_object_del(pattern, "publish") == 0;
        has_changed |= json_object_del(pattern, "subscribe") == 0;
        if (!json_array_size(json_object_get(pattern, "deny")))
            has_changed |= json_array_remove(patterns, i) == 0;
    }
    return has_changed;
}

// THE WALK over tenants and namespaces. Each listing syncs first, so the reads after it are
// current.

static void next_tenant_or_namespace_strip(struct manage_job *job);

static void path_set(struct edit_job *self, const char *root, const char *suffix) {
    self->job.steps.path =
        rt_arena_print(self->job.arena, "%s%s%s", root, self->places->name, suffix);
}

// A record that has been deleted meanwhile has no rights.
static bool has_failed(struct broker_steps *steps, rt_err err) {
    return err != RT_ENOTFOUND && edit_job_refuse(edit_job_of_steps(steps), err);
}

static void on_children_listed(struct broker_steps *steps, rt_err err) {
    struct edit_job *self = edit_job_of_steps(steps);
    const struct removal_place *parent = self->places;
    if (has_failed(steps, err)) return;
    self->places = parent->next;
    for (size_t i = 0; !err && i < steps->record.name_count; i++) {
        const struct rt_bytes name = steps->record.names[i];
        struct removal_place *child = rt_arena_alloc(steps->arena, sizeof(*child));
        *child = (struct removal_place){self->places,
                                        rt_arena_print(steps->arena, "%s/%.*s", parent->name,
                                                       (int)name.size, (const char *)name.data),
                                        parent->depth + 1};
        self->places = child;
    }
    next_tenant_or_namespace_strip(&self->job);
}

static void children_list(struct broker_steps *steps, rt_err err) {
    struct edit_job *self = edit_job_of_steps(steps);
    if (has_failed(steps, err)) return;
    if (withdrawal_await(self, next_tenant_or_namespace_strip)) return;
    if (self->places->depth == DEPTH_MAX) return on_children_listed(steps, RT_ENOTFOUND);
    path_set(self, "/admin/policies", "");
    broker_steps_list(steps, on_children_listed);
}

static bool document_change(struct broker_steps *steps, json_t *document) {
    struct edit_job *self = edit_job_of_steps(steps);
    json_t *patterns = json_object_get(document, "permissions");
    bool has_changed = patterns_strip(self, patterns);
    if (has_changed && !self->waited_ms) {
        closing_await(self, next_tenant_or_namespace_strip);
        return false;
    }
    json_t *rest = json_pack("{sO?}", "permissions", patterns);
    has_changed =
        has_changed && replicated_right_withdraw(self, self->places->name + 1,
                                                 BROKER_KIND_MQTT_PERMISSIONS, "permissions", rest);
    json_decref(rest);
    if (!has_changed) children_list(steps, RT_OK);
    return has_changed;
}

static void on_document_changed(struct broker_steps *steps, rt_err err) {
    const struct edit_job *self = edit_job_of_steps(steps);
    if (!err && self->job.management->note)
        self->job.management->note(self->job.service, rt_bytes_of(self->places->name + 1),
                                   BROKER_KIND_MQTT_PERMISSIONS, "permissions", false);
    children_list(steps, err);
}

static void document_update(struct broker_steps *steps, rt_err err) {
    struct edit_job *self = edit_job_of_steps(steps);
    if (has_failed(steps, err)) return;
    if (self->places->depth == TENANT_DEPTH) return children_list(steps, RT_OK);
    path_set(self, BROKER_DOCUMENTS_PATH, "/mqtt");
    broker_steps_update(steps, document_change, false, on_document_changed);
}

static bool record_change(struct broker_steps *steps, json_t *record) {
    struct edit_job *self = edit_job_of_steps(steps);
    const bool has_changed =
        self->places->depth == TENANT_DEPTH
            ? removed_users_strip_from_list(self, json_object_get(record, "adminRoles"))
            : grants_strip(self, json_object_get(record, "auth_policies"));
    if (!has_changed) document_update(steps, RT_OK);
    return has_changed;
}

static void next_tenant_or_namespace_strip(struct manage_job *job) {
    struct edit_job *self = edit_job_of(job);
    if (!self->places) {
        namespaces_list(self, BROKER_TABLE_OWNERS);
        return owners_replace_next(job);
    }
    if (!self->places->depth) return children_list(&job->steps, RT_OK);
    path_set(self, "/admin/policies", "");
    broker_steps_update(&job->steps, record_change, false, document_update);
}

// RULES

static void deny_rules_copy(const json_t *from, const char *kind, const char *member,
                            const char *word, json_t *to) {
    const json_t *rules = json_object_get(from, kind);
    for (size_t i = 0; i < json_array_size(rules); i++) {
        json_t *rule = json_array_get(rules, i);
        const char *given = json_string_value(json_object_get(rule, member));
        if (!given || strcmp(given, word) != 0) continue;
        if (!json_object_get(to, kind)) json_object_set_new(to, kind, json_array());
        json_array_append(json_object_get(to, kind), rule);
    }
}

// Keeps only the denials, since the role may still log in by a token or a certificate.
static rt_err rules_strip(struct broker_table_edit *edit, size_t item, json_t **value,
                          struct rt_why *why) {
    json_t *kept = json_object();
    (void)why;
    deny_rules_copy(*value, "kafka", "permission", "Deny", kept);
    deny_rules_copy(*value, "mosquitto", "access", "deny", kept);
    edit_drop_if_empty(&kept);
    if (*value && !json_equal(*value, kept) &&
        replicated_right_withdraw(edit_job_of_edit(edit), (const char *)edit->space.data,
                                  BROKER_KIND_RULES, (const char *)edit->items[item].key.data,
                                  kept)) {
        json_decref(*value);
        *value = json_incref(kept);
    }
    json_decref(kept);
    return RT_OK;
}

static void namespace_strip_next(struct manage_job *job);

static void on_namespace_rules_stripped(struct broker_table_edit *edit, rt_err err) {
    struct edit_job *self = edit_job_of_edit(edit);
    if (err != RT_ENOTFOUND && edit_job_refuse(self, err)) return;
    if (withdrawal_await(self, namespace_strip_next)) return;
    self->space_count--;
    namespace_strip_next(&self->job);
}

static void namespace_strip_next(struct manage_job *job) {
    struct edit_job *self = edit_job_of(job);
    struct broker_table_item *items = self->edit.items;
    const struct broker_entry *entry;
    struct rt_buf key = {0};
    size_t count = 0;
    if (!self->space_count) return next_tenant_or_namespace_strip(job);
    struct rt_bytes space = rt_bytes_of(self->spaces[self->space_count - 1]);
    for (size_t i = 0; i < self->removal_count; i++) {
        rt_buf_clear(&key);
        rt_buf_print(&key, BROKER_PRINCIPAL_PREFIX "%s", self->removed[i]);
        if (is_removed(self, self->removed[i]) &&
            broker_tables_find(broker_service_tables(job->service), BROKER_TABLE_RULES, space,
                               rt_buf_bytes(&key), &entry) != RT_ENOTFOUND)
            items[count++] = (struct broker_table_item){
                .key = rt_bytes_of(rt_arena_text(job->arena, rt_buf_bytes(&key)))};
    }
    rt_buf_fini(&key);
    if (!count) {
        self->space_count--;
        return manage_yield(job, namespace_strip_next);
    }
    if (!self->waited_ms) return closing_await(self, namespace_strip_next);
    edit_job_start(self, (struct broker_table_edit){BROKER_TABLE_RULES, space, items, count,
                                                    .merge = rules_strip,
                                                    .done = on_namespace_rules_stripped});
}

// THE NOTE OF THE REMOVAL (broker/auth/removals.h). The edit has an item for each user, then old
// notes that may expire.

static int64_t wall_ms(const struct edit_job *self) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(self->job.service->loop)) / RT_NS_PER_MS);
}

static rt_err removal_record(struct broker_table_edit *edit, size_t item, json_t **value,
                             struct rt_why *why) {
    const struct edit_job *self = edit_job_of_edit(edit);
    const int64_t former_ms = json_integer_value(json_object_get(*value, "ms"));
    const int64_t now_ms = wall_ms(self);
    json_t *next = NULL;
    (void)why;
    if (item < self->removal_count) {
        // Another request may have ended the removal, and a new user of that name may have
        // sessions.
        const int64_t generation =
            removal_marked_generation(self, rt_bytes_of(self->removed[item]));
        if (generation < 0 || !is_removed(self, self->removed[item])) return RT_OK;
        next = json_pack("{sI sI}", "ms", (json_int_t)(now_ms > former_ms ? now_ms : former_ms + 1),
                         BROKER_USER_GENERATION, (json_int_t)generation + 1);
    } else if (now_ms - former_ms < (int64_t)KEPT_DAYS * 24 * 3600 * 1000) {
        return RT_OK;
    }
    json_decref(*value);
    *value = next;
    return RT_OK;
}

static void on_removals_recorded(struct broker_table_edit *edit, rt_err err) {
    struct edit_job *self = edit_job_of_edit(edit);
    struct manage_job *job = &self->job;
    for (size_t i = 0; !err && i < self->removal_count; i++) err = edit->items[i].err;
    if (edit_job_refuse(self, err)) return;
    namespaces_list(self, BROKER_TABLE_RULES);
    self->places = rt_arena_zero(job->arena, 1, sizeof(*self->places));
    self->places->name = "";
    namespace_strip_next(job);
}

// If the bucket of `key` is crowded, appends some of its notes as candidates for expiry. They are
// sampled from its first entries; later entries move up as these are removed.
static void crowded_bucket_samples_add(struct edit_job *self, struct rt_bytes key,
                                       struct rt_buf *items) {
    enum { SAMPLES = 8 };
    const unsigned bucket = broker_table_bucket_of(BROKER_TABLE_ENDS, key);
    const struct broker_table *table;
    const struct broker_entry *found;
    if (broker_tables_get(broker_service_tables(self->job.service), BROKER_TABLE_ENDS,
                          RT_BYTES("", 0), &table) ||
        broker_table_bucket_entry(table, bucket, CROWDED_BUCKET, &found))
        return;
    for (unsigned i = 0; i < SAMPLES; i++) {
        const size_t at = rt_random_below(rt_loop_random(self->job.service->loop), CROWDED_BUCKET);
        if (broker_table_bucket_entry(table, bucket, at, &found) ||
            !rt_bytes_starts_with(found->key, RT_BYTES_LITERAL(BROKER_REMOVAL_PREFIX)))
            continue;
        const struct broker_table_item item = {.key = rt_arena_copy(self->job.arena, found->key)};
        rt_buf_append(items, RT_BYTES(&item, sizeof(item)));
    }
}

static void removals_record(struct edit_job *self) {
    struct rt_arena *arena = self->job.arena;
    struct rt_buf old = {0};
    struct rt_bytes *keys = rt_arena_zero(arena, self->removal_count, sizeof(*keys));
    for (size_t i = 0; i < self->removal_count; i++) {
        keys[i] = rt_bytes_of(rt_arena_print(arena, BROKER_REMOVAL_PREFIX "%s", self->removed[i]));
        crowded_bucket_samples_add(self, keys[i], &old);
    }
    const size_t count = self->removal_count + old.size / sizeof(struct broker_table_item);
    struct broker_table_item *items = rt_arena_zero(arena, count, sizeof(*items));
    for (size_t i = 0; i < self->removal_count; i++) items[i].key = keys[i];
    if (old.size) memcpy(items + self->removal_count, old.data, old.size);
    rt_buf_fini(&old);
    edit_job_start(self, (struct broker_table_edit){BROKER_TABLE_ENDS, .items = items,
                                                    .count = count, .merge = removal_record,
                                                    .done = on_removals_recorded});
}

void edit_job_remove_users(struct edit_job *self) {
    struct manage_job *job = &self->job;
    json_decref(job->scratch);
    job->scratch = json_object();
    for (size_t i = 0; i < self->removal_count; i++)
        json_object_set_new(job->scratch, self->removed[i], json_true());
    // Earlier releases allowed users with these names. Their rights apply to other clients, and
    // must stay.
    json_object_del(job->scratch, "*");
    json_object_del(job->scratch, "ANONYMOUS");
    removals_record(self);
}
