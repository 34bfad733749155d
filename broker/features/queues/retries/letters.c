#include "broker/features/queues/retries/letters.h"

#include "broker/features/features.h"
#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/mover_transfer.h"
#include "broker/features/queues/shared/sent_back_name.h"
#include "broker/features/replication/replication.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/events.h"

enum { READ_COUNT = 100, MOVES_MAX = 1000 };
// Polled because a target that takes no message causes no event.
enum { PROGRESS_POLL_MS = 200 };
// A call takes no further letters after CALL_S, and fails after TIMEOUT_S without a receipt.
enum { CALL_S = 20, TIMEOUT_S = 15 };

// The letters that go to one topic or partition.
struct target {
    struct target *next;
    struct walk *walk;
    struct queue_transfer *transfer;
    struct queue_transfer_owner owner;
};

struct walk {
    struct broker_letters_call *call;
    uint64_t next, last;  // ordinals that are left to read
    struct managed_scan scan;
    struct broker_entry_messages messages;
    struct rt_buf chunked;  // with a position: the id of that large message; empty: it is none
    struct target *targets;
    struct broker_ordinal_set later_chunks;  // that are being moved, and count as no letter
    uint64_t began_ns, progress_ns;
    bool is_reading, has_stopped;
    rt_err err;
    struct rt_timer tick;
    struct rt_flush run;
};

static struct broker_subscription *holding_subscription_of(const struct walk *self) {
    struct broker_subscription *holder =
        broker_topic_subscription(self->call->topic, self->call->holder);
    return holder && holder->cursor ? holder : NULL;
}

static bool is_unacked_by_holder(const struct walk *self, uint64_t ordinal) {
    const struct broker_subscription *holder = holding_subscription_of(self);
    return holder && !broker_acks_has(broker_subscription_acks(holder), ordinal);
}

static void walk_fail(struct walk *self, rt_err err, const char *why) {
    if (!self->err) self->err = rt_why_set(&self->call->why, err, "%s", why);
}

static bool is_later_chunk(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    while (facts->is_chunk && proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_CHUNK_ID && item.wire == PROTO_PB_VARINT)
            return item.value != 0;
    }
    return false;
}

// SENDING BACK

static const char *target_name(const struct target *target) {
    return queue_mover_target(queue_transfer_mover(target->transfer));
}

static uint64_t move_count(const struct walk *self) {
    uint64_t count = 0;
    for (const struct target *target = self->targets; target; target = target->next)
        count += queue_transfer_count(target->transfer);
    return count;
}

static void on_move_prepare(struct queue_transfer_owner *owner, const struct managed_entry *entry,
                            struct rt_arena *arena, struct queue_move_edit *edit) {
    static const char *const removed[] = {QUEUE_LETTER_TOPIC,    QUEUE_LETTER_SUBSCRIPTION,
                                          QUEUE_LETTER_REASON,   QUEUE_LETTER_ATTEMPTS,
                                          QUEUE_LETTER_INDIRECT, NULL};
    const struct target *target = rt_container_of(owner, struct target, owner);
    struct proto_pulsar_property *only_for = rt_arena_zero(arena, 1, sizeof(*only_for));
    struct broker_entry_facts facts;
    struct rt_buf producer = {0};
    if (!broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) {
        queue_sent_back_name_print(facts.producer, target_name(target), &producer);
        if (is_later_chunk(&facts))
            (void)broker_ordinal_set_add(&target->walk->later_chunks, entry->ordinal);
    }
    only_for->key = RT_BYTES_LITERAL(QUEUE_ONLY_FOR);
    only_for->value = target->walk->call->subscription;
    *edit = (struct queue_move_edit){.added = only_for,
                                     .added_count = 1,
                                     .removed = removed,
                                     .removes_delay = true,
                                     .keeps_headers = true,
                                     .producer = rt_arena_copy(arena, rt_buf_bytes(&producer))};
    rt_buf_fini(&producer);
}

static void on_move_ended(struct queue_transfer_owner *owner, uint64_t ordinal,
                          const struct client_id *id) {
    struct walk *self = rt_container_of(owner, struct target, owner)->walk;
    struct rt_loop *loop = self->call->topic->loop;
    bool is_letter = !broker_ordinal_set_remove(&self->later_chunks, ordinal);
    self->call->count += id && is_letter;
    struct broker_subscription *holder = holding_subscription_of(self);
    if (id && holder) broker_subscription_record_consumed(holder);  // also in other clusters
    self->progress_ns = rt_loop_now(loop);
    rt_flush_later(loop, &self->run);
}

static struct target *target_get_or_create(struct walk *self, struct rt_bytes name) {
    const struct broker_letters_call *call = self->call;
    struct target *target = self->targets;
    struct rt_buf key = {0};
    while (target && !rt_bytes_equal(name, rt_bytes_of(target_name(target)))) target = target->next;
    if (target) return target;
    broker_name_encode(call->subscription, &key);
    rt_buf_print(&key, " %.*s", (int)name.size, (const char *)name.data);
    const struct queue_transfer_options options = {.subscription = call->holder,
                                                   .key = rt_buf_bytes(&key),
                                                   .target = name,
                                                   .target_subscription = call->subscription,
                                                   .purpose = "send-back"};
    target = RT_NEW(struct target);
    *target = (struct target){.next = self->targets,
                              .walk = self,
                              .owner = {.prepare = on_move_prepare, .ended = on_move_ended}};
    target->transfer = queue_transfer_new(call->topic, &options, &target->owner);
    rt_buf_fini(&key);
    return self->targets = target;
}

// Appends the topic or partition that takes a letter from `origin`. A partition that does not exist
// any more would be created as a topic of its own, which no consumer reads.
static void target_name_print(const struct broker_letters_call *call, struct rt_bytes origin,
                              struct rt_buf *full) {
    struct broker_name name;
    bool has_partition = !broker_name_parse(origin, &name) && name.partition >= 0;
    rt_buf_append(full, call->origin);
    if (call->partitions)
        rt_buf_print(full, "-partition-%u",
                     has_partition ? (uint32_t)name.partition % call->partitions : 0);
}

static void move_add(struct walk *self, uint64_t ordinal, struct rt_bytes origin) {
    struct rt_buf name = {0};
    target_name_print(self->call, origin, &name);
    queue_transfer_add(target_get_or_create(self, rt_buf_bytes(&name))->transfer, ordinal);
    rt_buf_fini(&name);
}

// CHOOSING LETTERS

static bool is_topic_or_partition(struct rt_bytes full, struct rt_bytes whole) {
    struct broker_name name;
    if (rt_bytes_equal(full, whole)) return true;
    if (broker_name_parse(full, &name) || name.partition < 0) return false;
    size_t size = full.size - name.local.size + broker_name_base_local(&name).size;
    return rt_bytes_equal(RT_BYTES(full.data, size), whole);
}

// Sets the origin only if all messages of the entry name one subscription of one partition.
static void origin_find(struct broker_letter *letter) {
    struct rt_bytes origin = {0}, subscription = {0};
    for (uint32_t i = 0; i < letter->messages->count; i++) {
        struct broker_properties properties = letter->messages->items[i].properties;
        struct rt_bytes topic = {0}, name = {0};
        if (!broker_property_find(properties, RT_BYTES_LITERAL(QUEUE_LETTER_TOPIC), &topic) ||
            !broker_property_find(properties, RT_BYTES_LITERAL(QUEUE_LETTER_SUBSCRIPTION), &name) ||
            (i && !(rt_bytes_equal(topic, origin) && rt_bytes_equal(name, subscription))))
            return;
        origin = topic;
        subscription = name;
    }
    letter->origin = origin;
    letter->subscription = subscription;
}

static bool is_of_origin(const struct broker_letters_call *call,
                         const struct broker_letter *letter) {
    if (call->found && !call->subscription.size) return true;
    return rt_bytes_equal(letter->subscription, call->subscription) &&
           is_topic_or_partition(letter->origin, call->origin);
}

// Returns whether the call wants this entry. A call for one position continues only for the other
// chunks of a chunked message.
static bool is_entry_requested(struct walk *self, const struct managed_entry *entry) {
    const struct broker_entry_messages *messages = &self->messages;
    if (!self->call->has_position) return true;
    if (!self->chunked.size && messages->is_chunk) rt_buf_append(&self->chunked, messages->chunked);
    if (self->chunked.size && !rt_bytes_equal(messages->chunked, rt_buf_bytes(&self->chunked)))
        return false;
    if (!self->chunked.size || messages->is_last_chunk) self->last = entry->ordinal;
    return true;
}

// Returns whether the entry is a marker or an aborted message. Readers do not get these, so they
// are no letters.
static bool is_marker_or_aborted(struct walk *self, const struct managed_entry *entry,
                                 const struct broker_entry_facts *facts) {
    return facts->is_marker || (facts->has_txn && broker_feature_transactions.filter_entry(
                                                      holding_subscription_of(self), entry,
                                                      facts) != BROKER_DISPATCH_SEND);
}

static void entry_list_or_move(struct walk *self, const struct managed_entry *entry) {
    struct broker_letters_call *call = self->call;
    struct rt_bytes bytes = rt_slice_bytes(entry->payload);
    struct broker_entry_facts facts;
    bool is_readable =
        !broker_entry_facts(bytes, &facts) && !broker_entry_messages_read(&self->messages, bytes);
    bool is_first = call->has_position && !self->chunked.size;
    if (is_first && (!is_readable || is_later_chunk(&facts))) self->last = 0;
    if (!is_readable || !self->last || !is_entry_requested(self, entry)) return;
    if (!is_unacked_by_holder(self, entry->ordinal) || is_marker_or_aborted(self, entry, &facts))
        return;
    if ((call->before_ms && facts.publish_ms >= call->before_ms) || !self->messages.count) return;
    struct broker_letter letter = {.position = entry->position,
                                   .facts = &facts,
                                   .messages = &self->messages,
                                   .properties = self->messages.items[0].properties};
    origin_find(&letter);
    if (!is_of_origin(call, &letter)) return;
    if (!call->found) return move_add(self, entry->ordinal, letter.origin);
    if (!is_later_chunk(&facts)) self->has_stopped = !call->found(call, &letter);
}

// THE WALK

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct walk *self = rt_container_of(scan, struct walk, scan);
    if (self->err || self->has_stopped || entry->ordinal > self->last)
        return managed_scan_stop(scan);
    if (!move_count(self)) self->progress_ns = rt_loop_now(self->call->topic->loop);
    entry_list_or_move(self, entry);
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct walk *self = rt_container_of(scan, struct walk, scan);
    self->is_reading = false;
    self->next = scan->next;
    if (err) walk_fail(self, RT_EIO, "The dead letters cannot be read");
    rt_flush_later(self->call->topic->loop, &self->run);
}

static const struct managed_scan_calls scan_calls = {.on_entry = on_entry, .on_done = on_scanned};

static void walk_end(struct walk *self) {
    struct broker_letters_call *call = self->call;
    rt_err err = self->err;
    for (struct target *target = self->targets, *next; target; target = next) {
        next = target->next;
        queue_transfer_close(target->transfer);
        rt_free(target);
    }
    broker_ordinal_set_clear(&self->later_chunks);
    call->is_complete = !err && !self->has_stopped;
    rt_timer_cancel(&self->tick);
    rt_flush_forget(call->topic->loop, &self->run);
    broker_entry_messages_fini(&self->messages);
    rt_buf_fini(&self->chunked);
    rt_free(self);
    call->done(call, err);
}

// Returns whether the call has used up its time. A call that sends letters back ends only after at
// least one, so that repeating it makes progress.
static bool is_past_deadline(const struct walk *self) {
    const struct broker_letters_call *call = self->call;
    return rt_loop_now(call->topic->loop) - self->began_ns > CALL_S * RT_NS_PER_S &&
           (call->found || call->count) && !call->has_position;
}

static void walk_continue(struct rt_flush *flush) {
    struct walk *self = rt_container_of(flush, struct walk, run);
    struct broker_topic *topic = self->call->topic;
    const struct broker_subscription *holder = holding_subscription_of(self);
    if (topic->state != BROKER_TOPIC_READY)
        walk_fail(self, RT_EAGAIN,
                  "The dead-letter topic was closed during the request: try again");
    if (!holder) walk_fail(self, RT_ENOTFOUND, "The dead-letter topic has no such subscription");
    if (self->is_reading) return;
    if (self->err || !holder) return walk_end(self);
    if (!self->call->has_position)
        self->next = broker_acks_next_open(broker_subscription_acks(holder), self->next);
    if (self->next <= self->last && is_past_deadline(self)) self->has_stopped = true;
    if (self->next > self->last || self->has_stopped) {
        if (!move_count(self)) walk_end(self);
    } else if (move_count(self) + READ_COUNT <= MOVES_MAX) {
        self->is_reading = true;
        managed_scan_once(&self->scan, topic->log, self->next, READ_COUNT, &scan_calls);
    }
}

static void tick_fire(struct rt_timer *timer) {
    struct walk *self = rt_container_of(timer, struct walk, tick);
    struct rt_loop *loop = self->call->topic->loop;
    if (move_count(self) && rt_loop_now(loop) - self->progress_ns > TIMEOUT_S * RT_NS_PER_S) {
        const struct target *target = self->targets;
        while (target->next && !*queue_transfer_stall_reason(target->transfer))
            target = target->next;
        if (!self->err)
            self->err =
                rt_why_set(&self->call->why, RT_EUNREACHABLE, "%s takes no message: %s",
                           target_name(target), queue_transfer_stall_reason(target->transfer));
    }
    rt_timer_after(timer, PROGRESS_POLL_MS * RT_NS_PER_MS);
    rt_flush_later(loop, &self->run);
}

void broker_letters_start(struct broker_letters_call *call) {
    struct broker_topic *topic = call->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    struct walk *self = RT_NEW(struct walk);
    call->count = 0;
    self->call = call;
    self->next = call->has_position ? broker_ordinal_of(spans, call->position)
                                    : broker_ledger_list_first(spans) + 1;
    self->last = self->next ? broker_topic_last_readable(topic) : 0;
    if (!self->next) self->next = 1;
    self->began_ns = rt_loop_now(topic->loop);
    rt_flush_init(&self->run, walk_continue, "broker.letters");
    rt_timer_init(&self->tick, topic->loop, tick_fire, "broker.letters");
    tick_fire(&self->tick);
}
