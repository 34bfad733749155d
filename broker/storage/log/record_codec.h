// Optional compression of the stored records of topics and cursors. Pure.
//
// As in Pulsar, records over a certain size are compressed if managedLedgerInfoCompressionType or
// managedCursorInfoCompressionType is set. A record that was found compressed stays compressed with
// the same codec, unless another one is configured: uncompressed it might be too large for the
// metadata service.
#ifndef GEMINGA_BROKER_STORAGE_LOG_RECORD_CODEC_H
#define GEMINGA_BROKER_STORAGE_LOG_RECORD_CODEC_H

#include "proto/pulsar/managed_ledger.h"

// The largest decompressed size of a record. Limits the memory that a damaged one can claim.
enum { BROKER_RECORD_PLAIN_MAX = 64 << 20 };

struct broker_record_codec {
    enum proto_ml_compression compression;
    size_t size_min;  // records up to this size are not compressed
};

// Decompresses a stored record. `record` points to `stored` itself or into the arena; `found` is
// the codec that was used. Fails with RT_ECORRUPT.
rt_err broker_record_decompress(struct rt_bytes stored, struct rt_arena *arena,
                                struct rt_bytes *record, enum proto_ml_compression *found);
// Compresses a record in place. `found` is the codec of the stored record that it replaces.
void broker_record_compress(struct rt_buf *record, const struct broker_record_codec *wanted,
                            enum proto_ml_compression found);

#endif
