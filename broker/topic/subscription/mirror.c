#include "broker/topic/mirror.h"

#include <assert.h>
#include <string.h>

#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/topic.h"

#define IDLE_NUMBER "geminga.mirrorIsIdle"

// A mirror's position is stored rarely, since the group's coordinator repeats any move that a crash
// has undone.
enum { WRITE_DELAY_MS = 60000 };

static const int64_t *cursor_property_find(const struct managed_cursor *cursor, const char *name) {
    size_t count = 0;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, rt_bytes_of(name))) return &numbers[i].value;
    }
    return NULL;
}

bool broker_mirror_is_of_log_start(const struct broker_subscription *subscription) {
    return subscription->is_mirror && strcmp(subscription->name, BROKER_LOG_START_MIRROR) == 0;
}

bool broker_mirror_is_of(const struct broker_subscription *subscription,
                         enum broker_mirror_family family) {
    return subscription->is_mirror &&
           broker_mirror_traits_of(rt_bytes_of(subscription->name)) == broker_mirror_traits(family);
}

void broker_mirror_recognize(struct broker_subscription *subscription) {
    subscription->is_mirror =
        cursor_property_find(subscription->cursor, BROKER_MIRROR_OFFSET) != NULL;
    if (subscription->is_mirror)
        managed_cursor_set_write_delay(subscription->cursor, WRITE_DELAY_MS);
}

struct broker_mirror_state broker_mirror_state(const struct broker_subscription *mirror) {
    const int64_t *offset = cursor_property_find(mirror->cursor, BROKER_MIRROR_OFFSET);
    const int64_t *is_idle = cursor_property_find(mirror->cursor, IDLE_NUMBER);
    return (struct broker_mirror_state){.offset = offset ? *offset : -1,
                                        .is_idle = is_idle && *is_idle};
}

void broker_mirror_set_state(struct broker_subscription *mirror, struct broker_mirror_state state) {
    const int64_t is_idle = state.is_idle;
    assert(mirror->is_mirror);
    managed_cursor_set_number(mirror->cursor, BROKER_MIRROR_OFFSET, &state.offset);
    managed_cursor_set_number(mirror->cursor, IDLE_NUMBER, &is_idle);
}

bool broker_subscription_is_display_only(const struct broker_subscription *subscription) {
    const struct broker_settings *settings = &subscription->topic->settings;
    return subscription->is_mirror &&
           (!settings->has_own_retention || (settings->retention_ms && settings->retention_bytes) ||
            broker_mirror_is_of_log_start(subscription));
}
