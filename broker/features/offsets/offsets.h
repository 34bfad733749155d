// Offsets: a lasting number for each message of a topic, for protocols whose clients address
// messages by number. A topic gets them when such a client first needs them, and keeps them. An
// offset never names two messages, and the end never falls. There may be gaps. They are independent
// of Pulsar's message index. README.md says how they are stored.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_OFFSETS_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_OFFSETS_H

#include "broker/features/offsets/request.h"
#include "broker/features/features.h"

// Gives offsets to a persistent topic that is ready. Returns true if each entry that is published
// from now on gets its offset. If not, broker_topic_admit(), broker_topic_resume() and
// broker_topic_wake() are called when that has changed. It may be called from any function of a
// feature.
bool broker_offsets_require(struct broker_topic *topic);
// Returns false if they are not known yet. `stable` may lag until the topic is woken.
bool broker_offsets_bounds(struct broker_topic *topic, struct broker_offset_bounds *bounds);
// Whether an old entry that has not been counted yet may have this offset. The bounds are known.
bool broker_offset_is_uncounted(const struct broker_topic *topic, int64_t offset);
// Returns the floor of a recovery, or 0 if there is none. The lost history may have given out the
// offsets from the end up to this floor, so new messages get none of them.
int64_t broker_offsets_floor(const struct broker_topic *topic);
// Returns how many offsets lie between these two, without those that the topic has jumped over.
int64_t broker_offsets_count_between(const struct broker_topic *topic, int64_t from, int64_t to);
// Returns the latest jumps, the oldest first. They are valid during this turn.
const struct broker_offset_jump *broker_offsets_jumps(const struct broker_topic *topic,
                                                      size_t *count);

// Returns how many messages at the front of the entry lie below the log start that DeleteRecords or
// a truncation has set. For a durable subscription that is the log start as of its creation or
// last reset, so it keeps its backlog. `subscription` may be NULL.
uint32_t broker_offsets_count_deleted(const struct broker_topic *topic,
                                      const struct broker_subscription *subscription,
                                      const struct managed_entry *entry,
                                      const struct broker_entry_facts *facts);

// Estimates the ordinal up to which the entries lie below that log start, or returns 0. It reads no
// entry, so the result is too low if batches or a gap follow the log start in its segment, and too
// high by the markers without an offset there.
uint64_t broker_offsets_last_deleted(const struct broker_topic *topic);

// Binds a durable subscription to the present log start. That happens by itself unless it is
// created while its topic is being loaded.
void broker_offsets_bind_to_start(struct broker_subscription *subscription);

// Call it when ledgers were offloaded. Their offsets are recorded, so that the next owner need not
// read the object store before it gives new ones.
void broker_offsets_on_offload(struct broker_topic *topic);

// A query about offsets, owned by the caller. It gives offsets to the topic, which must be ready,
// and holds the topic.
struct broker_offset_query {
    struct broker_offset_request query;
    // Runs once, in a later turn. The topic may have begun to close only if there is an error.
    //   RT_EAGAIN        the topic closes
    //   RT_EBUSY         the offsets are not known after some seconds, or a search takes too long
    //   RT_EINVAL        the offset to delete below lies behind the end, or is negative
    //   RT_EUNSUPPORTED  nothing can be deleted from a shadow topic
    //   others           entries or the topic's record cannot be reached now
    void (*done)(struct broker_offset_query *query, rt_err err);
    struct broker_offset_answer answer;
    uint32_t messages;  // result: of the entry behind the answer's position; 0: there is none
};
void broker_offsets_query(struct broker_topic *topic, struct broker_offset_query *query);

// For a feature that reads the log in order, markers included. Returns the offset of the entry's
// first message, with or without a stamp, and moves `*next` past the entry. `*next` begins as the
// result of BROKER_OFFSET_BEHIND_POSITION for the entry before the first.
int64_t broker_offsets_count_entry(const struct broker_topic *topic, uint64_t ordinal,
                                   const struct broker_entry_facts *facts, int64_t *next);

// For a marker that a feature appends to the log itself. If the topic has offsets, stamps the
// encoded entry and returns the offset after it; otherwise returns -1. Call
// broker_offsets_marker_stored once it is stored.
int64_t broker_offsets_stamp_marker(struct broker_topic *topic, struct rt_buf *entry);
void broker_offsets_marker_stored(struct broker_topic *topic, int64_t end, uint64_t ordinal);

#endif
