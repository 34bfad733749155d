#include "broker/listeners/amqp/core/deaths.h"

#include <assert.h>

#include "broker/listeners/amqp/core/envelope.h"
#include "broker/listeners/amqp/core/history.h"
#include "proto/amqp/tables.h"

const char *amqp_death_reason_name(enum amqp_death_reason reason) {
    static const char *const names[AMQP_DEATH_REASONS] = {[AMQP_DEATH_REJECTED] = "rejected",
                                                          [AMQP_DEATH_EXPIRED] = "expired",
                                                          [AMQP_DEATH_MAXLEN] = "maxlen",
                                                          [AMQP_DEATH_DELIVERY_LIMIT] =
                                                              "delivery_limit"};
    assert(reason < AMQP_DEATH_REASONS);
    return names[reason];
}

// DEAD LETTERS

static void letter_history_write(struct rt_buf *out, const struct amqp_message *message,
                                 const struct amqp_death *death, struct rt_bytes expiration) {
    // Leaves the BCC keys out of the history, since consumers see it.
    const struct amqp_message visible = {.routing_key = message->routing_key, .cc = message->cc};
    struct amqp_key_walk walk = amqp_message_keys(&visible);
    struct rt_buf keys = {0};
    for (struct rt_bytes key; amqp_message_next_key(&walk, &key);)
        proto_amqp_put_string(&keys, NULL, key);
    const struct amqp_death_record record = {
        .site = {(uint8_t)death->reason, death->queue, message->exchange},
        .count = 1,
        .time_s = death->now_ms / 1000,
        .expiration = expiration,
        .keys = rt_buf_bytes(&keys)};
    amqp_history_extend(out, message->deaths, &record, death->has_routing_key);
    rt_buf_fini(&keys);
}

static const char *const topics_header = "x-death-topics";

static struct rt_bytes topics_header_of(const struct amqp_message *message) {
    struct proto_amqp_value value;
    const bool has = proto_amqp_table_find(message->headers, rt_bytes_of(topics_header), &value);
    return has && value.kind == PROTO_AMQP_ARRAY ? value.bytes : RT_BYTES("", 0);
}

bool amqp_message_topics_pass(const struct amqp_message *message,
                              bool (*accepts)(void *context, struct rt_bytes topic),
                              void *context) {
    struct rt_reader r = rt_reader_over(topics_header_of(message));
    for (struct proto_amqp_value value; proto_amqp_array_next(&r, &value);) {
        if (value.kind == PROTO_AMQP_STRING && !accepts(context, value.bytes)) return false;
    }
    return true;
}

static bool is_other_topic(void *topic, struct rt_bytes other) {
    return !rt_bytes_equal(*(const struct rt_bytes *)topic, other);
}

static void topic_add(struct proto_amqp_properties *properties, const struct amqp_message *message,
                      struct rt_bytes topic, struct rt_buf *headers) {
    if (!topic.size || !amqp_message_topics_pass(message, is_other_topic, &topic)) return;
    amqp_headers_copy_without(headers, message->headers, &topics_header, 1);
    const size_t begun = proto_amqp_put_begin(headers, topics_header, PROTO_AMQP_ARRAY);
    rt_buf_append(headers, topics_header_of(message));
    proto_amqp_put_string(headers, NULL, topic);
    proto_amqp_put_end(headers, begun);
    properties->flags |= PROTO_AMQP_HAS_HEADERS;
    properties->headers = rt_buf_bytes(headers);
}

const struct amqp_message *amqp_message_dead_letter(struct rt_slab_pool *pool,
                                                    const struct amqp_message *message,
                                                    const struct amqp_death *death) {
    struct proto_amqp_properties properties;
    struct rt_buf history = {0}, headers = {0}, encoded = {0};
    struct rt_writer w = rt_writer_into(&encoded);
    proto_amqp_properties_read(message->properties, &properties);
    letter_history_write(&history, message, death, properties.expiration);
    properties.flags &= (uint16_t)~PROTO_AMQP_HAS_EXPIRATION;
    topic_add(&properties, message, death->topic, &headers);
    proto_amqp_properties_encode(&w, &properties);
    const struct amqp_message draft = {
        .exchange = death->exchange,
        .routing_key = death->has_routing_key ? death->routing_key : message->routing_key,
        .properties = rt_buf_bytes(&encoded),
        .bcc = death->has_routing_key ? RT_BYTES(NULL, 0) : message->bcc,
        .deaths = rt_buf_bytes(&history),
        .body = message->body,
        .published_ms = death->now_ms};
    const struct amqp_message *letter = amqp_message_new(pool, &draft);
    rt_buf_fini(&history);
    rt_buf_fini(&headers);
    rt_buf_fini(&encoded);
    return letter;
}

bool amqp_message_would_cycle(const struct amqp_message *letter, struct rt_bytes queue) {
    struct amqp_history history = amqp_history_open(letter->deaths);
    for (struct amqp_death_record record; amqp_history_next(&history, &record);) {
        if (record.site.reason == AMQP_DEATH_REJECTED) return false;
        if (rt_bytes_equal(record.site.queue, queue)) return true;
    }
    return false;
}

bool amqp_message_origins_pass(const struct amqp_message *message,
                               bool (*accepts)(void *context, struct rt_bytes queue),
                               void *context) {
    struct amqp_history history = amqp_history_open(message->deaths);
    for (struct amqp_death_record record; amqp_history_next(&history, &record);) {
        if (!accepts(context, record.site.queue)) return false;
    }
    return true;
}

// HEADERS. The broker's headers replace a publisher's headers of the same names.

enum { FIRST_DEATH = 0, LAST_DEATH = 3, DEATHS = 6, DELIVERY_COUNT, OWN_HEADERS };
static const char *const own_headers[OWN_HEADERS] = {[FIRST_DEATH] = "x-first-death-exchange",
                                                     "x-first-death-queue",
                                                     "x-first-death-reason",
                                                     [LAST_DEATH] = "x-last-death-exchange",
                                                     "x-last-death-queue",
                                                     "x-last-death-reason",
                                                     [DEATHS] = "x-death",
                                                     [DELIVERY_COUNT] = "x-delivery-count"};

static void death_site_put(struct rt_buf *out, const char *const *names,
                           const struct amqp_death_site *site) {
    proto_amqp_put_string(out, names[0], site->exchange);
    proto_amqp_put_string(out, names[1], site->queue);
    proto_amqp_put_string(out, names[2], rt_bytes_of(amqp_death_reason_name(site->reason)));
}

static void death_record_put(struct rt_buf *out, const struct amqp_death_record *record) {
    const struct proto_amqp_value when = {.kind = PROTO_AMQP_TIMESTAMP,
                                          .integer = (int64_t)record->time_s};
    const struct proto_amqp_value keys = {.kind = PROTO_AMQP_ARRAY, .bytes = record->keys};
    const size_t begun = proto_amqp_put_begin(out, NULL, PROTO_AMQP_TABLE);
    proto_amqp_put_integer(out, "count", (int64_t)record->count);
    death_site_put(out, (const char *[]){"exchange", "queue", "reason"}, &record->site);
    proto_amqp_put_value(out, "routing-keys", &keys);
    proto_amqp_put_value(out, "time", &when);
    if (record->expiration.size)
        proto_amqp_put_string(out, "original-expiration", record->expiration);
    proto_amqp_put_end(out, begun);
}

static void death_headers_put(struct rt_buf *out, struct rt_bytes encoded) {
    struct amqp_history history = amqp_history_open(encoded);
    const size_t begun = proto_amqp_put_begin(out, own_headers[DEATHS], PROTO_AMQP_ARRAY);
    for (struct amqp_death_record record; amqp_history_next(&history, &record);)
        death_record_put(out, &record);
    proto_amqp_put_end(out, begun);
    death_site_put(out, own_headers + FIRST_DEATH, &history.first);
    death_site_put(out, own_headers + LAST_DEATH, &history.last);
}

static void headers_write(struct rt_buf *out, const struct amqp_message *message,
                          uint32_t delivery_count) {
    const size_t first = message->deaths.size ? FIRST_DEATH : DELIVERY_COUNT;
    const size_t end = delivery_count ? OWN_HEADERS : DELIVERY_COUNT;
    amqp_headers_copy_without(out, message->headers, own_headers + first, end - first);
    if (message->deaths.size) death_headers_put(out, message->deaths);
    if (delivery_count) proto_amqp_put_integer(out, own_headers[DELIVERY_COUNT], delivery_count);
}

struct rt_bytes amqp_message_delivery_properties(const struct amqp_message *message,
                                                 uint32_t delivery_count, struct rt_buf *scratch) {
    if (!message->deaths.size && !delivery_count) return message->properties;
    struct proto_amqp_properties properties;
    struct rt_writer w = rt_writer_into(scratch);
    struct rt_buf headers = {0};
    headers_write(&headers, message, delivery_count);
    proto_amqp_properties_read(message->properties, &properties);
    properties.flags |= PROTO_AMQP_HAS_HEADERS;
    properties.headers = rt_buf_bytes(&headers);
    rt_buf_clear(scratch);
    proto_amqp_properties_encode(&w, &properties);
    rt_buf_fini(&headers);
    return rt_buf_bytes(scratch);
}
