// Waits until the offloaded objects of a namespace's deleted topics are gone. Deleting them needs
// the namespace's credentials (broker/features/upkeep/orphans.h), so the namespace must outlast
// those topics' deletion intents and pages. It has no topics left, so no new objects appear.
#include <string.h>

#include "broker/http/namespaces/namespace_call.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/log/pages/pages.h"

enum { PAUSES_MAX = 50 };
// Polled because any broker may delete the objects, and only the absence of many records shows it.
enum { DELETION_POLL_MS = 100 };

// A record that is still to be looked at.
struct look {
    enum look_kind { INTENTS, INTENT_FOLDER, INTENT, PAGES, PAGE_FOLDER } kind;
    const char *path;
    struct look *next;
};

struct namespace_objects {
    struct namespace_call *owner;
    struct look *looks;
    const char *topics, *pages;  // the paths of the namespace's topics and pages begin like this
    unsigned pauses;
    struct rt_timer pause;
    admin_step *gone;
};

static void next_lookup_start(struct namespace_objects *self);

static void lookup_add(struct namespace_objects *self, enum look_kind kind, const char *path) {
    struct look *look = rt_arena_alloc(self->owner->topic.call.arena, sizeof(*look));
    *look = (struct look){kind, path, self->looks};
    self->looks = look;
}

static bool is_intent_of_namespace(const struct namespace_objects *self, struct rt_bytes stored) {
    struct rt_arena arena = {0};
    struct broker_log_record intent;
    bool is_own = false;
    const size_t count =
        broker_record_decode(stored, &arena, &intent) ? 0 : intent.info.property_count;
    for (size_t i = 0; i < count; i++) {
        const struct proto_ml_property *property = &intent.info.properties[i];
        is_own |= rt_bytes_equal(property->key, RT_BYTES_LITERAL(MANAGED_INTENT_RECORD)) &&
                  rt_bytes_starts_with(property->value, rt_bytes_of(self->topics));
    }
    rt_arena_fini(&arena);
    return is_own;
}

static void pause_fire(struct rt_timer *timer) {
    next_lookup_start(rt_container_of(timer, struct namespace_objects, pause));
}

static void objects_await(struct namespace_objects *self) {
    if (self->pauses++ < PAUSES_MAX)
        return rt_timer_after(&self->pause, DELETION_POLL_MS * RT_NS_PER_MS);
    admin_refuse(&self->owner->topic.call, 503,
                 "Offloaded objects of %s/%s are not deleted yet, and need the credentials of its "
                 "offload policy. Repeat the deletion later. To leave the objects in their store, "
                 "remove that policy first",
                 self->owner->tenant, self->owner->space);
}

static void on_lookup_done(struct admin_call *call, rt_err err) {
    struct namespace_objects *self = namespace_call_of(call)->objects;
    const struct meta_record_op *record = &call->steps.record;
    const struct look *look = self->looks;
    if (err && err != RT_ENOTFOUND) return self->gone(call, err);
    const size_t count = err || look->kind == INTENT ? 0 : record->name_count;
    const bool has_only_policy =
        count == 1 && rt_bytes_equal(record->names[0], rt_bytes_of(MANAGED_INTENT_POLICY));
    if ((look->kind == PAGE_FOLDER && count && !has_only_policy) ||
        (look->kind == INTENT && !err && is_intent_of_namespace(self, record->data)))
        return objects_await(self);
    self->looks = look->next;
    for (size_t i = 0; i < count && look->kind != PAGE_FOLDER; i++) {
        const struct rt_bytes name = record->names[i];
        const char *path = rt_arena_print(call->arena, "%s/%.*s", look->path, (int)name.size,
                                          (const char *)name.data);
        if (look->kind != PAGES)
            lookup_add(self, look->kind == INTENTS ? INTENT_FOLDER : INTENT, path);
        else if (strncmp(path, self->pages, strlen(self->pages)) == 0)
            lookup_add(self, PAGE_FOLDER, path);
    }
    next_lookup_start(self);
}

static void next_lookup_start(struct namespace_objects *self) {
    struct admin_call *call = &self->owner->topic.call;
    if (!self->looks) return self->gone(call, RT_OK);
    if (admin_path_set(call, "%s", self->looks->path))
        (self->looks->kind == INTENT ? admin_read : admin_list)(call, on_lookup_done);
}

void namespace_objects_await(struct namespace_call *owner, admin_step *gone) {
    struct admin_call *call = &owner->topic.call;
    struct namespace_objects *self = rt_arena_zero(call->arena, 1, sizeof(*self));
    const char *logs =
        rt_arena_print(call->arena, "%s/%s/persistent/", owner->tenant, owner->space);
    struct rt_buf pages = {0};
    broker_pages_folder(rt_bytes_of(logs), &pages);
    owner->objects = self;
    self->owner = owner;
    self->gone = gone;
    self->topics = rt_arena_print(call->arena, "/managed-ledgers/%s", logs);
    self->pages = rt_arena_text(call->arena, rt_buf_bytes(&pages));
    rt_buf_fini(&pages);
    rt_timer_init(&self->pause, call->steps.service->loop, pause_fire, "admin.objects");
    lookup_add(self, PAGES, BROKER_PAGES_ROOT);
    lookup_add(self, INTENTS, MANAGED_INTENTS_PATH);
    next_lookup_start(self);
}
