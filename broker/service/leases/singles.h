// The form in which messages wait for durable leases: each is an entry of its own, in Pulsar's form
// and not compressed. So one message of a large batch is lent without the others.
//
//   the entries; be32 end of each, by the index of its message; be32 their number
//
// An entry that cannot be read becomes one message, as in broker/forms/records.h.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_SINGLES_H
#define GEMINGA_BROKER_SERVICE_LEASES_SINGLES_H

#include "proto/pulsar/pulsar.h"
#include "runtime/loop.h"

// Fills the empty `out`. `chunks`: the payloads of all chunks if `entry` is the last one, or NULL.
void lease_singles_encode(struct rt_loop *loop, const struct proto_pulsar_entry *entry,
                          const struct rt_buf *chunks, struct rt_buf *out);
// Returns the message with this index, or empty bytes if there is none, as after a compaction.
struct rt_bytes lease_single_at(struct rt_bytes singles, uint32_t index);
// Whether the message has no payload, because it stands in for one that is too large.
bool lease_single_is_placeholder(struct rt_bytes single);

#endif
