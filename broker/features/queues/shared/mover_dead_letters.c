#include "broker/features/features.h"
#include "broker/features/queues/shared/mover_dead_letters.h"

#include <inttypes.h>

#include "broker/auth/auth.h"
#include "broker/auth/origins.h"
#include "broker/features/queues/shared/mover_targets.h"
#include "broker/features/queues/shared/mover_transfer.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/storage/log/shadow_record.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/events.h"
#include "broker/topic/properties.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"

enum { PROPERTIES_MAX = 6 };

static const char default_subscription[] = "dead-letters";

// State shared by all queue_dead_letters instances of one subscription. An entry can expire after
// its last retry, and must not become two dead letters.
struct outbox {
    struct broker_note note;
    struct broker_subscription *subscription;
    struct rt_list instances;
    struct queue_transfer *transfer;
    struct queue_transfer_owner events;
    struct rt_buf kept_by;  // the subscription that the mover creates
    const char *objection;  // to the topic in the settings; NULL: none
    uint64_t stored;
    uint64_t failures;  // of former movers, and names that were not permitted
};

struct queue_dead_letters {
    struct rt_list link;
    struct outbox *outbox;
    struct queue_dead_letters_owner *owner;
    struct broker_ordinal_set all;
};

static struct queue_dead_letters *dead_letters_of_link(struct rt_list *node) {
    return rt_container_of(node, struct queue_dead_letters, link);
}

static const char *target_of(const struct outbox *self) {
    return queue_mover_target(queue_transfer_mover(self->transfer));
}

// MOVING

static void on_move_ended(struct queue_transfer_owner *events, uint64_t ordinal,
                          const struct client_id *id) {
    struct outbox *self = rt_container_of(events, struct outbox, events);
    self->stored += id != NULL;
    if (id) broker_subscription_record_consumed(self->subscription);
    rt_list_each (node, &self->instances) {
        struct queue_dead_letters *instance = dead_letters_of_link(node);
        (void)broker_ordinal_set_remove(&instance->all, ordinal);
        instance->owner->ended(instance->owner, ordinal);
    }
}

// Returns why an entry becomes a dead letter. An entry from an earlier stored plan may belong to no
// instance yet. It counts as "expired", because expiry finds its entries gradually, while retries
// know all theirs from the start.
static struct queue_letter_cause cause_of(const struct outbox *self, uint64_t ordinal) {
    struct queue_letter_cause cause = {.reason = "expired"};
    rt_list_each (node, &self->instances) {
        struct queue_dead_letters_owner *owner = dead_letters_of_link(node)->owner;
        if (owner->cause) owner->cause(owner, ordinal, &cause);
    }
    return cause;
}

static struct proto_pulsar_property property_of(const char *name, const char *value) {
    return (struct proto_pulsar_property){rt_bytes_of(name), rt_bytes_of(value)};
}

// Returns whether the topic has origins that its name does not show, whose Deny of Read may also
// apply to it.
static bool has_origins(const struct broker_topic *topic) {
    const struct broker_auth *auth = broker_topics_auth(topic->topics);
    const struct broker_origins *origins = NULL;
    return auth &&
           (managed_ledger_property(topic->log, BROKER_SHADOW_SOURCE).size ||
            managed_ledger_property(topic->log, BROKER_QUEUE_SOURCE_PROPERTY).size ||
            broker_origins_find(broker_auth_tables(auth), &topic->name, &origins) || origins);
}

void queue_dead_letter_edit(const struct broker_subscription *subscription,
                            const struct managed_entry *entry, struct queue_letter_cause cause,
                            struct rt_arena *arena, struct queue_move_edit *edit) {
    static const char *const removed[] = {QUEUE_TTL,
                                          QUEUE_EXPIRES_AT,
                                          QUEUE_JMS_EXPIRATION,
                                          QUEUE_BATCH_EXPIRES_AT,
                                          QUEUE_LETTER_ATTEMPTS,
                                          QUEUE_ONLY_FOR,
                                          NULL};
    const struct broker_topic *topic = subscription->topic;
    struct proto_pulsar_property *added = rt_arena_zero(arena, PROPERTIES_MAX, sizeof(*added));
    size_t count = 0;
    added[count++] = property_of(QUEUE_LETTER_TOPIC, topic->full);
    added[count++] = property_of(QUEUE_LETTER_SUBSCRIPTION, subscription->name);
    added[count++] = property_of(QUEUE_LETTER_ORIGIN,
                                 rt_arena_print(arena, "%" PRId64 ":%" PRId64 ":%" PRId32,
                                                entry->position.ledger, entry->position.entry,
                                                topic->name.partition));
    added[count++] = property_of(QUEUE_LETTER_REASON, cause.reason);
    if (cause.attempts)
        added[count++] =
            property_of(QUEUE_LETTER_ATTEMPTS, rt_arena_print(arena, "%" PRIu32, cause.attempts));
    if (has_origins(topic)) added[count++] = property_of(QUEUE_LETTER_INDIRECT, "true");
    *edit = (struct queue_move_edit){
        .added = added, .added_count = count, .removed = removed, .removes_delay = true};
    // Extends the uuid, which is unique only in its partition; otherwise a client could mix up the
    // chunks of two letters.
    edit->uuid_suffix =
        rt_arena_print(arena, "-%08" PRIx32 "%08" PRIx32, broker_key_hash(topic->name.full),
                       broker_key_hash(rt_bytes_of(subscription->name)));
}

static void on_move_prepare(struct queue_transfer_owner *events, const struct managed_entry *entry,
                            struct rt_arena *arena, struct queue_move_edit *edit) {
    const struct outbox *self = rt_container_of(events, struct outbox, events);
    queue_dead_letter_edit(self->subscription, entry, cause_of(self, entry->ordinal), arena, edit);
}

// THE TARGET

const char *queue_dead_letters_name(const struct broker_topic *topic,
                                    const struct broker_subscription *subscription,
                                    struct rt_bytes name, struct rt_buf *full) {
    struct rt_bytes own = {0};
    if (subscription) own = broker_subscription_property(subscription, QUEUE_DEAD_LETTER_TOPIC);
    struct rt_bytes given = broker_queue_text(topic, subscription, BROKER_QUEUE_DEAD_LETTER_TOPIC);
    const char *objection = NULL;
    size_t from = full->size;
    if (given.size) {
        queue_target_complete(&topic->name, given, full);
        objection = queue_target_refusal_reason(
            &topic->name, rt_bytes_skip(rt_buf_bytes(full), from), own.size != 0);
        if (!objection) return NULL;
        full->size = from;
    }
    queue_target_of_dead_letters(&topic->name, name, full);
    return objection;
}

struct rt_bytes queue_dead_letters_subscription_name(const struct broker_topic *topic) {
    struct rt_bytes given = broker_queue_text(topic, NULL, BROKER_QUEUE_DEAD_LETTER_SUBSCRIPTION);
    return given.size ? given : rt_bytes_of(default_subscription);
}

static void transfer_end(struct outbox *self) {
    if (!self->transfer) return;
    self->failures += queue_mover_failures(queue_transfer_mover(self->transfer));
    queue_transfer_close(self->transfer);
    self->transfer = NULL;
}

static void target_refusal_record(struct outbox *self, const char *objection,
                                  struct rt_bytes target) {
    if (objection && objection != self->objection) {
        self->failures++;
        rt_log_error("broker",
                     "queue.deadLetterTopic is not permitted, so the default is used topic=%s "
                     "subscription=%s target=%.*s why=%s",
                     self->subscription->topic->full, self->subscription->name, (int)target.size,
                     (const char *)target.data, objection);
    }
    self->objection = objection;
}

static void transfer_begin(struct outbox *self, const struct queue_transfer_options *options) {
    transfer_end(self);
    rt_buf_clear(&self->kept_by);
    rt_buf_append(&self->kept_by, options->target_subscription);
    self->transfer = queue_transfer_new(self->subscription->topic, options, &self->events);
    rt_list_each (node, &self->instances) {
        const struct broker_ordinal_set *all = &dead_letters_of_link(node)->all;
        for (uint64_t ordinal = 0; (ordinal = broker_ordinal_set_next(all, ordinal + 1));)
            queue_transfer_add(self->transfer, ordinal);
    }
}

static void outbox_configure(struct outbox *self) {
    struct broker_topic *topic = self->subscription->topic;
    struct rt_bytes name = rt_bytes_of(self->subscription->name);
    struct rt_buf target = {0};
    const char *objection = queue_dead_letters_name(topic, self->subscription, name, &target);
    const struct queue_transfer_options options = {.subscription = name,
                                                   .key = RT_BYTES_LITERAL(QUEUE_MOVER_OF_LETTERS),
                                                   .target = rt_buf_bytes(&target),
                                                   .target_subscription =
                                                       queue_dead_letters_subscription_name(topic),
                                                   .purpose = QUEUE_MOVER_OF_LETTERS};
    target_refusal_record(self, objection, options.target);
    if (!self->transfer || !rt_bytes_equal(options.target, rt_bytes_of(target_of(self))) ||
        !rt_bytes_equal(options.target_subscription, rt_buf_bytes(&self->kept_by)))
        transfer_begin(self, &options);
    rt_buf_fini(&target);
}

void queue_dead_letters_configure(struct queue_dead_letters *letters) {
    if (letters) outbox_configure(letters->outbox);
}

// LIFE

static struct outbox *outbox_get_or_create(struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_holders);
    if (note) return rt_container_of(note, struct outbox, note);
    struct outbox *self = RT_NEW(struct outbox);
    self->subscription = subscription;
    self->events =
        (struct queue_transfer_owner){.prepare = on_move_prepare, .ended = on_move_ended};
    rt_list_init(&self->instances);
    broker_note_add(&subscription->notes, &self->note, &broker_feature_holders);
    outbox_configure(self);
    return self;
}

struct queue_dead_letters *queue_dead_letters_new(struct broker_subscription *subscription,
                                                  struct queue_dead_letters_owner *owner) {
    struct queue_dead_letters *letters = RT_NEW(struct queue_dead_letters);
    letters->outbox = outbox_get_or_create(subscription);
    letters->owner = owner;
    rt_list_push_back(&letters->outbox->instances, &letters->link);
    return letters;
}

void queue_dead_letters_close(struct queue_dead_letters *letters) {
    if (!letters) return;
    struct outbox *self = letters->outbox;
    rt_list_remove(&letters->link);
    broker_ordinal_set_clear(&letters->all);
    rt_free(letters);
    transfer_end(self);
    if (!rt_list_is_empty(&self->instances)) return outbox_configure(self);
    broker_note_remove(&self->subscription->notes, &self->note);
    rt_buf_fini(&self->kept_by);
    rt_free(self);
}

void queue_dead_letters_add(struct queue_dead_letters *letters, uint64_t ordinal) {
    if (broker_ordinal_set_add(&letters->all, ordinal))
        queue_transfer_add(letters->outbox->transfer, ordinal);
}

// QUERIES

bool queue_dead_letters_have(const struct queue_dead_letters *letters, uint64_t ordinal) {
    return letters && broker_ordinal_set_has(&letters->all, ordinal);
}

bool queue_dead_letters_is_pending(const struct broker_subscription *subscription,
                                   uint64_t ordinal) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_holders);
    if (!note) return false;
    rt_list_each (node, &rt_container_of(note, struct outbox, note)->instances) {
        if (queue_dead_letters_have(dead_letters_of_link(node), ordinal)) return true;
    }
    return false;
}

uint64_t queue_dead_letters_count(const struct queue_dead_letters *letters) {
    return letters ? letters->all.count : 0;
}

uint64_t queue_dead_letters_first(const struct queue_dead_letters *letters) {
    if (!letters) return 0;
    uint64_t done = broker_subscription_acks(letters->outbox->subscription)->done;
    return broker_ordinal_set_next(&letters->all, done + 1);
}

void queue_dead_letters_stats(const struct queue_dead_letters *letters,
                              struct broker_feature_stats *stats) {
    // Only the first instance reports the shared counters.
    const struct outbox *self =
        letters && letters->outbox->instances.next == &letters->link ? letters->outbox : NULL;
    uint64_t failures =
        self ? self->failures + queue_mover_failures(queue_transfer_mover(self->transfer)) : 0;
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTERED, self ? self->stored : 0);
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTERS_WAITING, queue_dead_letters_count(letters));
    broker_stat_add(stats, BROKER_STAT_DEAD_LETTER_FAILURES, failures);
}

bool queue_dead_letters_get_blocked_reason(const struct queue_dead_letters *letters,
                                           struct broker_blocked_reason *why) {
    const char *trouble = letters ? queue_transfer_stall_reason(letters->outbox->transfer) : "";
    if (!*trouble) return false;
    *why = (struct broker_blocked_reason){
        .block = BROKER_BLOCK_MOVE_STUCK, .count = letters->all.count, .detail = trouble};
    return true;
}
