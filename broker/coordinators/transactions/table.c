#include "broker/coordinators/transactions/table.h"

#include <string.h>

// Limits on remembered outcomes. Clients retry END_TXN after a lost reply, within their operation
// timeout.
enum { OUTCOMES_MAX = 100000, OUTCOME_MS = 600000 };

void txn_table_init(struct txn_table *table) {
    *table = (struct txn_table){0};
    rt_list_init(&table->order);
}

static void txn_free(struct txn_table *table, struct txn *txn) {
    struct txn_participant *participant, *next;
    HASH_ITER (hh, txn->participants, participant, next) {
        HASH_DEL(txn->participants, participant);
        rt_free(participant);
    }
    HASH_DEL(table->items, txn);
    rt_list_remove(&txn->link);
    rt_free(txn->owner);
    rt_free(txn->places);
    rt_free(txn);
}

static void outcome_free(struct txn_table *table, struct txn_outcome *outcome) {
    HASH_DEL(table->outcomes, outcome);
    rt_free(outcome->owner);
    rt_free(outcome);
}

void txn_table_fini(struct txn_table *table) {
    struct txn *txn, *next;
    struct txn_outcome *outcome, *next_outcome;
    HASH_ITER (hh, table->items, txn, next) txn_free(table, txn);
    HASH_ITER (hh, table->outcomes, outcome, next_outcome) outcome_free(table, outcome);
}

struct txn *txn_table_find(const struct txn_table *table, uint64_t sequence) {
    struct txn *txn = NULL;
    HASH_FIND(hh, table->items, &sequence, sizeof(sequence), txn);
    return txn;
}

// RECORDS

static struct txn *txn_new(struct txn_table *table, const struct txn_record *record) {
    struct txn *txn = RT_NEW(struct txn);
    struct rt_list *before = table->order.prev;
    txn->sequence = record->sequence;
    txn->start_ms = record->start_ms;
    txn->timeout_ms = record->timeout_ms;
    if (record->has_owner) {
        txn->owner = rt_alloc(record->owner.size + 1);
        memcpy(txn->owner, record->owner.data, record->owner.size);
        txn->owner[record->owner.size] = '\0';
    }
    HASH_ADD(hh, table->items, sequence, sizeof(txn->sequence), txn);
    while (before != &table->order &&
           rt_container_of(before, struct txn, link)->sequence > txn->sequence)
        before = before->prev;
    rt_list_insert_before(before->next, &txn->link);
    return txn;
}

static void record_position_add(struct txn *txn, struct txn_place place) {
    if (txn->place_count == txn->place_capacity) {
        txn->place_capacity = txn->place_capacity ? 2 * txn->place_capacity : 4;
        txn->places = rt_realloc(txn->places, txn->place_capacity * sizeof(*txn->places));
    }
    txn->places[txn->place_count++] = place;
}

// Returns a new participant, or NULL if the transaction has it already. Sets `size` to the size of
// its key.
static struct txn_participant *participant_new(const struct txn *txn, struct rt_bytes topic,
                                               const struct rt_bytes *subscription, size_t *size) {
    *size = topic.size + 1 + (subscription ? subscription->size + 1 : 0);
    struct txn_participant *participant = rt_alloc_zero(1, sizeof(*participant) + *size);
    struct txn_participant *known = NULL;
    memcpy(participant->key, topic.data, topic.size);
    participant->topic = participant->key;
    if (subscription) {
        char *name = participant->key + topic.size + 1;
        if (subscription->size) memcpy(name, subscription->data, subscription->size);
        participant->subscription = name;
    }
    HASH_FIND(hh, txn->participants, participant->key, *size, known);
    if (!known) return participant;
    rt_free(participant);
    return NULL;
}

static void participant_add(struct txn *txn, struct rt_bytes topic,
                            const struct rt_bytes *subscription) {
    size_t size;
    struct txn_participant *participant = participant_new(txn, topic, subscription, &size);
    if (participant) HASH_ADD_KEYPTR(hh, txn->participants, participant->key, size, participant);
}

bool txn_has_participant(const struct txn *txn, struct rt_bytes topic,
                         const struct rt_bytes *subscription) {
    size_t size;
    struct txn_participant *participant = participant_new(txn, topic, subscription, &size);
    bool is_known = !participant;
    rt_free(participant);
    return is_known;
}

// Returns whether the record contradicts the transaction's status. Pulsar's brokers store a change
// before checking it, so after a simultaneous timeout and END_TXN the log has both COMMITTING and
// ABORTING. The first one counts.
static bool record_contradicts_status(const struct txn *txn, const struct txn_record *record) {
    bool commits = txn->status == TXN_COMMITTING || txn->status == TXN_COMMITTED;
    bool to_commit = record->new_status == TXN_COMMITTING || record->new_status == TXN_COMMITTED;
    return record->kind == TXN_RECORD_UPDATE && txn->status != TXN_OPEN &&
           (record->new_status == TXN_OPEN || commits != to_commit);
}

struct txn *txn_table_apply(struct txn_table *table, const struct txn_record *record,
                            struct txn_place place) {
    struct txn *txn = txn_table_find(table, record->sequence);
    uint64_t last = record->has_last_sequence ? record->last_sequence : record->sequence;
    if (last + 1 > table->next) table->next = last + 1;  // `last` is -1 before the first one
    if (!txn && record->kind == TXN_RECORD_NEW) txn = txn_new(table, record);
    if (!txn || record_contradicts_status(txn, record)) return NULL;
    record_position_add(txn, place);
    for (size_t i = 0; i < record->partition_count; i++)
        participant_add(txn, record->partitions[i], NULL);
    for (size_t i = 0; i < record->subscription_count; i++)
        participant_add(txn, record->subscriptions[i].topic,
                        &record->subscriptions[i].subscription);
    if (record->kind == TXN_RECORD_UPDATE && record->new_status <= TXN_ABORTED)
        txn->status = (enum txn_status)record->new_status;
    return txn;
}

// THE END

static void old_outcomes_evict(struct txn_table *table, uint64_t now_ms) {
    while (table->outcomes && (HASH_COUNT(table->outcomes) > OUTCOMES_MAX ||
                               table->outcomes->ended_ms + OUTCOME_MS < now_ms))
        outcome_free(table, table->outcomes);
}

void txn_table_end(struct txn_table *table, struct txn *txn, uint64_t now_ms) {
    struct txn_outcome *outcome = NULL;
    HASH_FIND(hh, table->outcomes, &txn->sequence, sizeof(txn->sequence), outcome);
    if (!outcome) {
        outcome = RT_NEW(struct txn_outcome);
        outcome->sequence = txn->sequence;
        HASH_ADD(hh, table->outcomes, sequence, sizeof(outcome->sequence), outcome);
    }
    rt_free(outcome->owner);
    outcome->owner = txn->owner;
    txn->owner = NULL;
    outcome->ended_ms = now_ms;
    outcome->status = txn->status;
    outcome->client = txn->client;
    txn_free(table, txn);
    old_outcomes_evict(table, now_ms);
}

const struct txn_outcome *txn_table_outcome(const struct txn_table *table, uint64_t sequence) {
    struct txn_outcome *outcome = NULL;
    HASH_FIND(hh, table->outcomes, &sequence, sizeof(sequence), outcome);
    return outcome;
}

int64_t txn_table_low_watermark(const struct txn_table *table) {
    if (rt_list_is_empty(&table->order)) return (int64_t)table->next - 1;
    return (int64_t)rt_container_of(table->order.next, struct txn, link)->sequence - 1;
}
