#include "broker/http/search/search_call.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/search/step.h"
#include "broker/http/topics/topic_call.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/operator_call.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/place.h"
#include "broker/topic/search.h"

enum { LIMIT_DEFAULT = 50, LIMIT_MAX = 1000, CONDITION_BYTES_MAX = 2048 };
enum { PAYLOAD_BYTES_DEFAULT = 16 << 10, PAYLOAD_BYTES_MAX = 4 << 20 };
// Publish times come from the clocks of producers, so a range of time is read with this margin.
enum { CLOCK_MARGIN_MS = 10000 };

struct search_call {
    struct topic_call topic;
    struct search_step step;
    struct rt_bytes filter;
    bool seeks_since, seeks_until;  // the request has the time, but no bound on that side
    bool seeks_offset;
    bool is_from_latest, reads_compacted;
    bool has_compacted, was_trimmed;
    struct search_bound end;  // of the range, before the step
    struct broker_search by_time;
    struct broker_offset_query by_offset;
    // The binary search for a bound in the compacted ledger: first `to`, then `from`.
    struct managed_read probe;
    uint64_t probe_low, probe_high;
    bool probes_from;
    struct broker_operator_call decoding;
};

static const struct broker_ledger_list *spans_of(const struct search_call *self) {
    return managed_ledger_spans(self->topic.topic->log);
}

static struct broker_compacted *compacted_of(const struct search_call *self) {
    const struct broker_compaction *compaction = broker_compaction_of(self->topic.topic);
    return compaction ? compaction->compacted : NULL;
}

// THE ANSWER

static void search_release(struct search_call *self) {
    search_step_fini(&self->step);
    if (self->step.walk.compacted) broker_compacted_drop(self->step.walk.compacted);
}

static void search_fail(struct search_call *self, const char *failure) {
    search_release(self);
    topic_refuse(&self->topic, 503, "The messages cannot be read now: %s", failure);
}

static void on_search_done(struct search_step *step, const char *failure) {
    struct search_call *self = rt_container_of(step, struct search_call, step);
    if (failure) return search_fail(self, failure);
    json_t *answer = json_pack("{s:O, s:o, s:o, s:o}", "messages", step->found, "from",
                               search_bound_json(step->query.from, true), "to",
                               search_bound_json(step->query.to, true), "end",
                               search_bound_json(self->end, true));
    field_int(answer, "remainingEntries", search_walk_left(&step->walk));
    field_int(answer, "searchedEntries", step->searched_entries);
    field_int(answer, "searchedMessages", step->searched_messages);
    if (step->reached_ms) field_int(answer, "reachedTime", step->reached_ms);
    field_bool(answer, "hasCompacted", self->has_compacted);
    field_bool(answer, "wasTrimmed", self->was_trimmed);
    if (step->unjudged) {
        json_t *unjudged = json_pack("{s:s}", "reason", step->unjudged_why);
        field_int(unjudged, "count", step->unjudged);
        field_position(unjudged, "id", step->unjudged_at);
        json_object_set_new(answer, "unjudged", unjudged);
    }
    search_release(self);
    self->topic.call.result = answer;
    topic_next(&self->topic);
}

// Replies with the messages even if the schema registry could not decode them.
static void on_decoded(struct broker_operator_call *decoding, enum broker_manage_error error,
                       const char *why, json_t *messages) {
    struct search_call *self = rt_container_of(decoding, struct search_call, decoding);
    self->topic.call.cancel = NULL;
    if (error) field_text(self->topic.call.result, "decodeFault", rt_bytes_of(why));
    if (messages) json_object_set_new(self->topic.call.result, "messages", messages);
    topic_reply_result(&self->topic);
}

static void on_decoding_canceled(struct rt_task *task) {
    struct search_call *self = rt_container_of(task, struct search_call, topic.call.travel);
    on_decoded(&self->decoding, BROKER_MANAGE_UNAVAILABLE, "The broker is stopping", NULL);
}

static void decoding_cancel(struct admin_call *call) {
    struct search_call *self = rt_container_of(call, struct search_call, topic.call);
    call->cancel = NULL;
    self->decoding.abandon(&self->decoding);
    rt_task_init(&call->travel, on_decoding_canceled, "admin.search");
    rt_defer(call->site->service->loop, &call->travel);
}

static void messages_decode(struct topic_call *call) {
    struct search_call *self = rt_container_of(call, struct search_call, topic);
    self->decoding = (struct broker_operator_call){
        .operation = "decode",
        .space = rt_arena_text(call->call.arena, broker_name_namespace(&call->name)),
        .body = json_object_get(call->call.result, "messages"),
        .done = on_decoded};
    call->call.cancel = decoding_cancel;
    if (!broker_operator_call_start(&self->decoding, call->call.site->service, "registry"))
        on_decoded(&self->decoding, BROKER_MANAGE_OK, NULL, NULL);
}

// FROM BOUNDS AND TIMES TO ENTRIES

// Returns the last position with a message before the bound.
static struct proto_ml_position position_before(struct search_bound bound) {
    return (struct proto_ml_position){bound.position.ledger, bound.position.entry - !bound.index};
}

// Returns the last position that lies wholly before the range.
static struct proto_ml_position position_before_range(const struct search_query *query) {
    return position_before((struct search_bound){.position = query->from.position});
}

static struct search_bound bound_after(const struct search_call *self, uint64_t ordinal) {
    return search_bound_behind(broker_position_of(spans_of(self), ordinal));
}

// Returns the end of the log. It lies in the newest ledger even if that is empty, so that trimming
// does not overtake a client that tails the topic.
static struct search_bound log_end(const struct broker_ledger_list *spans) {
    if (!spans->count) return (struct search_bound){0};
    const struct broker_ledger_span *last = broker_ledger_list_at(spans, spans->count - 1);
    return (struct search_bound){.position = {last->ledger, (int64_t)last->entries}};
}

static void range_end_limit(struct search_call *self, struct search_bound end) {
    struct search_query *query = &self->step.query;
    if (search_bound_compare(end, query->to) < 0) query->to = end;
    self->end = query->to;
}

static void log_range_find(struct search_call *self);

// Handles the result of a search by time. If it has skipped unreadable entries, it may have stopped
// too early. That is acceptable for the range's start, but not for its end.
static void on_time_search_done(struct broker_search *search) {
    struct search_call *self = rt_container_of(search, struct search_call, by_time);
    if (self->topic.topic->state != BROKER_TOPIC_READY)
        return search_fail(self, "the topic is being closed");
    if (self->seeks_since) {
        self->seeks_since = false;
        self->step.query.from = bound_after(self, search->ordinal - 1);
    } else {
        self->seeks_until = false;
        if (!search->err && !search->damaged)
            range_end_limit(self, bound_after(self, search->ordinal - 1));
    }
    log_range_find(self);
}

static void log_range_find(struct search_call *self) {
    struct search_query *query = &self->step.query;
    if (self->seeks_since || self->seeks_until) {
        uint64_t time_ms = self->seeks_since ? query->since_ms - CLOCK_MARGIN_MS
                                             : query->until_ms + CLOCK_MARGIN_MS;
        return broker_search_time(self->topic.topic, &self->by_time, time_ms, on_time_search_done);
    }
    range_end_limit(self, log_end(spans_of(self)));
    if (self->is_from_latest) query->from = query->to;
    self->step.walk.low = broker_ordinal_upto(spans_of(self), position_before_range(query)) + 1;
    self->step.walk.high = broker_ordinal_upto(spans_of(self), position_before(query->to)) + 1;
    search_step_start(&self->step);
}

static void on_offset_found(struct broker_offset_query *query, rt_err err) {
    struct search_call *self = rt_container_of(query, struct search_call, by_offset);
    if (err) return search_fail(self, rt_err_text(err));
    self->step.query.from = search_bound_behind(query->answer.position);
    self->seeks_since = false;
    log_range_find(self);
}

static void offset_find(struct search_call *self) {
    self->by_offset = (struct broker_offset_query){.query = {BROKER_OFFSET_TO_POSITION,
                                                             (int64_t)self->step.query.offset_min,
                                                             .reads_uncommitted = true},
                                                   .done = on_offset_found};
    broker_offsets_query(self->topic.topic, &self->by_offset);
}

static void compacted_range_find(struct search_call *self);

static void on_compacted_probe_read(struct managed_read *read, rt_err err) {
    struct search_call *self = rt_container_of(read, struct search_call, probe);
    const struct search_query *query = &self->step.query;
    if (err) return search_fail(self, rt_err_text(err));
    struct proto_ml_position before =
        self->probes_from ? position_before_range(query) : position_before(query->to);
    if (broker_position_compare(read->entries[0].position, before) <= 0)
        self->probe_low = read->first + 1;
    else
        self->probe_high = read->first;
    managed_read_fini(read);
    if (self->topic.topic->state != BROKER_TOPIC_READY)
        return search_fail(self, "the topic is being closed");
    compacted_range_find(self);
}

static void compacted_range_find(struct search_call *self) {
    struct search_walk *walk = &self->step.walk;
    if (self->probe_low == self->probe_high && !self->probes_from) {
        walk->high = self->probe_high;
        self->probe_low = 0;
        self->probes_from = true;
    }
    if (self->probe_low == self->probe_high) {
        walk->low = self->probe_low;
        return search_step_start(&self->step);
    }
    uint64_t middle = self->probe_low + (self->probe_high - self->probe_low) / 2;
    self->probe = (struct managed_read){.first = middle, .count_max = 1};
    broker_compacted_read_at(walk->compacted, &self->probe, (int64_t)middle,
                             on_compacted_probe_read);
}

// Only the messages that the log no longer has are taken from the compacted ledger.
static void compacted_search(struct search_call *self) {
    struct broker_compacted *compacted = compacted_of(self);
    if (!compacted && self->has_compacted)
        return search_fail(self, "the compacted ledger is not open");
    if (compacted) {
        self->step.walk.compacted = broker_compacted_hold(compacted);
        self->probe_high = self->is_from_latest ? 0 : (uint64_t)compacted->count;
        range_end_limit(self, search_bound_behind(compacted->last));
    }
    if (spans_of(self)->count || !compacted) range_end_limit(self, bound_after(self, 0));
    compacted_range_find(self);
}

static void each_topic_search(struct topic_call *call) {
    struct search_call *self = rt_container_of(call, struct search_call, topic);
    struct search_query *query = &self->step.query;
    struct rt_why why = {0};
    if (self->seeks_offset && !broker_topic_is_read_by_offset(call->topic))
        return topic_refuse(call, 400, "The topic has no offsets: no Kafka client has used it");
    if (self->filter.size &&
        filter_expression_parse(FILTER_SQL, self->filter, &query->filter, &why))
        return topic_refuse(call, 400, "The filter is not valid: %s", why.text);
    self->step.walk.topic = call->topic;
    self->step.plain_max = (size_t)call->call.site->config->expanded_max;
    self->step.done = on_search_done;
    self->has_compacted = compacted_of(self) || broker_compaction_lacks_ledger(call->topic);
    if (self->reads_compacted) return compacted_search(self);
    self->was_trimmed = search_bound_compare(query->from, (struct search_bound){0}) > 0 &&
                        search_bound_compare(query->from, bound_after(self, 0)) < 0;
    if (self->seeks_offset) return offset_find(self);
    log_range_find(self);
}

// THE REQUEST. These functions keep the value of an absent parameter, and return false after
// refusing the call.

static bool bound_read(struct admin_call *call, const char *name, struct search_bound *bound) {
    const char *text = admin_query(call, name);
    if (!text || search_bound_parse(rt_bytes_of(text), bound)) return true;
    admin_refuse(call, 400, "%s must be LEDGER:ENTRY or LEDGER:ENTRY:INDEX", name);
    return false;
}

static bool condition_read(struct admin_call *call, const char *name, struct rt_bytes *condition) {
    const char *text = admin_query(call, name);
    if (text) *condition = rt_bytes_of(text);
    if (condition->size <= CONDITION_BYTES_MAX) return true;
    admin_refuse(call, 400, "%s is longer than %d bytes", name, CONDITION_BYTES_MAX);
    return false;
}

static bool choice_read(struct admin_call *call, const char *name, const char *usual,
                        const char *other, bool *is_other) {
    const char *text = admin_query(call, name);
    *is_other = text && strcmp(text, other) == 0;
    if (!text || *is_other || strcmp(text, usual) == 0) return true;
    admin_refuse(call, 400, "%s must be %s or %s", name, usual, other);
    return false;
}

static void get_search(struct admin_call *call) {
    struct search_call *self = rt_container_of(topic_call_of(call), struct search_call, topic);
    struct search_query *query = &self->step.query;
    const char *from = admin_query(call, "from");
    *query = (struct search_query){.to.position.ledger = INT64_MAX,
                                   .until_ms = UINT64_MAX,
                                   .limit = LIMIT_DEFAULT,
                                   .payload_bytes = PAYLOAD_BYTES_DEFAULT};
    self->is_from_latest = from && strcmp(from, "latest") == 0;
    if ((!self->is_from_latest && !bound_read(call, "from", &query->from)) ||
        !bound_read(call, "to", &query->to) ||
        !admin_query_number(call, "since", 0, INT64_MAX, &query->since_ms) ||
        !admin_query_number(call, "until", 0, INT64_MAX, &query->until_ms) ||
        !admin_query_number(call, "offset", 0, INT64_MAX, &query->offset_min) ||
        !admin_query_number(call, "limit", 1, LIMIT_MAX, &query->limit) ||
        !admin_query_number(call, "payloadBytes", 0, PAYLOAD_BYTES_MAX, &query->payload_bytes) ||
        !choice_read(call, "order", "oldest", "newest", &query->is_backward) ||
        !choice_read(call, "source", "log", "compacted", &self->reads_compacted) ||
        !condition_read(call, "key", &query->key) || !condition_read(call, "text", &query->text) ||
        !condition_read(call, "filter", &self->filter))
        return;
    self->seeks_offset = !from && admin_query(call, "offset");
    self->seeks_since = !from && query->since_ms > CLOCK_MARGIN_MS;
    self->seeks_until = !admin_query(call, "to") && query->until_ms != UINT64_MAX;
    topic_run(call, TOPIC_ONE | TOPIC_CURRENT, each_topic_search, messages_decode);
}

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/search", ADMIN_PEEK_MESSAGES, get_search, sizeof(struct search_call),
     "Search a part of the messages by key, time, text and filter, without a subscription"},
};
const struct admin_table admin_message_search = ADMIN_TABLE(routes);
