#include "broker/listeners/amqp/link/packets.h"

#include <assert.h>

// Most turns have few packets, so the first block is small.
enum { FIRST_BLOCK_PACKETS = 8, BLOCK_PACKETS = 64 };

struct amqp_packet_block {
    struct amqp_packet_block *next;
    size_t begin, end, capacity;
    struct amqp_packet items[];
};

const struct amqp_message *amqp_packet_message(const struct amqp_packet *packet) {
    if (packet->kind == AMQP_PACKET_REQUEST && packet->request.kind == AMQP_REQUEST_PUBLISH)
        return packet->request.publish.message;
    if (packet->kind == AMQP_PACKET_EVENT && packet->event.kind == AMQP_EVENT_DELIVERY)
        return packet->event.delivery.message;
    return NULL;
}

static void text_copy_and_repoint(struct rt_writer *w, struct rt_bytes *text) {
    const uint8_t *copy = w->at;
    rt_write_bytes(w, *text);
    text->data = copy;
}

struct amqp_destination *amqp_destination_copy(const struct amqp_destination *destination) {
    size_t size = destination->address.space.size + destination->address.name.size +
                  destination->topic.size + destination->broker.size;
    struct amqp_destination *copy = rt_alloc(sizeof(*copy) + size);
    struct rt_writer w = rt_writer_over(copy + 1, size);
    *copy = *destination;
    text_copy_and_repoint(&w, &copy->address.space);
    text_copy_and_repoint(&w, &copy->address.name);
    text_copy_and_repoint(&w, &copy->topic);
    text_copy_and_repoint(&w, &copy->broker);
    return copy;
}

static void packet_block_add(struct amqp_packets *packets) {
    size_t capacity = packets->last ? BLOCK_PACKETS : FIRST_BLOCK_PACKETS;
    struct amqp_packet_block *block = rt_alloc(sizeof(*block) + capacity * sizeof(block->items[0]));
    *block = (struct amqp_packet_block){.capacity = capacity};
    *(packets->last ? &packets->last->next : &packets->first) = block;
    packets->last = block;
}

void amqp_packets_push(struct amqp_packets *packets, const struct amqp_packet *packet) {
    if (!packets->last || packets->last->end == packets->last->capacity) packet_block_add(packets);
    struct amqp_packet *own = &packets->last->items[packets->last->end++];
    const struct amqp_message *message = amqp_packet_message(packet);
    *own = *packet;
    if (message) amqp_message_hold(message);
    if (own->kind == AMQP_PACKET_ATTACH) own->destination = amqp_destination_copy(own->destination);
    if (own->kind == AMQP_PACKET_EVENT && own->event.stats) {
        struct amqp_queue_stats *stats = RT_NEW(struct amqp_queue_stats);
        *stats = *own->event.stats;
        own->event.stats = stats;
    }
}

const struct amqp_packet *amqp_packets_at(const struct amqp_packets *packets, size_t index) {
    for (const struct amqp_packet_block *block = packets->first; block; block = block->next) {
        if (index < block->end - block->begin) return &block->items[block->begin + index];
        index -= block->end - block->begin;
    }
    return NULL;
}

void amqp_packets_pop(struct amqp_packets *packets) {
    struct amqp_packet_block *block = packets->first;
    assert(block);
    const struct amqp_packet *packet = &block->items[block->begin++];
    amqp_message_drop(amqp_packet_message(packet));
    if (packet->kind == AMQP_PACKET_ATTACH) rt_free((void *)packet->destination);
    if (packet->kind == AMQP_PACKET_EVENT && packet->event.stats)
        rt_free((void *)packet->event.stats);
    if (block->begin < block->end) return;
    packets->first = block->next;
    if (!packets->first) packets->last = NULL;
    rt_free(block);
}

void amqp_packets_clear(struct amqp_packets *packets) {
    while (packets->first) amqp_packets_pop(packets);
}
