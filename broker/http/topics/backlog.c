// Analyses the backlog of a subscription by reading it: number of entries and messages, what its
// filters say about them, first and last position.
#include "broker/http/call/fields.h"
#include "broker/http/topics/topic_call.h"
#include "broker/parts/queues/filters/filters.h"
#include "broker/storage/log/thinning.h"

// The entries of a read are judged in one turn, which takes longer with filters.
enum { READ_COUNT = 100, FILTERED_READ_COUNT = 10, READ_SIZE = 4 << 20 };

struct amount {
    uint64_t entries, messages;
};

struct backlog_call {
    struct topic_call topic;
    struct managed_read read;
    uint64_t next, begun_ns;  // next: an ordinal
    uint64_t entries, messages;
    struct amount accepted, rejected, unmatched;  // by the filters
    struct proto_ml_position first, last;
};

static struct backlog_call *own_of(struct topic_call *self) {
    return rt_container_of(self, struct backlog_call, topic);
}

static void finish(struct backlog_call *own, bool is_aborted) {
    json_t *out = json_object();
    field_int(out, "entries", own->entries);
    field_int(out, "messages", own->messages);
    field_int(out, "filterRejectedEntries", own->rejected.entries);
    field_int(out, "filterAcceptedEntries", own->accepted.entries);
    field_int(out, "filterRescheduledEntries", own->unmatched.entries);
    field_int(out, "filterRejectedMessages", own->rejected.messages);
    field_int(out, "filterAcceptedMessages", own->accepted.messages);
    field_int(out, "filterRescheduledMessages", own->unmatched.messages);
    field_bool(out, "aborted", is_aborted);
    if (own->entries) {
        field_position(out, "firstMessageId", own->first);
        field_position(out, "lastMessageId", own->last);
    }
    own->topic.call.result = out;
    topic_next(&own->topic);
}

static void count(struct backlog_call *own, const struct broker_subscription *subscription,
                  const struct managed_entry *entry) {
    const struct broker_filters_tally tally =
        broker_filters_tally(subscription, rt_slice_bytes(entry->payload), -1);
    enum broker_filters_fate fate = broker_filters_fate(tally);
    if (!own->entries) own->first = entry->position;
    own->last = entry->position;
    own->entries++;
    own->messages += (uint64_t)tally.accepted + tally.rejected + tally.unmatched;
    own->accepted.entries += fate == BROKER_FILTERS_MATCHES;
    own->rejected.entries += fate == BROKER_FILTERS_REJECTED;
    own->unmatched.entries += fate == BROKER_FILTERS_UNMATCHED;
    own->accepted.messages += tally.accepted;
    own->rejected.messages += tally.rejected;
    own->unmatched.messages += tally.unmatched;
}

static void step(struct backlog_call *own, const struct broker_subscription *subscription);

// Counts the entries that are still unacknowledged. The subscription is looked up again, because it
// may have been deleted during the read.
static void on_read(struct managed_read *read, rt_err err) {
    struct backlog_call *own = rt_container_of(read, struct backlog_call, read);
    struct managed_read held = *read;  // the call may end before the payloads are released
    const struct broker_subscription *subscription = NULL;
    bool is_dropped = read->gone && managed_ledger_has_dropped(own->topic.topic->log, read->first);
    if (err && !is_dropped)
        topic_refuse(&own->topic, 500, "Failed to read the backlog: %s", rt_err_text(err));
    else
        subscription = topic_subscription(&own->topic);
    if (subscription) {
        const struct broker_acks *acks = broker_subscription_acks(subscription);
        for (unsigned i = 0; i < held.count; i++) {
            if (!broker_acks_has(acks, held.first + i)) count(own, subscription, &held.entries[i]);
        }
        own->next = is_dropped ? held.gone + 1 : held.first + held.count;
    }
    managed_read_fini(&held);
    if (subscription) step(own, subscription);
}

static void step(struct backlog_call *own, const struct broker_subscription *subscription) {
    const struct broker_config *config = own->topic.call.site->config;
    const struct broker_topic *topic = own->topic.topic;
    uint64_t next = broker_acks_next_open(broker_subscription_acks(subscription), own->next);
    uint64_t took_ns = rt_loop_now(topic->loop) - own->begun_ns;
    if (next > broker_ledger_list_last(managed_ledger_spans(topic->log))) return finish(own, false);
    int64_t left = config->scan_entries_max - (int64_t)own->entries;
    if (left <= 0 || took_ns > config->scan_ms * RT_NS_PER_MS) return finish(own, true);
    unsigned most = subscription->is_filtered ? FILTERED_READ_COUNT : READ_COUNT;
    own->read = (struct managed_read){
        .first = next, .count_max = left < most ? (unsigned)left : most, .size_max = READ_SIZE};
    managed_ledger_read(topic->log, &own->read, on_read);
}

// Starts at the position in the body or, without one, at the first unacknowledged message.
static void each_analyze(struct topic_call *self) {
    struct backlog_call *own = own_of(self);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    const struct broker_subscription *subscription = topic_subscription(self);
    struct proto_ml_position from;
    if (!subscription) return;
    own->next = broker_ledger_list_first(spans) + 1;
    if (self->call.body && topic_id_read(self->call.body, &from) && from.ledger >= 0) {
        uint64_t ordinal = broker_ordinal_of(spans, from);
        own->next = ordinal ? ordinal : broker_ordinal_upto(spans, from) + 1;
    }
    own->begun_ns = rt_loop_now(self->topic->loop);
    step(own, subscription);
}

static void analyze(struct admin_call *call) {
    if (admin_body(call)) topic_run(call, TOPIC_ONE, each_analyze, topic_reply_result);
}

#define BACKLOG_CALL sizeof(struct backlog_call)
static const struct admin_route routes[] = {
    {"POST", TOPIC_PATH "/subscription/:subscription/analyzeBacklog", ADMIN_CONSUME, analyze,
     BACKLOG_CALL,
     "Count the unacknowledged entries and messages of a subscription by reading them"},
    {"GET", TOPIC_PATH "/subscription/:subscription/analyzeBacklog", ADMIN_CONSUME, analyze,
     BACKLOG_CALL, "The same as POST, for older clients"},
};
const struct admin_table admin_backlog = ADMIN_TABLE(routes);
