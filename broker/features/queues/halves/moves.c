// Moves committed messages to the target, and dead letters to their topic. Each kind has its own
// mover, so that a failing dead-letter topic delays no commit.
#include "broker/features/queues/halves/staging.h"
#include "broker/features/queues/shared/mover_dead_letters.h"
#include "broker/names/staging_topics.h"
#include "broker/topic/events.h"

enum { MOVES_MAX = 2000 };  // that a mover has; the others wait in the table

struct half_move {
    struct queue_move move;
    struct rt_list link;
    struct half_item *item;  // NULL: a dead letter
    struct rt_buf id;        // only if a record `moved` is to follow
};

static struct half_route *route_of(struct queue_mover_owner *owner) {
    return rt_container_of(owner, struct half_route, owner);
}

static struct half_move *move_of(struct queue_move *move) {
    return rt_container_of(move, struct half_move, move);
}

static void move_add(struct half_route *route, struct half_item *item, uint64_t ordinal,
                     uint64_t order) {
    const struct broker_ledger_list *spans =
        managed_ledger_spans(route->staging->feature.topic->log);
    struct half_move *move = RT_NEW(struct half_move);
    move->item = item;
    move->move.ordinal = ordinal;
    move->move.order = broker_position_of(spans, order);
    move->move.may_be_stored = order <= route->staging->replayed;
    // The number selects the partition. It must survive a reload, and should not correlate with the
    // entries' order in the log.
    move->move.number = item ? item->key.words[1] : ordinal;
    rt_list_push_back(&route->moves, &move->link);
    route->count++;
    queue_mover_add(route->mover, &move->move);
}

static void move_free(struct half_route *route, struct half_move *move) {
    rt_list_remove(&move->link);
    route->count--;
    rt_buf_fini(&move->id);
    rt_free(move);
}

static void move_report(const struct half_route *route, const struct queue_move *move, rt_err err,
                        const struct client_id *id) {
    struct broker_topic *topic = route->staging->feature.topic;
    if (!err) {
        BROKER_HAPPENED(topic, BROKER_EVENT_MOVED, move->ordinal, move->ordinal,
                        .text = queue_mover_target(route->mover),
                        .position = {id->ledger, id->entry});
        return;
    }
    rt_log_error("broker", "an entry is lost before its move topic=%s target=%s err=%s",
                 topic->full, queue_mover_target(route->mover), rt_err_name(err));
}

// THE ROUTING of commits is stored together with the cursor's position. So a new owner finds the
// routing that was used for all moves that it repeats.

#define ROUTING_PARTITIONS RT_BYTES_LITERAL("geminga.targetPartitions")
#define ROUTING_MURMUR RT_BYTES_LITERAL("geminga.targetMurmur3")

static struct queue_routing routing_read(const struct broker_halves *self) {
    struct queue_routing routing = {.hashing = self->settings.hashing};
    size_t count = 0;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(self->cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, ROUTING_PARTITIONS))
            routing.partitions = (uint32_t)numbers[i].value;
        if (rt_bytes_equal(numbers[i].name, ROUTING_MURMUR))
            routing.hashing = numbers[i].value ? CLIENT_HASH_MURMUR3 : CLIENT_HASH_JAVA;
    }
    return routing;
}

// Called when the cursor has stored the routing. The flush fails only if the topic is lost or
// closing.
static void on_routing_stored(struct managed_op *op, rt_err err) {
    struct broker_halves *self = rt_container_of(op, struct broker_halves, routing_flush);
    if (!err && self->is_serving) queue_mover_route(self->commits.mover, self->next_routing);
    broker_topic_drop(self->feature.topic);
}

static bool has_unsettled_move(const struct broker_halves *self) {
    rt_list_each (node, &self->appends) {
        if (rt_container_of(node, struct half_append, link)->record.kind == HALF_RECORD_MOVED)
            return true;
    }
    return false;
}

void staging_routing_set(struct broker_halves *self, struct queue_routing routing) {
    const struct proto_ml_number numbers[] = {
        {ROUTING_PARTITIONS, routing.partitions},
        {ROUTING_MURMUR, routing.hashing == CLIENT_HASH_MURMUR3}};
    managed_cursor_set_position_properties(self->cursor, numbers, 2);
}

static void routing_store(struct broker_halves *self) {
    self->is_routing_due = false;
    staging_routing_set(self, self->next_routing);
    broker_topic_hold(self->feature.topic);
    managed_cursor_flush(self->cursor, &self->routing_flush, on_routing_stored);
}

static void commits_reroute(struct queue_mover_owner *owner, struct queue_routing routing) {
    struct broker_halves *self = route_of(owner)->staging;
    self->next_routing = routing;
    self->is_routing_due = true;
    staging_changed(self);
}

// COMMITTED MESSAGES

static bool commit_move_prepare(struct queue_mover_owner *owner, struct queue_move *core,
                                const struct managed_entry *entry, struct rt_arena *arena,
                                struct queue_move_edit *edit) {
    static const char *const removed[] = {HALF_PROPERTY_RECORD, HALF_PROPERTY_CHECK,
                                          HALF_PROPERTY_CHECK_AFTER, HALF_PROPERTY_PARTITION, NULL};
    struct half_move *move = move_of(core);
    struct broker_entry_facts facts;
    struct half_message message = {0};
    uint64_t partition = 0;
    (void)owner;
    (void)arena;
    edit->removed = removed;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return true;
    core->ignores_key = half_partition_read(&facts, &partition);
    if (core->ignores_key) core->number = partition;
    if (move->id.size || !move->item->has_early_commit) return true;
    half_message_read(&facts, &message);
    if (!message.fault) rt_buf_append(&move->id, message.id);
    return true;
}

// Replaces an early commit by a MOVED record. After a reload the commit would otherwise seem to
// wait for its message, and a resent message would be delivered again.
static bool early_commit_replace(struct broker_halves *self, const struct half_move *move) {
    const struct half_append wanted = {.record = {.kind = HALF_RECORD_MOVED,
                                                  .key = move->item->key,
                                                  .at_ms = staging_now_ms(self)}};
    struct rt_buf entry = {0};
    if (!move->id.size) return false;
    half_record_write(rt_buf_bytes(&move->id), &wanted.record, &entry);
    rt_err err = staging_append(self, &wanted, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    return !err;
}

static void on_commit_moved(struct queue_mover_owner *owner, struct queue_move *core, rt_err err,
                            const struct client_id *id) {
    struct half_route *route = route_of(owner);
    struct broker_halves *self = route->staging;
    struct half_move *move = move_of(core);
    move_report(route, core, err, id);
    self->counts.delivered += !err;
    if (self->is_serving && !early_commit_replace(self, move))
        staging_ack_settled(self,
                            half_table_mark_moved(&self->table, move->item, staging_now_ms(self)));
    move_free(route, move);
    self->is_resume_due = true;
    staging_changed(self);
}

static void route_close(struct half_route *route) {
    if (route->mover) queue_mover_close(route->mover);
    route->mover = NULL;
    rt_list_each_safe (node, &route->moves)
        move_free(route, rt_container_of(node, struct half_move, link));
}

static void commit_mover_open(struct broker_halves *self) {
    struct half_route *route = &self->commits;
    struct rt_buf target = {0};
    (void)broker_half_target(&self->feature.topic->name, &target);
    route->hashing = self->settings.hashing;
    const struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                                .purpose = QUEUE_MOVER_OF_HALVES,
                                                .hashing = route->hashing,
                                                .deduplicates = true,
                                                .routing = routing_read(self)};
    route->mover = queue_mover_new(self->feature.topic, &options, &route->owner);
    rt_buf_fini(&target);
}

// Starts the moves of committed messages. A new hashing scheme takes effect when the moves with the
// former one have ended.
static void commit_moves_start(struct broker_halves *self) {
    struct half_route *route = &self->commits;
    struct half_items *items = &self->table.items;
    struct half_item *item = NULL;
    if (route->mover && route->hashing != self->settings.hashing) {
        if (route->count) return;
        route_close(route);
    }
    while (route->count < MOVES_MAX && (item = half_items_first(items, HALF_LINE_MOVES))) {
        if (!route->mover) commit_mover_open(self);
        move_add(route, item, item->message, item->rank);
        half_items_set_queue(items, item, HALF_LINE_NONE, 0);
    }
}

// DEAD LETTERS

static bool dead_letter_move_prepare(struct queue_mover_owner *owner, struct queue_move *move,
                                     const struct managed_entry *entry, struct rt_arena *arena,
                                     struct queue_move_edit *edit) {
    static const char *const removed[] = {HALF_PROPERTY_RECORD, "queue.ttl", "queue.expiresAt",
                                          "JMSExpiration", NULL};
    const struct broker_topic *topic = route_of(owner)->staging->feature.topic;
    struct proto_pulsar_property *added = rt_arena_zero(arena, 2, sizeof(*added));
    (void)move;
    added[0] =
        (struct proto_pulsar_property){RT_BYTES_LITERAL(QUEUE_LETTER_TOPIC), topic->name.full};
    added[1] = (struct proto_pulsar_property){
        RT_BYTES_LITERAL(QUEUE_LETTER_ORIGIN),
        rt_bytes_of(rt_arena_print(arena, "%lld:%lld:-1", (long long)entry->position.ledger,
                                   (long long)entry->position.entry))};
    *edit = (struct queue_move_edit){
        .added = added, .added_count = 2, .removed = removed, .removes_delay = true};
    return true;
}

static void on_dead_letter_moved(struct queue_mover_owner *owner, struct queue_move *move,
                                 rt_err err, const struct client_id *id) {
    struct half_route *route = route_of(owner);
    struct broker_halves *self = route->staging;
    move_report(route, move, err, id);
    self->counts.letters += !err;
    staging_ack_settled(self, (struct half_settled){{move->ordinal}, 1});
    move_free(route, move_of(move));
    staging_changed(self);
}

static void dead_letter_mover_open(struct broker_halves *self) {
    struct rt_buf target = {0};
    rt_buf_print(&target, "%s" BROKER_HALF_LETTERS_SUFFIX, self->feature.topic->full);
    const struct queue_mover_options options = {.target = rt_buf_bytes(&target),
                                                .purpose = QUEUE_MOVER_OF_LETTERS,
                                                .subscription = RT_BYTES_LITERAL("dead-letters"),
                                                .deduplicates = true,
                                                .uses_mark = true};
    self->letters.mover = queue_mover_new(self->feature.topic, &options, &self->letters.owner);
    rt_buf_fini(&target);
}

static void dead_letter_moves_start(struct broker_halves *self) {
    struct half_route *route = &self->letters;
    uint64_t ordinal = 0;
    while (route->count < MOVES_MAX &&
           (ordinal = broker_ordinal_set_next(&self->waiting_letters, 1))) {
        if (!route->mover) dead_letter_mover_open(self);
        (void)broker_ordinal_set_remove(&self->waiting_letters, ordinal);
        move_add(route, NULL, ordinal, ordinal);
    }
}

// BOTH

void staging_moves_init(struct broker_halves *self) {
    self->commits = (struct half_route){
        .staging = self, .owner = {commit_move_prepare, on_commit_moved, commits_reroute}};
    self->letters = (struct half_route){
        .staging = self,
        .owner = {.prepare = dead_letter_move_prepare, .moved = on_dead_letter_moved}};
    rt_list_init(&self->commits.moves);
    rt_list_init(&self->letters.moves);
}

void staging_moves_start(struct broker_halves *self) {
    if (self->is_routing_due && !has_unsettled_move(self)) routing_store(self);
    commit_moves_start(self);
    dead_letter_moves_start(self);
}

void staging_moves_close(struct broker_halves *self) {
    route_close(&self->commits);
    route_close(&self->letters);
}
