// The rules of traces by key. An answer that calls itself complete has every message that the log
// must still have, and says of none that it is acknowledged before it was delivered.
#include <string.h>

#include "tests/sim/system/queues.h"

enum { LIMIT = 100, COMPLETION_S = 150 };

struct tally {
    unsigned stored;
    unsigned unacknowledged;  // on the subscription ORDERED
};

static bool has_same_key(const struct message *a, const struct message *b) {
    return a->producer == b->producer && a->key == b->key;
}

// Counts what an answer to a request at `asked_ns` must have at least.
static struct tally tally_expect(const struct message *sample, uint64_t asked_ns) {
    const struct audience_place place = {sample->region, sample->topic, ORDERED};
    struct tally tally = {0, 0};
    oracle_limits_apply();
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (!has_same_key(m, sample) || !oracle_must_have(m, m->region) ||
            m->confirmed_ns >= asked_ns)
            continue;
        bool is_awaited = oracle_is_awaited(m, place);
        tally.stored += is_awaited || uses(RETENTION);
        tally.unacknowledged += is_awaited;
    }
    return tally;
}

static bool has_text(const json_t *object, const char *member, const char *text) {
    const char *value = json_string_value(json_object_get(object, member));
    return value && strcmp(value, text) == 0;
}

// Without an unload or a fault the history has no gap.
static void history_check(const json_t *found, const struct message *sample, const char *key) {
    const json_t *history = json_object_get(found, "history");
    const struct message *first = messages;
    while (!has_same_key(first, sample)) first++;
    if (oracle_calm_ns(sample->region) > first->queued_ns || uses(OFFLOAD)) return;
    if (topic_changes[sample->region].has_no_trace) return;
    if (!has_text(json_array_get(json_object_get(history, "events"), 0), "event", "stored"))
        rule_broken("histories begin with the publish", "the key %s: %.500s", key,
                    json_dumps(found, JSON_COMPACT));
}

static struct tally tally_read(const struct message *sample, const char *key) {
    struct tally tally = {0, 0};
    const json_t *found = NULL, *state = NULL;
    size_t i = 0, j = 0;
    json_array_foreach(rest_json("messages", NULL), i, found) {
        if (json_is_true(json_object_get(found, "isTrimmed"))) continue;
        if (!has_text(found, "key", key))
            rule_broken("traces find only their key", "%s: %.500s", key, json_dumps(found, 0));
        history_check(found, sample, key);
        tally.stored++;
        json_array_foreach(json_object_get(found, "subscriptions"), j, state) {
            tally.unacknowledged += has_text(state, "name", audience_rows[ORDERED].name) &&
                                    !has_text(state, "state", "acknowledged");
        }
    }
    return tally;
}

// Returns whether the answer was complete, or has reached its limit.
static bool key_trace(const struct message *sample) {
    char key[KEY_SIZE];
    uint64_t asked_ns = now_ns();
    snprintf(key, sizeof(key), "%u.%u", sample->producer, sample->key);
    if (rest(sample->region, "GET", NULL, TOPIC_PATH "/trace?key=%s&limit=%d",
             topic_names[sample->topic], key, LIMIT) != 200)
        return false;
    if (!json_is_true(rest_json("complete", NULL)))
        return json_array_size(rest_json("messages", NULL)) >= LIMIT;
    struct tally found = tally_read(sample, key), least = tally_expect(sample, asked_ns);
    run.verdict->reached[REACHED_TRACE] += least.stored;
    if (found.stored < least.stored || found.unacknowledged < least.unacknowledged)
        rule_broken("traces lack no message",
                    "the key of %s: %u of %u are found, %u of %u are unacknowledged: %.400s",
                    message_text(sample), found.stored, least.stored, found.unacknowledged,
                    least.unacknowledged, rest_text());
    return true;
}

// Returns a message that was published in the region, or NULL.
static const struct message *sample_choose(unsigned region, unsigned topic, unsigned number) {
    for (unsigned i = 0; i < message_count; i++) {
        const struct message *m = &messages[(number + i) % message_count];
        if (m->region == region && m->topic == topic && oracle_must_have(m, region)) return m;
    }
    return NULL;
}

void trace_inspect(const struct step *step) {
    const struct message *sample = sample_choose(step->region, step->topic, step->number);
    if (sample) key_trace(sample);
}

void trace_check_end(unsigned region) {
    for (unsigned topic = 0; topic < TOPICS; topic++) {
        const struct message *sample = sample_choose(region, topic, (unsigned)run.plan->seed % 997);
        for (uint64_t began_ns = now_ns(); sample && !key_trace(sample); time_pass(SECONDS(1))) {
            if (now_ns() - began_ns > wait_timeout_ns(COMPLETION_S, 8))
                rule_overdue("traces end", "%s: %.500s", message_text(sample), rest_text());
        }
    }
}
