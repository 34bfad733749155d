// The stored format of a block of delayed entries, sorted by delivery time. Pure.
#ifndef GEMINGA_BROKER_FEATURES_DELAYED_DELAY_BLOCK_H
#define GEMINGA_BROKER_FEATURES_DELAYED_DELAY_BLOCK_H

#include "broker/storage/log/ledger_list.h"
#include "runtime/err.h"

enum { BROKER_DELAY_BLOCK_MAX = 1024 };  // entries

struct broker_delay {
    uint64_t at_ms;
    uint64_t ordinal;
};

// `delays` are sorted by time, at most BLOCK_MAX. All entries must exist.
void broker_delay_block_encode(const struct broker_delay *delays, size_t count,
                               const struct broker_ledger_list *spans, struct rt_writer *w);
// `delays` has space for BLOCK_MAX entries. Entries that were trimmed are left out.
rt_err broker_delay_block_decode(struct rt_bytes bytes, const struct broker_ledger_list *spans,
                                 struct broker_delay *delays, size_t *count);

#endif
