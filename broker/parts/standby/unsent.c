#include "broker/parts/standby/unsent.h"

#include <inttypes.h>

#include "broker/catalog/policies/standby.h"
#include "broker/partitions.h"
#include "broker/parts/queues/shared/message_properties.h"
#include "broker/parts/queues/shared/mover.h"
#include "broker/parts/replication/policy.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/standby/unsent_record.h"
#include "broker/parts/transactions/transactions.h"
#include "runtime/log.h"

#define TXN_PROPERTY "ORIGIN_TRANSACTION"

enum { MOVES_MAX = 2000, AGAIN_MS = 1000 };

struct unsent {
    struct broker_topic *topic;
    struct unsent_record record;  // as it is stored
    struct unsent_record wanted;  // as it is being stored
    struct rt_buf text;           // of `wanted`
    struct managed_op op;
    bool is_writing;

    struct queue_mover *mover;  // NULL: nothing is being copied
    struct queue_mover_owner owner;
    struct queue_move *moves;  // a ring of MOVES_MAX, while there is a mover
    uint64_t begun, ended;     // count moves
    uint64_t added, copied;    // the last ordinals that the mover has got, and has completed
    uint64_t copies;           // entries that TOPIC-unsent has confirmed
    // The outcome of a transaction is not known. No later entry is sent, since the target would
    // then take the earlier one for a duplicate.
    bool is_undecided;
    struct rt_timer again;
};

static const struct broker_ledger_list *spans_of(const struct unsent *self) {
    return managed_ledger_spans(self->topic->log);
}

// Returns the first ordinal behind `after` that lies in a tail, or 0.
static uint64_t next_in_tail(const struct unsent *self, const struct unsent_record *record,
                             uint64_t after) {
    const struct broker_ledger_list *spans = spans_of(self);
    if (after < broker_ledger_list_first(spans)) after = broker_ledger_list_first(spans);
    for (size_t i = 0; i < record->count; i++) {
        const struct unsent_tail *tail = &record->tails[i];
        uint64_t before = broker_ordinal_upto(
            spans, (struct proto_ml_position){tail->first.ledger, tail->first.entry - 1});
        if (before < after) before = after;
        if (before < broker_ordinal_upto(spans, tail->last)) return before + 1;
    }
    return 0;
}

uint64_t unsent_first_needed(const struct unsent *self) {
    const struct unsent_record *record = self->is_writing ? &self->wanted : &self->record;
    if (!record->count) return 0;
    return next_in_tail(self, record, broker_ordinal_upto(spans_of(self), self->record.copied));
}

uint64_t unsent_first_uncopied(const struct unsent *self) {
    return next_in_tail(self, &self->record, self->copied);
}

bool unsent_is_member(const struct unsent_record *record, const struct managed_entry *entry,
                      const struct broker_entry_facts *facts) {
    struct rt_bytes schema;
    return unsent_record_has(record, entry->position) && !facts->is_marker &&
           replication_entry_is_for(facts->parts.metadata, record->cluster, &schema);
}

enum broker_sight unsent_sees(const struct unsent *self, const struct managed_entry *entry,
                              const struct broker_entry_facts *facts) {
    if (unsent_is_member(&self->record, entry, facts)) return BROKER_SIGHT_SKIPPED;
    bool waits = self->is_writing && unsent_is_member(&self->wanted, entry, facts);
    return waits ? BROKER_SIGHT_WAITS : BROKER_SIGHT_SENT;
}

// THE PROPERTY

// After an error the property may be stored or not. The next load of the topic finds out.
static void on_written(struct managed_op *op, rt_err err) {
    struct unsent *self = rt_container_of(op, struct unsent, op);
    struct broker_topic *topic = self->topic;
    if (err) {
        broker_topic_close(topic);
        return broker_topic_drop(topic);
    }
    unsent_record_fini(&self->record);
    self->record = self->wanted;
    self->wanted = (struct unsent_record){0};
    self->is_writing = false;
    broker_replication_note_hidden(topic);
    unsent_run(self);
    if (topic->state == BROKER_TOPIC_READY) broker_topic_wake(topic);
    broker_topic_drop(topic);
}

// Leaves out the tails that were trimmed. `added` may be NULL.
static void record_write(struct unsent *self, const char *cluster, struct proto_ml_position copied,
                         const struct unsent_tail *added) {
    const struct broker_ledger_list *spans = spans_of(self);
    self->wanted = (struct unsent_record){.cluster = rt_strdup(cluster), .copied = copied};
    for (size_t i = 0; i < self->record.count; i++) {
        if (broker_ordinal_upto(spans, self->record.tails[i].last) >
            broker_ledger_list_first(spans))
            unsent_record_add(&self->wanted, self->record.tails[i]);
    }
    if (added) unsent_record_add(&self->wanted, *added);
    rt_buf_clear(&self->text);
    unsent_record_encode(&self->wanted, &self->text);
    self->is_writing = true;
    broker_topic_hold(self->topic);
    managed_ledger_set_property(self->topic->log, &self->op, RT_BYTES_LITERAL(UNSENT_PROPERTY),
                                rt_buf_bytes(&self->text), on_written);
}

// An operator may have reset the replicator's cursor to before an earlier tail. What is refused
// there stays in the topic, and holds replication up until it is skipped.
void unsent_begin(struct unsent *self, const char *cluster, uint64_t ordinal) {
    const struct unsent_record *record = &self->record;
    const struct broker_ledger_list *spans = spans_of(self);
    uint64_t last = broker_ledger_list_last(spans);
    const struct unsent_tail tail = {broker_position_of(spans, ordinal),
                                     broker_position_of(spans, last)};
    if (self->is_writing || ordinal <= broker_ledger_list_first(spans)) return;
    if (record->count &&
        broker_position_compare(tail.first, record->tails[record->count - 1].last) <= 0)
        return;
    rt_log_warn("broker",
                "messages were not sent before another cluster was promoted, and go to a topic "
                "with the suffix " BROKER_UNSENT_SUFFIX " topic=%s cluster=%s from=%" PRId64
                ":%" PRId64,
                self->topic->full, cluster, tail.first.ledger, tail.first.entry);
    record_write(self, cluster, record->copied, &tail);
}

// COPYING

static bool on_prepare(struct queue_mover_owner *owner, struct queue_move *move,
                       const struct managed_entry *entry, struct rt_arena *arena,
                       struct queue_move_edit *edit) {
    static const char *const removed[] = {
        QUEUE_TTL,      QUEUE_EXPIRES_AT,       QUEUE_JMS_EXPIRATION,
        QUEUE_ONLY_FOR, QUEUE_BATCH_EXPIRES_AT, NULL};
    struct unsent *self = rt_container_of(owner, struct unsent, owner);
    struct broker_topic *topic = self->topic;
    struct broker_entry_facts facts;
    (void)move;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) ||
        !unsent_is_member(&self->record, entry, &facts))
        return false;
    enum broker_sight sight = broker_txn_sight(topic, entry, &facts);
    self->is_undecided |= sight != BROKER_SIGHT_SENT && sight != BROKER_SIGHT_SKIPPED;
    if (sight != BROKER_SIGHT_SENT || self->is_undecided) return false;
    struct proto_pulsar_property *added = rt_arena_zero(arena, 3, sizeof(*added));
    added[0] =
        (struct proto_pulsar_property){RT_BYTES_LITERAL(QUEUE_LETTER_TOPIC), topic->name.full};
    added[1] = (struct proto_pulsar_property){
        RT_BYTES_LITERAL(QUEUE_LETTER_ORIGIN),
        rt_bytes_of(rt_arena_print(arena, "%" PRId64 ":%" PRId64 ":%" PRId32,
                                   entry->position.ledger, entry->position.entry,
                                   topic->name.partition))};
    if (facts.has_txn)
        added[2] = (struct proto_pulsar_property){
            RT_BYTES_LITERAL(TXN_PROPERTY),
            rt_bytes_of(
                rt_arena_print(arena, "%" PRIu64 "/%" PRIu64, facts.txn.most, facts.txn.least))};
    *edit = (struct queue_move_edit){.added = added,
                                     .added_count = facts.has_txn ? 3 : 2,
                                     .removed = removed,
                                     .removes_delay = true};
    // A uuid is unique only in its partition.
    edit->uuid_suffix = rt_arena_print(arena, "-%08" PRIx32, broker_key_hash(topic->name.full));
    return true;
}

static void mover_close(struct unsent *self) {
    if (self->mover) queue_mover_close(self->mover);
    rt_free(self->moves);
    self->mover = NULL;
    self->moves = NULL;
    self->added = self->copied;
    self->begun = self->ended = 0;
    self->is_undecided = false;
}

static void on_moved(struct queue_mover_owner *owner, struct queue_move *move, rt_err err,
                     const struct client_id *id) {
    struct unsent *self = rt_container_of(owner, struct unsent, owner);
    (void)id;
    if (err == RT_ECANCELED && self->is_undecided) {
        mover_close(self);
        return rt_timer_after(&self->again, AGAIN_MS * RT_NS_PER_MS);
    }
    if (err == RT_ENOTFOUND)
        rt_log_error("broker", "an unsent entry is lost topic=%s", self->topic->full);
    self->copies += !err;
    self->copied = move->ordinal;
    self->ended++;
    unsent_run(self);
}

static void mover_open(struct unsent *self) {
    const struct broker_name *name = &self->topic->name;
    struct rt_buf target = {0};
    rt_buf_append(&target, RT_BYTES(name->full.data, name->full.size - name->local.size));
    rt_buf_append(&target, broker_partitions_local(name));
    rt_buf_append(&target, RT_BYTES_LITERAL(BROKER_UNSENT_SUFFIX));
    const struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                                .purpose = QUEUE_MOVER_OF_UNSENT,
                                                .subscription =
                                                    RT_BYTES_LITERAL(UNSENT_SUBSCRIPTION),
                                                .deduplicates = true,
                                                .uses_mark = true};
    self->mover = queue_mover_new(self->topic, &options, &self->owner);
    self->moves = rt_alloc(MOVES_MAX * sizeof(*self->moves));
    rt_buf_fini(&target);
}

// The progress is stored only at the end. After a reload the target drops what it has.
void unsent_run(struct unsent *self) {
    uint64_t next = 0;
    if (self->topic->state != BROKER_TOPIC_READY || rt_timer_is_armed(&self->again)) return;
    while (self->begun - self->ended < MOVES_MAX &&
           (next = next_in_tail(self, &self->record, self->added))) {
        if (!self->mover) mover_open(self);
        struct queue_move *move = &self->moves[self->begun++ % MOVES_MAX];
        *move = (struct queue_move){.ordinal = next,
                                    .number = next,
                                    .order = broker_position_of(spans_of(self), next),
                                    .may_be_stored = true};
        queue_mover_add(self->mover, move);
        self->added = next;
    }
    if (!self->mover || self->begun > self->ended || self->is_writing) return;
    rt_log_info("broker", "unsent messages were copied topic=%s target=%s entries=%" PRIu64,
                self->topic->full, queue_mover_target(self->mover), self->copies);
    self->copies = 0;
    mover_close(self);
    record_write(self, self->record.cluster, broker_position_of(spans_of(self), self->copied),
                 NULL);
}

const char *unsent_trouble(const struct unsent *self) {
    if (rt_timer_is_armed(&self->again)) return "an unsent message is of an open transaction";
    return self->mover ? queue_mover_trouble(self->mover) : "";
}

// LIFE

static void again_fire(struct rt_timer *timer) {
    unsent_run(rt_container_of(timer, struct unsent, again));
}

rt_err unsent_open(struct broker_topic *topic, struct unsent **opened) {
    struct rt_bytes text = managed_ledger_property(topic->log, UNSENT_PROPERTY);
    struct unsent_record record = {.copied = {-1, -1}};
    if (text.size && unsent_record_decode(text, &record)) return RT_ECORRUPT;
    struct unsent *self = *opened = RT_NEW(struct unsent);
    self->topic = topic;
    self->record = record;
    self->owner = (struct queue_mover_owner){.prepare = on_prepare, .moved = on_moved};
    self->added = self->copied = broker_ordinal_upto(spans_of(self), record.copied);
    rt_timer_init(&self->again, topic->loop, again_fire, "broker.unsent");
    return RT_OK;
}

void unsent_close(struct unsent *self) {
    rt_timer_cancel(&self->again);
    mover_close(self);
}

void unsent_free(struct unsent *self) {
    unsent_record_fini(&self->record);
    unsent_record_fini(&self->wanted);
    rt_buf_fini(&self->text);
    rt_free(self);
}
