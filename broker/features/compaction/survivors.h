// Finds the last message of each key in a stream of numbered messages, within a fixed amount of
// memory. Pure.
//
// Each pass over the stream looks at a range of the keys' hashes. It begins with all hashes that no
// pass has looked at before, and gives up the highest ones when the memory is used up. So a topic
// with few keys takes one pass, and any number of keys takes several.
//
//   pass 1      |================|.................................|
//   pass 2                       |===============|.................|
//   pass 3                                       |=================|
//
// Keys are known by 88 bits of a keyed hash: among 100 million keys, the probability that any two
// are taken for the same is below 1 in 10^10. A key takes about 22 bytes during its pass. After
// that, one bit for each message says whether it survives.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_SURVIVORS_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_SURVIVORS_H

#include "broker/forms/version.h"
#include "broker/topic/ordinal_set.h"
#include "runtime/bytes.h"

enum { BROKER_KEY_RANGES = 4096 };

struct broker_key_slot;
struct broker_key_table {  // the keys of one range of hashes
    struct broker_key_slot *slots;
    uint64_t *times;  // the event time of each slot's message; NULL: they do not matter
    struct broker_version *versions;  // the same for their versions
    uint32_t capacity, used;
};

struct broker_survivors {
    struct broker_ordinal_set kept;  // the result: numbers of messages
    uint64_t seed[2];
    size_t bytes, bytes_max;        // of all tables
    unsigned first, end;            // ranges of this pass
    unsigned marked;                // ranges whose messages are in `kept`
    unsigned passes;                // including this one
    uint64_t keys;                  // with a surviving message
    uint64_t time_ms;               // event time of the next message
    struct broker_version version;  // of the next message
    bool has_times, replaces_equal;
    bool has_versions;  // set before the first message; then a key takes twice the memory
    struct broker_key_table tables[BROKER_KEY_RANGES];
};

struct broker_survivors *broker_survivors_new(const uint64_t seed[2], size_t bytes_max);
void broker_survivors_free(struct broker_survivors *self);

// Adds a message. Numbers ascend from 1, and are the same in each pass.
void broker_survivors_add(struct broker_survivors *survivors, struct rt_bytes key, uint64_t number);
// Removes the key: its earlier messages do not survive.
void broker_survivors_remove(struct broker_survivors *survivors, struct rt_bytes key);
// Sets the event time of the next message. That message replaces only older messages, and with
// `replaces_equal` also those of the same time. Without this call, the higher number wins.
void broker_survivors_set_event_time(struct broker_survivors *survivors, uint64_t time_ms,
                                     bool replaces_equal);

// With `has_versions` the caller sets `version` before each message, and removes no key. Between
// messages of different clusters, the later event time wins if there are event times, and then the
// newer version.

// After each pass: moves some of its messages to `kept`. Returns true if it has to be called again,
// in a later turn, because there may be many.
bool broker_survivors_mark_kept(struct broker_survivors *self);
// After that: begins the next pass. Returns false if all keys have been looked at.
bool broker_survivors_next_pass(struct broker_survivors *self);

// SipHash-2-4 with 128 bits of output.
void broker_survivors_hash(const uint64_t seed[2], struct rt_bytes bytes, uint64_t hash[2]);

#endif
