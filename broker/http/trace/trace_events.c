#include "broker/http/trace/trace_events.h"

#include <inttypes.h>

#include "broker/http/call/fields.h"

// A history longer than EVENTS_MAX shows the first FIRST_EVENTS events and the latest ones.
enum { EVENTS_MAX = 200, FIRST_EVENTS = 50, GAPS_MAX = 20 };

static const char *const names[TRACE_EVENT_END] = {
#define EVENT_NAME(name, member) [TRACE_EVENT_##name] = (member),
    TRACE_EVENTS(EVENT_NAME)
#undef EVENT_NAME
};

static const struct {
    const char *text;
    const char *client;  // the words before the client's name
    bool is_final;       // the subscription is done with the entry
} meanings[TRACE_EVENT_END] = {
    [TRACE_EVENT_STORED] = {"stored", "from producer", false},
    [TRACE_EVENT_SENT] = {"sent", "to consumer", false},
    [TRACE_EVENT_ACKED] = {"acknowledged", "by consumer", true},
    [TRACE_EVENT_REFUSED] = {"negatively acknowledged", "by consumer", false},
    [TRACE_EVENT_RETURNED] = {"returned with all unacknowledged messages", "of consumer", false},
    [TRACE_EVENT_ABORTED] = {"returned by an aborted transaction", "of consumer", false},
    [TRACE_EVENT_ABANDONED] = {"returned after the departure", "of consumer", false},
    [TRACE_EVENT_TIMED_OUT] = {"not acknowledged in time", "by consumer", false},
    [TRACE_EVENT_SKIPPED] = {"skipped by the broker", NULL, true},
    [TRACE_EVENT_FILTERED] = {"rejected by a filter", "of consumer", true},
    [TRACE_EVENT_EXPIRED] = {"expired", NULL, true},
    [TRACE_EVENT_CLEARED] = {"skipped by an operator", NULL, true},
    [TRACE_EVENT_RESET] = {"to be delivered after a seek", NULL, false},
    [TRACE_EVENT_MOVED] = {"moved to", NULL, true},
    [TRACE_EVENT_CHECKED] = {"sent to the application for a verdict", NULL, false},
    [TRACE_EVENT_DECIDED] = {"decided:", NULL, false},
};

static void note_add(json_t *history, const char *text) {
    json_array_append_new(json_object_get(history, "notes"), json_string(text));
    field_bool(history, "complete", false);
}

json_t *trace_history_json(void) {
    return json_pack("{s:[], s:[], s:[], s:b}", "events", "gaps", "notes", "complete", true);
}

// GAPS

static void gap_add(json_t *history, const struct trace_event *gap) {
    json_t *gaps = json_object_get(history, "gaps");
    struct rt_arena arena = {0};
    uint64_t from_ms = gap->count < gap->time_ms ? gap->time_ms - gap->count : 0;
    if (json_array_size(gaps) == GAPS_MAX) return;
    json_t *out = json_object();
    field_int(out, "from", from_ms);
    field_int(out, "to", gap->time_ms);
    field_text(out, "reason", rt_bytes_of(names[gap->kind]));
    json_array_append_new(gaps, out);
    note_add(history, rt_arena_print(&arena, "Events from %s to %s may be missing, because %s.",
                                     field_time(&arena, from_ms), field_time(&arena, gap->time_ms),
                                     gap->kind == TRACE_EVENT_GAP_BY_LOAD
                                         ? "they came faster than they could be stored"
                                         : "the topic was closed abruptly or storage has failed"));
    rt_arena_fini(&arena);
}

// EVENTS

static void sentence_print(const struct trace_event *event, struct rt_buf *out) {
    const struct rt_bytes *texts = event->texts;
    const char *client = meanings[event->kind].client;
    rt_buf_print(out, "%s%s", meanings[event->kind].text, texts[TRACE_DETAIL].size ? " " : "");
    rt_buf_append(out, texts[TRACE_DETAIL]);
    if (client && (texts[TRACE_CLIENT].size || texts[TRACE_ADDRESS].size)) {
        rt_buf_print(out, " %s '", client);
        rt_buf_append(out, texts[TRACE_CLIENT]);
        rt_buf_print(out, "'%s", texts[TRACE_ADDRESS].size ? " at " : "");
        rt_buf_append(out, texts[TRACE_ADDRESS]);
        rt_buf_print(out, "%s", texts[TRACE_ROLE].size ? ", role " : "");
        rt_buf_append(out, texts[TRACE_ROLE]);
    }
    if (event->kind == TRACE_EVENT_MOVED && event->copy.ledger >= 0)
        rt_buf_print(out, " as %" PRId64 ":%" PRId64, event->copy.ledger, event->copy.entry);
    if (event->count)
        rt_buf_print(out, " (%s %" PRIu64 ")",
                     event->kind == TRACE_EVENT_SENT ? "redelivery" : "number", event->count);
}

static json_t *event_json(const struct trace_event *event) {
    static const char *const members[TRACE_TEXTS] = {"subscription", "client", "address", "role",
                                                     "detail"};
    struct rt_buf sentence = {0};
    json_t *out = json_object();
    field_int(out, "time", event->time_ms);
    field_text(out, "event", rt_bytes_of(names[event->kind]));
    for (unsigned i = 0; i < TRACE_TEXTS; i++) {
        if (event->texts[i].size) field_text(out, members[i], event->texts[i]);
    }
    if (event->count) field_int(out, "count", event->count);
    if (event->kind == TRACE_EVENT_MOVED && event->copy.ledger >= 0) {
        json_t *copy = json_object();
        field_text(copy, "topic", event->texts[TRACE_DETAIL]);
        field_position(copy, "id", event->copy);
        json_object_set_new(out, "movedTo", copy);
    }
    sentence_print(event, &sentence);
    field_text(out, "text", rt_buf_bytes(&sentence));
    rt_buf_fini(&sentence);
    return out;
}

// Whether the subscription's latest event says that it is done with the entry.
static bool has_final_event(const json_t *events, struct rt_bytes subscription) {
    for (size_t i = json_array_size(events); i--;) {
        const json_t *event = json_array_get(events, i);
        if (!rt_bytes_equal(rt_bytes_of(rt_json_text_of(event, "subscription")), subscription))
            continue;
        for (unsigned kind = 1; kind < TRACE_EVENT_END; kind++) {
            if (strcmp(names[kind], rt_json_text_of(event, "event")) == 0)
                return meanings[kind].is_final;
        }
    }
    return false;
}

void trace_history_add(json_t *history, const struct trace_event *event, const char *only) {
    json_t *events = json_object_get(history, "events");
    struct rt_bytes subscription = event->texts[TRACE_SUBSCRIPTION];
    if (trace_event_is_gap(event->kind)) return gap_add(history, event);
    if (only && subscription.size && !rt_bytes_equal(subscription, rt_bytes_of(only))) return;
    // Drops a final event if the subscription already has one. Duplicates arise because an event's
    // range may include entries acknowledged earlier, and because dispatch reports a skip that a
    // feature has already reported.
    if (meanings[event->kind].is_final && event->kind != TRACE_EVENT_MOVED &&
        has_final_event(events, subscription))
        return;
    if (json_array_size(events) == EVENTS_MAX) {
        json_array_remove(events, FIRST_EVENTS);
        field_int(history, "omittedEvents",
                  (uint64_t)json_integer_value(json_object_get(history, "omittedEvents")) + 1);
    }
    json_array_append_new(events, event_json(event));
}

bool trace_history_has_start(const json_t *history) {
    const json_t *first = json_array_get(json_object_get(history, "events"), 0);
    const char *name = rt_json_text_of(first, "event");
    // A half message's check counts, too, since it is an entry that the broker stores itself.
    return strcmp(name, names[TRACE_EVENT_STORED]) == 0 ||
           strcmp(name, names[TRACE_EVENT_CHECKED]) == 0;
}

void trace_history_conclude(json_t *history, rt_err err, uint64_t sample) {
    struct rt_arena arena = {0};
    json_int_t omitted = json_integer_value(json_object_get(history, "omittedEvents"));
    if (omitted)
        note_add(history, rt_arena_print(&arena, "%lld events behind the first %d are left out.",
                                         (long long)omitted, FIRST_EVENTS));
    if (err)
        note_add(history, rt_arena_print(&arena, "The history could not be read whole: %s.",
                                         rt_err_text(err)));
    else if (!trace_history_has_start(history) && sample > 1)
        note_add(history, rt_arena_print(&arena,
                                         "The history has one of %" PRIu64
                                         " keys (queue.trace.sample). This message is not among "
                                         "them, or its first events are missing.",
                                         sample));
    else if (!trace_history_has_start(history))
        note_add(history,
                 "The first events are missing: the message is older than the history, or they "
                 "were lost in a failure.");
    rt_arena_fini(&arena);
}
