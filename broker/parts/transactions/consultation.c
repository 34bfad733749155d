// A cluster of a standby namespace that was restored has transactions open that it had committed
// after the backup. No refill brings their messages, since the log has them. So a standby aborts no
// transaction before it has asked the active cluster (broker/http/standby/txn_copies.c). Only
// committed messages are replicated, so one copy there proves the commit.
#include <inttypes.h>

#include "broker/json.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/replication/settling.h"
#include "broker/parts/transactions/buffer.h"
#include "broker/storage/log/ledger_dates.h"
#include "runtime/log.h"

struct broker_txn_consultation {
    struct broker_txn_buffer *buffer;
    struct replication_peer *peer;
    struct replication_web_request request;
    struct rt_buf path;  // without the place at which the search goes on
    uint64_t last;       // ordinal of the last message that is asked about
    bool is_cancelled;
};

static void ask(struct broker_txn_consultation *self, int64_t ledger, int64_t entry) {
    const size_t size = self->path.size;
    rt_buf_print(&self->path, "%" PRId64 "%%20%" PRId64 "%%20%c", ledger, entry, 0);
    replication_web_request(&self->request, self->buffer->part.topic->loop, &self->peer->data,
                            "GET", (const char *)self->path.data, "");
    self->path.size = size;
}

static int64_t number_at(const json_t *pair, size_t index) {
    return json_integer_value(json_array_get(pair, index));
}

static bool copies_note(const struct broker_txn_buffer *self, const json_t *ids) {
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const json_t *pair = json_array_get(ids, i);
        const struct broker_txn_id id = {.most = (uint64_t)number_at(pair, 0),
                                         .least = (uint64_t)number_at(pair, 1)};
        struct broker_txn *txn = broker_txn_find(self, &id);
        if (txn && txn->first) txn->is_copied = true;
    }
    return json_is_array(ids);
}

static void consultation_end(struct broker_txn_consultation *self, bool is_answered) {
    struct broker_txn_buffer *buffer = self->buffer;
    struct broker_topic *topic = buffer->part.topic;
    if (!is_answered && !self->is_cancelled && !buffer->has_consulted_in_vain)
        rt_log_warn("broker",
                    "transactions stay open until the active cluster says whether it has their "
                    "messages topic=%s status=%d",
                    topic->full, self->request.status);
    buffer->has_consulted_in_vain = !is_answered;
    if (is_answered && !self->is_cancelled) buffer->consulted = self->last;
    buffer->consultation = NULL;
    replication_peer_drop(self->peer);
    rt_buf_fini(&self->path);
    rt_free(self);
    broker_txn_consulted_end(buffer);
    broker_topic_drop(topic);
}

// 404: the active cluster has no such topic.
static void on_answer(struct replication_web_request *request) {
    struct broker_txn_consultation *self =
        rt_container_of(request, struct broker_txn_consultation, request);
    json_t *answer = NULL;
    const bool is_read = !self->is_cancelled && request->status == 200 &&
                         !broker_json_parse(rt_buf_bytes(&request->answer), &answer, NULL) &&
                         copies_note(self->buffer, json_object_get(answer, "transactions"));
    const json_t *next = json_object_get(answer, "next");
    rt_buf_fini(&request->answer);
    if (is_read && next)
        ask(self, number_at(next, 0), number_at(next, 1));
    else
        consultation_end(self, is_read || request->status == 404);
    json_decref(answer);
}

static void path_print(const struct broker_txn_buffer *self, struct rt_buf *path) {
    const struct broker_topic *topic = self->part.topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct proto_ml_position first = broker_position_of(spans, topic->held_from),
                                   last = broker_position_of(spans, self->last_message);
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

void broker_txn_consult(struct broker_txn_buffer *self) {
    struct broker_topic *topic = self->part.topic;
    if (topic->settings.standby != BROKER_STANDBY_FOLLOWS || self->is_closing) {
        self->consulted = 0;
        if (!self->consultation || self->consultation->is_cancelled) return;
        self->consultation->is_cancelled = true;
        return replication_web_request_cancel(&self->consultation->request);
    }
    if (self->consultation || !topic->held_from || self->last_message <= self->consulted) return;
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    struct replication_peer *peer = cursor ? replication_cursor_peer_hold(cursor) : NULL;
    if (!peer) return;
    if (!peer->data.web_url) return replication_peer_drop(peer);
    self->consultation = RT_NEW(struct broker_txn_consultation);
    *self->consultation = (struct broker_txn_consultation){
        .buffer = self, .peer = peer, .request.done = on_answer, .last = self->last_message};
    path_print(self, &self->consultation->path);
    broker_topic_hold(topic);
    ask(self->consultation, INT64_MAX, -1);
}
