// Routes that read the backlog of a subscription, since only an entry itself says how many messages
// it has. They analyse it as Pulsar does, count its messages, or skip a number of messages.
#include <inttypes.h>

#include "broker/http/call/fields.h"
#include "broker/http/topics/positions.h"
#include "broker/http/topics/topic_call.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/features/transactions/transactions.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/chunks.h"
#include "broker/topic/place.h"

// Reads are smaller with filters, because the entries of a read are evaluated in one turn.
enum { READ_COUNT = 100, FILTERED_READ_COUNT = 10, READ_SIZE = 4 << 20 };
enum { DIVIDED_MAX = 1 << 16 };  // messages of a batch that can be skipped in part

struct amount {
    uint64_t entries, messages;
};

struct backlog_call {
    struct topic_call topic;
    // Gets each unacknowledged entry. Returns false if the call needs no more.
    bool (*visit)(struct backlog_call *own, struct broker_subscription *subscription,
                  const struct managed_entry *entry);
    // Continues the call. `is_aborted` is set if a limit has ended the reading.
    void (*finish)(struct backlog_call *own, struct broker_subscription *subscription,
                   bool is_aborted);
    struct managed_scan scan;
    uint64_t begun_ns;
    uint64_t done;    // the mark-delete position when the read began
    uint64_t passed;  // the last entry of this read that is skipped as a whole; 0: none
    uint64_t entries, messages;
    bool is_incomplete, is_aborted;
    uint64_t wanted;                              // messages to skip
    uint32_t undivided;                           // messages of the batch at which a skip stopped
    struct amount accepted, rejected, unmatched;  // by the filters
    struct proto_ml_position first, last;
};

static struct backlog_call *backlog_call_of(struct topic_call *self) {
    return rt_container_of(self, struct backlog_call, topic);
}

// READING

static struct backlog_call *backlog_call_of_scan(struct managed_scan *scan) {
    return rt_container_of(scan, struct backlog_call, scan);
}

// The subscription is looked up each time, because it may be deleted during a read.
static struct broker_subscription *subscription_of(struct backlog_call *own) {
    return broker_topic_subscription(own->topic.topic, admin_subscription(&own->topic.call));
}

static bool is_subscription_deleted(struct managed_scan *scan) {
    return !subscription_of(backlog_call_of_scan(scan));
}

static void read_error_refuse(struct backlog_call *own, rt_err err) {
    if (own->wanted && own->messages)
        return topic_refuse(&own->topic, 500,
                            "Failed to read the backlog after skipping %" PRIu64 " messages: %s",
                            own->messages, rt_err_text(err));
    topic_refuse(&own->topic, 500, "Failed to read the backlog: %s", rt_err_text(err));
}

// Aborts a skip after a cursor reset, since it would also drop the uncounted messages before the
// read.
static bool abort_if_cursor_was_reset(struct backlog_call *own) {
    own->is_aborted |=
        own->wanted && broker_subscription_acks(subscription_of(own))->done < own->done;
    return !own->is_aborted;
}

// Visits the entries that are still unacknowledged.
static void on_entries_read(struct managed_scan *scan, const struct managed_read *read) {
    struct backlog_call *own = backlog_call_of_scan(scan);
    struct broker_subscription *subscription = subscription_of(own);
    bool goes_on = abort_if_cursor_was_reset(own);
    for (unsigned i = 0; goes_on && i < read->count; i++) {
        if (broker_acks_has(broker_subscription_acks(subscription), read->first + i)) continue;
        goes_on = own->visit(own, subscription, &read->entries[i]);
        own->entries++;
    }
    // Skips once per read, since a skip walks all entries that consumers hold.
    if (own->passed) (void)broker_subscription_skip(subscription, own->passed);
    own->passed = 0;
    if (!goes_on) managed_scan_pause(scan);
}

static bool on_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct backlog_call *own = backlog_call_of_scan(scan);
    if (!abort_if_cursor_was_reset(own)) managed_scan_pause(scan);
    return gap.cause == RT_ENOTFOUND &&
           managed_ledger_has_dropped(own->topic.topic->log, gap.first);
}

static unsigned before_read(struct managed_scan *scan) {
    struct backlog_call *own = backlog_call_of_scan(scan);
    const struct broker_subscription *subscription = subscription_of(own);
    const struct broker_config *config = own->topic.call.site->config;
    const struct broker_topic *topic = own->topic.topic;
    scan->next = broker_acks_next_open(broker_subscription_acks(subscription), scan->next);
    if (scan->next > broker_ledger_list_last(managed_ledger_spans(topic->log))) return 0;
    const int64_t left = config->scan_entries_max - (int64_t)own->entries;
    own->is_aborted =
        left <= 0 || rt_loop_now(topic->loop) - own->begun_ns > config->scan_ms * RT_NS_PER_MS;
    if (own->is_aborted) return 0;
    const unsigned most = subscription->is_filtered ? FILTERED_READ_COUNT : READ_COUNT;
    own->done = broker_subscription_acks(subscription)->done;
    return left < most ? (unsigned)left : most;
}

static void on_backlog_scanned(struct managed_scan *scan, rt_err err) {
    struct backlog_call *own = backlog_call_of_scan(scan);
    struct broker_subscription *subscription = topic_subscription(&own->topic);
    if (!subscription) return;
    if (err) return read_error_refuse(own, err);
    own->finish(own, subscription, own->is_aborted);
}

static void backlog_scan(struct backlog_call *own, uint64_t first) {
    static const struct managed_scan_calls calls = {.on_gap = on_gap,
                                                    .is_canceled = is_subscription_deleted,
                                                    .on_done = on_backlog_scanned,
                                                    .on_entries = on_entries_read,
                                                    .before_read = before_read,
                                                    .size_max = READ_SIZE};
    if (!own->begun_ns) own->begun_ns = rt_loop_now(own->topic.topic->loop);
    own->is_aborted = false;
    managed_scan_start(&own->scan, own->topic.topic->log, first, MANAGED_SCAN_END, &calls);
}

// ANALYSING

static void analysis_finish(struct backlog_call *own, struct broker_subscription *subscription,
                            bool is_aborted) {
    json_t *out = json_object();
    (void)subscription;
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

static bool analysis_visit(struct backlog_call *own, struct broker_subscription *subscription,
                           const struct managed_entry *entry) {
    const struct broker_filters_tally tally =
        broker_filters_tally(subscription, rt_slice_bytes(entry->payload), -1);
    enum broker_filters_fate fate = broker_filters_fate(tally);
    if (!own->entries) own->first = entry->position;
    own->last = entry->position;
    own->messages += (uint64_t)tally.accepted + tally.rejected + tally.unmatched;
    own->accepted.entries += fate == BROKER_FILTERS_MATCHES;
    own->rejected.entries += fate == BROKER_FILTERS_REJECTED;
    own->unmatched.entries += fate == BROKER_FILTERS_UNMATCHED;
    own->accepted.messages += tally.accepted;
    own->rejected.messages += tally.rejected;
    own->unmatched.messages += tally.unmatched;
    return true;
}

// Starts at the position in the body or, without one, at the first unacknowledged message.
static void each_topic_analyze_backlog(struct topic_call *self) {
    struct backlog_call *own = backlog_call_of(self);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    struct proto_ml_position from;
    if (!topic_subscription(self)) return;
    uint64_t first = broker_ledger_list_first(spans) + 1;
    if (self->call.body && topic_id_read(self->call.body, &from) && from.ledger >= 0) {
        uint64_t ordinal = broker_ordinal_of(spans, from);
        first = ordinal ? ordinal : broker_ordinal_upto(spans, from) + 1;
    }
    own->visit = analysis_visit;
    own->finish = analysis_finish;
    backlog_scan(own, first);
}

static void backlog_analyze(struct admin_call *call) {
    if (admin_body_parse(call))
        topic_run(call, TOPIC_ONE, each_topic_analyze_backlog, topic_reply_result);
}

// COUNTING MESSAGES, on all partitions within one limit

// Returns the number of unacknowledged messages in an entry. Markers and aborted messages do not
// count, and a chunked message counts at its first chunk.
static uint32_t unacked_messages_in_entry(struct broker_subscription *subscription,
                                          const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct broker_chunk chunk;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return 1;
    if (facts.is_marker || (broker_chunk_read(&facts, &chunk) && chunk.index)) return 0;
    if (facts.has_txn &&
        broker_txn_decision(subscription->topic, entry, &facts) == BROKER_DISPATCH_SKIP)
        return 0;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    return broker_batch_acks_left(broker_acks_batch(acks, entry->ordinal), facts.messages);
}

static bool count_visit(struct backlog_call *own, struct broker_subscription *subscription,
                        const struct managed_entry *entry) {
    own->messages += unacked_messages_in_entry(subscription, entry);
    return true;
}

static void count_finish(struct backlog_call *own, struct broker_subscription *subscription,
                         bool is_aborted) {
    (void)subscription;
    own->is_incomplete |= is_aborted;
    topic_next(&own->topic);
}

static void count_merge(struct topic_call *self, json_t *answer) {
    backlog_call_of(self)->messages +=
        (uint64_t)json_integer_value(json_object_get(answer, "messages"));
    backlog_call_of(self)->is_incomplete |= !json_is_true(json_object_get(answer, "complete"));
}

static void count_reply(struct topic_call *self) {
    const struct backlog_call *own = backlog_call_of(self);
    json_t *out = json_object();
    field_int(out, "messages", own->messages);
    field_bool(out, "complete", !own->is_incomplete);
    if (own->undivided) field_int(out, "undividedBatch", own->undivided);
    admin_reply_json(&self->call, out);
}

// Returns whether the subscription may still have compacted messages to read that the log no longer
// has. Any skip discards all of them.
static bool reads_compacted_first(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    return subscription->place &&
           (!subscription->cursor || broker_place_is_before_log(subscription)) &&
           (broker_compaction_stats(topic).ledger >= 0 || broker_compaction_lacks_ledger(topic));
}

static void each_topic_scan_from_start(struct topic_call *self) {
    struct broker_subscription *subscription = topic_subscription(self);
    if (!subscription || (backlog_call_of(self)->wanted && !topic_may_move(self, subscription)))
        return;
    const bool lacks_front = reads_compacted_first(subscription);
    if (lacks_front && backlog_call_of(self)->wanted)
        return topic_refuse(self, 412,
                            "The next messages of this subscription are in the compacted ledger, "
                            "where they cannot be skipped by number. Reset it, or skip all");
    backlog_call_of(self)->is_incomplete |= lacks_front;
    backlog_scan(backlog_call_of(self),
                 broker_ledger_list_first(managed_ledger_spans(self->topic->log)) + 1);
}

static void get_count(struct admin_call *call) {
    struct backlog_call *own = backlog_call_of(topic_call_of(call));
    own->visit = count_visit;
    own->finish = count_finish;
    own->topic.merge = count_merge;
    topic_run(call, TOPIC_EVERY | TOPIC_IN_TURN, each_topic_scan_from_start, count_reply);
}

// SKIPPING MESSAGES. Pulsar's `skip` counts entries.

// Acknowledges the first `count` waiting messages of a batch, which has more. Returns false if the
// batch can be acknowledged only as a whole.
static bool batch_skip(struct broker_subscription *subscription, const struct managed_entry *entry,
                       uint64_t count) {
    const struct broker_batch_acks *before =
        broker_acks_batch(broker_subscription_acks(subscription), entry->ordinal);
    struct broker_entry_facts facts;
    if (!subscription->topic->settings.acks_batch_indexes ||
        broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || facts.messages > DIVIDED_MAX)
        return false;
    const size_t word_count = (facts.messages + 63) / 64;
    uint64_t *words = rt_alloc_zero(word_count, sizeof(*words));
    for (uint32_t i = 0; i < facts.messages; i++) {
        const uint64_t bit = UINT64_C(1) << i % 64;
        if (before && !(i / 64 < before->word_count && (before->words[i / 64] & bit))) continue;
        if (count)
            count--;
        else
            words[i / 64] |= bit;
    }
    (void)broker_subscription_ack(subscription, entry->ordinal, words, word_count);
    rt_free(words);
    return true;
}

// Skips an entry's messages. Goes on past the last wanted message, to skip its later chunks too.
static bool skip_visit(struct backlog_call *own, struct broker_subscription *subscription,
                       const struct managed_entry *entry) {
    const uint64_t left = own->wanted - own->messages;
    const uint32_t waiting = unacked_messages_in_entry(subscription, entry);
    if (waiting <= left) {
        own->passed = entry->ordinal;
        own->messages += waiting;
        return true;
    }
    if (left && !batch_skip(subscription, entry, left))
        own->undivided = waiting;
    else
        own->messages += left;
    return false;
}

static void skip_finish(struct backlog_call *own, struct broker_subscription *subscription,
                        bool is_aborted) {
    own->is_incomplete = is_aborted && own->messages < own->wanted;
    topic_next_when_stored(&own->topic, subscription);
}

static void post_skip(struct admin_call *call) {
    struct backlog_call *own = backlog_call_of(topic_call_of(call));
    if (!broker_queue_number_parse(rt_bytes_of(admin_param(call, "count")), &own->wanted) ||
        !own->wanted)
        return admin_refuse(call, 400, "The number of messages must be a whole number from 1 on");
    own->visit = skip_visit;
    own->finish = skip_finish;
    topic_run(call, TOPIC_ONE, each_topic_scan_from_start, count_reply);
}

#define BACKLOG_CALL sizeof(struct backlog_call)
static const struct admin_route routes[] = {
    {"POST", TOPIC_PATH "/subscription/:subscription/analyzeBacklog", ADMIN_CONSUME,
     backlog_analyze, BACKLOG_CALL,
     "Count the unacknowledged entries and messages of a subscription by reading them"},
    {"GET", TOPIC_PATH "/subscription/:subscription/analyzeBacklog", ADMIN_CONSUME, backlog_analyze,
     BACKLOG_CALL, "The same as POST, for older clients"},
    {"GET", TOPIC_PATH "/subscription/:subscription/countMessages", ADMIN_CONSUME, get_count,
     BACKLOG_CALL, "Count the messages that wait for a subscription, on all partitions"},
    {"POST", TOPIC_PATH "/subscription/:subscription/skipMessages/:count", ADMIN_SKIP, post_skip,
     BACKLOG_CALL, "Skip the next messages of a subscription, also a part of a batch"},
};
const struct admin_table admin_backlog = ADMIN_TABLE(routes);
