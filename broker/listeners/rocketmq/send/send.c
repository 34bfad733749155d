// The sends of producers: their fields, where their messages go, and the receipt.
#include <string.h>

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/halves/prepare.h"
#include "broker/listeners/rocketmq/retries/letters.h"
#include "broker/listeners/rocketmq/topics/locators.h"
#include "broker/listeners/rocketmq/write/delays.h"
#include "proto/decimal.h"

enum { BATCH_MAX = 65536 };  // messages; filters and splitting look into no larger batch

// In the order of their short names, which are the letters from "a".
enum field {
    GROUP,
    TOPIC,
    TEMPLATE,
    TEMPLATE_QUEUES,
    QUEUE,
    SYSTEM_FLAGS,
    BORN_MS,
    FLAG,
    PROPERTIES,
    RETRIES,
    UNIT_MODE,
    RETRIES_MAX,
    IS_BATCH,
    FIELDS
};
static const char *const long_names[FIELDS] = {
    "producerGroup", "topic",          "defaultTopic",  "defaultTopicQueueNums",
    "queueId",       "sysFlag",        "bornTimestamp", "flag",
    "properties",    "reconsumeTimes", "unitMode",      "maxReconsumeTimes",
    "batch"};

struct sending {
    struct rocketmq_request *request;
    struct rt_bytes fields[FIELDS];
    struct proto_rocketmq_message message;  // of a batch: what its messages have in common
    struct broker_message *stored;
    size_t count;
    uint64_t due_ms;  // 0: at once
    bool is_batch, is_retry, is_half;
    uint32_t queue;
    struct rocketmq_append append;
};

static int64_t number_of(const struct sending *self, enum field field, int64_t fallback) {
    int64_t value;
    return proto_decimal_read(self->fields[field], &value) ? value : fallback;
}

// As Java reads a boolean.
static bool is_true(struct rt_bytes text) {
    return text.size == 4 && strncasecmp((const char *)text.data, "true", text.size) == 0;
}

// THE RECEIPT

static void receipt_send(struct sending *self, struct rt_bytes ids, int64_t offset) {
    struct rocketmq_request *request = self->request;
    const struct rt_bytes unique = proto_rocketmq_property(self->message.properties, "UNIQ_KEY");
    rocketmq_answer_field(request, "msgId", ids);
    rocketmq_answer_number(request, "queueId", self->queue);
    rocketmq_answer_number(request, "queueOffset", offset);
    if (unique.size) rocketmq_answer_field(request, "transactionId", unique);
    rocketmq_answer_field(request, "MSG_REGION", RT_BYTES_LITERAL("DefaultRegion"));
    rocketmq_answer_field(request, "TRACE_ON", RT_BYTES_LITERAL("true"));
    rocketmq_answer_ok(request);
}

// If the offset is unknown (negative), the locators in the receipt lead to no message.
static void on_messages_stored(struct rocketmq_request *request, int64_t offset) {
    enum { STEP = PROTO_ROCKETMQ_ID_DIGITS + 1 };
    struct sending *self = request->state;
    char *ids = rt_arena_alloc(&request->arena, self->count * STEP);
    for (size_t i = 0; i < self->count; i++) {
        const int64_t own = offset < 0 ? offset - (int64_t)i : offset + (int64_t)i;
        proto_rocketmq_id_encode(request->conn->host,
                                 rocketmq_locator(self->fields[TOPIC], self->queue, own),
                                 ids + i * STEP);
        ids[i * STEP + PROTO_ROCKETMQ_ID_DIGITS] = ',';
    }
    receipt_send(self, RT_BYTES(ids, self->count * STEP - 1), offset);
}

static void on_appended(struct rocketmq_append *append, const struct broker_refusal *refusal,
                        int64_t offset) {
    struct sending *self = rt_container_of(append, struct sending, append);
    if (refusal) return rocketmq_fail(self->request, refusal);
    on_messages_stored(self->request, offset);
}

static void on_half_message_stored(struct rocketmq_request *request, int64_t locator,
                                   int64_t offset) {
    char id[PROTO_ROCKETMQ_ID_DIGITS];
    proto_rocketmq_id_encode(request->conn->host, locator, id);
    receipt_send(request->state, RT_BYTES(id, sizeof(id)), offset);
}

// STORING. As in RocketMQ, a topic's `perm` and `writeQueueNums` act only through its route, so a
// change fails no send that is under way.

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct sending *self = request->state;
    const uint32_t queues = topic->write_queues ? topic->write_queues : topic->partitions;
    self->queue = self->message.queue >= 0
                      ? (uint32_t)self->message.queue
                      : (uint32_t)rt_random_below(rt_loop_random(request->server->loop), queues);
    self->append.done = on_appended;
    if (self->is_retry) {
        self->queue = 0;
        return rocketmq_retry_store(request, &self->message, number_of(self, RETRIES_MAX, -1),
                                    on_messages_stored);
    }
    for (size_t i = 0; i < self->count; i++) rocketmq_reply_address_put(request, &self->stored[i]);
    if (self->is_half)
        return rocketmq_half_prepare(request, topic, self->queue, self->fields[GROUP],
                                     self->message.properties, self->stored,
                                     on_half_message_stored);
    rocketmq_queue_append(request, topic, self->queue, self->stored, self->count, self->due_ms,
                          &self->append);
}

// READING. Each function returns why the send is illegal, or NULL.

// A resent copy of a committed message still has TRAN_MSG, but its retry count shows that it is no
// half message.
static const char *txn_flag_and_delay_read(const struct proto_rocketmq_message *message,
                                           uint64_t now_ms, bool *is_half, uint64_t *due_ms) {
    *is_half =
        message->retries <= 0 && is_true(proto_rocketmq_property(message->properties, "TRAN_MSG"));
    return rocketmq_delay_of(message->properties, now_ms, due_ms);
}

static const char *single_message_read(struct sending *self) {
    struct rocketmq_request *request = self->request;
    self->count = 1;
    if (self->is_retry)
        return rocketmq_body_expand(request->server, &self->message, &request->arena);
    const char *why = txn_flag_and_delay_read(&self->message, rocketmq_wall_ms(request->server),
                                              &self->is_half, &self->due_ms);
    if (why) return why;
    if (self->is_half && self->due_ms) return "A transactional message cannot be delayed";
    self->stored = rt_arena_alloc(&request->arena, sizeof(*self->stored));
    return rocketmq_message_convert(request->server, &self->message,
                                    self->is_half ? ROCKETMQ_HALF_PROPERTIES : 0, &request->arena,
                                    self->stored);
}

static const char *batch_member_check(const struct proto_rocketmq_message *message,
                                      uint64_t now_ms) {
    bool is_half;
    uint64_t due_ms = 0;
    const char *why = txn_flag_and_delay_read(message, now_ms, &is_half, &due_ms);
    if (!why && (is_half || due_ms || message->system_flags & PROTO_ROCKETMQ_HALF))
        return "A batch has no transactional or delayed messages";
    return why;
}

static const char *batch_read(struct sending *self) {
    struct rocketmq_request *request = self->request;
    struct proto_rocketmq_message member = self->message;
    const uint64_t now_ms = rocketmq_wall_ms(request->server);
    const char *why = batch_member_check(&member, now_ms);
    if (why) return why;
    if (self->is_retry) return "A batch cannot be sent to the retries of a group";
    if (member.system_flags & PROTO_ROCKETMQ_COMPRESSED) return "A batch cannot be compressed";
    for (struct rt_bytes rest = self->message.body; rest.size; self->count++)
        if (!proto_rocketmq_batch_next(&rest, &member)) return "The batch is malformed";
    if (!self->count || self->count > BATCH_MAX) return "A batch has 1 to 65,536 messages";
    self->stored = rt_arena_alloc(&request->arena, self->count * sizeof(*self->stored));
    struct rt_bytes rest = self->message.body;
    for (size_t i = 0; !why && i < self->count && proto_rocketmq_batch_next(&rest, &member); i++) {
        why = batch_member_check(&member, now_ms);
        if (!why)
            why = rocketmq_message_convert(request->server, &member, 0, &request->arena,
                                           &self->stored[i]);
    }
    return why;
}

static void fields_read(struct sending *self) {
    const struct rocketmq_request *request = self->request;
    const struct proto_rocketmq_header *header = &request->header;
    for (size_t i = 0; header->code == PROTO_ROCKETMQ_SEND && i < FIELDS; i++)
        self->fields[i] = rocketmq_field(request, long_names[i]);
    for (size_t i = 0; header->code != PROTO_ROCKETMQ_SEND && i < header->field_count; i++) {
        const struct rt_bytes name = header->fields[i].name;
        if (name.size == 1 && name.data[0] >= 'a' && name.data[0] < 'a' + FIELDS)
            self->fields[name.data[0] - 'a'] = header->fields[i].value;
    }
    self->is_batch = is_true(self->fields[IS_BATCH]) || header->code == PROTO_ROCKETMQ_SEND_BATCH;
    self->is_retry = rocketmq_topic_holds_retries(self->fields[TOPIC]);
    self->message = (struct proto_rocketmq_message){
        .topic = self->fields[TOPIC],
        .body = rt_slice_bytes(request->body),
        .properties = self->fields[PROPERTIES],
        .flag = (int32_t)number_of(self, FLAG, 0),
        .system_flags = (int32_t)number_of(self, SYSTEM_FLAGS, 0),
        .retries = (int32_t)number_of(self, RETRIES, 0),
        .born_ms = (uint64_t)number_of(self, BORN_MS, 0),
        .born_host = proto_rocketmq_host_of(rt_bytes_of(rt_conn_peer(&request->conn->net.stream)))};
}

static uint32_t auto_created_queue_count(const struct sending *self) {
    const int64_t queues = number_of(self, TEMPLATE_QUEUES, 0);
    if (rocketmq_group_of_topic(self->fields[TOPIC]).size) return 1;
    if (!self->fields[TEMPLATE].size || queues <= 0) return 0;
    return queues < UINT32_MAX ? (uint32_t)queues : UINT32_MAX;
}

// Bodies are expanded before anything is waited for, so that the connection's limit counts them.
void rocketmq_send_handle(struct rocketmq_request *request) {
    if (!request->state) request->state = rt_arena_zero(&request->arena, 1, sizeof(struct sending));
    struct sending *self = request->state;
    self->request = request;
    fields_read(self);
    const int64_t queue = number_of(self, QUEUE, INT64_MAX);
    if (queue > INT32_MAX)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "The send names no queue");
    self->message.queue = queue < 0 ? -1 : (int32_t)queue;
    const bool is_compressed = self->message.system_flags & PROTO_ROCKETMQ_COMPRESSED;
    if (is_compressed && !rocketmq_request_may_grow(request)) return;
    const size_t before = request->arena.used_bytes;
    const char *why = request->body.size > PROTO_ROCKETMQ_BODY_BYTES_MAX
                          ? "The body has more than 4 MiB"
                      : self->is_batch ? batch_read(self)
                                       : single_message_read(self);
    // A body that is refused after its expansion is charged too, or one turn could expand hundreds.
    const bool was_wasted = why && self->message.system_flags & PROTO_ROCKETMQ_COMPRESSED;
    rocketmq_request_grow(request, request->arena.used_bytes - before +
                                       (was_wasted ? PROTO_ROCKETMQ_BODY_BYTES_MAX : 0));
    if (why) return rocketmq_refuse(request, PROTO_ROCKETMQ_ILLEGAL_MESSAGE, "%s", why);
    rocketmq_request_find_queue(request, self->fields[TOPIC], self->message.queue, BROKER_OP_WRITE,
                                auto_created_queue_count(self), on_topic_found);
}
