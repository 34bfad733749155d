#include "broker/listeners/rocketmq/retries/letters.h"

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/listeners/rocketmq/write/delays.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/decimal.h"

// COPIES

// Keeps the value that the message has, if any.
static void property_copy_or_default(struct rt_buf *copy, struct rt_bytes properties,
                                     const char *name, struct rt_bytes fallback) {
    const struct rt_bytes own = proto_rocketmq_property(properties, name);
    if (own.size || fallback.size)
        (void)proto_rocketmq_property_append(copy, rt_bytes_of(name), own.size ? own : fallback);
}

static bool is_property_rewritten(struct rt_bytes name) {
    return rt_comma_list_has("DELAY,RETRY_TOPIC,ORIGIN_MESSAGE_ID,TAGS,UNIQ_KEY,CLUSTER", name);
}

// What a consumer needs comes first, since other properties may not fit any more.
struct proto_rocketmq_message rocketmq_message_copy_for_retry(
    const struct proto_rocketmq_message *message, int64_t level, struct rt_arena *arena) {
    struct proto_rocketmq_message copy = *message;
    struct rt_bytes rest = message->properties, name, value;
    struct rt_buf text = {0};
    char id[PROTO_ROCKETMQ_ID_DIGITS], digits[RT_DECIMAL_SIZE];
    proto_rocketmq_id_encode(message->store_host, message->locator, id);
    (void)proto_rocketmq_property_append(&text, RT_BYTES_LITERAL("DELAY"),
                                         rt_decimal_print(level, digits));
    // Ignores a RETRY_TOPIC set by the producer: that property decides which topic's permission the
    // retries need.
    const bool is_first = !rocketmq_group_of_topic(message->topic).size;
    property_copy_or_default(&text, is_first ? RT_BYTES(NULL, 0) : rest, "RETRY_TOPIC",
                             message->topic);
    property_copy_or_default(&text, rest, "ORIGIN_MESSAGE_ID", RT_BYTES(id, sizeof(id)));
    property_copy_or_default(&text, rest, "TAGS", RT_BYTES(NULL, 0));
    property_copy_or_default(&text, rest, "UNIQ_KEY", RT_BYTES(NULL, 0));
    while (proto_rocketmq_property_next(&rest, &name, &value)) {
        if (!is_property_rewritten(name)) (void)proto_rocketmq_property_append(&text, name, value);
    }
    copy.properties = rt_arena_copy(arena, rt_buf_bytes(&text));
    if (copy.retries < INT32_MAX) copy.retries++;
    rt_buf_fini(&text);
    return copy;
}

// STORING

struct letter {
    struct rocketmq_lookup lookup;
    struct proto_rocketmq_message message;
    bool is_dead;
    rocketmq_stored_fn *stored;
    struct broker_message converted;
    struct rocketmq_append append;
};

static void on_appended(struct rocketmq_append *append, const struct broker_refusal *refusal,
                        int64_t offset) {
    const struct letter *self = rt_container_of(append, struct letter, append);
    if (refusal) return rocketmq_fail(self->lookup.request, refusal);
    self->stored(self->lookup.request, offset);
}

static void on_topic_found(struct rocketmq_lookup *lookup) {
    struct letter *self = rt_container_of(lookup, struct letter, lookup);
    struct rocketmq_request *request = lookup->request;
    const struct rocketmq_topic *topic = &lookup->topic;
    struct rocketmq_server *server = request->server;
    uint64_t due_ms = 0;
    if (topic->presence != ROCKETMQ_TOPIC_EXISTS) return rocketmq_fail_for_now(request, topic->why);
    if (!(topic->permissions & ROCKETMQ_MAY_WRITE))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NOT_PERMITTED,
                               "The group's topic is closed for writing");
    const char *why =
        rocketmq_message_convert(server, &self->message, 0, &request->arena, &self->converted);
    if (!why && !self->is_dead)
        why = rocketmq_delay_of(self->message.properties, rocketmq_wall_ms(server), &due_ms);
    if (why) return rocketmq_refuse(request, PROTO_ROCKETMQ_ILLEGAL_MESSAGE, "%s", why);
    self->append.done = on_appended;
    rocketmq_queue_append(request, topic, 0, &self->converted, 1, due_ms, &self->append);
}

void rocketmq_letter_store(struct rocketmq_request *request, struct rt_bytes group,
                           struct proto_rocketmq_message message, bool is_dead,
                           rocketmq_stored_fn *stored) {
    struct letter *self = rt_arena_alloc(&request->arena, sizeof(*self));
    const struct rt_bytes topic = rocketmq_prefixed_name(
        is_dead ? ROCKETMQ_LETTERS_PREFIX : ROCKETMQ_RETRY_PREFIX, group, &request->arena);
    *self = (struct letter){.lookup = rocketmq_lookup_of(request, topic, on_topic_found),
                            .message = message,
                            .is_dead = is_dead,
                            .stored = stored};
    self->lookup.creates = 1;
    rocketmq_lookup_start(request->server, &self->lookup);
}

// SENDS TO A RETRY TOPIC

struct retry_send {
    struct proto_rocketmq_message *message;
    int64_t retries_max;
    rocketmq_stored_fn *stored;
    void *state;  // the caller's
};

// Clears the delay level, or a program that resends a dead letter would delay it.
static void delay_level_clear(struct proto_rocketmq_message *message, struct rt_arena *arena) {
    struct rt_bytes rest = message->properties, name, value;
    struct rt_buf text = {0};
    while (proto_rocketmq_property_next(&rest, &name, &value)) {
        const bool is_level = rt_bytes_equal(name, RT_BYTES_LITERAL("DELAY"));
        (void)proto_rocketmq_property_append(&text, name,
                                             is_level ? RT_BYTES_LITERAL("-1") : value);
    }
    message->properties = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

// In a group with locks the message is dead at once, since a retry would break the order.
static void on_group_settings_read(struct rocketmq_request *request,
                                   const struct rocketmq_group_settings *settings) {
    const struct retry_send *self = request->state;
    const int64_t most = self->retries_max < 0 ? settings->retries_max : self->retries_max;
    const bool is_dead = settings->has_locks || self->message->retries > most;
    if (is_dead) delay_level_clear(self->message, &request->arena);
    request->state = self->state;
    rocketmq_letter_store(request, rocketmq_group_of_topic(self->message->topic), *self->message,
                          is_dead, self->stored);
}

static void on_permitted(struct rocketmq_request *request) {
    const struct retry_send *self = request->state;
    rocketmq_request_group_settings(request, rocketmq_group_of_topic(self->message->topic),
                                    RT_BYTES(NULL, 0), on_group_settings_read);
}

void rocketmq_retry_store(struct rocketmq_request *request, struct proto_rocketmq_message *message,
                          int64_t retries_max, rocketmq_stored_fn *stored) {
    struct retry_send *self = rt_arena_alloc(&request->arena, sizeof(*self));
    struct broker_access origin;
    *self = (struct retry_send){message, retries_max, stored, request->state};
    request->state = self;
    // Consumers show the message as one of its RETRY_TOPIC, and need the right to that topic.
    if (rocketmq_origin_needs_check(request, message, &origin))
        return rocketmq_request_permit(request, origin, on_permitted);
    on_permitted(request);
}
