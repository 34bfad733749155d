// An ephemeral record that gives this broker the ownership of something: a bundle, the leadership,
// or its own registration. If the session ends or the record is deleted, it is created again, until
// the broker gives it up or another broker owns it. Records that a former process or session of
// this broker has left are deleted.
//
// Loop: the one given. `changed` is called for each new state, never before the starting call
// returned.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_CLAIM_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_CLAIM_H

#include "bookie/client/access.h"

enum broker_claim_state {
    BROKER_CLAIM_OPEN,   // not known yet
    BROKER_CLAIM_HELD,   // this broker owns it
    BROKER_CLAIM_TAKEN,  // another broker owns it; its record is in `found`
    BROKER_CLAIM_GONE,   // given up, and the record of this broker is deleted
};

// What was read at the path of the record. broker_claim_next_action decides from it what to do
// next. Pure.
struct broker_claim_view {
    bool is_there;
    bool is_own;      // created by this session
    bool is_former;   // created by a former session or process of this broker
    bool is_current;  // its content is what it should be
};
enum broker_claim_move { CLAIM_RESTS, CLAIM_CREATES, CLAIM_WRITES, CLAIM_DELETES };
enum broker_claim_move broker_claim_next_action(bool is_wanted,
                                                const struct broker_claim_view *view,
                                                enum broker_claim_state *state);

struct broker_claim {
    enum broker_claim_state state;
    struct rt_bytes found;  // the record of the other broker; valid during `changed`
    int64_t made_zxid;      // created the record that was last found HELD or TAKEN
    void (*changed)(struct broker_claim *claim);
    bool (*is_former)(const struct broker_claim *claim, const struct meta_record_op *read);
    bool is_personal;  // no other broker creates this record

    struct ledger_access *access;  // private from here
    struct rt_loop *loop;
    struct rt_buf path, record;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_task task;
    struct rt_timer retry;
    bool is_wanted, is_busy, looks_again;
    void (*closed)(struct broker_claim *claim);
};

// The caller has set `changed` and `is_former`.
void broker_claim_open(struct broker_claim *claim, struct rt_loop *loop,
                       struct ledger_access *access, struct rt_bytes path);
// Claims the ownership with this record, or changes the record if the broker is the owner.
void broker_claim_make(struct broker_claim *claim, struct rt_bytes record);
void broker_claim_drop(struct broker_claim *claim);
// Reads the record again. Call it when the result of `is_former` has changed.
void broker_claim_check(struct broker_claim *claim);
// Closes the claim; an existing record stays until the session ends. `closed` may free the claim.
void broker_claim_close(struct broker_claim *claim, void (*closed)(struct broker_claim *claim));

#endif
