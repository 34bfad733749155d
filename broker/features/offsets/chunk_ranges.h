// Keeps the ledgers with the first chunks of a message until its last chunk is consumed or deleted.
// Only the last chunk has the message's offset, so a committed offset or the log start may fall
// between the chunks.
//
// A CHUNK RANGE is the span of entries that holds a chunked message. It is open while more chunks
// may come. A closed one is kept only if it crosses the end of a ledger. Chunk ranges are stored
// with the frontier (README.md). If an end is unknown, the range errs on the wide side.
//
// A client's chunk without an open chunk range is refused if its message's first chunk is trimmed,
// hidden or acknowledged. A COPY, which is a chunk from a replicator or mover, cannot be refused.
// So its chunk range may have any length, and stays open through an outage of its origin.
//
// An entry is UNNOTED if the topic's record has no chunk range for it: it was written by Geminga
// 0.3, was salvaged, or is not counted yet. Such an entry is assumed to be the last chunk of the
// longest possible message.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_CHUNK_RANGES_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_CHUNK_RANGES_H

#include "broker/topic/entry.h"
#include "broker/topic/feature.h"

struct broker_offsets;
struct broker_publish;
struct rt_buf;

// The chunks of a client's message lie within this many entries, and its chunk range keeps no more.
enum { BROKER_CHUNK_DISTANCE_MAX = 100000 };

struct broker_tied_chunk {
    uint32_t key : 29;  // of the message; 0: the entry is no chunk
    uint32_t is_first : 1, is_last : 1, is_copy : 1;
};
struct broker_tied_chunk broker_tied_chunk_of(const struct broker_entry_facts *facts);
struct broker_tied_chunk broker_tied_chunk_of_publish(const struct broker_publish *publish);

// Refuses a chunk if readers by offset might never get its message, which the receipt would
// confirm. May wait for a search of the log. `pending` describes the message's earlier chunks that
// are being stored; its key is 0 if there are none.
enum broker_publish_decision broker_chunk_ranges_check_publish(struct broker_offsets *self,
                                                               struct broker_publish *publish,
                                                               struct broker_tied_chunk pending);
// Notes a stored entry, before the segments include it.
void broker_chunk_ranges_record(struct broker_offsets *self, struct broker_tied_chunk chunk,
                                uint64_t ordinal);
// Notes that the entries after `before` may include chunks that the broker storing them did not
// record.
void broker_chunk_ranges_assume_open(struct broker_offsets *self, uint64_t before, bool has_copies);
// If unnoted entries prevent trimming a ledger that ends at or before `passed`, reads them and
// trims the topic. After a failed read the next call continues.
void broker_chunk_ranges_search(struct broker_offsets *self, uint64_t passed);
// Returns the last ordinal that can be trimmed without cutting a message that ends after `passed`.
uint64_t broker_chunk_ranges_limit(const struct broker_offsets *self, uint64_t passed);
// Like broker_chunk_ranges_limit, for a trim in which retention keeps the entries after
// `unretained`. Also gives up on incomplete copied messages whose origin has had enough time to
// send the rest.
uint64_t broker_chunk_ranges_trim(struct broker_offsets *self, uint64_t consumed,
                                  uint64_t unretained);
// Whether the message of the chunk at this ordinal may get more chunks.
bool broker_chunk_ranges_is_awaited(const struct broker_offsets *self, uint32_t key,
                                    uint64_t ordinal);
// Returns whether a copied chunk that this broker has stamped may still lack the rest of its
// message.
bool broker_chunk_ranges_await_replicated(const struct broker_offsets *self);
// Returns the ordinal up to which the log can have chunks of the message at this ordinal.
uint64_t broker_chunk_ranges_end(const struct broker_offsets *self, uint64_t ordinal);
void broker_chunk_ranges_free(struct broker_offsets *self);

// Appends the chunk ranges to the text of the frontier.
void broker_chunk_ranges_write(struct broker_offsets *self, struct rt_buf *text);
// Reads the chunk ranges from the frontier's whole text, while the topic is loaded.
void broker_chunk_ranges_read(struct broker_offsets *self, struct rt_bytes text);

#endif
