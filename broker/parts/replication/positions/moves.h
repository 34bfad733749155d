// A MOVE copies a message from its source to a TARGET, which is another topic, and then
// acknowledges it in the source. Each topic has its own replicator, so a standby could get the
// acknowledgement without the copy, and a promotion would have neither. Therefore the active
// cluster keeps such news back until its standby has all that the targets had when the news was
// made. The move itself does not wait.
//
// Loop: the source's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_MOVES_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_MOVES_H

#include "broker/topic/topic.h"

// The subscription's acknowledgements of the next 30 s may be those of moves to the topic with this
// full name. Groups of RocketMQ need no call, since their names give their targets.
void replication_move_note(struct broker_subscription *source, struct rt_bytes target);

// The consumer gets a message, which its library may copy to a retry topic.
void replication_move_note_delivery(struct broker_consumer *consumer);

// The deletion of a source travels at once, and takes the standby's originals along. So its caller
// polls until this is true: the standby has the copies. Without `asks` the answer covers only the
// moves before the last call with it.
bool replication_moves_have_arrived(struct broker_subscription *source, bool asks);

// For a companion of half messages, which tells of moves by entries of its log: returns whether the
// replicator with this cursor may send such an entry. If not, it is woken when it may.
bool replication_move_may_be_told(const struct broker_subscription *cursor, uint64_t ordinal);

// A RESTORED STANDBY has lost copies whose targets no broker remembers (refill_wait.c).

// Whether the topic is of a standby that takes no positions until its tenant is refilled.
bool replication_awaits_refill(const struct broker_topic *topic);
// Whether the topic is of such a standby, or of an active cluster that is, or may be, restored.
bool replication_may_lack_copies(const struct broker_topic *topic);
// In the active cluster: returns why the standby that has resumed with this beat may still lack
// messages that it once had, valid in this turn. NULL: it lacks none.
const char *replication_refill_poll(struct broker_topic *topic, uint64_t resumed_beat);

// THE SERVICE asks the owners of the targets.

// How Apache's libraries end the names of their retry and dead letter topics.
#define REPLICATION_RETRIES_SUFFIX "-RETRY"
#define REPLICATION_LETTERS_SUFFIX "-DLQ"

struct replication_targets_wait {
    void (*done)(struct replication_targets_wait *wait);
    void *job;         // of the service; NULL: the wait is not under way
    bool has_retries;  // result: a target is a retry topic that exists
};

struct replication_targets_server {
    // `done` runs in a later turn, once the cluster has all that the topics have now. `targets` are
    // full names, or "tenant/namespace" for all its topics, each followed by a 0. A retry topic
    // that exists also stands for its dead letter topic. The arguments are copied.
    void (*start)(void *context, struct replication_targets_wait *wait, const char *cluster,
                  struct rt_bytes targets);
    void (*abandon)(struct replication_targets_wait *wait);  // of one that is under way
    void *context;
};
void replication_serve_targets(struct broker_topics *topics,
                               struct replication_targets_server server);

// Whether the cluster has the topic's entries up to this position, or is never to get them.
bool replication_has_passed(const struct broker_topic *topic, struct rt_bytes cluster,
                            struct proto_ml_position position);

#endif
