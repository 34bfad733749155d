// The WebSocket of a producer. Each text is a message to publish and gets one answer, in the order
// of the answers from the broker.
#include "broker/listeners/websocket/messages.h"
#include "broker/listeners/websocket/query.h"
#include "broker/listeners/websocket/session.h"
#include "broker/names/topic.h"
#include "broker/service/handles/writer.h"
#include "runtime/machine.h"

enum { PENDING_MAX = 1000 };

struct producer {
    struct websocket_session session;
    struct broker_writer_owner owner;
    struct broker_writer *writer;
    struct rt_buf waiting;  // a message that has to wait for room in the writer's queue
    unsigned unanswered;
    bool lacks_memory;       // it is not read until its messages are answered
    bool refuses_when_full;  // maxPendingMessages was given: full is an error, as in Pulsar
};

struct send {
    struct broker_write write;
    struct producer *producer;
    char *context;
    struct rt_charge charge;  // the writer keeps the message until its result
};

static struct producer *producer_of(struct websocket_connection *conn) {
    return rt_container_of(conn, struct producer, session.conn);
}

static struct rt_budget *budget_of(const struct producer *self) {
    return rt_flight_budget(self->session.conn.loop, self->session.account);
}

static void reply(struct producer *self, const struct broker_message_id *id, int error,
                  const char *why, const char *context) {
    struct rt_buf text = {0};
    if (self->session.phase != WEBSOCKET_OPEN) return;
    websocket_receipt_print(id, error, why, context, &text);
    websocket_connection_send(&self->session.conn, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    // The peer does not read its answers, so its messages are not read either.
    if (websocket_connection_is_full(&self->session.conn))
        websocket_connection_pause(&self->session.conn);
}

// Continues with the input, unless a message still waits for capacity.
static void continue_reading(struct producer *self) {
    struct websocket_connection *conn = &self->session.conn;
    if (self->session.phase != WEBSOCKET_OPEN || self->waiting.size || self->lacks_memory) return;
    if (!websocket_connection_is_full(conn)) websocket_connection_resume(conn);
}

static void on_message_written(struct broker_write *write,
                               const struct broker_write_result *result) {
    struct send *send = rt_container_of(write, struct send, write);
    struct producer *self = send->producer;
    reply(self, result->result.status ? NULL : &result->id, WEBSOCKET_UNKNOWN_ERROR,
          result->result.text, send->context);
    rt_charge_end(&send->charge);
    rt_free(send->context);
    rt_free(send);
    if (--self->unanswered || !self->lacks_memory) return;
    self->lacks_memory = false;
    continue_reading(self);
}

static enum broker_handle_status publish(struct producer *self, struct websocket_publish *publish,
                                         size_t size) {
    struct rt_machine *machine = rt_loop_machine(self->session.conn.loop);
    struct send *send = RT_NEW(struct send);
    send->producer = self;
    send->context = publish->context ? rt_strdup(publish->context) : NULL;
    if (publish->delay_ms)
        publish->payload.deliver_at_ms =
            rt_machine_wall_ns(machine) / RT_NS_PER_MS + publish->delay_ms;
    rt_charge_set(&send->charge, budget_of(self), sizeof(*send) + size);
    enum broker_handle_status status =
        broker_writer_publish(self->writer, &publish->payload, &send->write, on_message_written);
    self->unanswered += !status;
    if (!status) return status;
    rt_charge_end(&send->charge);
    rt_free(send->context);
    rt_free(send);
    return status;
}

static void on_text(struct websocket_connection *conn, struct rt_bytes message) {
    struct producer *self = producer_of(conn);
    struct websocket_publish parsed;
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    int error = websocket_publish_parse(message, &arena, &parsed, &why);
    enum broker_handle_status status =
        error ? BROKER_HANDLE_OK : publish(self, &parsed, message.size);
    if (error) {
        reply(self, NULL, error, why.text, parsed.context);
    } else if (status == BROKER_HANDLE_FULL && !self->refuses_when_full) {
        rt_buf_append(&self->waiting, message);
        websocket_connection_pause(conn);
    } else if (status) {
        reply(self, NULL, WEBSOCKET_UNKNOWN_ERROR, broker_handle_status_text(status),
              parsed.context);
    }
    rt_arena_fini(&arena);
    // Pauses for memory only while this socket has publishes pending. Waiting for the tenant's
    // memory in general could mean waiting for the buffers of paused sockets.
    if (!self->unanswered || !rt_budget_is_scarce(budget_of(self))) return;
    self->lacks_memory = true;
    websocket_connection_pause(conn);
}

static void on_writer_has_capacity(struct broker_writer_owner *owner) {
    struct producer *self = rt_container_of(owner, struct producer, owner);
    struct rt_buf waiting = self->waiting;
    self->waiting = (struct rt_buf){0};
    if (waiting.size && self->session.phase == WEBSOCKET_OPEN)
        on_text(&self->session.conn, rt_buf_bytes(&waiting));
    rt_buf_fini(&waiting);
    continue_reading(self);
}

static void on_drained(struct websocket_connection *conn) {
    continue_reading(producer_of(conn));
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    struct producer *self = rt_container_of(owner, struct producer, owner);
    RT_IGNORE(websocket_session_opened(&self->session, result));
}

// LIFE

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    websocket_session_ended(&rt_container_of(owner, struct producer, owner)->session, result);
}

static void producer_close(struct websocket_session *session) {
    struct producer *self = rt_container_of(session, struct producer, session);
    broker_writer_close(self->writer, &session->closed);
}

static void producer_free(struct websocket_session *session) {
    struct producer *self = rt_container_of(session, struct producer, session);
    rt_buf_fini(&self->waiting);
    rt_free(self);
}

static const struct websocket_session_kind kind = {
    .publishes = true,
    .events = {.text = on_text, .drained = on_drained, .closed = websocket_session_disconnected},
    .close = producer_close,
    .release = producer_free};

// In the order of enum rt_codec.
static const char *const codecs[] = {"NONE", "LZ4", "ZLIB", "ZSTD", "SNAPPY", NULL};
static const char *const hashings[] = {"JavaStringHash", "Murmur3_32Hash", NULL};
static const char *const routings[] = {"SinglePartition", "RoundRobinPartition", "CustomPartition",
                                       NULL};
enum { ROUND_ROBIN = 1 };  // index in routings

static void options_read(struct websocket_query *query, struct broker_writer_options *options) {
    options->name = websocket_query_text(query, "producerName");
    if (options->name && !broker_label_is_valid(rt_bytes_of(options->name)))
        websocket_query_fail(query, "Invalid producerName: too long, or no valid UTF-8");
    options->compression = (enum rt_codec)websocket_query_choice(query, "compressionType", codecs);
    options->hashing =
        (enum broker_key_hash)websocket_query_choice(query, "hashingScheme", hashings);
    // As in Pulsar, CustomPartition is the same as SinglePartition, which is the default.
    options->uses_one_partition =
        websocket_query_choice(query, "messageRoutingMode", routings) != ROUND_ROBIN;
    int64_t timeout_ms = websocket_query_int(query, "sendTimeoutMillis", 30000, 0, INT32_MAX);
    options->timeout_ms = timeout_ms ? (uint64_t)timeout_ms : RT_NO_TIMEOUT;
    int64_t first = websocket_query_int(query, "initialSequenceId", -1, -1, INT64_MAX - 1);
    options->first_sequence_id = first + 1;
    options->has_first_sequence_id = websocket_query_text(query, "initialSequenceId") != NULL;
    options->pending_max = PENDING_MAX;
    options->batches = websocket_query_is_true(query, "batchingEnabled");
    if (websocket_query_text(query, "encryptionKeys"))
        websocket_query_fail(query, "the broker does not encrypt messages");
    if (!options->batches) return;
    options->batch_messages_max =
        (uint32_t)websocket_query_int(query, "batchingMaxMessages", 1000, 1, INT32_MAX);
    options->pending_max =
        (uint32_t)websocket_query_int(query, "maxPendingMessages", PENDING_MAX, 0, INT32_MAX);
    options->batch_delay_us =
        1000 * (uint64_t)websocket_query_int(query, "batchingMaxPublishDelay", 1, 1, INT32_MAX);
}

struct websocket_session *websocket_producer_new(const struct websocket_opening *opening,
                                                 struct rt_why *why) {
    struct broker_writer_options options = {.topic = opening->target->topic};
    struct websocket_query query = {.request = opening->request, .why = why};
    options_read(&query, &options);
    if (query.has_failed) return NULL;
    struct producer *self = RT_NEW(struct producer);
    self->session.kind = &kind;
    self->owner.opened = on_writer_opened;
    self->owner.has_room = on_writer_has_capacity;
    self->owner.ended = on_writer_ended;
    self->refuses_when_full = options.batches && websocket_query_text(&query, "maxPendingMessages");
    self->writer = broker_writer_open(opening->service, opening->user, &options, &self->owner);
    return &self->session;
}
