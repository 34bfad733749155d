#include "broker/listeners/amqp/link/wire.h"

#include <assert.h>

#include "broker/service/rpc/frames.h"
#include "broker/service/rpc/remote_wire.h"

enum {
    VERSION = 1,
    SIZE_BYTES = 4,
    PACKET_SIZE_MAX = 1 << 30,
    STATS = sizeof(struct amqp_queue_stats) / sizeof(uint64_t),
    STATS_MAX = 256,  // a later release may append some
};

// CALLS

static_assert(BROKER_STREAM_SEND == 0 && BROKER_STREAM_POLL == 1, "these numbers are sent");

void amqp_stream_call_write(struct rt_writer *w, const struct broker_stream_call *call) {
    rt_write_u8(w, VERSION);
    rt_write_varint(w, call->verb);
    rt_write_varint(w, call->sequence);
    rt_write_bytes(w, call->fragment);
}

static uint32_t bounded_read(struct rt_reader *r, uint32_t max) {
    uint64_t value = rt_read_varint(r);
    if (value <= max) return (uint32_t)value;
    rt_reader_fail(r);
    return 0;
}

bool amqp_stream_call_read(struct rt_bytes bytes, struct broker_stream_call *call) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != VERSION) return false;
    call->verb = bounded_read(&r, BROKER_STREAM_VERBS - 1);
    call->sequence = rt_read_varint(&r);
    call->fragment = rt_read_rest(&r);
    return !rt_reader_failed(&r);
}

// FIELDS

static bool flag_read(struct rt_reader *r) {
    return bounded_read(r, 1);
}

static void id_write(struct rt_writer *w, struct amqp_message_id id) {
    rt_write_signed_varint(w, id.high);
    rt_write_signed_varint(w, id.low);
}

static void id_read(struct rt_reader *r, struct amqp_message_id *id) {
    id->high = rt_read_signed_varint(r);
    id->low = rt_read_signed_varint(r);
}

static void credit_write(struct rt_writer *w, struct amqp_credit credit) {
    rt_write_signed_varint(w, credit.messages);
    rt_write_signed_varint(w, credit.bytes);
}

static void credit_read(struct rt_reader *r, struct amqp_credit *credit) {
    credit->messages = rt_read_signed_varint(r);
    credit->bytes = rt_read_signed_varint(r);
}

static void destination_write(struct rt_writer *w, const struct amqp_destination *destination) {
    broker_sized_write(w, destination->address.space);
    broker_sized_write(w, destination->address.name);
    rt_write_be64(w, destination->address.id);
    broker_sized_write(w, destination->topic);
    rt_write_varint(w, destination->loop);
}

static void destination_read(struct rt_reader *r, struct amqp_destination *destination) {
    destination->address.space = rt_read_bytes(r, bounded_read(r, BROKER_NAME_MAX));
    destination->address.name = rt_read_bytes(r, bounded_read(r, UINT8_MAX));
    destination->address.id = rt_read_be64(r);
    destination->topic = rt_read_bytes(r, bounded_read(r, BROKER_NAME_MAX));
    destination->loop = bounded_read(r, UINT32_MAX);
}

// REQUESTS

enum { ORIGIN_REPEAT = 1, ORIGIN_COPY = 2 };

static void origin_write(struct rt_writer *w, const struct amqp_publish_origin *origin) {
    rt_write_be64(w, origin->publisher);
    rt_write_varint(w, origin->sequence);
    rt_write_u8(w, (origin->is_repeat ? ORIGIN_REPEAT : 0) | (origin->is_copy ? ORIGIN_COPY : 0));
}

static void origin_read(struct rt_reader *r, struct amqp_publish_origin *origin) {
    origin->publisher = rt_read_be64(r);
    origin->sequence = rt_read_varint(r);
    uint32_t flags = bounded_read(r, ORIGIN_REPEAT | ORIGIN_COPY);
    origin->is_repeat = flags & ORIGIN_REPEAT;
    origin->is_copy = flags & ORIGIN_COPY;
    origin->is_relayed = true;
}

enum { CONSUME_WAS_ACTIVE = 1, CONSUME_OF_STREAM = 2 };
static_assert(BROKER_REPLAY_NEXT == 0 && BROKER_REPLAY_REACHED == 5, "these numbers are sent");

static void consume_write(struct rt_writer *w, const struct amqp_consume *consume) {
    credit_write(w, consume->credit);
    rt_write_varint(w, consume->prefetch);
    rt_write_be32(w, (uint32_t)consume->priority);
    rt_write_u8(w, consume->is_exclusive);
    rt_write_u8(w, consume->is_claim);
    rt_write_u8(w, (consume->was_active ? CONSUME_WAS_ACTIVE : 0) |
                       (consume->is_of_stream ? CONSUME_OF_STREAM : 0));
    if (!consume->is_of_stream) return;
    rt_write_varint(w, consume->stream.start.origin);
    rt_write_signed_varint(w, consume->stream.start.value);
    rt_write_be64(w, consume->stream.mask);
}

static void consume_read(struct rt_reader *r, struct amqp_consume *consume) {
    credit_read(r, &consume->credit);
    consume->prefetch = bounded_read(r, UINT32_MAX);
    consume->priority = (int32_t)rt_read_be32(r);
    consume->is_exclusive = flag_read(r);
    consume->is_claim = flag_read(r);
    const uint32_t flags = bounded_read(r, CONSUME_WAS_ACTIVE | CONSUME_OF_STREAM);
    consume->was_active = flags & CONSUME_WAS_ACTIVE;
    consume->is_of_stream = flags & CONSUME_OF_STREAM;
    if (!consume->is_of_stream) return;
    consume->stream.start.origin = bounded_read(r, BROKER_REPLAY_ORIGINS - 1);
    consume->stream.start.value = rt_read_signed_varint(r);
    consume->stream.mask = rt_read_be64(r);
}

static void request_write(struct rt_writer *w, const struct amqp_queue_request *request) {
    enum amqp_request_kind kind = request->kind;
    rt_write_varint(w, kind);
    // A settlement has no serial, and a publish or declare no consumer, so those slots carry other
    // fields.
    rt_write_varint(w, kind == AMQP_REQUEST_SETTLE ? request->settle.failures : request->serial);
    rt_write_be64(w, kind == AMQP_REQUEST_PUBLISH   ? request->publish.origin.identity
                     : kind == AMQP_REQUEST_DECLARE ? request->declare.needs_no_count
                                                    : request->consumer);
    if (kind == AMQP_REQUEST_PUBLISH) {
        origin_write(w, &request->publish.origin);
    } else if (kind == AMQP_REQUEST_CONSUME) {
        consume_write(w, &request->consume);
    } else if (kind == AMQP_REQUEST_CREDIT) {
        credit_write(w, request->credit);
    } else if (kind == AMQP_REQUEST_SETTLE || kind == AMQP_REQUEST_CLAIM) {
        id_write(w, request->settle.id);
        rt_write_varint(w, request->settle.outcome);
    } else if (kind == AMQP_REQUEST_DELETE) {
        rt_write_u8(w, request->deletion.if_unused);
        rt_write_u8(w, request->deletion.if_empty);
    }
}

static void request_read(struct rt_reader *r, struct amqp_queue_request *request) {
    enum amqp_request_kind kind = bounded_read(r, AMQP_REQUEST_KIND_COUNT - 1);
    *request = (struct amqp_queue_request){.kind = kind};
    if (kind == AMQP_REQUEST_SETTLE)
        request->settle.failures = bounded_read(r, INT32_MAX);
    else
        request->serial = rt_read_varint(r);
    request->consumer = rt_read_be64(r);
    if (kind == AMQP_REQUEST_PUBLISH) {
        origin_read(r, &request->publish.origin);
        request->publish.origin.identity = request->consumer;
    } else if (kind == AMQP_REQUEST_CONSUME) {
        consume_read(r, &request->consume);
    } else if (kind == AMQP_REQUEST_CREDIT) {
        credit_read(r, &request->credit);
    } else if (kind == AMQP_REQUEST_SETTLE || kind == AMQP_REQUEST_CLAIM) {
        id_read(r, &request->settle.id);
        request->settle.outcome = bounded_read(r, AMQP_OUTCOME_COUNT - 1);
    } else if (kind == AMQP_REQUEST_DELETE) {
        request->deletion.if_unused = flag_read(r);
        request->deletion.if_empty = flag_read(r);
    } else if (kind == AMQP_REQUEST_DECLARE) {
        request->declare.needs_no_count = request->consumer != 0;
    }
}

// EVENTS

static void stats_write(struct rt_writer *w, const struct amqp_queue_stats *stats) {
    uint64_t values[STATS];
    rt_write_varint(w, stats ? STATS : 0);
    if (!stats) return;
    memcpy(values, stats, sizeof(values));
    for (size_t i = 0; i < STATS; i++) rt_write_varint(w, values[i]);
}

// Returns false if there are none.
static bool stats_read(struct rt_reader *r, struct amqp_queue_stats *stats) {
    size_t count = bounded_read(r, STATS_MAX);
    if (!count) return false;
    uint64_t values[STATS_MAX] = {0};
    for (size_t i = 0; i < count; i++) values[i] = rt_read_varint(r);
    memcpy(stats, values, sizeof(*stats));
    return true;
}

static void event_write(struct rt_writer *w, const struct amqp_queue_event *event) {
    rt_write_varint(w, event->kind);
    rt_write_varint(w, event->result);
    rt_write_varint(w, event->serial);
    rt_write_be64(w, event->consumer);
    rt_write_varint(w, event->messages);
    rt_write_varint(w, event->consumers);
    stats_write(w, event->stats);
    if (event->kind == AMQP_EVENT_PLACED) id_write(w, event->delivery.id);
    if (event->kind != AMQP_EVENT_DELIVERY) return;
    id_write(w, event->delivery.id);
    rt_write_varint(w, event->delivery.cost);
    rt_write_varint(w, event->delivery.delivery_count);
    rt_write_u8(w, event->delivery.is_redelivered);
}

static void event_read(struct rt_reader *r, struct amqp_queue_event *event,
                       struct amqp_queue_stats *stats) {
    *event = (struct amqp_queue_event){.kind = bounded_read(r, AMQP_EVENT_KIND_COUNT - 1)};
    event->result = bounded_read(r, AMQP_QUEUE_RESULT_COUNT - 1);
    event->serial = rt_read_varint(r);
    event->consumer = rt_read_be64(r);
    event->messages = bounded_read(r, UINT32_MAX);
    event->consumers = bounded_read(r, UINT32_MAX);
    if (stats_read(r, stats)) event->stats = stats;
    if (event->kind == AMQP_EVENT_PLACED) id_read(r, &event->delivery.id);
    if (event->kind != AMQP_EVENT_DELIVERY) return;
    id_read(r, &event->delivery.id);
    event->delivery.cost = bounded_read(r, UINT32_MAX);
    event->delivery.delivery_count = bounded_read(r, UINT32_MAX);
    event->delivery.is_redelivered = flag_read(r);
}

// ENCODING

// Writes the packet's message. The packets of a fan-out follow each other, so their shared message
// is sent only once.
static void message_write(struct amqp_encoder *encoder, struct rt_writer *w,
                          const struct amqp_message *message) {
    const struct amqp_packet *next = amqp_packets_at(&encoder->waiting, 1);
    bool is_known = encoder->is_message_kept;
    encoder->is_message_kept = next && amqp_packet_message(next) == message;
    rt_write_u8(w, encoder->is_message_kept);
    if (is_known) return;
    amqp_message_write_head(w, message);
    encoder->body = rt_slice_hold(message->body);
}

static void packet_encode_next(struct amqp_encoder *encoder) {
    const struct amqp_packet *packet = amqp_packets_at(&encoder->waiting, 0);
    const struct amqp_message *message = amqp_packet_message(packet);
    struct rt_writer w = rt_writer_into(&encoder->head);
    rt_write_be32(&w, 0);
    rt_write_varint(&w, packet->kind);
    rt_write_varint(&w, packet->pipe);
    if (packet->kind == AMQP_PACKET_ATTACH) destination_write(&w, packet->destination);
    if (packet->kind == AMQP_PACKET_REQUEST) request_write(&w, &packet->request);
    if (packet->kind == AMQP_PACKET_DETACH) rt_write_u8(&w, packet->may_return);
    if (packet->kind == AMQP_PACKET_EVENT) event_write(&w, &packet->event);
    if (message) message_write(encoder, &w, message);
    struct rt_writer size = rt_writer_over(encoder->head.data, SIZE_BYTES);
    rt_write_be32(&size, (uint32_t)(encoder->head.size - SIZE_BYTES + encoder->body.size));
    amqp_packets_pop(&encoder->waiting);
}

// Appends bytes until the buffer has the size `end`. Returns how many.
static size_t append_up_to(struct rt_buf *buf, size_t end, struct rt_bytes bytes) {
    size_t room = end > buf->size ? end - buf->size : 0;
    if (bytes.size > room) bytes.size = room;
    rt_buf_append(buf, bytes);
    return bytes.size;
}

bool amqp_encoder_is_empty(const struct amqp_encoder *encoder) {
    return !encoder->head.size && !encoder->waiting.first;
}

void amqp_encoder_take(struct amqp_encoder *encoder, size_t size_max, struct rt_buf *piece) {
    size_t end = piece->size + size_max;
    while (piece->size < end && !amqp_encoder_is_empty(encoder)) {
        if (!encoder->head.size) packet_encode_next(encoder);
        struct rt_bytes head = rt_buf_bytes(&encoder->head), body = rt_slice_bytes(encoder->body);
        encoder->taken += append_up_to(piece, end, rt_bytes_skip(head, encoder->taken));
        if (encoder->taken < head.size) return;
        encoder->taken += append_up_to(piece, end, rt_bytes_skip(body, encoder->taken - head.size));
        if (encoder->taken < head.size + body.size) return;
        encoder->taken = 0;
        rt_buf_clear(&encoder->head);
        rt_slice_drop(&encoder->body);
    }
}

void amqp_encoder_fini(struct amqp_encoder *encoder) {
    amqp_packets_clear(&encoder->waiting);
    rt_buf_fini(&encoder->head);
    rt_slice_drop(&encoder->body);
}

// DECODING

struct decoding {
    struct amqp_decoder *decoder;
    struct rt_slab_pool *pool;
    struct amqp_packets *packets;
};

// Gives the caller a reference.
static const struct amqp_message *message_read(const struct decoding *decoding,
                                               struct rt_reader *r) {
    struct amqp_decoder *decoder = decoding->decoder;
    bool keeps = flag_read(r);
    const struct amqp_message *message =
        decoder->kept ? decoder->kept : amqp_message_read(decoding->pool, r, NULL);
    decoder->kept = keeps && message ? amqp_message_hold(message) : NULL;
    return message;
}

static bool packet_decode(void *context, struct rt_bytes bytes) {
    const struct decoding *decoding = context;
    struct rt_reader r = rt_reader_over(bytes);
    struct amqp_destination destination = {0};
    struct amqp_queue_stats stats;
    struct amqp_packet packet = {.kind = bounded_read(&r, AMQP_PACKET_KIND_COUNT - 1)};
    packet.pipe = rt_read_varint(&r);
    if (packet.kind == AMQP_PACKET_ATTACH) {
        destination_read(&r, &destination);
        packet.destination = &destination;
    } else if (packet.kind == AMQP_PACKET_REQUEST) {
        request_read(&r, &packet.request);
        if (packet.request.kind == AMQP_REQUEST_PUBLISH)
            packet.request.publish.message = message_read(decoding, &r);
    } else if (packet.kind == AMQP_PACKET_DETACH) {
        packet.may_return = flag_read(&r);
    } else {
        event_read(&r, &packet.event, &stats);
        if (packet.event.kind == AMQP_EVENT_DELIVERY)
            packet.event.delivery.message = message_read(decoding, &r);
    }
    if (rt_reader_done(&r)) amqp_packets_push(decoding->packets, &packet);
    amqp_message_drop(amqp_packet_message(&packet));
    return rt_reader_done(&r);
}

bool amqp_decoder_feed(struct amqp_decoder *decoder, struct rt_slab_pool *pool,
                       struct rt_bytes piece, struct amqp_packets *packets) {
    struct decoding decoding = {decoder, pool, packets};
    return broker_frames_receive(&decoder->partial, piece, PACKET_SIZE_MAX - SIZE_BYTES,
                                 packet_decode, &decoding);
}

void amqp_decoder_fini(struct amqp_decoder *decoder) {
    rt_buf_fini(&decoder->partial);
    amqp_message_drop(decoder->kept);
    decoder->kept = NULL;
}
