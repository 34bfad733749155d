#include "broker/listeners/mqtt/sessions/inbox.h"

#include <assert.h>

#include "broker/listeners/mqtt/core/memory.h"
#include "runtime/resident_size.h"

enum { SHRINK_CAPACITY_MIN = 64, LIST_UNIT_BYTES = 16 };
static_assert(sizeof(struct mqtt_inbox_item) <= 24,
              "the manual states the size of a waiting message");

static void ring_resize(struct mqtt_inbox *inbox, uint32_t capacity) {
    assert(capacity >= inbox->count);
    struct mqtt_inbox_item *items = capacity ? rt_alloc(capacity * sizeof(*items)) : NULL;
    for (uint32_t i = 0; items && i < inbox->count; i++) items[i] = *mqtt_inbox_at(inbox, i);
    rt_free(inbox->items);
    inbox->items = items;
    inbox->head = 0;
    inbox->capacity = capacity;
}

struct mqtt_identifiers mqtt_inbox_identifiers(const struct mqtt_inbox_item *item) {
    if (item->has_many_identifiers)
        return (struct mqtt_identifiers){item->identifiers.many + 1, item->identifiers.many[0]};
    return (struct mqtt_identifiers){&item->identifiers.one, item->identifiers.one != 0};
}

static uint64_t item_bytes(const struct mqtt_inbox_item *item) {
    return item->payload->size + mqtt_inbox_identifiers(item).count * sizeof(uint32_t);
}

static uint32_t identifier_list_memory_units(const struct mqtt_inbox_item *item) {
    if (!item->has_many_identifiers) return 0;
    size_t size = (1 + (size_t)item->identifiers.many[0]) * sizeof(uint32_t);
    return (uint32_t)(rt_resident_size(size) / LIST_UNIT_BYTES);
}

size_t mqtt_inbox_memory_bytes(const struct mqtt_inbox *inbox) {
    return rt_resident_size(inbox->capacity * sizeof(*inbox->items)) +
           (size_t)inbox->list_units * LIST_UNIT_BYTES;
}

struct mqtt_inbox_item *mqtt_inbox_push(struct mqtt_inbox *inbox, struct mqtt_payload *payload,
                                        struct mqtt_identifiers identifiers) {
    if (inbox->count == inbox->capacity) ring_resize(inbox, inbox->count ? 2 * inbox->count : 1);
    struct mqtt_inbox_item *item = mqtt_inbox_at(inbox, inbox->count++);
    *item =
        (struct mqtt_inbox_item){.payload = payload, .has_many_identifiers = identifiers.count > 1};
    if (item->has_many_identifiers) {
        uint32_t *many = rt_alloc((1 + identifiers.count) * sizeof(*many));
        many[0] = (uint32_t)identifiers.count;
        memcpy(many + 1, identifiers.values, identifiers.count * sizeof(*many));
        item->identifiers.many = many;
    } else if (identifiers.count) {
        item->identifiers.one = identifiers.values[0];
    }
    inbox->bytes += item_bytes(item);
    inbox->list_units += identifier_list_memory_units(item);
    return item;
}

struct mqtt_payload *mqtt_inbox_remove(struct mqtt_inbox *inbox, uint32_t index) {
    assert(index < inbox->count);
    struct mqtt_inbox_item item = *mqtt_inbox_at(inbox, index);
    inbox->bytes -= item_bytes(&item);
    inbox->list_units -= identifier_list_memory_units(&item);
    if (item.has_many_identifiers) rt_free(item.identifiers.many);
    // Shifts the earlier items. They are few, since items are removed within the window or right
    // after it.
    for (uint32_t i = index; i; i--) *mqtt_inbox_at(inbox, i) = *mqtt_inbox_at(inbox, i - 1);
    inbox->head++;
    inbox->count--;
    if (index < inbox->begun) inbox->begun--;
    if (!inbox->count)
        ring_resize(inbox, 0);
    else if (inbox->capacity >= SHRINK_CAPACITY_MIN && inbox->count <= inbox->capacity / 4)
        ring_resize(inbox, inbox->capacity / 2);
    return item.payload;
}

// PACKET IDS are assigned cyclically, skipping the ids that are in use.

static uint16_t id_after(uint16_t id) {
    return mqtt_id_plus(id, 1);
}

static bool id_is_in(const uint64_t *set, uint16_t id) {
    return set[id / 64] >> id % 64 & 1;
}

// Moves `last_id` in front of the next run of unused ids, and measures that run.
static void find_free_ids(struct mqtt_inbox *inbox) {
    uint64_t used[MQTT_INBOX_ID_MAX / 64 + 1] = {0};
    for (uint32_t i = 0; i < inbox->begun; i++) {
        uint16_t id = mqtt_inbox_at(inbox, i)->packet_id;
        used[id / 64] |= UINT64_C(1) << id % 64;
    }
    while (id_is_in(used, id_after(inbox->last_id))) inbox->last_id = id_after(inbox->last_id);
    inbox->free_ids = (uint16_t)(MQTT_INBOX_ID_MAX - inbox->last_id % MQTT_INBOX_ID_MAX);
    for (uint32_t i = 0; i < inbox->begun; i++) {
        int gap = mqtt_inbox_at(inbox, i)->packet_id - id_after(inbox->last_id);
        if (gap > 0 && gap < inbox->free_ids) inbox->free_ids = (uint16_t)gap;
    }
}

void mqtt_inbox_set_count_with_packet_ids(struct mqtt_inbox *inbox, uint32_t begun) {
    assert(begun <= inbox->count && begun <= MQTT_INBOX_BEGUN_MAX);
    while (inbox->begun > begun) mqtt_inbox_at(inbox, --inbox->begun)->packet_id = 0;
    while (inbox->begun < begun) {
        if (!inbox->free_ids) find_free_ids(inbox);
        inbox->free_ids--;
        inbox->last_id = id_after(inbox->last_id);
        mqtt_inbox_at(inbox, inbox->begun++)->packet_id = inbox->last_id;
    }
}

bool mqtt_inbox_ids_check(const struct mqtt_inbox *inbox, struct rt_reader *r) {
    uint64_t used[MQTT_INBOX_ID_MAX / 64 + 1] = {0};
    const uint64_t last_id = rt_read_varint(r), begun = rt_read_varint(r);
    if (last_id > MQTT_INBOX_ID_MAX || begun > inbox->count || begun > MQTT_INBOX_BEGUN_MAX)
        return false;
    for (uint32_t i = 0; i < begun; i++) {
        const uint64_t id = rt_read_varint(r), is_released = rt_read_varint(r);
        if (!id || id > MQTT_INBOX_ID_MAX || id_is_in(used, (uint16_t)id) ||
            is_released > (mqtt_inbox_at(inbox, i)->qos == 2))
            return false;
        used[id / 64] |= UINT64_C(1) << id % 64;
    }
    return !rt_reader_failed(r);
}

void mqtt_inbox_ids_replace(struct mqtt_inbox *inbox, struct rt_reader *r) {
    for (uint32_t i = 0; i < inbox->begun; i++) mqtt_inbox_at(inbox, i)->is_released = false;
    mqtt_inbox_set_count_with_packet_ids(inbox, 0);
    inbox->free_ids = 0;
    inbox->last_id = (uint16_t)rt_read_varint(r);
    inbox->begun = (uint32_t)rt_read_varint(r);
    for (uint32_t i = 0; i < inbox->begun; i++) {
        struct mqtt_inbox_item *item = mqtt_inbox_at(inbox, i);
        item->packet_id = (uint16_t)rt_read_varint(r);
        item->is_released = rt_read_varint(r) != 0;
        item->is_unsent = false;
    }
}

bool mqtt_inbox_find(const struct mqtt_inbox *inbox, uint16_t packet_id, uint32_t *index) {
    for (*index = 0; *index < inbox->begun; ++*index) {
        if (mqtt_inbox_at(inbox, *index)->packet_id == packet_id) return true;
    }
    return false;
}
