#include "broker/service/attach/subscription_properties.h"

#include "broker/features/queues/filters/filters.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/topic/properties.h"
#include "runtime/utf8.h"

// The properties are limited because they are written with each record of the cursor. A pair costs
// PAIR_BYTES besides its texts.
enum { BYTES_MAX = 64 << 10, PAIR_BYTES = 6 };

static bool is_text(struct rt_bytes bytes) {
    return rt_utf8_valid_size(bytes) == bytes.size &&
           (!bytes.size || !memchr(bytes.data, '\0', bytes.size));
}

rt_err subscription_properties_check(const struct proto_pulsar_property *pairs, size_t count,
                                     struct rt_why *why) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += pairs[i].key.size + pairs[i].value.size + PAIR_BYTES;
        if (size > BYTES_MAX)
            return rt_why_set(why, RT_EINVAL,
                              "The properties of a subscription may have at most 64 KiB");
        if (!is_text(pairs[i].key) || !is_text(pairs[i].value))
            return rt_why_set(why, RT_EINVAL, "A property of the subscription is no valid UTF-8");
        rt_err err = broker_queue_property_check(pairs[i].key, pairs[i].value,
                                                 BROKER_QUEUE_OF_SUBSCRIPTIONS, why);
        if (err) return err;
    }
    return RT_OK;
}

static bool is_queue_setting(struct rt_bytes key) {
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT; i++) {
        if (rt_bytes_equal(key, rt_bytes_of(broker_queue_settings[i].property))) return true;
    }
    return false;
}

// Of two pairs with the same key the last one counts. Internal properties are dropped: Pulsar's
// brokers keep ids of ledgers there, which they read and delete.
void subscription_properties_copy(struct subscription_properties *self,
                                  const struct proto_pulsar_property *pairs, size_t count) {
    struct key {
        UT_hash_handle hh;
    } *keys = NULL, *key = NULL;
    if (count) self->pairs = rt_arena_zero(&self->arena, count, sizeof(*self->pairs));
    for (size_t i = count; i--;) {
        const char *name = rt_arena_text(&self->arena, pairs[i].key);
        HASH_FIND(hh, keys, name, pairs[i].key.size, key);
        if (key || rt_bytes_starts_with(pairs[i].key, RT_BYTES_LITERAL("#pulsar.internal.")))
            continue;
        key = rt_arena_zero(&self->arena, 1, sizeof(*key));
        HASH_ADD_KEYPTR(hh, keys, name, pairs[i].key.size, key);
        self->pairs[self->count++] = (struct proto_ml_property){
            rt_bytes_of(name), rt_arena_copy(&self->arena, pairs[i].value)};
        self->has_setting |= is_queue_setting(pairs[i].key);
    }
    HASH_CLEAR(hh, keys);
}

void subscription_properties_fini(struct subscription_properties *self) {
    rt_arena_fini(&self->arena);
}

static bool may_set_properties(const struct broker_subscription *subscription) {
    size_t count = 0;
    if (!subscription->cursor || subscription->consumer_count || subscription->is_system ||
        subscription->is_mirror)
        return false;
    (void)managed_cursor_properties(subscription->cursor, &count);
    return !count;
}

bool subscription_properties_apply(const struct subscription_properties *self,
                                   struct broker_subscription *subscription, bool is_new) {
    if (!self->count) return true;
    if ((is_new || self->has_setting) && may_set_properties(subscription)) {
        managed_cursor_set_properties(subscription->cursor, self->pairs, self->count);
        if (self->has_setting) broker_topic_properties_changed(subscription->topic);
    }
    return broker_filters_agree(subscription, self->pairs, self->count);
}
