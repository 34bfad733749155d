// The entry of a marker that brokers write for the brokers of other clusters. Pure.
#ifndef GEMINGA_BROKER_TOPIC_MARKER_ENTRY_H
#define GEMINGA_BROKER_TOPIC_MARKER_ENTRY_H

#include "proto/pulsar/pulsar.h"

#define BROKER_MARKER_PRODUCER "pulsar.marker"

// Appends the whole entry. `to`: the only cluster that gets it; empty: all.
static inline void broker_marker_entry_encode(uint32_t type, struct rt_bytes payload,
                                              struct rt_bytes to, uint64_t now_ms,
                                              struct rt_buf *entry) {
    const struct proto_pulsar_metadata metadata = {.producer_name =
                                                       RT_BYTES_LITERAL(BROKER_MARKER_PRODUCER),
                                                   .publish_time = now_ms,
                                                   .replicate_to = &to,
                                                   .replicate_to_count = to.size ? 1 : 0,
                                                   .marker_type = (int32_t)type,
                                                   .has_marker_type = true};
    struct rt_writer w = rt_writer_into(entry);
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_write_bytes(&w, payload);
}

// The type of a replicator's marker that stands in for the message whose position it names. It has
// no payload, and occurs in data written by Geminga 0.4.
enum { BROKER_STAND_IN_MARKER = 32 };

#endif
