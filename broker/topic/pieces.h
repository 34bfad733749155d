// Pieces: the entries that are stored in place of a batch, one for each of its messages. A feature
// makes them (BROKER_PUBLISH_SPLIT in feature.h), and publish.c publishes each one and gives one
// receipt for all.
#ifndef GEMINGA_BROKER_TOPIC_PIECES_H
#define GEMINGA_BROKER_TOPIC_PIECES_H

#include "runtime/bytes.h"
#include "runtime/slab.h"

struct broker_publish;

enum { BROKER_PIECES_MAX = 1 << 16 };  // of one batch

// How deduplication recognises a piece. The values are stored.
enum broker_piece_tie {
    BROKER_PIECE_FREE,  // by its own sequence id
    // By the highest sequence id of its batch, which the last piece carries. With key-based
    // batching the ids of batches interleave, so a lower id does not prove a duplicate.
    BROKER_PIECE_TIED,
    // By its batch's position in the source cluster. Only the last piece carries that position.
    BROKER_PIECE_TIED_TO_SOURCE
};

// The field of MessageMetadata that makes an entry a piece. Clients and other brokers ignore it. It
// has four varints: index, count, batch and tie.
enum { BROKER_PIECE_FIELD = 1000 };
struct broker_piece_mark {
    uint32_t index, count;  // count 0: the entry is no piece
    uint32_t batch;         // a checksum that is the same whenever the batch is sent again
    enum broker_piece_tie tie;
};
void broker_piece_mark_write(const struct broker_piece_mark *mark, struct rt_writer *w);
// Decodes a mark from the bytes of its field. A mark that cannot be decoded has the count 0.
struct broker_piece_mark broker_piece_mark_decode(struct rt_bytes field);
struct broker_piece_mark broker_piece_mark_find(struct rt_bytes metadata);

// Embedded in a struct of the feature.
struct broker_pieces {
    struct broker_piece_mark mark;  // of the first piece
    struct rt_slice *entries;       // mark.count valid entries
    // Called when all pieces have completed. The topic may be gone.
    void (*release)(struct broker_pieces *pieces);
    struct broker_publish *whole, *publishes;  // set by the core; one publish for each piece
    bool has_failed;                           // a piece was not taken, and so no later one is
};

#endif
