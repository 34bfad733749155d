// A hold is a durable subscription without consumers. It keeps the entries of a partition for a
// fixed number of holders, which read by fetches and store their positions elsewhere. It stands at
// the lowest position that they have reported, and does not move while one of them is silent.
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
    // The holder wants the hold to end. When all do, it is deleted as soon as they and the
    // dependents have passed the entries of that moment. Such a report creates no hold.
    bool is_leaving;
    bool delays_end;  // a holder that is leaving does not count as such yet
    // A missing hold is created only with the partition's current ticket, which a reply has given.
    // Each leaving report invalidates that ticket, so a late report brings no hold back.
    uint64_t ticket;
    // At most one holder lists dependents, by ascending number. Unlisted ones whose number is below
    // `dependent_limit` are deleted, so a late report deletes no newer one.
    const struct broker_dependent *dependents;
    size_t dependent_count;
    uint64_t dependent_limit;
};

struct broker_hold_answer {
    bool exists;  // false: the partition does not exist, or the hold has ended
    // The holder with the next number, or the first after the last, has not reported to this owner
    // of the partition.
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
