// Fetches that other brokers ask for on behalf of their clients: a SUBSCRIBE that runs
// broker/service/fetch instead of making a consumer. See docs/protocols/pulsar-wire-behaviour.md,
// 9.3.
#include <stdio.h>

#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/role_share.h"
#include "broker/service/fetch/fetch.h"
#include "broker/service/fetch/wire.h"
#include "proto/pulsar/fetch_names.h"

// Lasts until CLOSE_CONSUMER, because a gateway remembers the consumer id until then.
struct conn_fetch {
    uint64_t id;
    UT_hash_handle hh;
    struct broker_conn *conn;
    struct broker_fetch fetch;
    struct broker_fetch_summary summary;
    size_t sent;          // entries of the result
    size_t result_bytes;  // charged to the role while the result is being sent
    bool is_sending;
};

static struct conn_fetch *fetch_find(struct broker_conn *conn, uint64_t id) {
    struct conn_fetch *self = NULL;
    HASH_FIND(hh, conn->fetches, &id, sizeof(id), self);
    return self;
}

static void result_release(struct conn_fetch *self) {
    broker_fetched_fini(&self->fetch.fetched);
    broker_principal_release(&self->conn->principal, self->result_bytes);
    self->result_bytes = 0;
    self->is_sending = false;
}

static void fetch_remove(struct conn_fetch *self) {
    struct broker_conn *conn = self->conn;
    broker_fetch_abandon(&self->fetch);
    result_release(self);
    broker_principal_release(&conn->principal, sizeof(*self));
    HASH_DEL(conn->fetches, self);
    rt_free(self);
}

// SENDING

static void message_send(struct conn_fetch *self, uint64_t ledger, uint64_t entry, size_t size) {
    struct broker_conn *conn = self->conn;
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_MESSAGE,
        .message = {.consumer_id = self->id,
                    .message_id = {.ledger_id = ledger, .entry_id = entry}}};
    struct rt_writer w = rt_writer_into(&conn->out);
    rt_buf_clear(&conn->out);
    proto_pulsar_command_encode(&command, size, &w);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->out));
}

// Sends the entries while the output has room, then the summary.
static void result_send(struct conn_fetch *self) {
    struct rt_conn *stream = &self->conn->stream;
    const struct broker_fetched *fetched = &self->fetch.fetched;
    struct rt_buf summary = {0};
    for (; self->sent < fetched->count; self->sent++) {
        const struct broker_fetched_entry *entry = &fetched->entries[self->sent];
        if (rt_conn_is_full(stream)) return;
        message_send(self, (uint64_t)entry->position.ledger, (uint64_t)entry->position.entry,
                     entry->bytes.size);
        rt_conn_send_slice(stream, entry->bytes);
    }
    broker_fetch_summary_encode(&self->summary, &summary);
    message_send(self, PROTO_PULSAR_FETCH_SUMMARY, 0, summary.size);
    rt_conn_send(stream, rt_buf_bytes(&summary));
    rt_buf_fini(&summary);
    result_release(self);
}

static void on_fetched(struct broker_fetch *fetch, const struct broker_refusal *refusal) {
    struct conn_fetch *self = rt_container_of(fetch, struct conn_fetch, fetch);
    const struct broker_fetched *fetched = &fetch->fetched;
    self->summary = (struct broker_fetch_summary){.count = (uint32_t)fetched->count,
                                                  .last = fetched->last,
                                                  .throttled_ns = fetched->throttled_ns,
                                                  .is_at_end = fetched->is_at_end,
                                                  .is_out_of_range = fetch->is_out_of_range,
                                                  .is_refused = refusal != NULL};
    if (refusal) {
        self->summary.reason = refusal->reason;
        snprintf(self->summary.why, sizeof(self->summary.why), "%s", refusal->why);
    }
    self->result_bytes = broker_fetched_memory(fetched);
    broker_principal_charge(&self->conn->principal, self->result_bytes);
    self->is_sending = true;
    result_send(self);
}

void conn_fetches_resume(struct broker_conn *conn) {
    for (struct conn_fetch *self = conn->fetches; self && !rt_conn_is_full(&conn->stream);
         self = self->hh.next) {
        if (self->is_sending) result_send(self);
    }
}

// COMMANDS

// If the range cannot be decoded, the request is handled as an ordinary SUBSCRIBE, and is refused
// as by a broker without fetches.
static rt_err fetch_range_parse(const struct proto_pulsar_subscribe *request,
                                struct broker_fetch_range *range) {
    bool is_fetch = !request->durable && request->read_compacted &&
                    request->sub_type == PROTO_PULSAR_SUB_SHARED && request->metadata_count == 1 &&
                    rt_bytes_equal(request->metadata[0].key, RT_BYTES_LITERAL(PROTO_PULSAR_FETCH));
    return is_fetch ? broker_fetch_range_decode(request->metadata[0].value, range) : RT_EPROTO;
}

// The fetch has no `user`, so it is never passed on to a third broker.
static void fetch_create(struct broker_conn *conn, const struct proto_pulsar_subscribe *request,
                         const struct broker_fetch_range *range) {
    struct conn_fetch *self = RT_NEW(struct conn_fetch);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_SUCCESS,
        .success = {.request_id = request->request_id,
                    .schema = {.name = RT_BYTES_LITERAL(PROTO_PULSAR_FETCH)},
                    .has_schema = true}};
    self->id = request->consumer_id;
    self->conn = conn;
    self->fetch = (struct broker_fetch){.topic = request->topic,
                                        .principal = &conn->principal,
                                        .subscription = request->subscription,
                                        .done = on_fetched};
    HASH_ADD(hh, conn->fetches, id, sizeof(self->id), self);
    broker_principal_charge(&conn->principal, sizeof(*self));
    broker_conn_send(conn, &answer);
    self->fetch.range = *range;
    broker_fetch_start(conn->server->service, &self->fetch);
}

bool conn_fetch_start(struct broker_conn *conn, const struct proto_pulsar_subscribe *request) {
    struct broker_fetch_range range;
    if (fetch_range_parse(request, &range)) return false;
    if (fetch_find(conn, request->consumer_id))
        broker_conn_error(conn, request->request_id, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                          "The fetch is already present on the connection");
    else if (conn_role_memory_admit(conn, sizeof(struct conn_fetch), request->request_id,
                                    PROTO_PULSAR_ERR_TOO_MANY_REQUESTS))
        fetch_create(conn, request, &range);
    return true;
}

void conn_fetch_hurry(struct broker_conn *conn, uint64_t id) {
    struct conn_fetch *self = fetch_find(conn, id);
    if (self) broker_fetch_hurry(&self->fetch);
}

void conn_fetch_close(struct broker_conn *conn, uint64_t id) {
    struct conn_fetch *self = fetch_find(conn, id);
    if (self) fetch_remove(self);
}

void conn_fetches_end(struct broker_conn *conn) {
    struct conn_fetch *self, *next;
    HASH_ITER (hh, conn->fetches, self, next) fetch_remove(self);
}
