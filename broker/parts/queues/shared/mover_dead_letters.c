#include "broker/parts/queues/shared/mover_dead_letters.h"

#include <inttypes.h>

#include "broker/parts/queues/shared/figures.h"
#include "broker/parts/queues/shared/mover_targets.h"
#include "broker/parts/queues/shared/queue_settings.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/events.h"
#include "broker/topic/properties.h"
#include "runtime/log.h"

enum { MOVES_MAX = 1000, PROPERTIES_MAX = 5 };

static const char default_subscription[] = "dead-letters";

struct letter {
    struct queue_move move;
    struct rt_list link;
};

struct queue_dead_letters {
    struct broker_subscription *subscription;
    struct queue_dead_letters_owner *owner;
    struct broker_ordinal_set all;
    struct broker_ordinal_set waiting;  // the mover does not have these yet
    struct rt_list letters;             // the others
    unsigned letter_count;
    struct queue_mover *mover;
    struct queue_mover_owner events;
    struct rt_buf kept_by;  // the subscription that the mover creates
    struct rt_flush feed;
    const char *objection;  // to the topic in the settings; NULL: none
    uint64_t stored;
    uint64_t failures;  // of former movers, and names that were not permitted
};

static struct queue_dead_letters *letters_of(struct queue_mover_owner *events) {
    return rt_container_of(events, struct queue_dead_letters, events);
}

static bool is_acked(const struct queue_dead_letters *self, uint64_t ordinal) {
    return broker_acks_has(broker_subscription_acks(self->subscription), ordinal);
}

// MOVING

static void letter_free(struct queue_dead_letters *self, struct letter *letter) {
    rt_list_remove(&letter->link);
    self->letter_count--;
    rt_free(letter);
}

static void entry_end(struct queue_dead_letters *self, uint64_t ordinal,
                      const struct client_id *id) {
    struct broker_subscription *subscription = self->subscription;
    (void)broker_ordinal_set_remove(&self->all, ordinal);
    if (id) {
        self->stored++;
        BROKER_HAPPENED(subscription->topic, BROKER_EVENT_MOVED, ordinal, ordinal,
                        .subscription = subscription, .text = queue_mover_target(self->mover),
                        .position = {id->ledger, id->entry});
    }
    (void)broker_subscription_ack(subscription, ordinal, NULL, 0);
    if (self->owner->ended) self->owner->ended(self->owner, ordinal, id);
}

static void on_moved(struct queue_mover_owner *events, struct queue_move *move, rt_err err,
                     const struct client_id *id) {
    struct queue_dead_letters *self = letters_of(events);
    uint64_t ordinal = move->ordinal;
    letter_free(self, rt_container_of(move, struct letter, move));
    entry_end(self, ordinal, err ? NULL : id);
    rt_flush_later(self->subscription->topic->loop, &self->feed);
}

static struct proto_pulsar_property property(const char *name, const char *value) {
    return (struct proto_pulsar_property){rt_bytes_of(name), rt_bytes_of(value)};
}

static bool on_prepare(struct queue_mover_owner *events, struct queue_move *move,
                       const struct managed_entry *entry, struct rt_arena *arena,
                       struct queue_move_edit *edit) {
    static const char *const removed[] = {QUEUE_TTL,
                                          QUEUE_EXPIRES_AT,
                                          QUEUE_JMS_EXPIRATION,
                                          QUEUE_BATCH_EXPIRES_AT,
                                          QUEUE_LETTER_ATTEMPTS,
                                          QUEUE_ONLY_FOR,
                                          NULL};
    struct queue_dead_letters *self = letters_of(events);
    const struct broker_topic *topic = self->subscription->topic;
    if (is_acked(self, move->ordinal)) return false;
    struct queue_letter_cause cause = self->owner->cause(self->owner, move->ordinal);
    struct proto_pulsar_property *added = rt_arena_zero(arena, PROPERTIES_MAX, sizeof(*added));
    size_t count = 0;
    added[count++] = property(QUEUE_LETTER_TOPIC, topic->full);
    added[count++] = property(QUEUE_LETTER_SUBSCRIPTION, self->subscription->name);
    added[count++] =
        property(QUEUE_LETTER_ORIGIN,
                 rt_arena_print(arena, "%" PRId64 ":%" PRId64 ":%" PRId32, entry->position.ledger,
                                entry->position.entry, topic->name.partition));
    added[count++] = property(QUEUE_LETTER_REASON, cause.reason);
    if (cause.attempts)
        added[count++] =
            property(QUEUE_LETTER_ATTEMPTS, rt_arena_print(arena, "%" PRIu32, cause.attempts));
    *edit = (struct queue_move_edit){
        .added = added, .added_count = count, .removed = removed, .removes_delay = true};
    // A uuid is unique only in its partition, and a client would mix up the chunks of two letters.
    edit->uuid_suffix =
        rt_arena_print(arena, "-%08" PRIx32 "%08" PRIx32, broker_key_hash(topic->name.full),
                       broker_key_hash(rt_bytes_of(self->subscription->name)));
    return true;
}

static void feed_run(struct rt_flush *flush) {
    struct queue_dead_letters *self = rt_container_of(flush, struct queue_dead_letters, feed);
    for (unsigned i = 0; self->waiting.count && self->letter_count < MOVES_MAX; i++) {
        // Acknowledged entries go to the mover, too, once this turn has handled enough of them.
        uint64_t ordinal = broker_ordinal_set_next(&self->waiting, 1);
        (void)broker_ordinal_set_remove(&self->waiting, ordinal);
        if (i < 100 * MOVES_MAX && is_acked(self, ordinal)) {
            entry_end(self, ordinal, NULL);
            continue;
        }
        struct letter *letter = RT_NEW(struct letter);
        letter->move = (struct queue_move){.ordinal = ordinal, .number = ordinal};
        rt_list_push_back(&self->letters, &letter->link);
        self->letter_count++;
        queue_mover_add(self->mover, &letter->move);
    }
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
        objection = queue_target_objection(&topic->name, rt_bytes_skip(rt_buf_bytes(full), from),
                                           own.size != 0);
        if (!objection) return NULL;
        full->size = from;
    }
    queue_target_of_dead_letters(&topic->name, name, full);
    return objection;
}

struct rt_bytes queue_dead_letters_holder(const struct broker_topic *topic) {
    struct rt_bytes given = broker_queue_text(topic, NULL, BROKER_QUEUE_DEAD_LETTER_SUBSCRIPTION);
    return given.size ? given : rt_bytes_of(default_subscription);
}

// The entries that the mover had wait for the next one.
static void mover_end(struct queue_dead_letters *self) {
    if (!self->mover) return;
    self->failures += queue_mover_failures(self->mover);
    queue_mover_close(self->mover);
    self->mover = NULL;
    while (!rt_list_is_empty(&self->letters)) {
        struct letter *letter = rt_container_of(self->letters.next, struct letter, link);
        (void)broker_ordinal_set_add(&self->waiting, letter->move.ordinal);
        letter_free(self, letter);
    }
}

static void objection_note(struct queue_dead_letters *self, const char *objection,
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

void queue_dead_letters_configure(struct queue_dead_letters *letters) {
    if (!letters) return;
    struct broker_topic *topic = letters->subscription->topic;
    struct rt_buf target = {0};
    const char *objection = queue_dead_letters_name(
        topic, letters->subscription, rt_bytes_of(letters->subscription->name), &target);
    struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                          .purpose = QUEUE_MOVER_OF_LETTERS,
                                          .subscription = queue_dead_letters_holder(topic)};
    objection_note(letters, objection, options.target);
    if (!letters->mover ||
        !rt_bytes_equal(options.target, rt_bytes_of(queue_mover_target(letters->mover))) ||
        !rt_bytes_equal(options.subscription, rt_buf_bytes(&letters->kept_by))) {
        mover_end(letters);
        rt_buf_clear(&letters->kept_by);
        rt_buf_append(&letters->kept_by, options.subscription);
        letters->mover = queue_mover_new(topic, &options, &letters->events);
        rt_flush_later(topic->loop, &letters->feed);
    }
    rt_buf_fini(&target);
}

// LIFE

struct queue_dead_letters *queue_dead_letters_new(struct broker_subscription *subscription,
                                                  struct queue_dead_letters_owner *owner) {
    struct queue_dead_letters *self = RT_NEW(struct queue_dead_letters);
    self->subscription = subscription;
    self->owner = owner;
    self->events = (struct queue_mover_owner){.prepare = on_prepare, .moved = on_moved};
    rt_list_init(&self->letters);
    rt_flush_init(&self->feed, feed_run, "broker.dead_letters");
    queue_dead_letters_configure(self);
    return self;
}

void queue_dead_letters_close(struct queue_dead_letters *letters) {
    if (!letters) return;
    mover_end(letters);
    rt_flush_forget(letters->subscription->topic->loop, &letters->feed);
    broker_ordinal_set_clear(&letters->all);
    broker_ordinal_set_clear(&letters->waiting);
    rt_buf_fini(&letters->kept_by);
    rt_free(letters);
}

void queue_dead_letters_add(struct queue_dead_letters *letters, uint64_t ordinal) {
    if (!broker_ordinal_set_add(&letters->all, ordinal)) return;
    (void)broker_ordinal_set_add(&letters->waiting, ordinal);
    rt_flush_later(letters->subscription->topic->loop, &letters->feed);
}

// QUERIES

bool queue_dead_letters_have(const struct queue_dead_letters *letters, uint64_t ordinal) {
    return letters && broker_ordinal_set_has(&letters->all, ordinal);
}

uint64_t queue_dead_letters_count(const struct queue_dead_letters *letters) {
    return letters ? letters->all.count : 0;
}

uint64_t queue_dead_letters_first(const struct queue_dead_letters *letters) {
    if (!letters) return 0;
    uint64_t done = broker_subscription_acks(letters->subscription)->done;
    return broker_ordinal_set_next(&letters->all, done + 1);
}

const char *queue_dead_letters_topic(const struct queue_dead_letters *letters) {
    return queue_mover_target(letters->mover);
}

void queue_dead_letters_figures(const struct queue_dead_letters *letters,
                                struct broker_figures *figures) {
    broker_figure_add(figures, BROKER_FIGURE_DEAD_LETTERED, letters ? letters->stored : 0);
    broker_figure_add(figures, BROKER_FIGURE_DEAD_LETTERS_WAITING,
                      queue_dead_letters_count(letters));
    broker_figure_add(figures, BROKER_FIGURE_DEAD_LETTER_FAILURES,
                      letters ? letters->failures + queue_mover_failures(letters->mover) : 0);
}

bool queue_dead_letters_explain(const struct queue_dead_letters *letters,
                                struct broker_blocked_reason *why) {
    const char *trouble = letters ? queue_mover_trouble(letters->mover) : "";
    if (!*trouble) return false;
    *why = (struct broker_blocked_reason){
        .block = BROKER_BLOCK_MOVE_STUCK, .count = letters->all.count, .detail = trouble};
    return true;
}
