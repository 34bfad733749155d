#include "broker/listeners/amqp/link/parcels.h"

#include <assert.h>

// Most turns have few parcels, so the first block is small.
enum { FIRST_BLOCK_PARCELS = 8, BLOCK_PARCELS = 64 };

struct amqp_parcel_block {
    struct amqp_parcel_block *next;
    size_t begin, end, capacity;
    struct amqp_parcel items[];
};

const struct amqp_message *amqp_parcel_message(const struct amqp_parcel *parcel) {
    if (parcel->kind == AMQP_PARCEL_REQUEST && parcel->request.kind == AMQP_REQUEST_PUBLISH)
        return parcel->request.publish.message;
    if (parcel->kind == AMQP_PARCEL_EVENT && parcel->event.kind == AMQP_EVENT_DELIVERY)
        return parcel->event.delivery.message;
    return NULL;
}

static void text_move(struct rt_writer *w, struct rt_bytes *text) {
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
    text_move(&w, &copy->address.space);
    text_move(&w, &copy->address.name);
    text_move(&w, &copy->topic);
    text_move(&w, &copy->broker);
    return copy;
}

static void block_add(struct amqp_parcels *parcels) {
    size_t capacity = parcels->last ? BLOCK_PARCELS : FIRST_BLOCK_PARCELS;
    struct amqp_parcel_block *block = rt_alloc(sizeof(*block) + capacity * sizeof(block->items[0]));
    *block = (struct amqp_parcel_block){.capacity = capacity};
    *(parcels->last ? &parcels->last->next : &parcels->first) = block;
    parcels->last = block;
}

void amqp_parcels_push(struct amqp_parcels *parcels, const struct amqp_parcel *parcel) {
    if (!parcels->last || parcels->last->end == parcels->last->capacity) block_add(parcels);
    struct amqp_parcel *own = &parcels->last->items[parcels->last->end++];
    const struct amqp_message *message = amqp_parcel_message(parcel);
    *own = *parcel;
    if (message) amqp_message_hold(message);
    if (own->kind == AMQP_PARCEL_ATTACH) own->destination = amqp_destination_copy(own->destination);
    if (own->kind == AMQP_PARCEL_EVENT && own->event.figures) {
        struct amqp_queue_figures *figures = RT_NEW(struct amqp_queue_figures);
        *figures = *own->event.figures;
        own->event.figures = figures;
    }
}

const struct amqp_parcel *amqp_parcels_at(const struct amqp_parcels *parcels, size_t index) {
    for (const struct amqp_parcel_block *block = parcels->first; block; block = block->next) {
        if (index < block->end - block->begin) return &block->items[block->begin + index];
        index -= block->end - block->begin;
    }
    return NULL;
}

void amqp_parcels_pop(struct amqp_parcels *parcels) {
    struct amqp_parcel_block *block = parcels->first;
    assert(block);
    const struct amqp_parcel *parcel = &block->items[block->begin++];
    amqp_message_drop(amqp_parcel_message(parcel));
    if (parcel->kind == AMQP_PARCEL_ATTACH) rt_free((void *)parcel->destination);
    if (parcel->kind == AMQP_PARCEL_EVENT && parcel->event.figures)
        rt_free((void *)parcel->event.figures);
    if (block->begin < block->end) return;
    parcels->first = block->next;
    if (!parcels->first) parcels->last = NULL;
    rt_free(block);
}

void amqp_parcels_clear(struct amqp_parcels *parcels) {
    while (parcels->first) amqp_parcels_pop(parcels);
}
