// The messages of QoS 1 and 2 that a session has not acknowledged, oldest first. Pure.
//
// The first `begun` items have a packet id, and may have been sent. An item gets its id by a record
// that is stored before it is sent, so every later owner of the shard repeats it with that id.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_INBOX_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_INBOX_H

#include "broker/listeners/mqtt/log/payloads.h"

enum {
    MQTT_INBOX_ID_MAX = 32767,  // higher packet ids belong to shared subscriptions
    MQTT_INBOX_BEGUN_MAX = 20000
};

struct mqtt_identifiers {  // of the subscriptions that a message has matched
    const uint32_t *values;
    size_t count;
};

struct mqtt_inbox_item {
    struct mqtt_payload *payload;
    union {
        uint32_t one;    // 0: none
        uint32_t *many;  // their number, then the values
    } identifiers;
    uint32_t mark;  // not stored: the low bits of the log's mark that sending waits for
    uint16_t packet_id;
    uint8_t qos;
    bool retain : 1, has_many_identifiers : 1;
    bool is_released : 1;  // PUBREC has come, so only PUBREL is repeated
    bool is_unsent : 1;    // not stored: this life of the shard has begun it, and has not sent it
};

// A ring. Zeroed, it is empty.
struct mqtt_inbox {
    struct mqtt_inbox_item *items;
    uint32_t head, count, capacity;  // the capacity is a power of two
    uint32_t begun;
    uint64_t bytes;
    uint32_t list_units;  // the memory of the lists of identifiers, in units of 16 bytes
    uint16_t last_id;
    uint16_t free_ids;  // so many ids after `last_id` are known to be unused
};

static inline struct mqtt_inbox_item *mqtt_inbox_at(const struct mqtt_inbox *inbox,
                                                    uint32_t index) {
    return &inbox->items[(inbox->head + index) & (inbox->capacity - 1)];
}

// `id` may be 0, which lies before 1.
static inline uint16_t mqtt_id_plus(uint16_t id, uint32_t steps) {
    return (uint16_t)((id + steps + MQTT_INBOX_ID_MAX - 1) % MQTT_INBOX_ID_MAX + 1);
}

// The oldest id that is in use, or else the next one.
static inline uint16_t mqtt_inbox_first_id(const struct mqtt_inbox *inbox) {
    return inbox->begun ? mqtt_inbox_at(inbox, 0)->packet_id : mqtt_id_plus(inbox->last_id, 1);
}

// Returns the inbox's memory without its payloads, which inboxes share.
size_t mqtt_inbox_memory_bytes(const struct mqtt_inbox *inbox);

// The caller holds the payload for the item. The result is valid until the next change.
struct mqtt_inbox_item *mqtt_inbox_push(struct mqtt_inbox *inbox, struct mqtt_payload *payload,
                                        struct mqtt_identifiers identifiers);
// Returns the payload, which the caller drops. An empty inbox keeps no memory.
struct mqtt_payload *mqtt_inbox_remove(struct mqtt_inbox *inbox, uint32_t index);
// Sets how many items have packet ids, by assigning further ids or taking the last ones back.
void mqtt_inbox_set_count_with_packet_ids(struct mqtt_inbox *inbox, uint32_t begun);
// Both read the last packet id, the number of items with an id, and each such item's id and
// released flag. The first function returns whether these fit the inbox; the second assumes so.
bool mqtt_inbox_ids_check(const struct mqtt_inbox *inbox, struct rt_reader *r);
void mqtt_inbox_ids_replace(struct mqtt_inbox *inbox, struct rt_reader *r);
bool mqtt_inbox_find(const struct mqtt_inbox *inbox, uint16_t packet_id, uint32_t *index);
struct mqtt_identifiers mqtt_inbox_identifiers(const struct mqtt_inbox_item *item);

#endif
