#include "broker/http/search/step.h"

#include "broker/forms/offset_stamp.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/transactions/transactions.h"
#include "broker/topic/place.h"
#include "runtime/machine.h"

// A unit of work is a byte that is read or expanded, or a step of the filter.
enum { MESSAGE_WORK = 128, TURN_WORK = 256 << 10, STEP_WORK = 16 << 20 };
enum { STEP_MS = 500, FOUND_BYTES_MAX = 512 << 10, BATCH_COUNT_MAX = 1 << 16 };

static void unchecked_messages_note(struct search_step *self, struct proto_ml_position position,
                                    uint64_t count, const char *why) {
    if (!self->unjudged) {
        self->unjudged_at = position;
        self->unjudged_why = why;
    }
    self->unjudged += count;
}

// Removes the searched part, between the two bounds, from the query's range.
static void range_narrow(struct search_step *self, struct search_bound from,
                         struct search_bound to) {
    self->has_advanced = true;
    if (self->query.is_backward)
        self->query.to = from;
    else
        self->query.from = to;
}

// ENTRIES

static void entry_finish(struct search_step *self, const struct managed_entry *entry) {
    range_narrow(self, (struct search_bound){.position = entry->position},
                 search_bound_behind(entry->position));
    self->searched_entries++;
    search_chunks_fini(&self->chunks);
    search_walk_pop(&self->walk);
}

// Returns how many offsets lie between the entry's start and the query's first offset.
static uint64_t offsets_before_query_start(const struct search_step *self) {
    struct broker_offset_stamp stamp;
    if (!broker_offset_stamp_read(&self->facts.parts, &stamp)) return 0;
    uint64_t first = (uint64_t)stamp.offset;
    return self->query.offset_min > first ? self->query.offset_min - first : 0;
}

// Selects the entry's messages that are to be matched. There may be none.
static void entry_open(struct search_step *self, const struct managed_entry *entry) {
    const struct search_query *query = &self->query;
    const struct broker_entry_messages *messages = &self->messages;
    struct rt_bytes bytes = rt_slice_bytes(entry->payload);
    self->work += MESSAGE_WORK;
    if (broker_entry_facts(bytes, &self->facts))
        return unchecked_messages_note(self, entry->position, 1, "it is damaged");
    uint64_t below = offsets_before_query_start(self);
    if (self->facts.is_marker || (below && below >= self->facts.messages)) return;
    self->reached_ms = self->facts.publish_ms;
    if (self->reached_ms < query->since_ms || self->reached_ms >= query->until_ms) return;
    if (broker_entry_messages_read(&self->messages, bytes))
        return unchecked_messages_note(self, entry->position, 1, "it is damaged");
    if (messages->is_chunk && !messages->is_last_chunk) return;
    self->work += messages->compression ? messages->plain_size : messages->parts.payload.size;
    // Charges a whole turn for an unreadable batch, because the attempt may have decompressed much
    // more than its metadata say.
    if (messages->form == BROKER_ENTRY_OPAQUE && !messages->is_encrypted) self->work += TURN_WORK;
    self->low = 0;
    self->high = messages->count;
    if (!broker_position_compare(entry->position, query->from.position))
        self->low = query->from.index;
    uint32_t deleted = broker_offsets_count_deleted(self->walk.topic, NULL, entry, &self->facts);
    if (deleted > self->low) self->low = deleted;
    if (below > self->low) self->low = (uint32_t)below;
    if (!broker_position_compare(entry->position, query->to.position) &&
        query->to.index < self->high)
        self->high = query->to.index;
}

// CHUNKS

static void on_chunks_read(struct search_walk *walk, const char *failure);

static void chunk_join_begin(struct search_step *self) {
    const struct search_walk *walk = &self->walk;
    uint64_t first = broker_ledger_list_first(managed_ledger_spans(walk->topic->log)) + 1;
    search_walk_fini(&self->chunk_walk);
    self->chunk_walk = (struct search_walk){.topic = walk->topic,
                                            .compacted = walk->compacted,
                                            .low = walk->compacted ? 0 : first,
                                            .high = walk->is_backward ? walk->high - 1 : walk->low,
                                            .is_backward = true,
                                            .done = on_chunks_read};
    search_chunks_begin(&self->chunks, &self->messages);
    self->is_joining = !self->chunks.is_done;
}

// Continues joining the chunks with the next older entry. `entry` is NULL if there is none.
static void chunk_join_continue(struct search_step *self, const struct managed_entry *entry) {
    if (entry) {
        search_chunks_offer(&self->chunks, rt_slice_bytes(entry->payload));
        search_walk_pop(&self->chunk_walk);
    } else {
        search_chunks_give_up(&self->chunks);
    }
    self->work += MESSAGE_WORK + self->chunks.payload.size;
    self->is_joining = !self->chunks.is_done;
}

// MESSAGES

static const char *transaction_outcome(struct search_step *self,
                                       const struct managed_entry *entry) {
    if (!self->facts.has_txn || self->walk.compacted) return NULL;
    enum broker_dispatch_decision decision =
        broker_txn_decision(self->walk.topic, entry, &self->facts);
    if (decision == BROKER_DISPATCH_SEND) return "committed";
    return decision == BROKER_DISPATCH_SKIP ? "aborted" : "pending";
}

// Returns why the payload cannot be read, or NULL.
static const char *payload_read(struct search_step *self, uint32_t index,
                                struct rt_bytes *payload) {
    struct broker_entry_messages *messages = &self->messages;
    *payload = self->chunks.payload;
    if (messages->is_encrypted) return "it is encrypted";
    if (self->chunks.is_done) return self->chunks.fault;
    if (broker_entry_value(messages, &messages->items[index], payload)) return NULL;
    return "it is damaged, or too large when it is expanded";
}

static void payload_match(struct search_step *self, const struct managed_entry *entry,
                          struct search_bound id) {
    const struct search_query *query = &self->query;
    struct search_found found = {.id = id, .facts = &self->facts, .messages = &self->messages};
    bool hides_metadata = self->messages.form == BROKER_ENTRY_OPAQUE;
    found.fault = payload_read(self, id.index, &found.payload);
    if (found.fault && (query->text.size || (hides_metadata && (query->key.size || query->filter))))
        return unchecked_messages_note(self, id.position, 1, found.fault);
    if (!search_payload_matches(query, found.payload)) return;
    found.transaction = transaction_outcome(self, entry);
    self->work += self->messages.parts.metadata.size;
    json_array_append_new(self->found,
                          search_found_json(&found, query->payload_bytes, &self->found_bytes));
}

// Matches the next message of the open entry. For a chunked message it is called again after
// reassembly.
static void message_match(struct search_step *self, const struct managed_entry *entry) {
    const struct broker_entry_messages *messages = &self->messages;
    struct search_bound id = {entry->position,
                              self->query.is_backward ? self->high - 1 : self->low};
    const struct broker_entry_message *message = &messages->items[id.index];
    enum search_verdict verdict = message->is_removed ? SEARCH_DIFFERS : SEARCH_MATCHES;
    self->work += MESSAGE_WORK;
    if (!message->is_removed && messages->form != BROKER_ENTRY_OPAQUE)
        verdict = search_metadata_judge(&self->query, message, self->facts.producer, &self->work);
    if (verdict == SEARCH_MATCHES && messages->is_chunk && messages->form == BROKER_ENTRY_SINGLE &&
        !messages->is_encrypted && !self->chunks.is_done)
        return chunk_join_begin(self);
    if (verdict == SEARCH_MATCHES) payload_match(self, entry, id);
    if (verdict == SEARCH_TOO_COSTLY)
        unchecked_messages_note(self, id.position, 1, "the filter takes too long for it");
    self->searched_messages += !message->is_removed;
    range_narrow(self, id, (struct search_bound){id.position, id.index + 1});
    if (self->query.is_backward)
        self->high--;
    else
        self->low++;
}

static void entry_continue(struct search_step *self, const struct managed_entry *entry) {
    if (self->low >= self->high) entry_open(self, entry);
    if (self->low < self->high) message_match(self, entry);
    if (self->low >= self->high) entry_finish(self, entry);
}

// TURNS OF THE LOOP

static void step_end(struct search_step *self, const char *failure) {
    self->done(self, self->has_advanced ? NULL : failure);
}

// Returns whether the step ends. STEP_WORK applies only between entries, since the next step would
// have to decompress the entry again. The deadline applies anywhere, for example with a costly
// filter.
static bool is_step_over(const struct search_step *self) {
    if (!search_walk_left(&self->walk)) return true;
    if (json_array_size(self->found) >= self->query.limit || self->found_bytes >= FOUND_BYTES_MAX)
        return true;
    if (!self->has_advanced) return false;
    return rt_loop_now(self->walk.topic->loop) >= self->deadline_ns ||
           (self->work >= STEP_WORK && self->low >= self->high);
}

static struct rt_budget *budget_of(const struct search_step *self) {
    return rt_flight_budget(self->walk.topic->loop, self->walk.topic->account);
}

// Returns whether too little memory is free: the last quarter is kept for producers and consumers.
// The step's own buffers are not counted, or no step could get past a large batch.
static bool lacks_memory(const struct search_step *self) {
    const struct rt_budget *budget = budget_of(self);
    size_t room = rt_budget_room(budget);
    return rt_budget_used(budget) - self->charged_bytes > room - room / 4;
}

// Charges the step's buffers to the budget, because a small entry may expand to many megabytes,
// which each waiting step keeps.
static void buffers_charge(struct search_step *self) {
    const struct broker_entry_messages *messages = &self->messages;
    size_t bytes = messages->plain.capacity + messages->converted.capacity +
                   messages->count * sizeof(*messages->items) + self->chunks.joined.capacity +
                   self->chunks.plain.capacity + self->found_bytes;
    if (bytes <= self->charged_bytes) return;
    rt_budget_charge(budget_of(self), bytes - self->charged_bytes);
    self->charged_bytes = bytes;
}

static void search_continue(struct rt_task *task) {
    struct search_step *self = rt_container_of(task, struct search_step, turn);
    struct broker_topic *topic = self->walk.topic;
    if (topic->state != BROKER_TOPIC_READY) return step_end(self, "the topic is being closed");
    for (uint64_t work_end = self->work + TURN_WORK; self->work < work_end;) {
        if (is_step_over(self)) return step_end(self, NULL);
        struct search_walk *walk = self->is_joining ? &self->chunk_walk : &self->walk;
        const struct managed_entry *entry = search_walk_peek(walk);
        bool may_grow = !entry || self->low >= self->high;
        if (may_grow && lacks_memory(self)) return step_end(self, "the broker is short of memory");
        if (!entry && search_walk_left(walk)) return search_walk_read(walk);
        if (self->is_joining)
            chunk_join_continue(self, entry);
        else if (entry)
            entry_continue(self, entry);
        buffers_charge(self);
    }
    rt_defer(topic->loop, &self->turn);
}

static void read_complete(struct search_step *self, struct search_walk *walk, const char *failure) {
    if (failure) return step_end(self, failure);
    self->work += walk->read_bytes;
    rt_defer(walk->topic->loop, &self->turn);
}

static void on_chunks_read(struct search_walk *walk, const char *failure) {
    read_complete(rt_container_of(walk, struct search_step, chunk_walk), walk, failure);
}

static void on_entries_read(struct search_walk *walk, const char *failure) {
    struct search_step *self = rt_container_of(walk, struct search_step, walk);
    if (walk->lost_count) {
        const struct broker_ledger_list *spans = managed_ledger_spans(walk->topic->log);
        struct search_bound first = {.position = broker_position_of(spans, walk->lost_first)};
        uint64_t last = walk->lost_first + walk->lost_count - 1;
        unchecked_messages_note(self, first.position, walk->lost_count, "it is lost or damaged");
        range_narrow(self, first, search_bound_behind(broker_position_of(spans, last)));
    }
    read_complete(self, walk, failure);
}

void search_step_start(struct search_step *step) {
    struct rt_loop *loop = step->walk.topic->loop;
    step->found = json_array();
    step->walk.is_backward = step->query.is_backward;
    step->walk.done = on_entries_read;
    step->messages.plain_max = step->plain_max;
    step->messages.count_max = BATCH_COUNT_MAX;
    step->deadline_ns = rt_loop_now(loop) + STEP_MS * RT_NS_PER_MS;
    rt_task_init(&step->turn, search_continue, "admin.search");
    rt_defer(loop, &step->turn);
}

void search_step_fini(struct search_step *step) {
    if (step->charged_bytes) rt_budget_release(budget_of(step), step->charged_bytes);
    json_decref(step->found);
    filter_expression_free(step->query.filter);
    search_chunks_fini(&step->chunks);
    broker_entry_messages_fini(&step->messages);
    search_walk_fini(&step->chunk_walk);
    search_walk_fini(&step->walk);
}
