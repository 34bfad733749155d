#include "broker/listeners/amqp/core/arguments.h"

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/core/streams.h"
#include "proto/amqp/tables.h"
#include "runtime/mem.h"

enum { DELIVERY_LIMIT_DEFAULT = 20 };

// DEFINITIONS

struct amqp_queue_definition *amqp_queue_definition_copy(
    const struct amqp_queue_definition *queue) {
    struct amqp_queue_definition draft = *queue;
    struct rt_bytes *texts[] = {&draft.address.space,
                                &draft.address.name,
                                &draft.arguments,
                                &draft.topic,
                                &draft.broker,
                                &draft.terms.dead_letter_exchange,
                                &draft.terms.dead_letter_key,
                                &draft.terms.pulsar_topic,
                                NULL};
    size_t size = 0;
    for (size_t i = 0; texts[i]; i++) size += texts[i]->size;
    struct amqp_queue_definition *copy = rt_alloc(sizeof(*copy) + size);
    struct rt_writer w = rt_writer_over(copy + 1, size);
    for (size_t i = 0; texts[i]; i++) {
        const uint8_t *place = w.at;
        rt_write_bytes(&w, *texts[i]);
        texts[i]->data = place;
    }
    *copy = draft;
    return copy;
}

// A dead-letter exchange counts because any message may have its own expiration. A stream counts
// because its topic has to learn of a changed policy.
bool amqp_queue_has_timers(const struct amqp_queue_definition *queue) {
    const struct amqp_queue_terms *terms = &queue->terms;
    return queue->is_auto_delete || terms->is_stream || terms->pulsar_topic.size ||
           terms->has_dead_letter_exchange || terms->message_ttl_ms != AMQP_NO_LIMIT ||
           terms->expires_ms != AMQP_NO_LIMIT;
}

void amqp_pulsar_topic_complete(struct rt_bytes space, struct rt_bytes given, struct rt_buf *full) {
    if (!given.size || !memchr(given.data, '/', given.size))
        rt_buf_print(full, "persistent://%.*s/", AMQP_TEXT(space));
    else if (!memmem(given.data, given.size, "://", 3))
        rt_buf_print(full, "persistent://");
    rt_buf_append(full, given);
}

// TERMS. If several sources set a number, the smallest is used. For a text, the first source wins.

enum source { FROM_ARGUMENTS, FROM_OPERATOR, FROM_USER, SOURCE_COUNT };

// A policy names an argument without its "x-".
static bool setting_find(const struct rt_bytes *tables, enum source source, const char *name,
                         enum proto_amqp_kind kind, struct proto_amqp_value *value) {
    if (source != FROM_ARGUMENTS) name += strlen("x-");
    return proto_amqp_table_find(tables[source], rt_bytes_of(name), value) && value->kind == kind;
}

// A negative number means no limit.
static uint64_t number_of(const struct rt_bytes *tables, const char *name, uint64_t fallback) {
    struct proto_amqp_value value;
    uint64_t least = AMQP_NO_LIMIT;
    bool is_set = false;
    for (enum source source = 0; source < SOURCE_COUNT; source++) {
        if (!setting_find(tables, source, name, PROTO_AMQP_INTEGER, &value)) continue;
        is_set = true;
        if (value.integer >= 0 && (uint64_t)value.integer < least) least = (uint64_t)value.integer;
    }
    return is_set ? least : fallback;
}

static bool text_find(const struct rt_bytes *tables, const char *name, struct rt_bytes *text) {
    struct proto_amqp_value value;
    for (enum source source = 0; source < SOURCE_COUNT; source++) {
        if (!setting_find(tables, source, name, PROTO_AMQP_STRING, &value)) continue;
        if (value.bytes.size > AMQP_NAME_MAX) continue;
        *text = value.bytes;
        return true;
    }
    return false;
}

static bool text_is(const struct rt_bytes *tables, const char *name, const char *wanted) {
    struct rt_bytes text;
    return text_find(tables, name, &text) && rt_bytes_equal(text, rt_bytes_of(wanted));
}

static void fixed_terms_read(struct amqp_queue_terms *terms, struct rt_bytes arguments) {
    const struct rt_bytes tables[SOURCE_COUNT] = {[FROM_ARGUMENTS] = arguments};
    struct proto_amqp_value value;
    terms->is_quorum = text_is(tables, "x-queue-type", "quorum");
    terms->is_stream = text_is(tables, "x-queue-type", "stream");
    terms->priority_max = (uint8_t)number_of(tables, "x-max-priority", 0);
    terms->has_single_active_consumer =
        setting_find(tables, FROM_ARGUMENTS, "x-single-active-consumer", PROTO_AMQP_BOOL, &value) &&
        value.integer;
    text_find(tables, "x-pulsar-topic", &terms->pulsar_topic);
}

static void quorum_terms_read(struct amqp_queue_terms *terms, const struct rt_bytes *tables) {
    static const char type[] = "x-delayed-retry-type";
    terms->delivery_limit = number_of(tables, "x-delivery-limit", DELIVERY_LIMIT_DEFAULT);
    // As in RabbitMQ, at-least-once needs reject-publish, with which a length limit bounds the
    // waiting dead letters.
    terms->is_at_least_once = terms->overflow == AMQP_OVERFLOW_REJECT_PUBLISH &&
                              text_is(tables, "x-dead-letter-strategy", "at-least-once");
    terms->retry_min_ms = number_of(tables, "x-delayed-retry-min", 0);
    terms->retry_max_ms = number_of(tables, "x-delayed-retry-max", terms->retry_min_ms);
    if (!terms->retry_min_ms) return;
    if (text_is(tables, type, "returned")) terms->retries = AMQP_RETRY_RETURNED;
    if (text_is(tables, type, "failed")) terms->retries = AMQP_RETRY_FAILED;
    if (text_is(tables, type, "all")) terms->retries = AMQP_RETRY_RETURNED | AMQP_RETRY_FAILED;
}

// As in RabbitMQ, a policy replaces the argument of a stream, so it may raise a limit.
static uint64_t stream_number_of(const struct rt_bytes *tables, const char *name) {
    const struct rt_bytes policies[SOURCE_COUNT] = {
        [FROM_OPERATOR] = tables[FROM_OPERATOR], [FROM_USER] = tables[FROM_USER]};
    return number_of(policies, name, number_of(tables, name, AMQP_NO_LIMIT));
}

static void stream_terms_read(struct amqp_queue_terms *terms, const struct rt_bytes *tables) {
    const struct rt_bytes policy[SOURCE_COUNT] = {[FROM_USER] = tables[FROM_USER]};
    struct rt_bytes age;
    terms->bytes_max = AMQP_NO_LIMIT;
    terms->stream.bytes = stream_number_of(tables, "x-max-length-bytes");
    terms->stream.segment_bytes = stream_number_of(tables, "x-stream-max-segment-size-bytes");
    if (text_find(policy, "x-max-age", &age) || text_find(tables, "x-max-age", &age))
        amqp_stream_age_parse(age, &terms->stream.age_ms);
}

struct amqp_queue_terms amqp_queue_terms_of(struct rt_bytes arguments,
                                            struct amqp_queue_policies policies) {
    const struct rt_bytes tables[SOURCE_COUNT] = {arguments, policies.of_operator,
                                                  policies.of_user};
    struct amqp_queue_terms terms = {
        .message_ttl_ms = number_of(tables, "x-message-ttl", AMQP_NO_LIMIT),
        .expires_ms = number_of(tables, "x-expires", AMQP_NO_LIMIT),
        .length_max = number_of(tables, "x-max-length", AMQP_NO_LIMIT),
        .bytes_max = number_of(tables, "x-max-length-bytes", AMQP_NO_LIMIT),
        .consumer_timeout_ms = number_of(tables, "x-consumer-timeout", AMQP_NO_LIMIT),
        .delivery_limit = AMQP_NO_LIMIT,
        .stream = {AMQP_NO_LIMIT, AMQP_NO_LIMIT, AMQP_NO_LIMIT}};
    if (text_is(tables, "x-overflow", "reject-publish"))
        terms.overflow = AMQP_OVERFLOW_REJECT_PUBLISH;
    if (text_is(tables, "x-overflow", "reject-publish-dlx"))
        terms.overflow = AMQP_OVERFLOW_REJECT_PUBLISH_DLX;
    terms.has_dead_letter_exchange =
        text_find(tables, "x-dead-letter-exchange", &terms.dead_letter_exchange);
    terms.has_dead_letter_key =
        terms.has_dead_letter_exchange &&
        text_find(tables, "x-dead-letter-routing-key", &terms.dead_letter_key);
    fixed_terms_read(&terms, arguments);
    if (terms.is_quorum) quorum_terms_read(&terms, tables);
    if (terms.is_stream) stream_terms_read(&terms, tables);
    return terms;
}
