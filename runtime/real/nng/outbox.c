#include "runtime/real/nng/outbox.h"

enum { PIECE_BYTES = 64 << 10 };

struct real_nng_message {
    size_t references, size;
    uint8_t bytes[];
};

struct place {
    struct rt_list link;
    struct real_nng_message *message;
};

struct real_nng_message *real_nng_message_new(struct rt_bytes route, struct rt_bytes head,
                                              struct rt_bytes payload) {
    size_t size = route.size + head.size + payload.size;
    struct real_nng_message *message = rt_alloc(sizeof(*message) + size);
    message->references = 1;
    message->size = size;
    struct rt_writer writer = rt_writer_over(message->bytes, size);
    rt_write_bytes(&writer, route);
    rt_write_bytes(&writer, head);
    rt_write_bytes(&writer, payload);
    return message;
}

void real_nng_message_drop(struct real_nng_message *message) {
    if (--message->references == 0) rt_free(message);
}

// WAITING

static struct real_nng_message *oldest_pop(struct real_nng_outbox *outbox) {
    struct place *place = rt_container_of(rt_list_pop_front(&outbox->waiting), struct place, link);
    struct real_nng_message *message = place->message;
    rt_free(place);
    outbox->count--;
    outbox->bytes -= message->size;
    return message;
}

void real_nng_outbox_init(struct real_nng_outbox *outbox) {
    *outbox = (struct real_nng_outbox){0};
    rt_list_init(&outbox->waiting);
}

void real_nng_outbox_clear(struct real_nng_outbox *outbox) {
    while (outbox->count) real_nng_message_drop(oldest_pop(outbox));
    if (outbox->current) real_nng_message_drop(outbox->current);
    outbox->current = NULL;
}

void real_nng_outbox_add(struct real_nng_outbox *outbox, struct real_nng_message *message,
                         struct real_nng_outbox_limits limits) {
    struct place *place = RT_NEW(struct place);
    place->message = message;
    message->references++;
    rt_list_push_back(&outbox->waiting, &place->link);
    outbox->is_shared = limits.is_shared;
    outbox->count++;
    outbox->bytes += message->size;
    while (outbox->count > 1 && (outbox->count > limits.messages || outbox->bytes > limits.bytes))
        real_nng_message_drop(oldest_pop(outbox));
}

size_t real_nng_outbox_own_bytes(const struct real_nng_outbox *outbox) {
    return outbox->is_shared ? 0 : outbox->bytes + (outbox->current ? outbox->current->size : 0);
}

// WRITING

static void header_write(struct real_nng_outbox *outbox, struct rt_conn *conn,
                         struct rt_bytes prefix) {
    size_t size = prefix.size + sizeof(uint64_t);
    struct rt_writer writer = rt_writer_over(rt_conn_reserve(conn, size), size);
    outbox->current = oldest_pop(outbox);
    outbox->written = 0;
    rt_write_bytes(&writer, prefix);
    rt_write_be64(&writer, outbox->current->size);
}

static void piece_write(struct real_nng_outbox *outbox, struct rt_conn *conn) {
    struct real_nng_message *message = outbox->current;
    size_t rest = message->size - outbox->written;
    size_t size = rest < PIECE_BYTES ? rest : PIECE_BYTES;
    rt_conn_send(conn, RT_BYTES(message->bytes + outbox->written, size));
    outbox->written += size;
    if (size < rest) return;
    outbox->current = NULL;
    real_nng_message_drop(message);
}

void real_nng_outbox_write(struct real_nng_outbox *outbox, struct rt_conn *conn,
                           struct rt_bytes prefix) {
    while ((outbox->current || outbox->count) && rt_conn_is_open(conn) && !rt_conn_is_full(conn)) {
        if (!outbox->current) header_write(outbox, conn, prefix);
        piece_write(outbox, conn);
    }
}
