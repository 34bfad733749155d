// A record in the side log of retries: the states of some entries. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_RECORD_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_RECORD_H

#include "broker/features/queues/retries/retry_table.h"
#include "proto/pulsar/managed_ledger.h"

enum { RETRY_STATE_BYTES_MAX = 32 };  // of one encoded state

struct retry_state {
    struct proto_ml_position position;
    struct retry_item item;  // ordinal, slot and is_unstored are not stored
};

struct retry_record_writer {
    struct rt_buf bytes;  // the record; the caller frees it
    struct retry_state last;
};
void retry_record_begin(struct retry_record_writer *writer);
// Neither the ledger nor the entry of the state's position may be negative.
void retry_record_add(struct retry_record_writer *writer, const struct retry_state *state);

struct retry_record_reader {
    struct rt_reader reader;
    struct retry_state last;
};
// Fails with RT_EUNSUPPORTED if the record has another version.
rt_err retry_record_open(struct retry_record_reader *reader, struct rt_bytes record);
// Fails with RT_ENOTFOUND if the record has no more states, and with RT_ECORRUPT if it is
// malformed.
rt_err retry_record_next(struct retry_record_reader *reader, struct retry_state *state);

#endif
