// Frames between metadata servers, after the stream's 4-byte length. The first byte is the type.
//
// HELLO    magic "GMP1", flags (u8): 1 the sender is virgin (its log has only the founding entry),
//          2 this is an answer, 4 the receiver is, or is to become, a member of the sender's
//          cluster, 16 the receiver cannot have voted in the sender's cluster (doubt.c), 8, 32 and
//          64 are always set (0.4 sends REQUEST, DIGEST and PROGRESS only to a peer that sets
//          them), 128 the sender's tree has data (founding.c); cluster, from, to, last index, last
//          term (u64 each), address of the sender (u8 size and bytes). First frame in both
//          directions of every connection. The accepting side sends only answers. Sent again when
//          the sender has learned its cluster.
// RAFT     a message of the Raft core (proto/raft.h)
// FORWARD  the term (u64) in which the receiver leads, as far as the sender knows, and an encoded
//          command to propose. A receiver in another term refuses all commands: if some commands of
//          a session were lost with an old term and later ones accepted in a new term, the session
//          would have a gap.
// REFUSED  empty: the receiver's forwarded commands are not, or no longer, being proposed; or the
//          ticket (u64) of the single command that was refused
// TOUCH    count (u16), ids (u64 each) of sessions that were active since the last TOUCH. An empty
//          TOUCH follows the hellos and asks whether the receiver applies putNodes; it answers with
//          the same frame. Older versions ignore it, whereas they refuse a longer hello.
// MEMBERS_ASK     an encoded command: a client's reconfig request, for the leader
// MEMBERS_ANSWER  its ticket (u64), the error for the client (i32), the configuration index (u64)
// MEMBER_REQUEST
//          ticket (u64), kind (u8), id (u64), address (u8 size and bytes): an operator's request to
//          change the members, for the leader (member_step.h).
// STEP     its ticket (u64), state (u8), the leader's id (u64), text (u8 size and bytes)
// DIGEST   applied index and digest of the sender's tree (u64 each), and 1 (u8) if a majority has
//          the same tree (digests.c).
// PROGRESS three positions (index and term, u64 each): the last entry that the sender has applied,
//          the last that it has stored, and the last that it has seen the receiver apply, or zeroes
//          (progress.c).
// PING     empty; sent every second by the side that opened the connection, and answered by PONG.
//          Detects connections that only one side has lost.
#ifndef GEMINGA_META_SERVER_REPLICA_PEER_WIRE_H
#define GEMINGA_META_SERVER_REPLICA_PEER_WIRE_H

#include "meta/raft/raft.h"
#include "meta/server/replica/replica.h"

enum meta_peer_frame {
    META_PEER_HELLO = 1,
    META_PEER_RAFT,
    META_PEER_FORWARD,
    META_PEER_REFUSED,
    META_PEER_TOUCH,
    META_PEER_PING,
    META_PEER_PONG,
    META_PEER_MEMBERS_ASK,
    META_PEER_MEMBERS_ANSWER,
    META_PEER_MEMBER_REQUEST,
    META_PEER_STEP,
    META_PEER_DIGEST,
    META_PEER_PROGRESS
};

enum { META_PEER_TOUCHES_MAX = 4096, META_PEER_FRAME_MAX = 36 << 20 };

struct meta_peer_hello {
    bool has_no_history, is_answer, is_invited, is_newcomer, has_data;
    bool takes_puts;   // not encoded: the sender answers an empty TOUCH
    uint64_t cluster;  // 0: unknown, the sender wants to join one
    uint64_t from, to;
    struct raft_position last;
    char address[RAFT_ADDRESS_SIZE];
};

void meta_peer_hello_encode(const struct meta_peer_hello *hello, struct rt_writer *w);
rt_err meta_peer_hello_decode(struct rt_bytes frame, struct meta_peer_hello *hello);
void meta_peer_touch_encode(const int64_t *sessions, size_t count, struct rt_writer *w);
// Returns at most META_PEER_TOUCHES_MAX sessions.
rt_err meta_peer_touch_decode(struct rt_bytes frame, int64_t *sessions, size_t *count);

void meta_peer_forward_encode(uint64_t term, struct rt_bytes command, struct rt_writer *w);
rt_err meta_peer_forward_decode(struct rt_bytes frame, uint64_t *term, struct rt_bytes *command);
void meta_peer_refused_encode(const uint64_t *ticket, struct rt_writer *w);  // NULL: all commands
rt_err meta_peer_refused_decode(struct rt_bytes frame, bool *is_one, uint64_t *ticket);

void meta_peer_members_ask_encode(const struct meta_command *command, struct rt_writer *w);
// The command borrows from the frame; its ids lie in the arena.
rt_err meta_peer_members_ask_decode(struct rt_bytes frame, struct rt_arena *arena,
                                    struct meta_command *command);
void meta_peer_members_answer_encode(uint64_t ticket, const struct meta_members_answer *answer,
                                     struct rt_writer *w);
rt_err meta_peer_members_answer_decode(struct rt_bytes frame, uint64_t *ticket,
                                       struct meta_members_answer *answer);

void meta_peer_member_request_encode(uint64_t ticket, const struct meta_member_change *goal,
                                     struct rt_writer *w);
rt_err meta_peer_member_request_decode(struct rt_bytes frame, uint64_t *ticket,
                                       struct meta_member_change *goal);
void meta_peer_step_encode(uint64_t ticket, const struct meta_member_answer *answer,
                           struct rt_writer *w);
rt_err meta_peer_step_decode(struct rt_bytes frame, uint64_t *ticket,
                             struct meta_member_answer *answer);

struct meta_peer_digest {
    uint64_t index, digest;
    bool is_confirmed;
};

void meta_peer_digest_encode(const struct meta_peer_digest *digest, struct rt_writer *w);
rt_err meta_peer_digest_decode(struct rt_bytes frame, struct meta_peer_digest *digest);

struct meta_peer_progress {
    struct raft_position applied, last, seen;
};

void meta_peer_progress_encode(const struct meta_peer_progress *progress, struct rt_writer *w);
rt_err meta_peer_progress_decode(struct rt_bytes frame, struct meta_peer_progress *progress);

// Converts "host:peerPort:..." to "scheme://host:port". False: malformed.
bool meta_peer_url(const char *member_address, const char *scheme, bool any_host, char *url,
                   size_t url_size);

#endif
