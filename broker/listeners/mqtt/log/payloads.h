// Messages in a shard's log. A payload is a counted handle of a whole message. Records and images
// name it by its number, and the log keeps it, wherever that is, as long as it is held:
//
//     payload = mqtt_payload_add(shard, message);
//     rt_write_varint(mqtt_record_begin(shard, part, type), payload->number);
//     mqtt_record_end(shard);  // `apply` calls mqtt_payload_find() and mqtt_payload_hold()
//     mqtt_payload_drop(shard, payload);
//
// Loop: the shard's.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LOG_PAYLOADS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LOG_PAYLOADS_H

#include "broker/listeners/mqtt/core/message.h"
#include "broker/listeners/mqtt/log/shard.h"

struct mqtt_payload {
    uint64_t number;  // lasting; from 1 on, in the order in which the shard has added them
    uint32_t size;    // of the stored message, with its topic and properties
    uint32_t items;   // of inboxes that have it; the sessions count them

    uint64_t entry;  // private from here
    uint32_t holds, offset;
    struct rt_list link;
    struct mqtt_payload *next_in_bucket;
    struct mqtt_cached *cached;
};

// The memory of a payload that is not cached, with its part of the table.
enum { MQTT_PAYLOAD_BYTES = sizeof(struct mqtt_payload) + 2 * sizeof(void *) };

// Copies the message to the log and to the cache. The caller has one hold.
struct mqtt_payload *mqtt_payload_add(struct mqtt_shard *shard, const struct mqtt_message *message);
// Adds no hold. In a replay, every payload that was held when a record or image named it is found,
// however old it is. So NULL means that the record is damaged.
struct mqtt_payload *mqtt_payload_find(const struct mqtt_shard *shard, uint64_t number);

static inline struct mqtt_payload *mqtt_payload_hold(struct mqtt_payload *payload) {
    payload->holds++;
    return payload;
}

// Adds no record: a replay that restores the holder also restores the message.
void mqtt_payload_drop(struct mqtt_shard *shard, struct mqtt_payload *payload);

// READING, while the shard serves

// Returns false if the message is not in memory. It is valid while the payload is held, and at most
// until the running callback returns.
bool mqtt_payload_peek(struct mqtt_shard *shard, struct mqtt_payload *payload,
                       struct mqtt_message *message);
// The stored form of a message that is in memory. Encoding it again may give another size.
struct rt_bytes mqtt_payload_bytes(struct mqtt_shard *shard, struct mqtt_payload *payload);

// Embedded by the caller, and zeroed at first.
struct mqtt_payload_load {
    struct mqtt_loading *loading;  // NULL: it is not under way
};
// Brings payloads into memory. `done` runs in a later callback, in which mqtt_payload_peek()
// succeeds for each of them; never if the shard closes first. Failed reads are repeated.
//
// The array is copied, and the payloads are held meanwhile. Any number of loads may be under way:
// they share reads, and wait in order for memory. One load should ask for at most about 1 MiB, or
// for one payload.
void mqtt_payloads_load(struct mqtt_shard *shard, struct mqtt_payload_load *load,
                        struct mqtt_payload *const *payloads, size_t count,
                        void (*done)(struct mqtt_payload_load *load));
void mqtt_payload_load_cancel(struct mqtt_payload_load *load);  // harmless if it is not under way

#endif
