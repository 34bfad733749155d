// A hold is a durable subscription without consumers. It retains a partition's entries for a fixed
// number of holders: readers that use fetches and store their own positions. The hold stays at the
// lowest position that they have reported, and does not move while a holder's report is missing.
//
// Loop: that of any service. The partition may belong to any broker.
#ifndef GEMINGA_BROKER_SERVICE_HOLDS_HOLDS_H
#define GEMINGA_BROKER_SERVICE_HOLDS_HOLDS_H

#include "broker/names/internal_clients.h"
#include "broker/service/rpc/remote.h"
#include "proto/pulsar/managed_ledger.h"

enum { BROKER_HOLDERS_MAX = 4096, BROKER_DEPENDENTS_MAX = 10000 };

// A subscription with consumers that exists as long as a holder lists it.
struct broker_dependent {
    uint64_t number;       // is never used again for this hold
    struct rt_bytes tail;  // of its name: "LABEL/PATTERN" (broker/names/internal_clients.h)
    bool starts_at_end;    // if it is missing; otherwise it starts where the hold stands
};

struct broker_hold_report {
    struct rt_bytes name;  // broker_label_is_hold() is true for it
    uint32_t holder, holders;
    struct proto_ml_position position;  // the holder needs no entry up to this one; -1:-1: all
    bool starts_at_position;            // if the hold is missing; otherwise it starts at the end
    // The holder wants to end the hold. Once all holders do, the hold is deleted when they and the
    // dependents have passed the entries that existed at that moment. Such a report never creates a
    // hold.
    bool is_leaving;
    bool delays_end;  // a holder that is leaving does not count as such yet
    // A report creates a missing hold only if it has the partition's current ticket, from an
    // earlier reply. Each report with `is_leaving` invalidates the ticket, so a delayed report
    // cannot recreate the hold.
    uint64_t ticket;
    // At most one holder lists dependents, by ascending number. An unlisted dependent is deleted
    // only if its number is below `dependent_limit`, so a delayed report cannot delete a newer one.
    const struct broker_dependent *dependents;
    size_t dependent_count;
    uint64_t dependent_limit;
};

struct broker_hold_answer {
    bool exists;  // false: the partition does not exist, or the hold has ended
    // The next holder by number, wrapping around, has not yet reported to the partition's current
    // owner.
    bool is_next_silent;
    struct proto_ml_position position;  // the hold keeps all entries behind this one
    // If not 0, the hold is missing, and a report with this ticket would have created it at
    // `position`.
    uint64_t ticket;
};

// A report is a call of remote.h to this handler. The holder repeats it after a refusal.
#define BROKER_HOLDS_HANDLER "hold"
// Called once on every loop of the broker.
void broker_holds_serve(struct broker_service *service);

// Appends the name of the dependent's subscription.
void broker_dependent_name(struct rt_bytes hold, const struct broker_dependent *dependent,
                           struct rt_buf *name);

void broker_hold_report_encode(const struct broker_hold_report *report, struct rt_buf *out);
void broker_hold_answer_encode(const struct broker_hold_answer *answer, struct rt_buf *out);
// These return false for invalid bytes. A report borrows from the bytes and the arena.
bool broker_hold_report_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct broker_hold_report *report);
bool broker_hold_answer_decode(struct rt_bytes bytes, struct broker_hold_answer *answer);

#endif
