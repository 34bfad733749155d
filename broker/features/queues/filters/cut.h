// Cuts a batch: builds a smaller one from some of its messages. An `ack_set` or placeholders cannot
// hide the others, because clients with default settings never acknowledge such an entry, or show
// the placeholders to the application. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CUT_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_CUT_H

#include "broker/topic/messages.h"

// Replaces the contents of `out` by an entry with the messages of the mask `layout`, which has at
// least one. A large entry is compressed as the batch was. Fails with RT_EPROTO if the metadata
// cannot be decoded.
rt_err filter_cut_batch(const struct broker_entry_messages *batch, const uint64_t *layout,
                        struct rt_buf *out);
// Like filter_cut_batch, but the messages of `shown` keep their indexes. The batch has one more
// message if possible; all other places hold empty fillers, marked as removed by a compaction.
rt_err filter_pad_batch(const struct broker_entry_messages *batch, const uint64_t *shown,
                        struct rt_buf *out);

#endif
