// Keeps the ledgers with the first chunks of a message until its last chunk is consumed or deleted.
// Only that chunk has the message's offset, so a commit or the log start may lie among the others.
//
// A CHUNK RANGE is the span of entries that holds a chunked message. It is open while more chunks
// may come. A closed one is kept only if it crosses the end of a ledger. Chunk ranges are stored
// with the frontier, and where an end is unknown they are too wide.
//
// A client's chunk without an open chunk range is refused if its first chunk is trimmed, hidden or
// acknowledged. A COPY, which is a chunk of a replicator or mover, cannot be refused. So its chunk
// range has no limit of distance, and stays open through an outage of its origin.
//
// An entry is UNNOTED if the record has no chunk range for it, because the entry is from 0.3, is
// from a salvage, or is not counted yet. Such an entry is taken for the last chunk of the longest
// possible message.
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

// Refuses a chunk whose receipt would confirm a message that readers by offset may never get. It
// may wait for a search of the log. `pending`: the earlier chunks of its message that are being
// stored; its key is 0 if there are none.
enum broker_publish_decision broker_chunk_ranges_check_publish(struct broker_offsets *self,
                                                               struct broker_publish *publish,
                                                               struct broker_tied_chunk pending);
// Notes a stored entry, before the segments include it.
void broker_chunk_ranges_record(struct broker_offsets *self, struct broker_tied_chunk chunk,
                                uint64_t ordinal);
// Notes that the entries after `before` may have chunks that their owner has not recorded.
void broker_chunk_ranges_assume(struct broker_offsets *self, uint64_t before, bool has_copies);
// If unnoted entries keep a ledger that ends at or before `passed`, reads them and trims the topic.
// After a failed read the next call goes on.
void broker_chunk_ranges_search(struct broker_offsets *self, uint64_t passed);
// Returns the ordinal up to which the messages that end after `passed` need no entry.
uint64_t broker_chunk_ranges_limit(const struct broker_offsets *self, uint64_t passed);
// Like broker_chunk_ranges_limit, for a trim in which retention keeps the entries after
// `unretained`. Also gives up the copies whose origin has had the time to send their rest.
uint64_t broker_chunk_ranges_trim(struct broker_offsets *self, uint64_t consumed,
                                  uint64_t unretained);
// Whether the message of the chunk at this ordinal may get more chunks.
bool broker_chunk_ranges_is_awaited(const struct broker_offsets *self, uint32_t key,
                                    uint64_t ordinal);
// Whether a copy that this owner has stamped may lack the rest of its message.
bool broker_chunk_ranges_lack_copy(const struct broker_offsets *self);
// Returns the ordinal up to which the log can have chunks of the message at this ordinal.
uint64_t broker_chunk_ranges_end(const struct broker_offsets *self, uint64_t ordinal);
void broker_chunk_ranges_free(struct broker_offsets *self);

// Appends the chunk ranges to the text of the frontier.
void broker_chunk_ranges_write(struct broker_offsets *self, struct rt_buf *text);
// Reads the chunk ranges from the frontier's whole text, while the topic is loaded.
void broker_chunk_ranges_read(struct broker_offsets *self, struct rt_bytes text);

#endif
