#include "broker/listeners/kafka/transactions/rules.h"

#include "proto/kafka/errors.h"

// No producer gets this epoch, so that the last one can still be fenced.
enum { EPOCH_END = INT16_MAX };

static const struct kafka_txn_producer no_producer = {-1, -1};
static const struct kafka_txn_decision waits = {.effect = KAFKA_EFFECT_WAIT};

static struct kafka_txn_decision decision_to_answer(int16_t error) {
    return (struct kafka_txn_decision){.effect = KAFKA_EFFECT_ANSWER, .error = error};
}

static struct kafka_txn_decision decision_to_change_status(enum kafka_txn_effect effect,
                                                           const struct kafka_txn_state *state,
                                                           enum kafka_txn_status status) {
    struct kafka_txn_decision decision = {.effect = effect, .next = state->record};
    decision.next.status = status;
    return decision;
}

static bool is_same_producer(struct kafka_txn_producer a, struct kafka_txn_producer b) {
    return a.id == b.id && a.epoch == b.epoch && a.epoch != EPOCH_END;
}

static int16_t producer_check(const struct kafka_txn_state *state,
                              struct kafka_txn_producer given) {
    if (!state->exists || given.id != state->record.producer.id)
        return PROTO_KAFKA_INVALID_PRODUCER_ID_MAPPING;
    return is_same_producer(given, state->record.producer) ? 0 : PROTO_KAFKA_PRODUCER_FENCED;
}

// Raises the epoch. The producer `former` may still ask for the new epoch, as clients do after
// giving up their transaction.
static void producer_fence(struct kafka_txn_record *record, struct kafka_txn_producer former) {
    record->producer.epoch++;
    record->former = record->producer.epoch < EPOCH_END ? former : no_producer;
}

// A commit that Pulsar's coordinator has stored still completes: the coordinator decides the
// outcome.
void kafka_txn_retire_producer(struct kafka_txn_record *record) {
    record->producer.epoch = EPOCH_END;
    record->former = no_producer;
    if (record->status == KAFKA_STATUS_OPEN) record->status = KAFKA_STATUS_ABORTING;
}

bool kafka_txn_epoch_is_last(int16_t epoch) {
    return epoch >= EPOCH_END - 1;
}

static struct kafka_txn_producer successor_of(struct kafka_txn_producer producer,
                                              int64_t unused_id) {
    if (kafka_txn_epoch_is_last(producer.epoch)) return (struct kafka_txn_producer){unused_id, 0};
    return (struct kafka_txn_producer){producer.id, (int16_t)(producer.epoch + 1)};
}

static void producer_renew(struct kafka_txn_record *record, struct kafka_txn_producer successor) {
    record->former = record->producer;
    record->producer = successor;
}

static bool is_ending(const struct kafka_txn_state *state) {
    if (state->record.status == KAFKA_STATUS_OPEN) return state->is_committing;
    return state->record.status != KAFKA_STATUS_EMPTY && !state->is_settled;
}

// A producer that names its id and epoch wants to continue with the next epoch. One that names none
// is new, and replaces the present producer.
static struct kafka_txn_decision init_decide(const struct kafka_txn_state *state,
                                             const struct kafka_txn_input *input) {
    const struct kafka_txn_record *record = &state->record;
    bool goes_on = input->producer.id >= 0;
    if (state->exists && goes_on && !is_same_producer(input->producer, record->producer))
        return decision_to_answer(
            is_same_producer(input->producer, record->former) ? 0 : PROTO_KAFKA_PRODUCER_FENCED);
    if (is_ending(state)) return waits;
    if (record->status == KAFKA_STATUS_OPEN) {
        struct kafka_txn_decision abort =
            decision_to_change_status(KAFKA_EFFECT_STORE, state, KAFKA_STATUS_ABORTING);
        if (!goes_on) producer_fence(&abort.next, no_producer);
        return abort;
    }
    struct kafka_txn_producer producer = {input->unused_id, 0};
    if (state->exists) producer = successor_of(record->producer, input->unused_id);
    return (struct kafka_txn_decision){
        .effect = KAFKA_EFFECT_RENEW,
        .next = {.producer = producer, .former = input->producer, .timeout_ms = input->timeout_ms}};
}

static struct kafka_txn_decision add_decide(const struct kafka_txn_state *state,
                                            const struct kafka_txn_input *input,
                                            struct rt_arena *arena) {
    int16_t error = producer_check(state, input->producer);
    if (error) return decision_to_answer(error);
    if (is_ending(state)) return waits;
    if (kafka_txn_members_include(state->record.members, input->members))
        return decision_to_answer(0);
    struct kafka_txn_decision join =
        decision_to_change_status(KAFKA_EFFECT_JOIN, state, KAFKA_STATUS_OPEN);
    join.next.former = no_producer;  // the outcome of this transaction is not its own
    bool fits = kafka_txn_members_unite(&join.next.members, input->members, arena);
    return fits ? join : decision_to_answer(PROTO_KAFKA_POLICY_VIOLATION);
}

// Decides a repeat of the EndTxn that gave the producer its present epoch. With version 1 a
// repeated commit succeeds too, since Flink repeats one from a new process.
static struct kafka_txn_decision repeated_end_decide(const struct kafka_txn_state *state,
                                                     const struct kafka_txn_input *input) {
    enum kafka_txn_status status = state->record.status;
    if (status == KAFKA_STATUS_OPEN || (!input->renews && status != KAFKA_STATUS_COMMITTED))
        return decision_to_answer(PROTO_KAFKA_PRODUCER_FENCED);
    if (is_ending(state)) return waits;
    if (input->commits == (status == KAFKA_STATUS_COMMITTED)) return decision_to_answer(0);
    return decision_to_answer(input->commits ? PROTO_KAFKA_PRODUCER_FENCED
                                             : PROTO_KAFKA_INVALID_TXN_STATE);
}

// Decides an EndTxn while no transaction is open. A version 2 client may abort then, since it
// cannot know whether a batch has opened one. It may also repeat a commit, whose epoch was not
// bumped because the coordinator moved before the outcome.
static struct kafka_txn_decision end_without_open_txn_decide(const struct kafka_txn_state *state,
                                                             const struct kafka_txn_input *input) {
    const struct kafka_txn_record *record = &state->record;
    enum kafka_txn_status wanted = input->commits ? KAFKA_STATUS_COMMITTED : KAFKA_STATUS_ABORTED;
    if (!input->renews)
        return decision_to_answer(record->status == wanted ? 0 : PROTO_KAFKA_INVALID_TXN_STATE);
    bool has_committed = record->status == KAFKA_STATUS_COMMITTED && record->former.id < 0;
    if (input->commits != has_committed) return decision_to_answer(PROTO_KAFKA_INVALID_TXN_STATE);
    struct kafka_txn_decision renewal = decision_to_change_status(
        KAFKA_EFFECT_RENEW, state, input->commits ? wanted : KAFKA_STATUS_EMPTY);
    producer_renew(&renewal.next, successor_of(record->producer, input->unused_id));
    return renewal;
}

// An abort request is stored, so that its outcome can be told apart from a time-out. A commit needs
// no extra record: the new epoch is stored with its outcome.
static struct kafka_txn_decision end_decide(const struct kafka_txn_state *state,
                                            const struct kafka_txn_input *input) {
    if (state->exists && input->producer.id >= 0 &&
        is_same_producer(input->producer, state->record.former))
        return repeated_end_decide(state, input);
    int16_t error = producer_check(state, input->producer);
    if (error) return decision_to_answer(error);
    if (is_ending(state)) return waits;
    if (state->record.status != KAFKA_STATUS_OPEN) return end_without_open_txn_decide(state, input);
    struct kafka_txn_decision end =
        input->commits
            ? decision_to_change_status(KAFKA_EFFECT_COMMIT, state, KAFKA_STATUS_OPEN)
            : decision_to_change_status(KAFKA_EFFECT_STORE, state, KAFKA_STATUS_ABORTING);
    if (input->renews) producer_renew(&end.next, successor_of(input->producer, input->unused_id));
    return end;
}

// Waits while the outcome is unknown: a refusal would make a group drop pending offsets that may
// still commit.
static struct kafka_txn_decision check_decide(const struct kafka_txn_state *state,
                                              const struct kafka_txn_input *input) {
    if (kafka_txn_lacks_outcome(&state->record) && is_ending(state)) return waits;
    int16_t error = producer_check(state, input->producer);
    if (!error && !kafka_txn_members_include(state->record.members, input->members))
        error = PROTO_KAFKA_INVALID_TXN_STATE;
    return decision_to_answer(error);
}

// Fences the producer after an abort that it did not ask for. Otherwise it would send the rest of
// its transaction as a new one.
static struct kafka_txn_decision outcome_decide(const struct kafka_txn_state *state,
                                                const struct kafka_txn_input *input) {
    const struct kafka_txn_record *record = &state->record;
    bool is_current = record->txn.most == input->txn.most && record->txn.least == input->txn.least;
    if (!is_current || !kafka_txn_lacks_outcome(record)) return decision_to_answer(0);
    struct kafka_txn_decision finish = decision_to_change_status(
        KAFKA_EFFECT_FINISH, state, input->commits ? KAFKA_STATUS_COMMITTED : KAFKA_STATUS_ABORTED);
    finish.next.members = (struct kafka_txn_members){0};
    if (!input->commits && record->status == KAFKA_STATUS_OPEN)
        producer_fence(&finish.next, record->producer);
    if (input->commits && state->is_committing &&
        !is_same_producer(state->successor, record->producer))
        producer_renew(&finish.next, state->successor);
    return finish;
}

static struct kafka_txn_decision expiry_decide(const struct kafka_txn_state *state,
                                               const struct kafka_txn_input *input) {
    bool is_unused = state->exists && !kafka_txn_lacks_outcome(&state->record) &&
                     state->record.changed_ms <= input->unchanged_since_ms;
    return is_unused ? (struct kafka_txn_decision){.effect = KAFKA_EFFECT_DELETE}
                     : decision_to_answer(0);
}

struct kafka_txn_decision kafka_txn_decide(const struct kafka_txn_state *state,
                                           const struct kafka_txn_input *input,
                                           struct rt_arena *arena) {
    switch (input->verb) {
    case KAFKA_VERB_INIT: return init_decide(state, input);
    case KAFKA_VERB_ADD: return add_decide(state, input, arena);
    case KAFKA_VERB_END: return end_decide(state, input);
    case KAFKA_VERB_CHECK: return check_decide(state, input);
    case KAFKA_VERB_OUTCOME: return outcome_decide(state, input);
    case KAFKA_VERB_EXPIRE: break;
    }
    return expiry_decide(state, input);
}
