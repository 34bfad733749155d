// A transfer moves entries of a durable subscription to another topic, and acknowledges them. The
// target stores each of them once, even if either broker crashes.
//
// Entries come in any order, so their positions cannot serve as sequence ids. The transfer numbers
// them in rounds instead, and the cursor stores each round's plan (mover_plan.h) before anything is
// sent. A transfer that finds a stored plan completes it first, with the same numbers, even for
// entries that were not added to it. Each transfer numbers its own plans in a random series. So two
// transfers never give one number to different entries, even if a former owner of the topic is
// still running.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_TRANSFER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_TRANSFER_H

#include "broker/features/queues/shared/mover.h"

struct queue_transfer;

// Embedded in the owner's state. The functions may add entries, and must not close the transfer.
struct queue_transfer_owner {
    // As `prepare` of a mover's owner.
    void (*prepare)(struct queue_transfer_owner *owner, const struct managed_entry *entry,
                    struct rt_arena *arena, struct queue_move_edit *edit);
    // Called when the entry is acknowledged. `id` is that of its copy, as for `moved`, or NULL if
    // there is none because the entry was acknowledged, skipped or trimmed before.
    void (*ended)(struct queue_transfer_owner *owner, uint64_t ordinal, const struct client_id *id);
    // In place of queue_transfer_add: returns the next entry, and entries are moved in this order.
    // After a result of 0 the owner calls queue_transfer_wake when it has more. May be NULL.
    uint64_t (*next)(struct queue_transfer_owner *owner);
};

// Texts are copied.
struct queue_transfer_options {
    struct rt_bytes subscription;  // while it does not exist, nothing is moved
    struct rt_bytes key;           // transfers of a subscription with one key complete each other
    struct rt_bytes target, target_subscription;  // as for a mover
    const char *target_id, *purpose;
};

struct queue_transfer *queue_transfer_new(struct broker_topic *topic,
                                          const struct queue_transfer_options *options,
                                          struct queue_transfer_owner *owner);
// Lower ordinals are moved first. Waiting entries cost little, so there may be millions.
void queue_transfer_add(struct queue_transfer *transfer, uint64_t ordinal);
// Called when the owner's `next` has entries. A stored plan is completed even if `next` has none.
void queue_transfer_wake(struct queue_transfer *transfer);
void queue_transfer_probe_target(struct queue_transfer *transfer);  // as queue_mover_probe_target
// Forgets the entries, which stay unacknowledged. Sent entries stay in the stored plan.
void queue_transfer_close(struct queue_transfer *transfer);

uint64_t queue_transfer_count(
    const struct queue_transfer *transfer);  // entries that have not ended
const struct queue_mover *queue_transfer_mover(const struct queue_transfer *transfer);
// As queue_mover_stall_reason.
const char *queue_transfer_stall_reason(const struct queue_transfer *transfer);

#endif
