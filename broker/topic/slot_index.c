#include "broker/topic/slot_index.h"

#include <assert.h>

#include "runtime/mem.h"

// The number of buckets doubles above PER_HEAD_MAX items per bucket, and halves below one item per
// PER_HEAD_MAX buckets.
enum { NUMBER_BITS = 16, BITS_MIN = 2, PER_HEAD_MAX = 2 };

static size_t bucket_of(const struct broker_slot_index *places, uint32_t number) {
    return number >> (NUMBER_BITS - places->bits);
}

// Returns the link to the first item with this number, or with the next higher one in its bucket.
static struct broker_slot_item **item_link_find(const struct broker_slot_index *places,
                                                uint32_t number) {
    struct broker_slot_item **at = &places->heads[bucket_of(places, number)];
    while (*at && (*at)->number < number) at = &(*at)->last->next;
    return at;
}

static struct broker_slot_item *first_item_from_bucket(const struct broker_slot_index *places,
                                                       size_t part) {
    size_t end = places->heads ? (size_t)1 << places->bits : 0;
    while (part < end && !places->heads[part]) part++;
    return part < end ? places->heads[part] : NULL;
}

static void buckets_resize(struct broker_slot_index *places, unsigned bits) {
    const struct broker_slot_index old = *places;
    struct broker_slot_item *place = first_item_from_bucket(&old, 0), *next, **end = NULL;
    size_t part = SIZE_MAX;
    places->heads = rt_alloc_zero((size_t)1 << bits, sizeof(*places->heads));
    places->bits = bits;
    for (; place; place = next) {
        next = broker_slot_index_next(&old, place);
        if (bucket_of(places, place->number) != part) {
            part = bucket_of(places, place->number);
            end = &places->heads[part];
        }
        *end = place;
        end = &place->next;
        place->next = NULL;
    }
    rt_free(old.heads);
}

void broker_slot_index_add(struct broker_slot_index *places, struct broker_slot_item *place) {
    assert(place->number < BROKER_PLACES_END);
    if (!places->heads)
        buckets_resize(places, BITS_MIN);
    else if (places->count >> places->bits >= PER_HEAD_MAX && places->bits < NUMBER_BITS)
        buckets_resize(places, places->bits + 1);
    struct broker_slot_item **at = item_link_find(places, place->number), *first = *at;
    if (first && first->number == place->number) {
        at = &first->last->next;
        first->last = place;
    }
    place->last = place;
    place->next = *at;
    *at = place;
    places->count++;
}

void broker_slot_index_remove(struct broker_slot_index *places, struct broker_slot_item *place) {
    struct broker_slot_item **at = item_link_find(places, place->number), *first = *at,
                            *before = first;
    if (first == place) {
        *at = place->next;
        if (place->last != place) place->next->last = place->last;
    } else {
        while (before->next != place) before = before->next;
        before->next = place->next;
        if (first->last == place) first->last = before;
    }
    places->count--;
    if (!places->count)
        broker_slot_index_fini(places);
    else if (places->bits > BITS_MIN && places->count * PER_HEAD_MAX < (size_t)1 << places->bits)
        buckets_resize(places, places->bits - 1);
}

void broker_slot_index_fini(struct broker_slot_index *places) {
    rt_free(places->heads);
    *places = (struct broker_slot_index){0};
}

struct broker_slot_item *broker_slot_index_from(const struct broker_slot_index *places,
                                                uint32_t number) {
    if (!places->heads || number >= BROKER_PLACES_END) return NULL;
    struct broker_slot_item *place = *item_link_find(places, number);
    return place ? place : first_item_from_bucket(places, bucket_of(places, number) + 1);
}

struct broker_slot_item *broker_slot_index_next(const struct broker_slot_index *places,
                                                const struct broker_slot_item *place) {
    return place->next ? place->next
                       : first_item_from_bucket(places, bucket_of(places, place->number) + 1);
}

struct broker_slot_item *broker_slot_index_before(const struct broker_slot_index *places,
                                                  uint32_t number) {
    struct broker_slot_item *found = NULL;
    if (!places->heads) return NULL;
    size_t part =
        number < BROKER_PLACES_END ? bucket_of(places, number) + 1 : (size_t)1 << places->bits;
    while (part-- && !found) {
        struct broker_slot_item *place = places->heads[part];
        for (; place && place->number < number; place = found->next) found = place->last;
    }
    return found;
}
