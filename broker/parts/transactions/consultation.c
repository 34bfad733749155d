// A cluster of a standby namespace that was restored has transactions open that it had committed
// after the backup. No refill brings their messages, since the log has them. So a standby aborts no
// transaction before it has asked the active cluster (broker/http/standby/txn_copies.c). Only
// committed messages are replicated, so one copy there proves the commit.
//
// The active cluster may be a backup or a snapshot, too, and cannot always know. So it asks about
// the transactions that it finds open when it loads a topic, but waits for the answer only briefly.
//
// So an abort behind a load may be wrong. The replicator passes no message of it without an
// answer, and a committed one becomes an unsent message (../standby). Its cursor keeps the
// message, and the reports of positions lie behind it, so the doubt need not be stored. If the
// cursor is moved over the message, ../standby/review.h asks instead.
#include <inttypes.h>

#include "broker/json.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/replication/settling.h"
#include "broker/parts/transactions/buffer.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/standby_record.h"
#include "runtime/log.h"

enum { ACTIVE_PATIENCE_MS = 5000 };

struct broker_txn_consultation {
    struct broker_txn_buffer *buffer;
    struct replication_peer *peer;
    struct replication_web_request request;
    struct rt_buf path;    // without the place at which the search goes on
    uint64_t first, last;  // ordinals of the entries that are asked about
    struct broker_txn_pause *pause;
    bool is_cancelled;
};

static void ask(struct broker_txn_consultation *self, int64_t ledger, int64_t entry) {
    const size_t size = self->path.size;
    rt_buf_print(&self->path, "%" PRId64 "%%20%" PRId64 "%%20%c", ledger, entry, 0);
    replication_web_request(&self->request, self->buffer->part.topic->loop, &self->peer->data,
                            "GET", (const char *)self->path.data, "");
    self->path.size = size;
}

static int64_t number_at(const json_t *numbers, size_t index) {
    return json_integer_value(json_array_get(numbers, index));
}

// A snapshot uses the ids of transactions again, and adds the next messages of a Kafka producer to
// the one that it has open. Both happen in ledgers with later dates.
static bool is_copy_of(const struct broker_txn_buffer *self, const struct broker_txn *txn,
                       uint64_t date_ms) {
    const struct managed_ledger *log = self->part.topic->log;
    if (!txn || !txn->first || txn->is_live) return false;
    return managed_ledger_date_of(
               log, broker_position_of(managed_ledger_spans(log), txn->last).ledger) <= date_ms;
}

static bool copies_note(const struct broker_txn_buffer *self, const json_t *ids) {
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const json_t *numbers = json_array_get(ids, i);
        const struct broker_txn_id id = {.most = (uint64_t)number_at(numbers, 0),
                                         .least = (uint64_t)number_at(numbers, 1)};
        struct broker_txn *txn = broker_txn_find(self, &id);
        const uint64_t date_ms = (uint64_t)number_at(numbers, 2);
        if (txn && txn->proven_ms <= date_ms) txn->proven_ms = date_ms + 1;
        if (is_copy_of(self, txn, date_ms)) txn->is_copied = true;
    }
    return json_is_array(ids);
}

// A search that fails may have read much, while an attempt to connect costs little.
static void result_note(const struct broker_txn_consultation *self, bool is_answered) {
    struct broker_txn_buffer *buffer = self->buffer;
    if (is_answered) {
        buffer->consulted = buffer->answered_last = self->last;
        buffer->answered_first = self->first;
        self->pause->refusals = 0;
    } else if (self->request.status) {
        self->pause->again_ns = rt_loop_now(buffer->part.topic->loop) +
                                replication_pause_ms(++self->pause->refusals) * RT_NS_PER_MS;
    }
}

static void consultation_end(struct broker_txn_consultation *self, bool is_answered) {
    struct broker_txn_buffer *buffer = self->buffer;
    struct broker_topic *topic = buffer->part.topic;
    if (!is_answered && !self->is_cancelled && !buffer->has_consulted_in_vain &&
        buffer->role == BROKER_STANDBY_FOLLOWS && topic->held_from)
        rt_log_warn("broker",
                    "transactions stay open until the active cluster says whether it has their "
                    "messages topic=%s status=%d",
                    topic->full, self->request.status);
    buffer->has_consulted_in_vain = !is_answered && !self->is_cancelled;
    if (!self->is_cancelled) result_note(self, is_answered);
    buffer->consultation = NULL;
    replication_peer_drop(self->peer);
    rt_buf_fini(&self->path);
    rt_free(self);
    buffer->answered(buffer);
    broker_topic_drop(topic);
}

static void on_answer(struct replication_web_request *request) {
    struct broker_txn_consultation *self =
        rt_container_of(request, struct broker_txn_consultation, request);
    json_t *answer = NULL;
    const bool is_read = !self->is_cancelled && request->status == 200 &&
                         !broker_json_parse(rt_buf_bytes(&request->answer), &answer, NULL) &&
                         copies_note(self->buffer, json_object_get(answer, "transactions"));
    const json_t *next = json_object_get(answer, "next");
    const bool lacks_topic =
        broker_json_says_missing(request->status, rt_buf_bytes(&request->answer));
    rt_buf_fini(&request->answer);
    if (is_read && next)
        ask(self, number_at(next, 0), number_at(next, 1));
    else
        consultation_end(self, is_read || lacks_topic);
    json_decref(answer);
}

static void path_print(const struct broker_txn_consultation *self, struct rt_buf *path) {
    const struct broker_topic *topic = self->buffer->part.topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct proto_ml_position first = broker_position_of(spans, self->first),
                                   last = broker_position_of(spans, self->last);
    const struct rt_bytes space = broker_name_namespace(&topic->name);
    uint64_t since_ms = INT64_MAX;
    for (size_t i = 0; i < spans->count; i++) {
        const int64_t ledger = broker_ledger_list_at(spans, i)->ledger;
        if (ledger < first.ledger || ledger > last.ledger) continue;
        const uint64_t date_ms = managed_ledger_date_of(topic->log, ledger);
        if (date_ms < since_ms) since_ms = date_ms;
    }
    rt_buf_print(path, "/admin/v2/persistent/%.*s/", (int)space.size, (const char *)space.data);
    broker_name_encode(topic->name.local, path);
    rt_buf_print(path, "/copiedTransactions?cluster=");
    broker_name_encode(rt_bytes_of(topic->topics->spaces.cluster), path);
    rt_buf_print(
        path, "&range=%" PRId64 "%%20%" PRId64 "%%20%" PRId64 "%%20%" PRId64 "%%20%" PRIu64 "%%20",
        first.ledger, first.entry, last.ledger, last.entry, since_ms);
}

static bool is_in_question(const struct broker_txn_buffer *self, const struct broker_txn *txn) {
    const bool is_current = self->role == self->part.topic->settings.standby;
    return !txn->is_live && txn->first > (is_current ? self->consulted : 0);
}

// A cluster that doubts its role may turn out to be the standby.
static bool doubts_role(const struct broker_topic *topic) {
    return topic->settings.standby == BROKER_STANDBY_ASKS ||
           (topic->settings.standby == BROKER_STANDBY_DRAINS &&
            broker_topic_standby(topic)->is_restored);
}

bool broker_txn_awaits_consultation(const struct broker_txn_buffer *self,
                                    const struct broker_txn *txn) {
    const struct broker_topic *topic = self->part.topic;
    const enum broker_standby_role role = topic->settings.standby;
    if (!role || !is_in_question(self, txn) || !replication_partner_cursor(topic)) return false;
    return role == BROKER_STANDBY_FOLLOWS || doubts_role(topic) || role != self->role ||
           rt_loop_now(topic->loop) - self->role_ns < ACTIVE_PATIENCE_MS * RT_NS_PER_MS;
}

static bool has_question(const struct broker_txn_buffer *self) {
    const struct broker_topic *topic = self->part.topic;
    if (!self->role || !topic->held_from || doubts_role(topic)) return false;
    rt_list_each (node, &self->open) {
        if (is_in_question(self, rt_container_of(node, struct broker_txn, link))) return true;
    }
    return false;
}

// A topic has no role here while it closes, or does not know its open transactions.
static void role_follow(struct broker_txn_buffer *self) {
    const struct broker_topic *topic = self->part.topic;
    const bool is_idle = self->is_closing || (self->next && !self->known_from);
    const enum broker_standby_role role = is_idle ? BROKER_STANDBY_OFF : topic->settings.standby;
    if (role == self->role) return;
    self->role = role;
    self->role_ns = rt_loop_now(topic->loop);
    self->consulted = 0;
    self->pause = self->review_pause = (struct broker_txn_pause){0};
    self->has_consulted_in_vain = false;
    if (!self->consultation || self->consultation->is_cancelled) return;
    self->consultation->is_cancelled = true;
    replication_web_request_cancel(&self->consultation->request);
}

// No open transaction begins before `first`.
static void consultation_begin(struct broker_txn_buffer *self, struct broker_txn_pause *pause,
                               uint64_t first, uint64_t last) {
    struct broker_topic *topic = self->part.topic;
    if (self->consultation || rt_loop_now(topic->loop) < pause->again_ns) return;
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    struct replication_peer *peer = cursor ? replication_cursor_peer_hold(cursor) : NULL;
    if (!peer) return;
    if (!peer->data.web_url) return replication_peer_drop(peer);
    self->consultation = RT_NEW(struct broker_txn_consultation);
    *self->consultation = (struct broker_txn_consultation){.buffer = self,
                                                           .peer = peer,
                                                           .request.done = on_answer,
                                                           .first = first,
                                                           .last = last,
                                                           .pause = pause};
    path_print(self->consultation, &self->consultation->path);
    broker_topic_hold(topic);
    ask(self->consultation, INT64_MAX, -1);
}

void broker_txn_consult(struct broker_txn_buffer *self) {
    role_follow(self);
    if (has_question(self))
        consultation_begin(self, &self->pause, self->part.topic->held_from, self->last_message);
}

// Returns the end of the ledgers from this entry on in which the messages of the transaction were
// committed, or 0. is_copy_of says why those in later ledgers may not be.
static uint64_t last_proven(const struct broker_txn_buffer *self, const struct broker_txn *txn,
                            uint64_t ordinal) {
    const struct managed_ledger *log = self->part.topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    uint64_t last = 0;
    for (; ordinal <= self->loaded; ordinal = last + 1) {
        const int64_t ledger = broker_position_of(spans, ordinal).ledger;
        if (managed_ledger_date_of(log, ledger) >= txn->proven_ms) break;
        last = broker_ordinal_upto(spans, (struct proto_ml_position){ledger + 1, -1});
    }
    return last;
}

// Whether a restore may lie between the message and its abort. No ledger is appended to after a
// load. In a terminated topic the end of the log stands for the marker.
static bool may_span_restore(const struct broker_txn_buffer *self, const struct broker_txn *txn,
                             uint64_t ordinal) {
    const struct managed_ledger *log = self->part.topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    if (ordinal > self->loaded) return false;
    return txn->end <= ordinal || managed_ledger_is_terminated(log) ||
           broker_position_of(spans, txn->end).ledger != broker_position_of(spans, ordinal).ledger;
}

bool broker_txn_consult_aborted(struct broker_txn_buffer *self,
                                const struct broker_subscription *cursor,
                                const struct broker_txn *txn, uint64_t ordinal, uint64_t *last) {
    if (!may_span_restore(self, txn, ordinal) ||
        cursor != replication_partner_cursor(cursor->topic))
        return true;
    if (self->answered_first <= ordinal && ordinal <= self->answered_last) {
        *last = last_proven(self, txn, ordinal);
        return true;
    }
    role_follow(self);
    const bool is_passed = broker_acks_has(broker_subscription_acks(cursor), ordinal);
    if (self->role)
        consultation_begin(self, is_passed ? &self->review_pause : &self->pause, ordinal,
                           self->loaded);
    if (!is_passed && (self->has_consulted_in_vain || !self->consultation))
        replication_cursor_stand(cursor,
                                 "the admin API of the other cluster does not say whether it has "
                                 "the messages of a transaction that was aborted here");
    return false;
}
