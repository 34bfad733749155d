#include "broker/features/queues/expiry/deadline.h"

#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/topic/messages.h"

// The expiry terms in the properties of one message. EXPIRY_NEVER means that a term is not set.
struct terms {
    uint64_t ttl_ms, expires_ms, jms_ms, batch_ms;
    bool is_dead_letter;
    const char *wrong;
};

static uint64_t min_ms(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static void time_property_parse(struct terms *terms, uint64_t *term, struct rt_bytes value,
                                const char *name) {
    uint64_t ms = 0;
    bool is_valid = term == &terms->ttl_ms ? broker_queue_time_parse(value, &ms)
                                           : broker_queue_number_parse(value, &ms);
    if (!is_valid) terms->wrong = name;
    *term = ms ? ms : EXPIRY_NEVER;
}

static struct terms expiry_terms_parse(struct broker_properties properties) {
    struct terms terms = {EXPIRY_NEVER, EXPIRY_NEVER, EXPIRY_NEVER, EXPIRY_NEVER, false, NULL};
    struct proto_pulsar_property pair;
    while (broker_property_next(&properties, &pair)) {
        if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_TTL)))
            time_property_parse(&terms, &terms.ttl_ms, pair.value, QUEUE_TTL);
        else if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_EXPIRES_AT)))
            time_property_parse(&terms, &terms.expires_ms, pair.value, QUEUE_EXPIRES_AT);
        else if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_JMS_EXPIRATION)))
            time_property_parse(&terms, &terms.jms_ms, pair.value, QUEUE_JMS_EXPIRATION);
        else if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_BATCH_EXPIRES_AT)))
            time_property_parse(&terms, &terms.batch_ms, pair.value, QUEUE_BATCH_EXPIRES_AT);
        else if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_LETTER_REASON)))
            terms.is_dead_letter = true;
    }
    return terms;
}

// Returns the deadline for a time to live. For a delayed message it counts from the delivery time.
static uint64_t ttl_deadline_ms(const struct broker_entry_facts *facts, uint64_t stored_ms,
                                uint64_t ttl_ms) {
    // Deadlines are capped at the largest number that a property may hold.
    const uint64_t latest_ms = UINT64_C(999999999999999999);
    uint64_t start_ms = stored_ms;
    if (ttl_ms == EXPIRY_NEVER) return EXPIRY_NEVER;
    if (facts->deliver_at_ms > 0 && (uint64_t)facts->deliver_at_ms > start_ms)
        start_ms = (uint64_t)facts->deliver_at_ms;
    return min_ms(min_ms(start_ms, latest_ms) + ttl_ms, latest_ms);
}

static uint64_t message_deadline(const struct broker_entry_facts *facts,
                                 const struct terms *terms) {
    // For a replicated message the producer's time counts, since the broker's time is that of its
    // arrival.
    const uint64_t start_ms = facts->is_replicated ? facts->producer_ms : facts->publish_ms;
    uint64_t own_ms = terms->expires_ms != EXPIRY_NEVER
                          ? terms->expires_ms
                          : ttl_deadline_ms(facts, start_ms, terms->ttl_ms);
    return min_ms(own_ms, terms->jms_ms);
}

static uint64_t batch_deadline(const struct broker_entry_facts *facts) {
    struct broker_entry_messages messages = {0};
    uint64_t latest_ms = 0;
    if (broker_entry_messages_read(&messages, facts->parts.message) ||
        messages.form != BROKER_ENTRY_BATCH)
        latest_ms = EXPIRY_NEVER;
    for (uint32_t i = 0; latest_ms != EXPIRY_NEVER && i < messages.count; i++) {
        if (messages.items[i].is_removed) continue;
        const struct terms terms = expiry_terms_parse(messages.items[i].properties);
        uint64_t own_ms = message_deadline(facts, &terms);
        if (own_ms > latest_ms) latest_ms = own_ms;
    }
    broker_entry_messages_fini(&messages);
    return latest_ms ? latest_ms : EXPIRY_NEVER;
}

uint64_t expiry_deadline(const struct broker_entry_facts *facts) {
    const struct terms outer = expiry_terms_parse(broker_entry_properties(&facts->parts));
    if (!facts->is_batch) return message_deadline(facts, &outer);
    return min_ms(outer.batch_ms, batch_deadline(facts));
}

struct expiry_stamp expiry_stamp_of(const struct broker_entry_facts *facts, uint64_t now_ms,
                                    uint64_t ceiling_ms) {
    const struct terms terms = expiry_terms_parse(broker_entry_properties(&facts->parts));
    uint64_t ttl_ms = ceiling_ms && !terms.is_dead_letter ? ceiling_ms : EXPIRY_NEVER;
    if (!facts->is_batch) ttl_ms = min_ms(ttl_ms, terms.ttl_ms);
    struct expiry_stamp stamp = {.deadline_ms = ttl_deadline_ms(facts, now_ms, ttl_ms),
                                 .wrong = facts->is_batch ? NULL : terms.wrong};
    // The origin cluster set no deadline: it stored the message in an unsplit batch, or has expiry
    // off. The time to live counts from the publish time.
    if (facts->is_replicated && !facts->is_batch && terms.expires_ms == EXPIRY_NEVER)
        stamp.deadline_ms =
            min_ms(stamp.deadline_ms, ttl_deadline_ms(facts, facts->publish_ms, terms.ttl_ms));
    stamp.is_mortal =
        min_ms(stamp.deadline_ms, min_ms(terms.expires_ms, terms.jms_ms)) != EXPIRY_NEVER;
    if (stamp.deadline_ms < (facts->is_batch ? terms.batch_ms : terms.expires_ms))
        stamp.property = facts->is_batch ? QUEUE_BATCH_EXPIRES_AT : QUEUE_EXPIRES_AT;
    return stamp;
}

bool expiry_fate_is_dead_letter(struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES_LITERAL("deadLetter"));
}

rt_err expiry_fate_check(struct rt_bytes text, struct rt_why *why) {
    if (expiry_fate_is_dead_letter(text) || rt_bytes_equal(text, RT_BYTES_LITERAL("drop")))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be drop or deadLetter");
}
