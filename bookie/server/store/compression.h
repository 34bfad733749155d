// Avoids compression that saves nothing. After LZ4 fails to shrink an extent, the ledger's next
// extents are stored uncompressed before LZ4 is tried again. Their number doubles with each
// failure. Ledgers with the same hash share this state, which costs a few attempts or bytes.
//
// With thousands of ledgers, most extents would still get an attempt. So after a series of failures
// only a sample of the due attempts is made, until one succeeds. A ledger whose last extent has
// shrunk is always tried.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_COMPRESSION_H
#define GEMINGA_BOOKIE_SERVER_STORE_COMPRESSION_H

#include <stdbool.h>
#include <stdint.h>

enum { BOOKIE_COMPRESSION_PLACES = 4096 };

// Zero-initialised.
struct bookie_compression {
    struct bookie_incompressible {
        uint8_t extents, left;
        bool has_shrunk;  // at the last attempt
    } places[BOOKIE_COMPRESSION_PLACES];
    unsigned failures;    // since the last ledger began to shrink
    unsigned candidates;  // counts the due attempts from which the sample is taken
};

// Whether to try LZ4 on the next extent of the ledger. If so, the caller notes the result.
bool bookie_compression_should_try(struct bookie_compression *compression, int64_t ledger);
void bookie_compression_record_result(struct bookie_compression *compression, int64_t ledger,
                                      bool has_shrunk);
// Returns whether the ledger's next extent is likely to be compressed: the last attempt succeeded,
// or a first one is certain to be made.
bool bookie_compression_is_likely_to_shrink(const struct bookie_compression *compression,
                                            int64_t ledger);

#endif
