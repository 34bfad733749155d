// Transactions on topics and subscriptions over HTTP: docs/protocols/pulsar-transactions.md, 9.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/http/call/fields.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/http/topics/topic_call.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/features/transactions/stats.h"
#include "runtime/log.h"

#define PATH "/admin/v3/transactions/"
#define TOPIC "/:tenant/:namespace/:topic"

static uint64_t number_of(struct topic_call *self, const char *name) {
    return strtoull(admin_param(&self->call, name), NULL, 10);
}

static struct broker_txn_id id_of(struct topic_call *self) {
    return (struct broker_txn_id){number_of(self, "most"), number_of(self, "least")};
}

// Returns false after refusing the call.
static bool has_id(struct admin_call *call) {
    return admin_is_number(call, "most") && admin_is_number(call, "least");
}

static bool is_enabled(struct topic_call *self) {
    if (self->topic->settings.transacts) return true;
    topic_refuse(self, 503,
                 "This Broker is not configured with transactionCoordinatorEnabled=true.");
    return false;
}

static void unknown_refuse(struct topic_call *self) {
    const struct broker_txn_id id = id_of(self);
    topic_refuse(self, 404, "The transaction (%" PRIu64 ",%" PRIu64 ") was not found here", id.most,
                 id.least);
}

static void recovery_fill(json_t *out, uint64_t began_ms, uint64_t ended_ms) {
    field_int(out, "recoverStartTime", began_ms);
    field_int(out, "recoverEndTime", ended_ms);
}

static void watermarks_fill(struct topic_call *self, const struct broker_txn_watermark *mark) {
    json_t *all = json_object();
    for (; mark; mark = mark->hh.next)
        json_object_set_new(all, rt_arena_print(self->call.arena, "%" PRIu64, mark->coordinator),
                            json_integer(mark->low));
    json_object_set_new(self->call.result, "lowWaterMarks", all);
}

// TOPICS

static void each_topic_buffer_stats(struct topic_call *self) {
    struct broker_txn_stats stats;
    if (!is_enabled(self)) return;
    json_t *out = self->call.result = json_object();
    broker_txn_topic_stats(self->topic, &stats);
    field_text(out, "state", rt_bytes_of(stats.state));
    field_position(out, "maxReadPosition", stats.last_readable);
    field_int(out, "lastSnapshotTimestamps", stats.snapshot_ms);
    field_int(out, "ongoingTxnSize", stats.open);
    field_int(out, "totalAbortedTransactions", broker_txn_aborted_count(self->topic));
    field_text(out, "snapshotType", RT_BYTES_LITERAL("Single"));
    recovery_fill(out, stats.replay_began_ms, stats.replayed_ms);
    watermarks_fill(self, stats.watermarks);
    if (stats.open)
        field_text(out, "oldestTxn",
                   rt_bytes_of(rt_arena_print(self->call.arena, "(%" PRIu64 ",%" PRIu64 ")",
                                              stats.oldest.most, stats.oldest.least)));
    topic_next(self);
}

static void get_buffer_stats(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_buffer_stats, topic_reply_result);
}

static void each_topic_txn_in_buffer(struct topic_call *self) {
    const struct broker_txn_id id = id_of(self);
    struct proto_ml_position first;
    bool is_aborted;
    if (!is_enabled(self)) return;
    if (!broker_txn_is_on_topic(self->topic, &id, &first, &is_aborted)) return unknown_refuse(self);
    self->call.result = json_object();
    if (first.ledger >= 0) field_position(self->call.result, "startPosition", first);
    field_bool(self->call.result, "aborted", is_aborted);
    topic_next(self);
}

static void get_txn_in_buffer(struct admin_call *call) {
    if (has_id(call)) topic_run(call, TOPIC_ONE, each_topic_txn_in_buffer, topic_reply_result);
}

// The snapshots of all topics of the namespace are in one topic. Its broker answers.

static void each_topic_snapshot_stats(struct topic_call *self) {
    if (!is_enabled(self)) return;
    self->call.result = json_object();
    field_text(self->call.result, "snapshotType", RT_BYTES_LITERAL("Single"));
    json_object_set_new(self->call.result, "singleSnapshotSystemTopicInternalStats",
                        topic_log_json(self->topic->log, self->call.arena));
    topic_next(self);
}

static void on_log_record_read(struct admin_call *call, rt_err err) {
    struct topic_call *self = topic_call_of(call);
    const struct broker_name name = self->name;
    if (err) return admin_refuse_err(call, err, "Topic not found");
    const char *text = rt_arena_print(
        call->arena, "persistent://%.*s/%.*s/__transaction_buffer_snapshot", (int)name.tenant.size,
        (const char *)name.tenant.data, (int)name.space.size, (const char *)name.space.data);
    if (broker_name_parse(rt_bytes_of(text), &self->name))
        return admin_refuse(call, 412, "Topic name is not valid");
    topic_run_partitions(self, each_topic_snapshot_stats, topic_reply_result);
}

static void get_snapshot_stats(struct admin_call *call) {
    struct topic_call *self = topic_call_of(call);
    struct rt_buf path = {0};
    if (!topic_name_parse(self)) return;
    broker_name_to_managed_ledger(&self->name, &path);
    if (admin_path_set(call, "/managed-ledgers/%.*s", (int)path.size, (const char *)path.data))
        admin_read(call, on_log_record_read);
    rt_buf_fini(&path);
}

// SUBSCRIPTIONS

// Refuses the call and returns NULL if there is no such subscription.
static struct broker_subscription *subscription_of(struct topic_call *self) {
    const char *name = admin_param(&self->call, "subscription");
    struct broker_subscription *found = broker_topic_subscription(self->topic, rt_bytes_of(name));
    if (!is_enabled(self)) return NULL;
    if (!found) topic_refuse(self, 404, "Subscription not found");
    return found;
}

static void each_topic_pending_ack_stats(struct topic_call *self) {
    const struct broker_subscription *subscription = subscription_of(self);
    struct broker_ack_stats stats;
    if (!subscription) return;
    broker_txn_ack_stats(subscription, &stats);
    self->call.result = json_object();
    field_text(self->call.result, "state", rt_bytes_of(stats.state));
    watermarks_fill(self, stats.watermarks);
    field_int(self->call.result, "ongoingTxnSize", stats.open);
    recovery_fill(self->call.result, stats.replay_began_ms, stats.replayed_ms);
    topic_next(self);
}

static void get_pending_ack_stats(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_pending_ack_stats, topic_reply_result);
}

static void each_topic_ack_log_stats(struct topic_call *self) {
    const struct broker_subscription *subscription = subscription_of(self);
    const struct managed_ledger *log = subscription ? broker_txn_ack_ledger(subscription) : NULL;
    if (!subscription) return;
    if (!log) return topic_refuse(self, 404, "Pending ack of this subscription does not exist");
    self->call.result = json_object();
    json_object_set_new(self->call.result, "pendingAckLogStats",
                        topic_log_json(log, self->call.arena));
    topic_next(self);
}

static void get_ack_log_stats(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_ack_log_stats, topic_reply_result);
}

static void each_topic_txn_in_pending_acks(struct topic_call *self) {
    const struct broker_txn_id id = id_of(self);  // a refused call has no parameters any more
    const struct broker_subscription *subscription = subscription_of(self);
    struct proto_ml_position upto;
    if (!subscription) return;
    if (!broker_txn_is_on_subscription(subscription, &id, &upto)) return unknown_refuse(self);
    self->call.result = json_object();
    if (upto.ledger >= 0) field_position(self->call.result, "cumulativeAckPosition", upto);
    topic_next(self);
}

static void get_txn_in_pending_acks(struct admin_call *call) {
    if (has_id(call))
        topic_run(call, TOPIC_ONE, each_topic_txn_in_pending_acks, topic_reply_result);
}

static const char *entry_state(const struct broker_subscription *subscription,
                               struct proto_ml_position position, int64_t index) {
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    uint64_t ordinal = broker_ordinal_of(spans, position);
    struct broker_ack_stats stats;
    broker_txn_ack_stats(subscription, &stats);
    if (!ordinal) return "InvalidPosition";
    if (broker_acks_has(broker_subscription_acks(subscription), ordinal)) return "MarkDelete";
    if (stats.state[0] == 'I') return "PendingAckNotReady";  // its log is being read
    return broker_txn_holds_entry(subscription, ordinal, index) ? "PendingAck" : "NotInPendingAck";
}

static void each_topic_position_state(struct topic_call *self) {
    const char *index = admin_query(&self->call, "batchIndex");
    struct proto_ml_position position = {(int64_t)number_of(self, "ledger"),
                                         (int64_t)number_of(self, "entry")};
    const struct broker_subscription *subscription = subscription_of(self);
    if (!subscription) return;
    self->call.result = json_object();
    field_text(
        self->call.result, "state",
        rt_bytes_of(entry_state(subscription, position, index ? strtoll(index, NULL, 10) : -1)));
    topic_next(self);
}

static void get_position_state(struct admin_call *call) {
    if (admin_is_number(call, "ledger") && admin_is_number(call, "entry") &&
        admin_is_number(call, "batchIndex"))
        topic_run(call, TOPIC_ONE, each_topic_position_state, topic_reply_result);
}

// ABORTING on one topic and its subscriptions, without the coordinator

struct abort_call {
    struct topic_call topic;
    size_t left;
    rt_err err;
};

struct abort_part {
    struct broker_txn_end end;
    struct abort_call *call;
};

static void on_aborted(struct broker_txn_end *end, rt_err err) {
    struct abort_call *own = rt_container_of(end, struct abort_part, end)->call;
    if (err) own->err = err;
    if (--own->left) return;
    if (own->err)
        return topic_refuse(&own->topic, 503, "Failed to abort the transaction: %s",
                            rt_err_text(own->err));
    topic_next(&own->topic);
}

static struct broker_txn_end *abort_new(struct abort_call *own) {
    struct abort_part *part = rt_arena_zero(own->topic.call.arena, 1, sizeof(*part));
    part->call = own;
    part->end =
        (struct broker_txn_end){.id = id_of(&own->topic), .low_watermark = -1, .done = on_aborted};
    own->left++;
    return &part->end;
}

static void each_topic_abort_txn(struct topic_call *self) {
    struct abort_call *own = rt_container_of(self, struct abort_call, topic);
    const struct broker_txn_id id = id_of(self);
    struct broker_topic *topic = self->topic;
    struct proto_ml_position position;
    bool is_aborted;
    if (!is_enabled(self)) return;
    if (broker_txn_is_on_topic(topic, &id, &position, &is_aborted) && position.ledger >= 0)
        broker_txn_end_on_topic(topic, abort_new(own));
    for (struct broker_subscription *item = topic->subscriptions; item; item = item->hh.next) {
        if (broker_txn_is_on_subscription(item, &id, &position))
            broker_txn_end_on_subscription(topic, rt_bytes_of(item->name), abort_new(own));
    }
    if (!own->left) return unknown_refuse(self);
    rt_log_warn("broker",
                "an operator aborts a transaction on a topic topic=%s txn=(%" PRIu64 ",%" PRIu64
                ")",
                topic->full, id.most, id.least);
}

static void post_abort(struct admin_call *call) {
    if (has_id(call)) topic_run(call, TOPIC_ONE, each_topic_abort_txn, NULL);
}

static const struct admin_route routes[] = {
    {"POST", PATH "abortTransactionOnTopic" TOPIC "/:most/:least", ADMIN_SUPERUSER, post_abort,
     sizeof(struct abort_call),
     "Abort a transaction on a topic and its subscriptions, without its coordinator"},
    {"GET", PATH "transactionBufferStats" TOPIC, ADMIN_GET_STATS, get_buffer_stats, TOPIC_CALL,
     "Get the open and aborted transactions of a topic, and up to where readers may read"},
    {"GET", PATH "transactionBufferInternalStats" TOPIC, ADMIN_GET_STATS, get_snapshot_stats,
     TOPIC_CALL, "Get the ledgers of the snapshots of transactions on the topics of a namespace"},
    {"GET", PATH "transactionInBufferStats" TOPIC "/:most/:least", ADMIN_GET_STATS,
     get_txn_in_buffer, TOPIC_CALL, "Get the state of a transaction on a topic"},
    {"GET", PATH "pendingAckStats" TOPIC "/:subscription", ADMIN_GET_STATS, get_pending_ack_stats,
     TOPIC_CALL, "Get the transactions with acknowledgements on a subscription"},
    {"GET", PATH "pendingAckInternalStats" TOPIC "/:subscription", ADMIN_GET_STATS,
     get_ack_log_stats, TOPIC_CALL,
     "Get the ledgers of the log of acknowledgements within transactions"},
    {"GET", PATH "transactionInPendingAckStats" TOPIC "/:subscription/:most/:least",
     ADMIN_GET_STATS, get_txn_in_pending_acks, TOPIC_CALL,
     "Get the acknowledgements of a transaction on a subscription"},
    {"GET", PATH "positionStatsInPendingAck" TOPIC "/:subscription/:ledger/:entry", ADMIN_GET_STATS,
     get_position_state, TOPIC_CALL, "Get whether a transaction has acknowledged a message"},
};
const struct admin_table admin_topic_transactions = ADMIN_TABLE(routes);
