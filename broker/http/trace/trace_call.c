// The route that finds messages by id or key in all partitions of a topic, one after the other. For
// each partition it finds the messages, notes their states, and then reads their history.
#include <inttypes.h>

#include "broker/http/call/fields.h"
#include "broker/http/topics/topic_call.h"
#include "broker/http/trace/trace_events.h"
#include "broker/http/trace/trace_ids.h"
#include "broker/http/trace/trace_states.h"
#include "broker/features/queues/halves/halves.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/features/queues/split/piece_search.h"
#include "broker/features/queues/trace/history.h"
#include "broker/features/queues/trace/history_search.h"
#include "broker/features/queues/trace/key_search.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/thinning.h"

enum {
    LIMIT_DEFAULT = 20,
    LIMIT_MAX = 100,
    // The messages found may exceed the limit, because an entry is not divided between two
    // responses.
    FOUND_MAX = 2 * LIMIT_MAX,
    SCAN_DEFAULT = 1000000,
    SEARCH_MS = 3000,
    HISTORY_MS = 10000,
    SHOWN_SIZE_MAX = 1024  // of a key or a producer's name
};

struct trace_call {
    struct topic_call topic;
    // The request. If `key` is NULL, it asks for a message id.
    const char *key, *subscription;
    struct trace_id id, from;
    uint64_t since_ms, limit, scan_max, deadline_ns;
    // The current partition's messages, which are the last ones of the result.
    struct proto_ml_position positions[FOUND_MAX];
    size_t found;
    uint64_t sample;
    size_t opened_bytes;
    bool has_found_piece;  // `id` had an index, and is now that of its piece
    struct trace_key_search key_search;
    struct broker_piece_search piece_search;
    struct managed_lookup lookup;
    struct trace_history_search history_search;
};

static const char *const counters[] = {"scannedEntries", "indexedEntries", "opaqueEntries",
                                       "lostEntries", "omittedMessages"};

static struct trace_call *trace_call_of(struct topic_call *self) {
    return rt_container_of(self, struct trace_call, topic);
}

// THE RESULT

static json_t *result_of(struct trace_call *own) {
    if (own->topic.call.result) return own->topic.call.result;
    own->topic.call.result = json_pack("{s:b, s:[]}", "complete", false, "messages");
    for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
        field_int(own->topic.call.result, counters[i], 0);
    return own->topic.call.result;
}

static json_t *messages_of(struct trace_call *own) {
    return json_object_get(result_of(own), "messages");
}

static uint64_t counter_of(const json_t *result, const char *name) {
    return (uint64_t)json_integer_value(json_object_get(result, name));
}

static void counter_add(struct trace_call *own, const char *name, uint64_t count) {
    field_int(result_of(own), name, counter_of(result_of(own), name) + count);
}

static void resume_position_set(struct trace_call *own, uint32_t partition,
                                struct proto_ml_position from) {
    field_text(result_of(own), "next",
               rt_bytes_of(rt_arena_print(own->topic.call.arena, "%u:%" PRId64 ":%" PRId64,
                                          partition, from.ledger, from.entry)));
}

static void error_set(struct trace_call *own, rt_err err) {
    const struct broker_topic *topic = own->topic.topic;
    const char *text =
        topic->state == BROKER_TOPIC_READY
            ? rt_arena_print(own->topic.call.arena, "An entry of %s cannot be read now: %s",
                             topic->full, rt_err_text(err))
            : "The topic was closed during the request: try again";
    field_text(result_of(own), "error", rt_bytes_of(text));
}

// MESSAGES

static void note_add(json_t *message, const char *text) {
    json_array_append_new(json_object_get(message, "notes"), json_string(text));
}

static void truncated_text_set(json_t *message, const char *member, struct rt_bytes text) {
    if (text.size > SHOWN_SIZE_MAX) text.size = SHOWN_SIZE_MAX;
    field_text(message, member, text);
}

static json_t *message_add(struct trace_call *own, struct proto_ml_position position, int32_t index,
                           bool is_trimmed) {
    const struct broker_topic *topic = own->topic.topic;
    struct rt_buf id = {0};
    json_t *message = json_object();
    trace_id_print(&(struct trace_id){position, topic->name.partition, index}, &id);
    field_text(message, "id", rt_buf_bytes(&id));
    rt_buf_fini(&id);
    field_text(message, "topic", topic->name.full);
    field_bool(message, "isTrimmed", is_trimmed);
    json_object_set_new(message, "subscriptions", json_array());
    json_object_set_new(message, "notes", json_array());
    json_array_append_new(messages_of(own), message);
    own->positions[own->found++] = position;
    return message;
}

static void states_add(struct trace_call *own, json_t *message,
                       const struct trace_subject *subject) {
    size_t omitted = trace_states_add(&own->topic.call, own->topic.topic, subject,
                                      own->subscription, json_object_get(message, "subscriptions"));
    if (omitted)
        note_add(message,
                 rt_arena_print(own->topic.call.arena,
                                "%zu more subscriptions are not shown. Name one to see it.",
                                omitted));
}

// Adds a half message's own state, since the subscriptions of a staging topic do not show whether
// it was committed.
static void half_state_add(struct trace_call *own, json_t *message,
                           const struct broker_entry_message *item) {
    const struct broker_halves *halves = broker_halves_of(own->topic.topic);
    struct rt_bytes id = {0};
    if (!halves || !broker_property_find(item->properties, rt_bytes_of(HALF_PROPERTY_ID), &id))
        return;
    const char *state = broker_half_state_name(broker_halves_view(halves, id).state);
    field_text(message, "halfState", rt_bytes_of(state));
    note_add(message,
             rt_arena_print(own->topic.call.arena, "The state of its half.id is %s.", state));
}

// `index` is that of the message in a batch, or -1 for the whole entry. `messages` may be NULL.
static void stored_message_add(struct trace_call *own, const struct managed_entry *entry,
                               const struct broker_entry_messages *messages, int32_t index) {
    struct broker_entry_facts facts;
    struct trace_subject subject = {.ordinal = entry->ordinal,
                                    .index = index,
                                    .entry = rt_slice_bytes(entry->payload),
                                    .plain_size =
                                        entry->payload.size + (messages ? messages->plain_size : 0),
                                    .opened_bytes = &own->opened_bytes};
    json_t *message = message_add(own, entry->position, index, false);
    if (!broker_entry_facts(subject.entry, &facts)) {
        subject.facts = &facts;
        field_int(message, "publishTime", facts.publish_ms);
        truncated_text_set(message, "producer", facts.producer);
        if (facts.is_batch) field_int(message, "batchSize", facts.messages);
        if (facts.is_chunk) note_add(message, "This is one chunk of a large message.");
    }
    if (messages && messages->form != BROKER_ENTRY_OPAQUE && (index >= 0 || messages->count == 1)) {
        const struct broker_entry_message *item = &messages->items[index < 0 ? 0 : index];
        field_int(message, "sequenceId", item->sequence);
        if (item->has_key) truncated_text_set(message, "key", item->key);
        half_state_add(own, message, item);
    }
    states_add(own, message, &subject);
}

// FROM PARTITION TO PARTITION

static uint32_t partition_of(const struct trace_call *own) {
    int32_t partition = own->topic.topic->name.partition;
    return partition < 0 ? 0 : (uint32_t)partition;
}

// Returns whether the message is certainly the one with this id. If the entry was trimmed, only its
// history can show that it was in this partition.
static bool is_certain_match(const json_t *message) {
    return !json_is_true(json_object_get(message, "isTrimmed")) ||
           trace_history_has_start(json_object_get(message, "history"));
}

static bool has_used_budget(struct trace_call *own) {
    return json_array_size(messages_of(own)) >= own->limit ||
           counter_of(result_of(own), "scannedEntries") >= own->scan_max ||
           rt_loop_now(own->topic.call.site->topics->loop) >= own->deadline_ns;
}

// Sets self->at so that the iteration goes on with the right partition, or ends.
static void next_partition_choose(struct trace_call *own) {
    struct topic_call *self = &own->topic;
    const json_t *result = result_of(own), *messages = messages_of(own);
    const json_t *latest = json_array_get(messages, json_array_size(messages) - 1);
    bool is_over = json_object_get(result, "next") || json_object_get(result, "error");
    if (!own->key) {
        is_over |= latest && is_certain_match(latest);
    } else if (self->at < (uint32_t)own->from.partition) {
        self->at = (uint32_t)own->from.partition - 1;
    } else if (!is_over && self->at + 1 < self->partitions && has_used_budget(own)) {
        resume_position_set(own, self->at + 1, (struct proto_ml_position){0});
        is_over = true;
    }
    if (is_over) self->at = self->partitions;
}

static void partition_end(struct trace_call *own) {
    next_partition_choose(own);
    topic_next(&own->topic);
}

static void answer_merge(struct topic_call *self, json_t *answer) {
    struct trace_call *own = trace_call_of(self);
    json_t *result = result_of(own);
    if (json_array_extend(messages_of(own), json_object_get(answer, "messages")))
        field_text(result, "error", RT_BYTES_LITERAL("The answer of another broker is not valid"));
    for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
        counter_add(own, counters[i], counter_of(answer, counters[i]));
    if (*rt_json_text_of(answer, "next"))
        json_object_set(result, "next", json_object_get(answer, "next"));
    if (*rt_json_text_of(answer, "error"))
        json_object_set(result, "error", json_object_get(answer, "error"));
    next_partition_choose(own);
}

// Keeps only the last match, since an id names one message; matches in other partitions were
// guesses.
static void uncertain_matches_remove(struct trace_call *own) {
    json_t *messages = messages_of(own);
    size_t count = json_array_size(messages);
    json_t *message = json_incref(json_array_get(messages, count - 1));
    if (count > 1 && !is_certain_match(message)) {
        field_text(message, "topic", own->topic.name.full);
        field_position(message, "id", own->id.position);
        json_object_del(message, "history");
    }
    json_array_clear(messages);
    if (message) json_array_append_new(messages, message);
}

static void trace_reply(struct topic_call *self) {
    struct trace_call *own = trace_call_of(self);
    json_t *result = result_of(own);
    if (!own->key) uncertain_matches_remove(own);
    field_bool(result, "complete",
               !json_object_get(result, "next") && !json_object_get(result, "error") &&
                   !counter_of(result, "opaqueEntries") && !counter_of(result, "lostEntries") &&
                   !counter_of(result, "omittedMessages"));
    topic_reply_result(self);
}

// THE HISTORY

static json_t *found_message(struct trace_call *own, size_t index) {
    return json_array_get(messages_of(own), json_array_size(messages_of(own)) - own->found + index);
}

static void on_history_event(struct trace_history_search *search, size_t index,
                             const struct trace_event *event) {
    struct trace_call *own = rt_container_of(search, struct trace_call, history_search);
    if (!admin_sees_subscription(&own->topic.call, &own->topic.name,
                                 event->texts[TRACE_SUBSCRIPTION]))
        return;
    trace_history_add(json_object_get(found_message(own, index), "history"), event,
                      own->subscription);
}

static void on_history_search_done(struct trace_history_search *search) {
    struct trace_call *own = rt_container_of(search, struct trace_call, history_search);
    for (size_t i = 0; i < own->found; i++)
        trace_history_conclude(json_object_get(found_message(own, i), "history"), search->err,
                               own->sample);
    partition_end(own);
}

static void history_read(struct trace_call *own) {
    struct broker_topic *topic = own->topic.topic;
    const struct trace_history *history = trace_history_of(topic);
    if (own->found && topic->state != BROKER_TOPIC_READY) error_set(own, RT_ECLOSED);
    if (!history || !own->found) return partition_end(own);
    for (size_t i = 0; i < own->found; i++)
        json_object_set_new(found_message(own, i), "history", trace_history_json());
    own->sample = history->sample;
    own->history_search = (struct trace_history_search){
        .topic = topic,
        .positions = own->positions,
        .count = own->found,
        .deadline_ns = rt_loop_now(topic->loop) + HISTORY_MS * RT_NS_PER_MS,
        .found = on_history_event,
        .done = on_history_search_done};
    trace_history_search_start(&own->history_search);
}

// BY KEY

static bool on_key_match(struct trace_key_search *search, const struct trace_hit *hit) {
    struct trace_call *own = rt_container_of(search, struct trace_call, key_search);
    if (own->found == FOUND_MAX)
        counter_add(own, "omittedMessages", 1);
    else if (hit->entry)
        stored_message_add(own, hit->entry, hit->messages,
                           hit->messages->form == BROKER_ENTRY_BATCH ? (int32_t)hit->index : -1);
    else
        note_add(message_add(own, hit->position, -1, true),
                 "The entry was trimmed. The index still has the hash of this key for it.");
    return json_array_size(messages_of(own)) < own->limit;
}

static void on_key_search_done(struct trace_key_search *search) {
    struct trace_call *own = rt_container_of(search, struct trace_call, key_search);
    counter_add(own, "scannedEntries", search->scanned);
    counter_add(own, "indexedEntries", search->indexed);
    counter_add(own, "opaqueEntries", search->opaque);
    counter_add(own, "lostEntries", search->lost);
    if (search->err) error_set(own, search->err);
    if (!search->has_reached_end) resume_position_set(own, partition_of(own), search->from);
    history_read(own);
}

static void messages_find_by_key(struct trace_call *own) {
    uint32_t partition = partition_of(own), first = (uint32_t)own->from.partition;
    if (partition < first) return partition_end(own);
    own->key_search = (struct trace_key_search){
        .topic = own->topic.topic,
        .key = rt_bytes_of(own->key),
        .from = partition == first ? own->from.position : (struct proto_ml_position){0},
        .since_ms = own->since_ms,
        .scan_max = own->scan_max - counter_of(result_of(own), "scannedEntries"),
        .deadline_ns = own->deadline_ns,
        .found = on_key_match,
        .done = on_key_search_done};
    trace_key_search_start(&own->key_search);
}

// BY ID

// Adds a note if the entry is the first piece of a split batch. Older Go producers print ids
// without the index, so all messages of a batch show the same id.
static void first_piece_note_add(struct trace_call *own, const struct managed_entry *entry) {
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry->payload), &parts)) return;
    struct broker_piece_mark mark = broker_piece_mark_find(parts.metadata);
    if (mark.index || mark.count < 2) return;
    note_add(json_array_get(messages_of(own), json_array_size(messages_of(own)) - 1),
             rt_arena_print(own->topic.call.arena,
                            "This is the first of %" PRIu32 " messages of a batch. Older Go "
                            "producers print this id for all: add :BATCH_INDEX for another one.",
                            mark.count));
}

static void entry_messages_add(struct trace_call *own, const struct managed_entry *entry) {
    struct broker_entry_messages messages = {0};
    bool is_read = !broker_entry_messages_read(&messages, rt_slice_bytes(entry->payload));
    int32_t index = is_read && messages.batch_size ? own->id.index : -1;
    if (index < 0 || (uint32_t)index < messages.batch_size)
        stored_message_add(own, entry, is_read ? &messages : NULL, index);
    if (own->id.index < 0 && !own->has_found_piece) first_piece_note_add(own, entry);
    broker_entry_messages_fini(&messages);
}

static void message_find_by_id(struct trace_call *own);

// Goes on even if the entry cannot be read, because the cursors still know its state.
static void on_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct trace_call *own = rt_container_of(lookup, struct trace_call, lookup);
    const rt_err err = answer->err;
    const struct broker_topic *topic = own->topic.topic;
    bool is_ready = topic->state == BROKER_TOPIC_READY;
    if (is_ready && !err) entry_messages_add(own, answer->entry);
    if (is_ready && err && !managed_ledger_kept_ordinal(topic->log, own->id.position))
        return message_find_by_id(own);
    if (err || !is_ready) error_set(own, err);
    if (is_ready && err)
        states_add(own, message_add(own, own->id.position, own->id.index, false),
                   &(struct trace_subject){.ordinal = answer->ordinal, .index = own->id.index});
    history_read(own);
}

static void entry_read(struct trace_call *own, uint64_t ordinal) {
    managed_lookup_start(&own->lookup, own->topic.topic->log, ordinal, on_entry_read);
}

static void on_batch_piece_found(struct broker_piece_search *search, rt_err err) {
    struct trace_call *own = rt_container_of(search, struct trace_call, piece_search);
    const struct broker_topic *topic = own->topic.topic;
    if (err || topic->state != BROKER_TOPIC_READY) {
        error_set(own, err);
        return partition_end(own);
    }
    if (search->result == BROKER_PIECE_ABSENT) return partition_end(own);
    if (search->result == BROKER_PIECE_FOUND) {
        own->id.position = broker_position_of(managed_ledger_spans(topic->log), search->ordinal);
        own->id.index = -1;
        own->has_found_piece = true;
    }
    entry_read(own, search->ordinal);
}

// Whether a position without a stored entry may have had one that trimming or thinning dropped.
static bool may_have_dropped(const struct managed_ledger *log, struct proto_ml_position position) {
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    if (!spans->count || position.ledger < broker_ledger_list_at(spans, 0)->ledger) return true;
    if (broker_ledger_list_find(spans, position.ledger))
        return broker_ordinal_of(spans, position) != 0;
    return managed_ledger_has_gap_from(log, broker_ordinal_upto(spans, position));
}

static void message_find_by_id(struct trace_call *own) {
    struct broker_topic *topic = own->topic.topic;
    const struct trace_id *id = &own->id;
    uint64_t ordinal = managed_ledger_kept_ordinal(topic->log, id->position);
    // Index 0 means the entry itself, since a Go consumer prints 0 for every piece of a split
    // batch.
    if (ordinal && id->index > 0)
        return broker_piece_search(topic, &own->piece_search, ordinal, (uint32_t)id->index,
                                   on_batch_piece_found);
    if (ordinal) return entry_read(own, ordinal);
    if (!may_have_dropped(topic->log, id->position) ||
        (id->partition >= 0 && topic->name.partition >= 0 &&
         id->partition != topic->name.partition))
        return partition_end(own);
    json_t *message = message_add(own, id->position, -1, true);
    note_add(message, "The entry was trimmed, unless the id is that of another topic.");
    // Adds a note, because only the trimmed entry could tell whether its batch was split, and which
    // pieces belong to it.
    if (id->index > 0) {
        note_add(message,
                 "If the broker has split the batch, this is only its first message, and "
                 "the one with this index may still be stored. Search for it by key.");
        counter_add(own, "lostEntries", 1);
    }
    history_read(own);
}

// THE REQUEST

static void each_topic_trace(struct topic_call *self) {
    struct trace_call *own = trace_call_of(self);
    own->found = 0;
    if (own->key)
        messages_find_by_key(own);
    else
        message_find_by_id(own);
}

static void get_trace(struct admin_call *call) {
    struct trace_call *own = trace_call_of(topic_call_of(call));
    const char *id = admin_query(call, "id"), *from = admin_query(call, "from");
    own->key = admin_query(call, "key");
    own->subscription = admin_query(call, "subscription");
    own->limit = LIMIT_DEFAULT;
    own->scan_max = SCAN_DEFAULT;
    own->deadline_ns = rt_loop_now(call->site->topics->loop) + SEARCH_MS * RT_NS_PER_MS;
    if (!id == !own->key || (own->key && !*own->key))
        return admin_refuse(call, 400, "Name either the id of a message or a key");
    if (id && !trace_id_parse(rt_bytes_of(id), &own->id))
        return admin_refuse(call, 400, "A message id is LEDGER:ENTRY[:PARTITION[:BATCH_INDEX]]");
    if (from && !trace_place_parse(rt_bytes_of(from), &own->from))
        return admin_refuse(call, 400, "from has to be the value of next in an earlier answer");
    if (!admin_query_number(call, "since", 0, UINT64_C(1) << 53, &own->since_ms) ||
        !admin_query_number(call, "limit", 1, LIMIT_MAX, &own->limit) ||
        !admin_query_number(call, "scan", 1, SCAN_DEFAULT, &own->scan_max))
        return;
    own->topic.merge = answer_merge;
    topic_run(call, TOPIC_EVERY | TOPIC_CURRENT | TOPIC_IN_TURN, each_topic_trace, trace_reply);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/trace", ADMIN_CONSUME, get_trace, sizeof(struct trace_call),
     "Find messages by id or key, with their state on each subscription and their history"},
};
const struct admin_table admin_tracing = ADMIN_TABLE(routes);
