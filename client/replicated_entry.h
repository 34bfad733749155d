// Changes a stored entry for another cluster. Only its metadata changes; the payload may be
// compressed, encrypted or a batch and is not opened. No I/O. See
// docs/protocols/pulsar-geo-replication.md, 4.3.
#ifndef GEMINGA_CLIENT_REPLICATED_ENTRY_H
#define GEMINGA_CLIENT_REPLICATED_ENTRY_H

#include "client/producer.h"

struct client_replicated_entry {
    struct rt_buf head;       // checksum and metadata
    struct rt_bytes payload;  // borrowed from the source entry
    uint64_t sequence_id;     // as in `head`
    int32_t message_count;
    bool is_chunk;
    bool is_marker;              // written by a broker, for brokers
    bool is_replication_marker;  // one of the markers of replicated subscriptions
};

// How the destination recognises a duplicate.
enum client_copy_check { CLIENT_BY_POSITION, CLIENT_BY_SEQUENCE };

// Fails with RT_EPROTO if the entry is malformed, and with RT_ECORRUPT if its checksum is wrong. On
// success the caller frees `head`.
rt_err client_replicated_entry_build(const struct client_entry *source,
                                     enum client_copy_check check,
                                     struct client_replicated_entry *made);

#endif
