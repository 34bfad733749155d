#include "tests/fuzz/amqp/connection/script.h"

#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "proto/amqp/properties.h"

enum { RAW = 255, CHANNELS = 2, BODY_UNIT = 20 };

#define WRITE(w, channel, ...) \
    proto_amqp_method_encode(w, channel, &(struct proto_amqp_method){.id = __VA_ARGS__})
#define PICK(items, number) ((items)[(number) % (sizeof(items) / sizeof((items)[0]))])

// A method is as frequent as its rows.
static const uint32_t rows[] = {
    PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_BASIC_PUBLISH,  PROTO_AMQP_BASIC_PUBLISH,
    PROTO_AMQP_BASIC_PUBLISH, PROTO_AMQP_BASIC_PUBLISH,  PROTO_AMQP_BASIC_PUBLISH,
    PROTO_AMQP_QUEUE_DECLARE, PROTO_AMQP_QUEUE_DECLARE,  PROTO_AMQP_QUEUE_DECLARE,
    PROTO_AMQP_QUEUE_DECLARE, PROTO_AMQP_BASIC_CONSUME,  PROTO_AMQP_BASIC_CONSUME,
    PROTO_AMQP_BASIC_CANCEL,  PROTO_AMQP_BASIC_GET,      PROTO_AMQP_BASIC_ACK,
    PROTO_AMQP_BASIC_NACK,    PROTO_AMQP_BASIC_RECOVER,  PROTO_AMQP_BASIC_QOS,
    PROTO_AMQP_QUEUE_BIND,    PROTO_AMQP_QUEUE_UNBIND,   PROTO_AMQP_QUEUE_PURGE,
    PROTO_AMQP_QUEUE_DELETE,  PROTO_AMQP_CONFIRM_SELECT, PROTO_AMQP_TX_COMMIT,
    PROTO_AMQP_TX_ROLLBACK};
static const char *const queues[] = {"stored",
                                     "stored",
                                     "exclusive",
                                     "exclusive",
                                     "auto-delete",
                                     "auto-delete",
                                     "amq.rabbitmq.reply-to"};
static const uint64_t pauses_us[] = {0, 0, 0, 0, 100, 2000, 30000};

void script_write_handshake(struct rt_writer *w) {
    rt_write_bytes(w, PROTO_AMQP_PROTOCOL_HEADER);
    WRITE(w, 0, PROTO_AMQP_CONNECTION_START_OK, .mechanism = RT_BYTES_LITERAL("ANONYMOUS"));
    WRITE(w, 0, PROTO_AMQP_CONNECTION_TUNE_OK, .frame_max = PROTO_AMQP_FRAME_MIN, .heartbeat = 1);
    WRITE(w, 0, PROTO_AMQP_CONNECTION_OPEN, .vhost = RT_BYTES_LITERAL("/"));
    for (unsigned i = 1; i <= CHANNELS; i++) WRITE(w, (uint16_t)i, PROTO_AMQP_CHANNEL_OPEN);
}

void script_write_reopening(struct rt_writer *w, uint16_t channel) {
    WRITE(w, channel, PROTO_AMQP_CHANNEL_CLOSE_OK);
    WRITE(w, channel, PROTO_AMQP_CHANNEL_OPEN);
}

static struct proto_amqp_method method_of(uint32_t id, uint8_t flags, const char *queue) {
    bool is_direct = id == PROTO_AMQP_BASIC_PUBLISH && flags & 1;
    return (struct proto_amqp_method){.id = id,
                                      .queue = rt_bytes_of(queue),
                                      .routing_key = rt_bytes_of(queue),
                                      .exchange = rt_bytes_of(is_direct ? "" : "amq.fanout"),
                                      .consumer_tag = rt_bytes_of(flags & 1 ? "" : "tag"),
                                      .durable = true,
                                      .exclusive = strcmp(queue, "exclusive") == 0,
                                      .auto_delete = strcmp(queue, "auto-delete") == 0,
                                      .prefetch_count = flags % 3,
                                      .global = flags & 2,
                                      .no_ack = flags & 2,
                                      .mandatory = flags & 2,
                                      .requeue = flags & 2 || id == PROTO_AMQP_BASIC_RECOVER,
                                      .nowait = flags & 4,
                                      .if_empty = flags & 8,
                                      .multiple = flags & 12,
                                      .delivery_tag = flags & 12 ? 0 : flags % 4};
}

uint64_t script_write_step(struct rt_reader *input, struct rt_writer *w) {
    static const uint8_t body[UINT8_MAX * BODY_UNIT];
    const uint8_t row = rt_read_u8(input), flags = rt_read_u8(input);
    if (row == RAW) {
        rt_write_bytes(w, rt_read_bytes(input, flags));
        return PICK(pauses_us, flags);
    }
    const uint8_t choices = rt_read_u8(input);
    const struct proto_amqp_method method =
        method_of(PICK(rows, row), flags, PICK(queues, choices));
    bool is_tx = method.id == PROTO_AMQP_TX_COMMIT || method.id == PROTO_AMQP_TX_ROLLBACK;
    uint16_t channel = is_tx ? CHANNELS : (uint16_t)(1 + choices % CHANNELS);
    if (is_tx) WRITE(w, channel, PROTO_AMQP_TX_SELECT);
    if (method.id == PROTO_AMQP_BASIC_CONSUME)
        WRITE(w, channel, PROTO_AMQP_BASIC_CANCEL, .consumer_tag = method.consumer_tag);
    proto_amqp_method_encode(w, channel, &method);
    if (method.id == PROTO_AMQP_BASIC_PUBLISH) {
        size_t size = (size_t)flags * BODY_UNIT;
        proto_amqp_content_header_encode(w, channel, size, PROTO_AMQP_NO_PROPERTIES);
        proto_amqp_body_encode(w, channel, RT_BYTES(body, size), PROTO_AMQP_FRAME_MIN);
    }
    return PICK(pauses_us, flags);
}
