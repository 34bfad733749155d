#include "broker/parts/holds/holds.h"

#include "broker/names/internal_clients.h"
#include "broker/topic/topic.h"
#include "proto/mqtt/names.h"
#include "proto/pulsar/metadata_fields.h"

// REPORTS

struct holds {
    struct broker_part part;
    uint64_t ticket;  // 0: none
};

static struct holds *holds_of(struct broker_topic *topic) {
    struct broker_part *part = broker_part_of(topic, &broker_part_holds);
    if (part) return rt_container_of(part, struct holds, part);
    struct holds *holds = RT_NEW(struct holds);
    broker_part_add(topic, &holds->part, &broker_part_holds);
    return holds;
}

uint64_t broker_holds_ticket(struct broker_topic *topic) {
    struct holds *holds = holds_of(topic);
    while (!holds->ticket) holds->ticket = rt_random_u64(rt_loop_random(topic->loop));
    return holds->ticket;
}

void broker_holds_end_ticket(struct broker_topic *topic) {
    holds_of(topic)->ticket = 0;
}

static void hold_free(struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_part_holds);
    if (!note) return;
    broker_note_remove(&subscription->notes, note);
    rt_free(rt_container_of(note, struct broker_hold, note));
}

static void destroy(struct broker_part *part) {
    rt_free(rt_container_of(part, struct holds, part));
}

struct broker_hold *broker_hold_of(struct broker_subscription *subscription, uint32_t holders) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_part_holds);
    struct broker_hold *hold = note ? rt_container_of(note, struct broker_hold, note) : NULL;
    if (hold && hold->count == holders) return hold;
    hold_free(subscription);
    hold = rt_alloc_zero(1, sizeof(*hold) + holders * sizeof(hold->holders[0]));
    hold->count = holders;
    broker_note_add(&subscription->notes, &hold->note, &broker_part_holds);
    return hold;
}

// PATTERNS. A dependent skips single messages of the broker's own producers whose keys do not match
// its pattern. Its consumers judge all other entries themselves.

// Returns NULL if the subscription is no dependent.
static const char *pattern_of(const char *subscription) {
    if (!broker_label_is_own(rt_bytes_of(subscription))) return NULL;
    const char *number = strchr(subscription, BROKER_DEPENDENT_SIGN);
    const char *label = number ? strchr(number, '/') : NULL;
    const char *pattern = label ? strchr(label + 1, '/') : NULL;
    return pattern ? pattern + 1 : NULL;
}

// The dispatch of this subscription does not ask the feature again.
static void subscription_ignore(struct broker_subscription *subscription) {
    const struct broker_part_kind *const *kinds = subscription->topic->topics->parts;
    unsigned row = 0;
    while (kinds[row] != &broker_part_holds) row++;
    subscription->seeing_parts &= ~(UINT64_C(1) << row);
}

// The broker has no keys, and its consumers would leave the entry in the backlog for ever.
static bool is_encrypted(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        if (item.number == PROTO_METADATA_ENCRYPTION_KEYS) return true;
    }
    return false;
}

static enum broker_dispatch_decision holds_see(struct broker_subscription *subscription,
                                               const struct managed_entry *entry,
                                               const struct broker_entry_facts *facts) {
    (void)entry;
    if (!subscription->seeing_parts) return BROKER_DISPATCH_SEND;  // a fetch
    const char *pattern = pattern_of(subscription->name);
    if (!pattern) {
        subscription_ignore(subscription);
        return BROKER_DISPATCH_SEND;
    }
    if (!broker_label_is_own(facts->producer))
        return is_encrypted(facts) ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
    if (facts->is_batch || facts->is_base64 || !facts->partition_key.size)
        return BROKER_DISPATCH_SEND;
    bool matches = proto_mqtt_filter_matches(rt_bytes_of(pattern), facts->partition_key);
    return matches ? BROKER_DISPATCH_SEND : BROKER_DISPATCH_SKIP;
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    hold_free(subscription);
}

const struct broker_part_kind broker_part_holds = {
    .name = "holds",
    .filter_entry = holds_see,
    .before_subscription_close = before_subscription_close,
    .destroy = destroy,
};
