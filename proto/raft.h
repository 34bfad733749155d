// The Raft messages between metadata servers, in Geminga's own format.
//
// FRAME (big-endian), after the stream's 4-byte length
//   OFFSET  SIZE  FIELD
//        0     1  version, 1
//        1     1  kind, enum proto_raft_kind
//        2     2  flags; those that the kind does not allow are 0
//        4     4  CRC32C of byte 8 to the end
//        8     8  cluster id; a receiver drops frames of another cluster
//       16    24  from, to, term
//       40     *  8 bytes for each number that the kind has (the table in raft.c), in this order:
//                 index, log term, hint index, hint term, commit, round, offset, total, read id
// APPEND continues with the entry count (u32); kind (u8), term (u64) and size (u32) of each entry;
// and the data of all entries, one after another. The first entry has the index `index` + 1.
// SNAPSHOT continues with size (u16) and bytes of the configuration, then size (u32) and bytes of
// the chunk.
// Nothing may follow. An invalid frame is dropped and its connection closed (RT_EPROTO).
//
// The payloads are last, so a sender can pass them by reference: it encodes the head and then sends
// the data of the entries, or the chunk, from where they are.
#ifndef GEMINGA_PROTO_RAFT_H
#define GEMINGA_PROTO_RAFT_H

#include "runtime/arena.h"
#include "runtime/bytes.h"

enum { PROTO_RAFT_VERSION = 1, PROTO_RAFT_HEADER_SIZE = 40, PROTO_RAFT_ENTRY_HEADER_SIZE = 13 };

enum proto_raft_kind {
    PROTO_RAFT_PRE_VOTE = 1,
    PROTO_RAFT_PRE_VOTE_REPLY,
    PROTO_RAFT_VOTE,
    PROTO_RAFT_VOTE_REPLY,
    PROTO_RAFT_APPEND,
    PROTO_RAFT_APPEND_REPLY,
    PROTO_RAFT_HEARTBEAT,
    PROTO_RAFT_HEARTBEAT_REPLY,
    PROTO_RAFT_SNAPSHOT,
    PROTO_RAFT_SNAPSHOT_REPLY,
    PROTO_RAFT_READ,
    PROTO_RAFT_READ_REPLY,
    PROTO_RAFT_TIMEOUT_NOW,
    PROTO_RAFT_REMOVED,
    PROTO_RAFT_KINDS
};

enum proto_raft_flags {
    PROTO_RAFT_GRANTED = 1 << 0,    // vote replies: the vote was given
    PROTO_RAFT_TRANSFER = 1 << 1,   // votes: the old leader has requested the election
    PROTO_RAFT_REJECTED = 1 << 2,   // append reply: the log lacks the entry before them
    PROTO_RAFT_REPAIRING = 1 << 3,  // append reply: the follower has lost acknowledged entries
    PROTO_RAFT_REWIND = 1 << 4      // snapshot reply: send the chunk at `offset` again
};

struct proto_raft_entry {
    uint8_t kind;
    uint64_t term;
    struct rt_bytes data;
};

// Numbers that a kind does not have are not sent and are decoded as 0.
struct proto_raft_message {
    enum proto_raft_kind kind;
    unsigned flags;
    uint64_t cluster, from, to, term;
    // Pre-vote and vote: last entry of the log. Append: entry before the first one sent. Append
    // reply: last durable entry; if rejected, the entry that did not match. Snapshot and its reply:
    // last entry in the snapshot. Read reply: read index. Removed: index of the configuration.
    uint64_t index, log_term;
    uint64_t hint_index, hint_term;  // append reply
    uint64_t commit;                 // append, heartbeat
    uint64_t round;                  // heartbeat and reply
    uint64_t offset, total;          // snapshot; offset of its reply
    uint64_t read_id;                // read and reply
    const struct proto_raft_entry *entries;
    size_t entry_count;
    struct rt_bytes config, chunk;  // snapshot
};

// Encodes everything except the payloads; the checksum includes them. Afterwards w->written is the
// size of the head.
void proto_raft_encode_head(const struct proto_raft_message *message, struct rt_writer *w);
// Encodes head and payloads together.
void proto_raft_encode(const struct proto_raft_message *message, struct rt_writer *w);

// Payloads borrow from the frame; the list of entries is in the arena. The receiver has to check
// the entry kinds and whether the numbers are plausible.
rt_err proto_raft_decode(struct rt_bytes frame, struct rt_arena *arena,
                         struct proto_raft_message *message);

#endif
