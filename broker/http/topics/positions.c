// Moves the position of subscriptions: reset, skip, expire.
#include "broker/http/topics/positions.h"

#include <stdlib.h>

#include "broker/names/internal_clients.h"
#include "broker/features/queues/split/piece_search.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/entry.h"
#include "broker/topic/search.h"
#include "broker/topic/taken_range.h"
#include "broker/topic/trimming.h"

struct position_call {
    struct topic_call topic;
    struct broker_search search;
    struct proto_ml_position position;
    bool is_after;  // the message at the position itself counts as acknowledged, too
    int64_t batch;  // index of the message in its batch; -1: not given
    uint64_t number;
    struct managed_lookup lookup;
    struct broker_piece_search piece;
};

static struct position_call *position_call_of(struct topic_call *self) {
    return rt_container_of(self, struct position_call, topic);
}

// Reads the number at the end of the path. Returns false after refusing the call.
static bool number_read(struct admin_call *call, const char *name) {
    const char *text = admin_param(call, name);
    char *end;
    position_call_of(topic_call_of(call))->number = strtoull(text, &end, 10);
    if (*text >= '0' && *text <= '9' && !*end) return true;
    admin_refuse(call, 400, "%s is not a number", text);
    return false;
}

static bool position_read(struct admin_call *call) {
    struct position_call *own = position_call_of(topic_call_of(call));
    if (!admin_body_parse(call)) return false;
    own->is_after = json_is_true(json_object_get(call->body, "isExcluded")) ||
                    json_is_true(json_object_get(call->body, "excluded"));
    const json_t *batch = json_object_get(call->body, "batchIndex");
    own->batch = json_is_integer(batch) ? json_integer_value(batch) : -1;
    if (topic_id_read(call->body, &own->position)) return true;
    admin_refuse(call, 400, "The body must be a message id: {\"ledgerId\": 1, \"entryId\": 2}");
    return false;
}

// Returns the last acknowledged ordinal for a subscription that starts at the position or, with
// is_after, after it.
static uint64_t ordinal_of(struct topic_call *self, bool is_after) {
    const struct position_call *own = position_call_of(self);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    uint64_t ordinal = broker_ordinal_of(spans, own->position);
    if (!ordinal) return broker_ordinal_upto(spans, own->position);
    return is_after ? ordinal : ordinal - 1;
}

// STORING

enum { STORED_MS = 15000 };

struct cursor_flush {
    struct managed_op op;
    struct storing *storing;
    bool is_done;
};

struct storing {
    struct topic_call *call;
    struct rt_timer timeout;
    rt_err err;
    size_t count, left;
    struct cursor_flush flushes[];
};

static void cursor_flushes_end(struct storing *self) {
    struct topic_call *call = self->call;
    rt_err err = self->err;
    rt_timer_cancel(&self->timeout);
    rt_free(self);
    if (err == RT_ETIMEDOUT)
        return topic_refuse(call, 500,
                            "The position was changed, but the bookies have not stored it yet");
    if (err)
        return topic_refuse(call, 500, "Failed to store the new position: %s", rt_err_text(err));
    topic_next(call);
}

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    struct cursor_flush *flush = rt_container_of(op, struct cursor_flush, op);
    struct storing *self = flush->storing;
    flush->is_done = true;
    if (err) self->err = err;
    if (--self->left == 0) cursor_flushes_end(self);
}

// Cancels the flushes after a timeout. A cursor whose bookies fail retries for ever, and a stopping
// broker waits for this call before it closes its topics.
static void on_flush_timeout(struct rt_timer *timer) {
    struct storing *self = rt_container_of(timer, struct storing, timeout);
    for (size_t i = 0; i < self->count; i++) {
        if (self->flushes[i].is_done || !managed_cursor_flush_cancel(&self->flushes[i].op))
            continue;
        self->err = RT_ETIMEDOUT;
        self->left--;
    }
    if (!self->left) cursor_flushes_end(self);
}

void topic_next_when_stored(struct topic_call *self, const struct broker_subscription *only) {
    const struct broker_subscription *item = only ? only : self->topic->subscriptions;
    size_t count = only ? 1 : HASH_COUNT(self->topic->subscriptions);
    struct storing *storing =
        rt_alloc_zero(1, sizeof(*storing) + count * sizeof(storing->flushes[0]));
    storing->call = self;
    rt_timer_init(&storing->timeout, self->topic->loop, on_flush_timeout, "admin.cursors_stored");
    rt_timer_after(&storing->timeout, STORED_MS * RT_NS_PER_MS);
    for (; item; item = only ? NULL : item->hh.next) {
        if (!item->cursor) continue;
        struct cursor_flush *flush = &storing->flushes[storing->count++];
        flush->storing = storing;
        storing->left++;
        broker_txn_cursor_flush(item, &flush->op, on_cursor_flushed);
    }
    if (!storing->left) cursor_flushes_end(storing);
}

// RESETTING. Consumers are disconnected first and reconnect.

static void cursor_reset(struct topic_call *self, uint64_t done) {
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription) return;  // it was deleted meanwhile
    subscription->is_fenced = false;
    // With readCompacted the subscription may begin before the log. A reset to a time has no
    // position.
    if (subscription->place) {
        const struct position_call *own = position_call_of(self);
        bool is_after = own->is_after && own->position.entry < INT64_MAX;
        broker_subscription_begin_at(subscription, is_after ? broker_position_next(own->position)
                                                            : own->position);
    }
    const uint64_t before = broker_subscription_acks(subscription)->done;
    broker_subscription_reset(subscription, done);
    broker_taken_add(subscription, before);
    topic_next_when_stored(self, subscription);
}

// Disconnects the consumers and lets none reconnect. Returns false after refusing the call.
static bool cursor_fence(struct topic_call *self) {
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription || !topic_may_move(self, subscription)) return false;
    if (subscription->is_fenced) {
        topic_refuse(
            self, 412,
            "Failed to reset the cursor: another reset of the subscription is in progress");
        return false;
    }
    subscription->is_fenced = true;
    broker_subscription_disconnect(subscription);
    return true;
}

// If the entries cannot be read, the subscription is not moved.
static void refuse_read_error(struct topic_call *self, rt_err err) {
    topic_refuse(self, 500, "Failed to read the messages: %s", rt_err_text(err));
}

static void on_reset_time_found(struct broker_search *search) {
    struct topic_call *self = &rt_container_of(search, struct position_call, search)->topic;
    if (!search->err) return cursor_reset(self, search->ordinal - 1);
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription) return;  // the call has ended, and `search` with it
    subscription->is_fenced = false;
    refuse_read_error(self, search->err);
}

static void each_topic_reset_to_time(struct topic_call *self) {
    struct position_call *own = position_call_of(self);
    if (cursor_fence(self))
        broker_search_time(self->topic, &own->search, own->number, on_reset_time_found);
}

// Resets into the middle of a batch. The entry was read to find out the size of the batch.
static void on_batch_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct position_call *own = rt_container_of(lookup, struct position_call, lookup);
    struct topic_call *self = &own->topic;
    struct broker_subscription *subscription = topic_cursor(self);
    struct broker_entry_facts facts = {0};
    if (!subscription) return;
    const rt_err err = answer->entry
                           ? broker_entry_facts(rt_slice_bytes(answer->entry->payload), &facts)
                           : answer->err;
    const uint64_t before = broker_subscription_acks(subscription)->done, ordinal = answer->ordinal;
    uint64_t first = (uint64_t)own->batch + own->is_after;
    subscription->is_fenced = false;
    if (!err && facts.is_batch && first < facts.messages)
        broker_subscription_reset_at(subscription, ordinal, (uint32_t)first, facts.messages);
    else if (!err)
        broker_subscription_reset(subscription, own->is_after ? ordinal : ordinal - 1);
    broker_taken_add(subscription, before);
    if (err) return refuse_read_error(self, err);
    topic_next_when_stored(self, subscription);
}

static void batch_read(struct position_call *own, uint64_t ordinal) {
    managed_lookup_start(&own->lookup, own->topic.topic->log, ordinal, on_batch_read);
}

// The id may refer to a batch that was split into pieces when stored.
static void on_batch_piece_found(struct broker_piece_search *search, rt_err err) {
    struct position_call *own = rt_container_of(search, struct position_call, piece);
    struct topic_call *self = &own->topic;
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription) return;  // the call has ended, and `search` with it
    if (!err && search->result == BROKER_PIECE_UNSPLIT) return batch_read(own, search->ordinal);
    subscription->is_fenced = false;
    if (err) return refuse_read_error(self, err);
    if (search->result == BROKER_PIECE_ABSENT)
        return topic_refuse(self, 404, "The batch has no stored message with this index");
    own->position = broker_position_of(managed_ledger_spans(self->topic->log), search->ordinal);
    cursor_reset(self, own->is_after ? search->ordinal : search->ordinal - 1);
}

static void each_topic_reset_to_position(struct topic_call *self) {
    struct position_call *own = position_call_of(self);
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(self->topic->log), own->position);
    if (!cursor_fence(self)) return;
    if (!ordinal || own->batch < 0) return cursor_reset(self, ordinal_of(self, own->is_after));
    if (!own->batch || own->batch > UINT32_MAX || !broker_topic_splits_batches(self->topic))
        return batch_read(own, ordinal);
    broker_piece_search(self->topic, &own->piece, ordinal, (uint32_t)own->batch,
                        on_batch_piece_found);
}

static void post_reset_time(struct admin_call *call) {
    if (number_read(call, "timestamp"))
        topic_run(call, TOPIC_EVERY, each_topic_reset_to_time, NULL);
}

static void post_reset(struct admin_call *call) {
    if (position_read(call)) topic_run(call, TOPIC_ONE, each_topic_reset_to_position, NULL);
}

// SKIPPING. Consumers stay connected.

static void subscription_skip_upto(struct broker_subscription *subscription, uint64_t ordinal) {
    const uint64_t before = broker_subscription_acks(subscription)->done;
    broker_subscription_skip(subscription, ordinal);
    broker_taken_add(subscription, before);
}

static void each_topic_skip_all(struct topic_call *self) {
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription || !topic_may_move(self, subscription)) return;
    subscription_skip_upto(subscription, UINT64_MAX);
    topic_next_when_stored(self, subscription);
}

static void each_topic_skip(struct topic_call *self) {
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription || !topic_may_move(self, subscription)) return;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(self->topic->log));
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t ordinal = broker_search_open(acks, last, position_call_of(self)->number);
    if (ordinal) subscription_skip_upto(subscription, ordinal);
    topic_next_when_stored(self, subscription);
}

static void post_skip_all(struct admin_call *call) {
    topic_run(call, TOPIC_EVERY, each_topic_skip_all, NULL);
}

static void post_skip(struct admin_call *call) {
    if (number_read(call, "count")) topic_run(call, TOPIC_ONE, each_topic_skip, NULL);
}

// EXPIRING messages older than a number of seconds, or up to a position

static void on_expiry_position_found(struct broker_search *search) {
    struct topic_call *self = &rt_container_of(search, struct position_call, search)->topic;
    if (search->err) return refuse_read_error(self, search->err);
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription || !topic_may_move(self, subscription)) return;
    broker_subscription_expire(subscription, search->from, search->ordinal);
    topic_next_when_stored(self, subscription);
}

static void caught_up_refuse(struct topic_call *self, const char *subscription) {
    topic_refuse(self, 409,
                 "Expire message by timestamp not issued on topic %s for subscription %s due to "
                 "ongoing message expiration not finished or subscription almost catch up.",
                 self->topic->full, subscription);
}

// Returns a subscription without backlog, or NULL if all have one.
static const struct broker_subscription *caught_up_subscription_find(
    const struct broker_topic *topic) {
    const struct broker_subscription *item = topic->subscriptions;
    while (item && (item->is_system || broker_subscription_backlog(item))) item = item->hh.next;
    return item;
}

// Skips replicators: the permission to consume does not allow expiring messages that other clusters
// wait for.
static void subscriptions_expire(struct broker_topic *topic, const struct broker_search *found) {
    for (struct broker_subscription *item = topic->subscriptions; item; item = item->hh.next) {
        if (!item->is_system && !broker_label_is_own(rt_bytes_of(item->name)))
            broker_subscription_expire(item, found->from, found->ordinal);
    }
}

// As in Pulsar, the call fails if a subscription has no backlog, but the others are still expired.
static void on_expire_all_position_found(struct broker_search *search) {
    struct topic_call *self = &rt_container_of(search, struct position_call, search)->topic;
    if (search->err) return refuse_read_error(self, search->err);
    const struct broker_subscription *idle =
        self->partitions ? NULL : caught_up_subscription_find(self->topic);
    subscriptions_expire(self->topic, search);
    if (admin_is_superuser(&self->call))
        broker_topic_expire(self->topic, search->from, search->ordinal);
    if (idle) return caught_up_refuse(self, idle->name);
    topic_next_when_stored(self, NULL);
}

static uint64_t threshold_ms(struct topic_call *self) {
    uint64_t now_ms = broker_stats_now_ms(self->call.site->topics),
             age_s = position_call_of(self)->number;
    return age_s < now_ms / 1000 ? now_ms - age_s * 1000 : 0;
}

static void each_topic_expire(struct topic_call *self) {
    const struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription) return;
    if (!self->partitions && !broker_subscription_backlog(subscription))
        return caught_up_refuse(self, subscription->name);
    broker_search_older(self->topic, &position_call_of(self)->search,
                        broker_subscription_acks(subscription)->done, threshold_ms(self), 0,
                        on_expiry_position_found);
}

static void each_topic_expire_all(struct topic_call *self) {
    broker_search_older(self->topic, &position_call_of(self)->search,
                        broker_topic_slowest(self->topic), threshold_ms(self), 0,
                        on_expire_all_position_found);
}

static void each_topic_expire_upto(struct topic_call *self) {
    struct broker_subscription *subscription = topic_cursor(self);
    if (!subscription || !topic_may_move(self, subscription)) return;
    broker_subscription_expire(subscription, 0,
                               ordinal_of(self, !position_call_of(self)->is_after));
    topic_next_when_stored(self, subscription);
}

static void post_expire(struct admin_call *call) {
    if (number_read(call, "seconds")) topic_run(call, TOPIC_EVERY, each_topic_expire, NULL);
}

static void post_expire_all(struct admin_call *call) {
    if (number_read(call, "seconds")) topic_run(call, TOPIC_EVERY, each_topic_expire_all, NULL);
}

static void post_expire_upto(struct admin_call *call) {
    if (position_read(call)) topic_run(call, TOPIC_ONE, each_topic_expire_upto, NULL);
}

#define SUBSCRIPTION_PATH TOPIC_PATH "/subscription/:subscription"
#define POSITION_CALL sizeof(struct position_call)
static const struct admin_route routes[] = {
    {"POST", SUBSCRIPTION_PATH "/resetcursor/:timestamp", ADMIN_RESET_CURSOR, post_reset_time,
     POSITION_CALL, "Reset a subscription to a time in milliseconds since 1970"},
    {"POST", SUBSCRIPTION_PATH "/resetcursor", ADMIN_RESET_CURSOR, post_reset, POSITION_CALL,
     "Reset a subscription to a message id"},
    {"POST", SUBSCRIPTION_PATH "/skip_all", ADMIN_SKIP, post_skip_all, POSITION_CALL,
     "Skip all messages of a subscription"},
    {"POST", SUBSCRIPTION_PATH "/skip/:count", ADMIN_SKIP, post_skip, POSITION_CALL,
     "Skip the next messages of a subscription"},
    {"POST", SUBSCRIPTION_PATH "/expireMessages/:seconds", ADMIN_EXPIRE_MESSAGES, post_expire,
     POSITION_CALL, "Expire messages of a subscription that are older than a number of seconds"},
    {"POST", SUBSCRIPTION_PATH "/expireMessages", ADMIN_EXPIRE_MESSAGES, post_expire_upto,
     POSITION_CALL, "Expire messages of a subscription up to a message id"},
    {"POST", TOPIC_PATH "/all_subscription/expireMessages/:seconds", ADMIN_EXPIRE_MESSAGES,
     post_expire_all, POSITION_CALL,
     "Expire messages of all subscriptions that are older than a number of seconds"},
};
const struct admin_table admin_positions = ADMIN_TABLE(routes);
