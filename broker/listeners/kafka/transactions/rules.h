// What a request does to a transactional id in each state. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_RULES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_RULES_H

#include "broker/listeners/kafka/transactions/record.h"

enum kafka_txn_verb {
    KAFKA_VERB_INIT,
    KAFKA_VERB_ADD,
    KAFKA_VERB_END,
    KAFKA_VERB_CHECK,    // a partition or group asks whether it is a member
    KAFKA_VERB_OUTCOME,  // Pulsar's coordinator says how a transaction ends
    KAFKA_VERB_EXPIRE
};

struct kafka_txn_input {
    enum kafka_txn_verb verb;
    struct kafka_txn_producer producer;
    int64_t unused_id;                 // INIT, END: a producer id, in case one is needed
    int32_t timeout_ms;                // INIT
    struct kafka_txn_members members;  // ADD, CHECK
    bool commits;                      // END, OUTCOME
    bool renews;                       // END of version 2: the producer goes on with the next epoch
    struct broker_txn_id txn;          // OUTCOME
    uint64_t unchanged_since_ms;       // EXPIRE
};

struct kafka_txn_state {
    struct kafka_txn_record record;
    bool exists;
    // These are not stored, and are false after a replay.
    bool is_committing;                   // Pulsar's coordinator is being asked to commit
    bool is_settled;                      // all participants have confirmed the outcome
    struct kafka_txn_producer successor;  // with `is_committing`: the producer after the commit
};

// After each effect except ANSWER and RENEW, the request is decided again.
enum kafka_txn_effect {
    KAFKA_EFFECT_ANSWER,
    KAFKA_EFFECT_RENEW,  // stores `next`, and answers without an error
    KAFKA_EFFECT_STORE,  // stores `next`
    KAFKA_EFFECT_JOIN,   // adds the members in Pulsar, then stores `next` with the transaction's id
    KAFKA_EFFECT_FINISH,  // tells the groups the outcome, then stores `next`
    KAFKA_EFFECT_DELETE,
    KAFKA_EFFECT_COMMIT,  // sets `is_committing` and the producer of `next` as `successor`, and
                          // waits
    KAFKA_EFFECT_WAIT     // for the end of the transaction
};

struct kafka_txn_decision {
    enum kafka_txn_effect effect;
    int16_t error;                 // of an answer
    struct kafka_txn_record next;  // borrows from the state, the input and the arena
};

// Whether the epoch is the last of its producer id.
bool kafka_txn_epoch_is_last(int16_t epoch);
// Retires a record that predates a disaster recovery, so that no producer can use the id or its
// transaction. In the lost history, any later epoch may have been given out, and the transaction
// may have ended or continued.
void kafka_txn_retire_producer(struct kafka_txn_record *record);
struct kafka_txn_decision kafka_txn_decide(const struct kafka_txn_state *state,
                                           const struct kafka_txn_input *input,
                                           struct rt_arena *arena);

#endif
