// Translates the id that a producer reports for a message of a split batch, (ledger, entry, index),
// to the entry that consumers see. The receipt of a batch names its first stored piece.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SPLIT_PIECE_SEARCH_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SPLIT_PIECE_SEARCH_H

#include "broker/storage/log/readers/scan.h"
#include "broker/topic/pieces.h"
#include "broker/topic/topic.h"

enum broker_piece_result {
    BROKER_PIECE_UNSPLIT,  // the entry is no piece, so the id means what it says
    BROKER_PIECE_FOUND,
    BROKER_PIECE_ABSENT  // the message was not stored, or its batch has no such index
};

struct broker_piece_search;
typedef void broker_piece_search_fn(struct broker_piece_search *search, rt_err err);
struct broker_piece_search {
    enum broker_piece_result result;
    uint64_t ordinal;            // result: of the piece if it was found, otherwise the given one
    struct broker_topic *topic;  // private from here
    uint32_t index;
    struct broker_piece_mark named;  // of the given entry
    uint64_t found;                  // the ordinal of the wanted piece; 0: none yet
    bool has_guessed, is_scanning;
    struct managed_scan scan;
    broker_piece_search_fn *done;
};

// `ordinal` is that of an existing entry. The search holds the topic. It takes two reads, or more
// if other entries lie between the pieces. `done` runs in a later turn, with the error of a read.
void broker_piece_search(struct broker_topic *topic, struct broker_piece_search *search,
                         uint64_t ordinal, uint32_t index, broker_piece_search_fn *done);

// Returns whether the topic splits batches now. Requests that must stay fast search only on such
// topics.
bool broker_topic_splits_batches(const struct broker_topic *topic);

#endif
