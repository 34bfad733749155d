// What the three files of a replicator share.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATOR_PRIVATE_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATOR_PRIVATE_H

#include "broker/features/replication/replicator.h"

enum {
    ENTRY_COST = 1536,  // memory of an entry on its way besides its bytes
    WAIT_MS = 1000      // before a look at an entry that has to wait
};

#define REPLICATOR_UNSTORED "its cursor cannot be stored"

struct replicated_send {
    struct client_send send;
    struct rt_list link;
    struct broker_replicator *replicator;
    uint64_t ordinal;  // 0: of the compacted ledger, or in no log
    uint64_t published_ms;
    struct proto_ml_position position;  // ledger -1: of a non-persistent topic
    struct broker_stored stored;
    bool is_marker;
    bool is_new;     // it was never sent before
};

// replication.c. Returns NULL if the cursor has no replicator.
struct broker_replicator *broker_replicator_of(const struct broker_subscription *cursor);

// replicator.c
void replicator_start(struct broker_replicator *self);
void replicator_maybe_free(struct broker_replicator *self);
void replicator_memory_release(struct broker_replicator *self);
void replicator_entries_drop(struct broker_replicator *self);
void replicator_end_stall(struct broker_replicator *self);
void replicator_fail(struct broker_replicator *self, const char *why);
void replicator_stall(struct broker_replicator *self, enum replication_side side, const char *why);
void replicator_timeout_begin(struct broker_replicator *self);

// replicator_send.c: records that the other cluster may have received the messages in flight, so
// skipping and trimming them locally is no loss.
void replicator_unanswered_record(struct broker_replicator *self);
void replicator_unanswered_recover(struct broker_replicator *self);  // those of a former owner
void replicator_entry_ack(struct broker_replicator *self, uint64_t ordinal);
// False if the cursor has passed the entry since it was read.
bool replicator_entry_is_due(const struct broker_replicator *self,
                             const struct managed_entry *entry);
bool replicator_entry_handle(struct broker_replicator *self, const struct managed_entry *entry);
bool replicator_has_capacity(const struct broker_replicator *self);
bool replicator_is_memory_scarce(const struct broker_replicator *self);

// replicator_read.c
bool replicator_has_backlog(const struct broker_replicator *self);
void replicator_continue(struct broker_replicator *self);

#endif
