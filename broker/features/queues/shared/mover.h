// A mover copies entries of a topic to another topic of this cluster. It reads them itself, and
// writes them as a client with the broker's own credentials. Its owner acknowledges the source only
// after `moved`, so a crash gives no loss, and with `deduplicates` no second copy.
//
// Moves are sent and completed in the order in which they were added. A move never fails because of
// the target: while the target is away or refuses, all moves wait, the mover tries again at least
// every 5 s, and queue_mover_stall_reason says why. At most 1,000 entries and about 8 MiB are in
// memory. The mover has a producer only while there are moves, and for a minute after the last one.
//
// A copy keeps payload, keys, event time, properties and encryption. It gets the version that its
// schema has at the target, or none if the schema was deleted. It belongs to no transaction and no
// other cluster, and its publish time is that of the move. The chunks of a message are moves of
// their own, which the owner adds in order.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_H

#include "broker/features/queues/shared/mover_entry.h"
#include "broker/topic/topic.h"
#include "client/producer.h"

// The prefix of the producer name of every mover.
#define QUEUE_MOVER_PREFIX "geminga.mover."
#define QUEUE_MOVER_OF_LETTERS "dead-letters"  // the purpose of movers of dead letters
#define QUEUE_MOVER_OF_HALVES "half"           // of committed half messages
#define QUEUE_MOVER_OF_DELAYS "delayed"        // of due messages
#define QUEUE_MOVER_HOLDER "subscription"  // property of the producer: its subscription (holders.h)
// A producer property: the target had partitions, and must not be recreated without them.
#define QUEUE_MOVER_PARTITIONED "geminga.partitionedTarget"

struct queue_mover;

// Embedded in the owner's state; borrowed until `moved` or queue_mover_close.
struct queue_move {
    uint64_t ordinal;  // of the entry; the owner keeps it from being trimmed
    // An entry that the owner has built and holds, used instead of `ordinal`. Empty: none.
    struct rt_slice entry;
    // Selects the partition of an entry without a key. All chunks of a message go to one partition.
    uint64_t number;
    bool ignores_key;  // the number always selects it; `prepare` may set both
    // With `deduplicates`: a position in the source topic that names this move, such as that of a
    // verdict. It must ascend from move to move, even across reloads of the topic, but all chunks
    // of a message have the same one. A transfer gives its series and a sequence id instead.
    struct proto_ml_position order;
    bool may_be_stored;  // by a former owner of the topic. The mover sets it when it sends the move
    struct rt_list link;  // private
};

// Decides the partition of each move. A target recognizes a repeated move only if it has the same
// routing as before.
struct queue_routing {
    uint32_t partitions;  // 0: the target has none
    enum client_hashing hashing;
};

// Embedded in the owner's state. The functions may add moves; `moved` may also close the mover.
struct queue_mover_owner {
    // Called before the entry is sent, perhaps not for the first time. Fills the zeroed `edit` with
    // texts that lie in `arena` or outlast the call. Returns false if the move is not wanted any
    // more; it then completes with RT_ECANCELED.
    bool (*prepare)(struct queue_mover_owner *owner, struct queue_move *move,
                    const struct managed_entry *entry, struct rt_arena *arena,
                    struct queue_move_edit *edit);
    // Called when a move ends. With RT_OK the target has stored the copy at `id`, whose ledger is
    // -1 if the target had it before. RT_ENOTFOUND means that the source entry was trimmed, or is
    // lost with the operator's permission.
    void (*moved)(struct queue_mover_owner *owner, struct queue_move *move, rt_err err,
                  const struct client_id *id);
    // With `deduplicates`: called when the next move needs another routing and all earlier moves
    // are complete. The owner stores the routing, and then calls queue_mover_route. If NULL, the
    // routing applies at once.
    void (*reroute)(struct queue_mover_owner *owner, struct queue_routing routing);
};

// Texts are copied.
struct queue_mover_options {
    // A full name, which may be that of a partitioned topic. The mover writes with the broker's
    // rights: a name from a setting has to pass queue_target_refusal_reason (mover_targets.h)
    // first.
    struct rt_bytes target;
    // If not NULL, the target is a partition or a topic without partitions, and has this id
    // (topic_id.h). Then the mover creates no topic, and writes to no other one of that name.
    const char *target_id;
    // Part of the producer's name, such as "half". With `deduplicates` it has to stay the same.
    const char *purpose;
    // A subscription that is created at the target's oldest entry before anything is written; empty
    // for none.
    struct rt_bytes subscription;
    enum client_hashing hashing;  // of keys, for a partitioned target
    // Makes the target store each move only once (queue_move.order). Batches also need `uses_mark`.
    // The owner must call managed_ledger_date_new_ledgers when the topic is loaded, since a
    // restored cluster reuses positions.
    bool deduplicates;
    // With `deduplicates`: copies keep their producer and sequence id. The mover's name and
    // sequence id go into a mark (dedup/move_mark.h), so batches are deduplicated, too. A target
    // that had partitions may then be recreated without them.
    bool uses_mark;
    struct queue_routing routing;  // with `deduplicates`: the last one that the owner has stored
};

struct queue_mover *queue_mover_new(struct broker_topic *topic,
                                    const struct queue_mover_options *options,
                                    struct queue_mover_owner *owner);
// The caller has set the public members of `move`. Any number of moves may wait.
void queue_mover_add(struct queue_mover *mover, struct queue_move *move);
// Sets the routing. Call it after `reroute`, or while the mover has no moves.
void queue_mover_route(struct queue_mover *mover, struct queue_routing routing);
// Connects to the target briefly, even without moves. For a mover of delayed messages, this keeps
// the target from being deleted as unused.
void queue_mover_probe_target(struct queue_mover *mover);
// Forgets all moves, of which some may have been stored, and calls the owner no more. The mover
// frees itself later. Required before the topic ends; only a read under way delays the topic.
void queue_mover_close(struct queue_mover *mover);

// Requests that the topic be stored as an origin of `target` (broker/auth/origin_notes.h), and
// returns whether it is one already. A mover of dead letters does that before its first letter.
bool queue_origins_record(const struct broker_topic *topic, struct rt_bytes target);

const char *queue_mover_target(const struct queue_mover *mover);
// Returns why moves do not advance, for operators; "": nothing is wrong. Valid in this turn.
const char *queue_mover_stall_reason(const struct queue_mover *mover);
uint64_t queue_mover_failures(const struct queue_mover *mover);  // attempts that have failed

#endif
