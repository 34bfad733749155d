// What the three files of a replicator share.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_REPLICATOR_PRIVATE_H
#define GEMINGA_BROKER_PARTS_REPLICATION_REPLICATOR_PRIVATE_H

#include "broker/parts/replication/replicator.h"

enum {
    ENTRY_COST = 1536,  // memory of an entry on its way besides its bytes
    WAIT_MS = 1000      // before a look at an entry that has to wait
};

#define REPLICATOR_UNSTORED "its cursor cannot be stored"

struct replicated_offsets {
    int64_t first, end;
};

struct replicated_send {
    struct client_send send;
    struct rt_list link;
    struct broker_replicator *replicator;
    uint64_t ordinal;  // 0: of the compacted ledger, or in no log
    uint64_t published_ms, ledger_ms;
    struct proto_ml_position position;  // ledger -1: of a non-persistent topic
    struct broker_stored stored;
    bool is_marker;  // and no stand-in
    bool is_new;     // it was never sent before
};

// replication.c. Returns NULL if the cursor has no replicator.
struct broker_replicator *broker_replicator_of(const struct broker_subscription *cursor);

// replicator.c
void replicator_start(struct broker_replicator *self);
void replicator_maybe_free(struct broker_replicator *self);
void replicator_memory_release(struct broker_replicator *self);
void replicator_entries_drop(struct broker_replicator *self);
void replicator_recovered(struct broker_replicator *self);
void replicator_fail(struct broker_replicator *self, const char *why);
void replicator_stand(struct broker_replicator *self, enum replication_side side, const char *why);
void replicator_refill_check(struct broker_replicator *self);
void replicator_patience_begin(struct broker_replicator *self);

// replicator_send.c
// The other cluster may have the messages in flight. If they are skipped and trimmed here, that is
// no loss.
void replicator_unanswered_note(struct broker_replicator *self);
void replicator_unanswered_recover(struct broker_replicator *self);  // those of a former owner
void replicator_date_raise(struct broker_replicator *self, uint64_t date_ms);  // `confirmed_ms`
void replicator_taken_cut(struct broker_replicator *self, uint64_t ordinal);   // broker_taken_cut
void replicator_entry_ack(struct broker_replicator *self, uint64_t ordinal);
bool replicator_entry_handle(struct broker_replicator *self, const struct managed_entry *entry);
// Sends the marker of a report that is in no log here, and frees its bytes.
client_result replicator_report_send(struct broker_replicator *self, struct rt_buf *entry);
client_result replicator_subscriptions_send(struct broker_replicator *self);
void replicator_passed_copy_store(struct broker_replicator *self);
// The stand-in (stand_in.h) of a refill that begins counts as offered. It is stored with the
// cursor, or after a crash the standby would seem to have a message that this cluster has lost.
void replicator_stand_in_offer(struct broker_replicator *self);
// Called when the cursor has passed the end of a refill. Returns whether that has to wait for the
// receipt of a stand-in.
bool replicator_stand_in_send(struct broker_replicator *self);
bool replicator_has_room(const struct broker_replicator *self);
bool replicator_is_memory_scarce(const struct broker_replicator *self);

// replicator_offsets.c. Finds the offsets that the entry is to have in a standby; -1 in both: none.
// Returns false if they are being counted, and `counted.done` follows.
bool replicator_offsets_find(struct broker_replicator *self, const struct managed_entry *entry,
                             const struct broker_entry_facts *facts,
                             struct replicated_offsets *offsets);

// replicator_read.c
bool replicator_has_backlog(const struct broker_replicator *self);
void replicator_go_on(struct broker_replicator *self);

#endif
