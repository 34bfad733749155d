#include "broker/listeners/amqp/core/streams.h"

#include "broker/listeners/amqp/core/envelope.h"
#include "proto/amqp/tables.h"
#include "runtime/digest/crc32c.h"

#define AGE_MS_MAX (100 * AMQP_EXPIRATION_MS_MAX)
enum { MS_PER_S = 1000, DAY_S = 24 * 3600, UNFILTERED_BIT = 63 };

// WHERE A CONSUMER BEGINS

bool amqp_stream_age_parse(struct rt_bytes text, uint64_t *ms) {
    static const char units[] = {'s', 'm', 'h', 'D', 'M', 'Y'};
    static const uint32_t seconds[] = {1, 60, 3600, DAY_S, 30 * DAY_S, 365 * DAY_S};
    const char *unit = text.size ? memchr(units, text.data[text.size - 1], sizeof(units)) : NULL;
    if (!unit) return false;
    const uint64_t unit_ms = (uint64_t)seconds[unit - units] * MS_PER_S;
    uint64_t sum = 0;
    for (size_t i = 0; i + 1 < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        sum = sum * 10 + (uint64_t)(text.data[i] - '0') * unit_ms;
        if (sum > AGE_MS_MAX) sum = AGE_MS_MAX;
    }
    if (sum) *ms = sum;
    return sum > 0;
}

static bool start_read(const struct proto_amqp_value *value, uint64_t now_ms,
                       struct broker_replay_start *start) {
    static const char *const names[] = {[BROKER_REPLAY_NEXT] = "next",
                                        [BROKER_REPLAY_FIRST] = "first",
                                        [BROKER_REPLAY_LAST] = "last"};
    uint64_t age_ms;
    *start = (struct broker_replay_start){BROKER_REPLAY_OFFSET, value->integer};
    if (value->kind == PROTO_AMQP_INTEGER) return true;
    start->origin = BROKER_REPLAY_TIME;
    if (value->kind == PROTO_AMQP_TIMESTAMP) {  // It is unsigned.
        const bool fits = (uint64_t)value->integer <= INT64_MAX / MS_PER_S;
        start->value = fits ? value->integer * MS_PER_S : INT64_MAX;
        return true;
    }
    if (value->kind != PROTO_AMQP_STRING) return false;
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        if (!rt_bytes_equal(value->bytes, rt_bytes_of(names[i]))) continue;
        *start = (struct broker_replay_start){(enum broker_replay_origin)i, 0};
        return true;
    }
    if (!amqp_stream_age_parse(value->bytes, &age_ms)) return false;
    start->value = age_ms < now_ms ? (int64_t)(now_ms - age_ms) : 0;
    return true;
}

// FILTERS. As in RabbitMQ, values of other types than strings count as missing.

struct filter {
    struct proto_amqp_value single;  // a string that `filter_next` has not returned yet
    struct rt_reader values;
    bool takes_unfiltered;
};

// Returns false if the consumer has no filter.
static bool filter_open(struct rt_bytes arguments, struct filter *filter) {
    struct proto_amqp_value value, flag;
    if (!proto_amqp_table_find(arguments, RT_BYTES_LITERAL(AMQP_STREAM_FILTER), &value) ||
        (value.kind != PROTO_AMQP_STRING && value.kind != PROTO_AMQP_ARRAY))
        return false;
    filter->single = value;
    filter->values = rt_reader_over(value.kind == PROTO_AMQP_ARRAY ? value.bytes : RT_BYTES("", 0));
    filter->takes_unfiltered =
        proto_amqp_table_find(arguments, RT_BYTES_LITERAL(AMQP_STREAM_MATCH_UNFILTERED), &flag) &&
        flag.kind == PROTO_AMQP_BOOL && flag.integer;
    return true;
}

static bool filter_next(struct filter *filter, struct rt_bytes *text) {
    struct proto_amqp_value value = filter->single;
    filter->single.kind = PROTO_AMQP_VOID;
    while (value.kind != PROTO_AMQP_STRING) {
        if (!proto_amqp_array_next(&filter->values, &value)) return false;
    }
    *text = value.bytes;
    return true;
}

// Returns the mask bit of a filter value. All brokers have to compute the same bit.
static uint64_t filter_value_bit(struct rt_bytes text) {
    return UINT64_C(1) << rt_crc32c(0, text) % UNFILTERED_BIT;
}

static uint64_t filter_mask_of(struct rt_bytes arguments) {
    struct filter filter;
    if (!filter_open(arguments, &filter)) return UINT64_MAX;
    uint64_t mask = (uint64_t)filter.takes_unfiltered << UNFILTERED_BIT;
    for (struct rt_bytes text; filter_next(&filter, &text);) mask |= filter_value_bit(text);
    return mask;
}

static bool filter_value_find(const struct amqp_message *message, struct rt_bytes *text) {
    return proto_amqp_find_string(message->headers, "x-stream-filter-value", text);
}

bool amqp_stream_mask_admits(uint64_t mask, const struct amqp_message *message) {
    struct rt_bytes text;
    if (mask == UINT64_MAX) return true;
    return filter_value_find(message, &text) ? mask & filter_value_bit(text)
                                             : mask >> UNFILTERED_BIT;
}

bool amqp_stream_filter_admits(struct rt_bytes arguments, const struct amqp_message *message) {
    struct filter filter;
    struct rt_bytes own;
    if (!filter_open(arguments, &filter)) return true;
    if (!filter_value_find(message, &own)) return filter.takes_unfiltered;
    for (struct rt_bytes text; filter_next(&filter, &text);) {
        if (rt_bytes_equal(text, own)) return true;
    }
    return false;
}

// CONSUMERS AND THEIR MESSAGES

bool amqp_stream_consume_read(struct rt_bytes arguments, uint64_t now_ms,
                              struct amqp_consume *consume) {
    struct proto_amqp_value value;
    consume->is_of_stream = true;
    consume->stream.mask = filter_mask_of(arguments);
    consume->stream.start = (struct broker_replay_start){BROKER_REPLAY_NEXT, 0};
    return !proto_amqp_table_find(arguments, RT_BYTES_LITERAL(AMQP_STREAM_OFFSET), &value) ||
           start_read(&value, now_ms, &consume->stream.start);
}

const struct amqp_message *amqp_stream_message(struct rt_slab_pool *pool,
                                               const struct amqp_message *message, int64_t offset) {
    static const char *const header = AMQP_STREAM_OFFSET;
    struct proto_amqp_properties properties;
    struct rt_buf headers = {0}, encoded = {0};
    struct rt_writer w = rt_writer_into(&encoded);
    amqp_headers_copy_without(&headers, message->headers, &header, 1);
    proto_amqp_put_integer(&headers, header, offset);
    proto_amqp_properties_read(message->properties, &properties);
    properties.flags |= PROTO_AMQP_HAS_HEADERS;
    properties.headers = rt_buf_bytes(&headers);
    proto_amqp_properties_encode(&w, &properties);
    struct amqp_message draft = *message;
    draft.properties = rt_buf_bytes(&encoded);
    const struct amqp_message *numbered = amqp_message_new(pool, &draft);
    rt_buf_fini(&headers);
    rt_buf_fini(&encoded);
    return numbered;
}
