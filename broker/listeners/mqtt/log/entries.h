// The stored form of a shard's log, which README.md describes. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LOG_ENTRIES_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LOG_ENTRIES_H

#include "runtime/bytes.h"

enum {
    MQTT_LOG_VERSION = 1,
    // A batch is cut into pieces of this size. A small message costs the read of one piece.
    MQTT_PIECE_BYTES = 16000
};

// One piece of a batch, whose bytes are its messages and then its records.
struct mqtt_entry {
    bool is_first, is_last;  // of its batch
    // The entry in which the last complete checkpoint pass begins, as of this entry. 0: there is
    // none.
    uint64_t checkpoint;
    struct rt_bytes messages, records;
};
void mqtt_entry_write(struct rt_writer *w, const struct mqtt_entry *entry);
// Fails with RT_EUNSUPPORTED if the entry has another version, and with RT_ECORRUPT if it is
// invalid.
rt_err mqtt_entry_decode(struct rt_bytes bytes, struct mqtt_entry *entry);

struct mqtt_record {
    uint8_t part, type;
    bool is_image;
    struct rt_bytes body;
};
void mqtt_record_write(struct rt_writer *w, const struct mqtt_record *record);
struct mqtt_record mqtt_record_read(struct rt_reader *r);

// The record types of MQTT_PART_LOG.
enum {
    MQTT_LOG_LIFE = 1,
    MQTT_LOG_PAYLOAD = 2,
    MQTT_LOG_PART_BEGINS = 3,
    MQTT_LOG_PASS_ENDS = 4,
};

// Where a message lies in the log. It may continue at the beginning of the next entries.
struct mqtt_extent {
    uint64_t entry;
    uint32_t offset, size;
};

static inline uint64_t mqtt_extent_last_entry(struct mqtt_extent extent) {
    return extent.entry + ((uint64_t)extent.offset + extent.size - 1) / MQTT_PIECE_BYTES;
}

// Copies the message to `to`. `entries` are those of the extent. Returns false if they have too few
// bytes of messages.
bool mqtt_extent_copy(struct mqtt_extent extent, const struct rt_bytes *entries, uint8_t *to);

#endif
