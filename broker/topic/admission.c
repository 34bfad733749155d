#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/topic/topic.h"

static const char epoch_key[] = "pulsar.topic.epoch";
// Upper limit for epochs. A producer that returns sends the epoch that it once got from a topic
// with this name. No topic ever reaches this value, so a higher one is refused.
#define EPOCH_MAX (UINT64_MAX / 4)

static struct broker_producer *producer_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_producer, link);
}

static void admission_run(struct rt_flush *flush);

static void look_again(struct broker_topic *topic) {
    rt_flush_later(topic->loop, &topic->admission.flush);
}

void broker_admission_init(struct broker_topic *topic) {
    struct broker_admission *self = &topic->admission;
    rt_list_init(&topic->producers);
    rt_list_init(&self->arriving);
    rt_list_init(&self->asking);
    rt_list_init(&self->queued);
    rt_flush_init(&self->flush, admission_run, "broker.admission");
}

void broker_admission_fini(struct broker_topic *topic) {
    rt_flush_forget(topic->loop, &topic->admission.flush);
}

// STATES OF PRODUCERS

static void move(struct broker_producer *producer, enum broker_producer_state state,
                 struct rt_list *to) {
    producer->state = state;
    rt_list_remove(&producer->link);
    rt_list_push_back(to, &producer->link);
}

// Adds it to the topic's producers. Their names are unique.
static void count_in(struct broker_topic *topic, struct broker_producer *producer) {
    struct broker_admission *self = &topic->admission;
    self->count += !producer->is_replicator;
    HASH_ADD_KEYPTR(hh, self->named, producer->name.data, producer->name.size, producer);
}

static void count_out(struct broker_topic *topic, struct broker_producer *producer) {
    struct broker_admission *self = &topic->admission;
    self->count -= !producer->is_replicator;
    HASH_DEL(self->named, producer);
}

static void enter(struct broker_topic *topic, struct broker_producer *producer) {
    const struct broker_admission *self = &topic->admission;
    move(producer, BROKER_PRODUCER_IN, &topic->producers);
    producer->began_ms = broker_stats_now_ms(topic->topics);
    producer->topic_epoch = self->epoch;
    producer->has_topic_epoch = self->has_epoch;
    producer->last_sequence = -1;
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_producer_added) feature->kind->on_producer_added(feature, producer);
    }
    producer->events->ready(producer);
}

void broker_topic_admit(struct broker_topic *topic) {
    struct broker_admission *self = &topic->admission;
    rt_list_each (node, &self->asking) producer_of(node)->state = BROKER_PRODUCER_ARRIVING;
    rt_list_splice(&self->arriving, &self->asking);
    look_again(topic);
}

void broker_producer_fini(struct broker_producer *producer) {
    broker_party_fini(&producer->party);
    rt_free(producer->in);
}

void broker_topic_produced(struct broker_producer *producer) {
    struct broker_topic *topic = producer->topic;
    if (!topic) return;
    struct broker_admission *self = &topic->admission;
    bool was_in = producer->state >= BROKER_PRODUCER_CLAIMING;
    if (was_in) count_out(topic, producer);
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_producer_removed)
            feature->kind->on_producer_removed(feature, producer);
    }
    if (self->alone == producer) self->alone = NULL;
    rt_list_remove(&producer->link);
    producer->state = BROKER_PRODUCER_OUT;
    producer->topic = NULL;
    if (was_in) broker_topic_admit(topic);
}

static void refuse(struct broker_producer *producer, enum broker_reason reason, const char *why) {
    const struct broker_refusal refusal = {reason, why};
    broker_topic_produced(producer);
    producer->events->refused(producer, &refusal);
}

// THE TOPIC EPOCH

struct epoch_write {
    struct managed_op op;
    struct broker_topic *topic;
    uint64_t epoch;
    char value[24];
};

static void on_epoch(struct managed_op *op, rt_err err) {
    struct epoch_write *write = rt_container_of(op, struct epoch_write, op);
    struct broker_topic *topic = write->topic;
    uint64_t epoch = write->epoch;
    rt_free(write);
    struct broker_admission *self = &topic->admission;
    struct broker_producer *alone = self->alone;
    self->is_writing = false;
    if (!err) self->epoch = epoch;
    self->has_epoch |= !err;
    if (alone && alone->state == BROKER_PRODUCER_CLAIMING) {
        if (err)
            refuse(alone, BROKER_REASON_NOT_READY, "The topic's epoch was not stored");
        else
            enter(topic, alone);
    }
    broker_topic_drop(topic);
}

static void epoch_write(struct broker_topic *topic, uint64_t epoch) {
    struct broker_admission *self = &topic->admission;
    struct epoch_write *write = RT_NEW(struct epoch_write);
    write->topic = topic;
    snprintf(write->value, sizeof(write->value), "%llu", (unsigned long long)epoch);
    write->epoch = epoch;
    self->is_writing = true;
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &write->op, rt_bytes_of(epoch_key),
                                rt_bytes_of(write->value), on_epoch);
}

// Returns false if the property is not a valid number. Then the topic has no epoch.
static bool epoch_read(struct rt_bytes text, uint64_t *epoch) {
    *epoch = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || *epoch > EPOCH_MAX / 10) return false;
        *epoch = 10 * *epoch + (uint64_t)(text.data[i] - '0');
    }
    return text.size > 0;
}

void broker_admission_load(struct broker_topic *topic) {
    struct broker_admission *self = &topic->admission;
    self->has_epoch = epoch_read(managed_ledger_property(topic->log, epoch_key), &self->epoch);
}

static bool is_fenced(const struct broker_admission *self, const struct broker_producer *producer) {
    return producer->has_topic_epoch && self->has_epoch && producer->topic_epoch < self->epoch;
}

// Gives the producer exclusive access once the epoch is stored. No other producer conflicts with
// it.
static void claim(struct broker_topic *topic, struct broker_producer *producer) {
    struct broker_admission *self = &topic->admission;
    if (is_fenced(self, producer))
        return refuse(producer, BROKER_REASON_PRODUCER_FENCED, "Topic epoch has already moved");
    bool has_own = producer->has_topic_epoch;
    uint64_t next = has_own ? producer->topic_epoch : self->has_epoch ? self->epoch + 1 : 0;
    move(producer, BROKER_PRODUCER_CLAIMING, &topic->producers);
    self->alone = producer;
    count_in(topic, producer);
    // The epoch that is being written was meant for a producer that has left. This one gets it.
    if (self->is_writing) return;
    if (self->has_epoch && next == self->epoch) return enter(topic, producer);
    epoch_write(topic, next);
}

// CONFLICTING PRODUCERS

static bool is_in_the_way(const struct broker_topic *topic, const struct broker_producer *other,
                          const struct broker_producer *newcomer) {
    if (other->is_replicator != newcomer->is_replicator) return false;
    if (newcomer->access != BROKER_ACCESS_SHARED) return true;
    return other == topic->admission.alone || rt_bytes_equal(other->name, newcomer->name);
}

// For a producer with shared access: returns the producer that has exclusive access or the same
// name, or NULL.
static struct broker_producer *rival_of(const struct broker_topic *topic,
                                        const struct broker_producer *newcomer) {
    const struct broker_admission *self = &topic->admission;
    struct broker_producer *rival = newcomer->is_replicator ? NULL : self->alone;
    if (!rival) HASH_FIND(hh, self->named, newcomer->name.data, newcomer->name.size, rival);
    return rival;
}

// Returns a producer that conflicts with the new one, or NULL. The first time, it also asks the
// clients of all conflicting producers whether they are alive.
static const struct broker_producer *obstacle_of(struct broker_topic *topic,
                                                 const struct broker_producer *newcomer) {
    const struct broker_producer *first = NULL;
    if (newcomer->access == BROKER_ACCESS_SHARED) {
        struct broker_producer *rival = rival_of(topic, newcomer);
        if (rival && !newcomer->has_lost) rival->events->asked(rival);
        return rival;
    }
    rt_list_each (node, &topic->producers) {
        struct broker_producer *other = producer_of(node);
        if (other->is_replicator) continue;
        if (!first) first = other;
        if (!newcomer->has_lost) other->events->asked(other);
    }
    return first;
}

void broker_producer_lives(struct broker_producer *producer) {
    struct broker_topic *topic = producer->topic;
    if (!topic || producer->state < BROKER_PRODUCER_CLAIMING) return;
    rt_list_each_safe (node, &topic->admission.asking) {
        struct broker_producer *newcomer = producer_of(node);
        if (!is_in_the_way(topic, producer, newcomer)) continue;
        newcomer->has_lost = true;
        move(newcomer, BROKER_PRODUCER_ARRIVING, &topic->admission.arriving);
        look_again(topic);
    }
}

static void put_out(struct broker_topic *topic) {
    struct broker_admission *self = &topic->admission;
    while (!rt_list_is_empty(&self->queued))
        refuse(producer_of(self->queued.next), BROKER_REASON_PRODUCER_FENCED, "Fenced out");
    rt_list_each_safe (node, &topic->producers) {
        struct broker_producer *producer = producer_of(node);
        if (producer->is_replicator) continue;
        if (producer->state == BROKER_PRODUCER_CLAIMING) {
            refuse(producer, BROKER_REASON_PRODUCER_FENCED, "Fenced out");
            continue;
        }
        broker_topic_produced(producer);
        producer->events->closed(producer);
    }
}

// CHECKING A NEW PRODUCER

static const struct broker_refusal terminated = {BROKER_REASON_TERMINATED,
                                                 "Topic was already terminated"};

static bool is_full(const struct broker_topic *topic, const struct broker_producer *producer) {
    uint32_t max = topic->settings.producers_max;
    return max && topic->admission.count >= max && !producer->is_replicator &&
           !broker_label_is_own(producer->name) && !broker_topic_is_internal(&topic->name);
}

static struct broker_refusal refusal_of(const struct broker_topic *topic,
                                        const struct broker_producer *producer) {
    if (topic->state != BROKER_TOPIC_READY)
        return (struct broker_refusal){BROKER_REASON_NOT_READY, "The topic is being closed"};
    if (topic->log && managed_ledger_is_terminated(topic->log)) return terminated;
    // Each entry of a replicator is checked, since some may be encrypted.
    if (topic->settings.requires_encryption && !producer->is_encrypted && !producer->is_replicator)
        return (struct broker_refusal){BROKER_REASON_NOT_ENCRYPTED,
                                       "Encryption is required in this topic"};
    const struct broker_feature_kind *const *kind = topic->topics->features;
    for (struct broker_refusal refusal; *kind; kind++) {
        if ((*kind)->reject_producer && (*kind)->reject_producer(topic, producer, &refusal))
            return refusal;
    }
    if (producer->has_topic_epoch && producer->topic_epoch > EPOCH_MAX)
        return (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, "No topic ever had this epoch"};
    if (producer->access != BROKER_ACCESS_SHARED && is_fenced(&topic->admission, producer))
        return (struct broker_refusal){BROKER_REASON_PRODUCER_FENCED,
                                       "Topic epoch has already moved"};
    return (struct broker_refusal){0};
}

static void obstructed(struct broker_topic *topic, struct broker_producer *producer,
                       const struct broker_producer *obstacle) {
    struct broker_admission *self = &topic->admission;
    if (producer->access == BROKER_ACCESS_WAIT_FOR_EXCLUSIVE) {
        move(producer, BROKER_PRODUCER_QUEUED, &self->queued);
        return producer->events->queued(producer);
    }
    if (!producer->has_lost) return move(producer, BROKER_PRODUCER_ASKING, &self->asking);
    if (producer->access != BROKER_ACCESS_SHARED)
        return refuse(producer, BROKER_REASON_PRODUCER_FENCED,
                      obstacle == self->alone ? "Topic has an existing exclusive producer"
                                              : "Topic has existing shared producers");
    refuse(producer, BROKER_REASON_PRODUCER_BUSY,
           obstacle == self->alone ? "Topic has an existing exclusive producer"
                                   : "Producer with that name is already connected to the topic");
}

// Whether producers in the queue must be admitted before this one. The last exclusive producer is
// admitted before them if it returns with the current epoch.
static bool jumps_the_queue(const struct broker_admission *self,
                            const struct broker_producer *producer) {
    bool is_alone = producer->access != BROKER_ACCESS_SHARED;
    bool goes_on = is_alone && producer->has_topic_epoch && self->has_epoch &&
                   producer->topic_epoch == self->epoch;
    return !rt_list_is_empty(&self->queued) && !goes_on && !producer->is_replicator;
}

// Whether all features of the topic are ready for this producer. If not,
// broker_topic_admit follows.
static bool is_admitted(const struct broker_topic *topic, const struct broker_producer *producer) {
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->is_producer_ready &&
            !feature->kind->is_producer_ready(feature, producer))
            return false;
    }
    return true;
}

static void look_at(struct broker_topic *topic, struct broker_producer *producer) {
    struct broker_admission *self = &topic->admission;
    const struct broker_refusal refusal = refusal_of(topic, producer);
    if (refusal.why) return refuse(producer, refusal.reason, refusal.why);
    if (!is_admitted(topic, producer)) return move(producer, BROKER_PRODUCER_ASKING, &self->asking);
    if (producer->access == BROKER_ACCESS_EXCLUSIVE_WITH_FENCING) {
        put_out(topic);
        return claim(topic, producer);
    }
    const struct broker_producer *obstacle = obstacle_of(topic, producer);
    if (obstacle) return obstructed(topic, producer, obstacle);
    if (jumps_the_queue(self, producer)) {
        producer->has_lost = true;
        return obstructed(topic, producer, NULL);
    }
    if (producer->access != BROKER_ACCESS_SHARED) return claim(topic, producer);
    if (is_full(topic, producer))
        return refuse(producer, BROKER_REASON_PRODUCER_BUSY, "Topic reached max producers limit");
    count_in(topic, producer);
    enter(topic, producer);
}

static bool has_only_replicators(const struct broker_topic *topic) {
    rt_list_each (node, &topic->producers) {
        if (!producer_of(node)->is_replicator) return false;
    }
    return true;
}

static void admission_run(struct rt_flush *flush) {
    struct broker_topic *topic = rt_container_of(flush, struct broker_topic, admission.flush);
    struct broker_admission *self = &topic->admission;
    while (!rt_list_is_empty(&self->arriving)) look_at(topic, producer_of(self->arriving.next));
    if (rt_list_is_empty(&self->queued) || !has_only_replicators(topic)) return;
    struct broker_producer *first = producer_of(self->queued.next);
    if (is_admitted(topic, first)) claim(topic, first);
}

void broker_topic_produce(struct broker_topic *topic, struct broker_producer *producer) {
    assert(!producer->topic);
    producer->topic = topic;
    producer->has_lost = producer->is_stopped = false;
    memset(producer->notes, 0, sizeof(producer->notes));
    producer->state = BROKER_PRODUCER_ARRIVING;
    rt_list_init(&producer->publishes);
    rt_list_push_back(&topic->admission.arriving, &producer->link);
    for (const struct broker_feature_kind *const *kind = topic->topics->features; *kind; kind++) {
        if ((*kind)->before_producer_add) (*kind)->before_producer_add(topic, producer);
    }
    look_again(topic);
}

static void put_all_out(struct broker_topic *topic, const struct broker_refusal *refusal) {
    struct broker_admission *self = &topic->admission;
    struct rt_list *const lists[] = {&self->arriving, &self->asking, &self->queued,
                                     &topic->producers};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        while (!rt_list_is_empty(lists[i])) {
            struct broker_producer *producer = producer_of(lists[i]->next);
            if (producer->state != BROKER_PRODUCER_IN) {
                refuse(producer, refusal->reason, refusal->why);
                continue;
            }
            broker_topic_produced(producer);
            producer->events->closed(producer);
        }
    }
}

void broker_admission_close(struct broker_topic *topic) {
    static const struct broker_refusal closing = {BROKER_REASON_NOT_READY,
                                                  "The topic is being closed"};
    put_all_out(topic, &closing);
}

void broker_topic_terminated(struct broker_topic *topic) {
    put_all_out(topic, &terminated);
    broker_topic_wake(topic);
}
