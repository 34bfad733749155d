// The console's search of messages, step by step through the log and the compacted ledger of each
// partition, while clients and faults go on.
#include <stdlib.h>
#include <string.h>

#include "runtime/text/base64.h"
#include "tests/sim/system/together/together.h"

enum { QUERY_SIZE = 120, CALLS_MAX = 4 * MESSAGES_MAX, COMPLETION_S = 150 };

struct found_id {
    int64_t ledger, entry, index;
};

struct search {
    struct audience_place keeper;  // the subscription that keeps messages without a retention
    enum condition { ALL, WITH_KEY, WITH_TEXT, WITH_RED_TAG, CONDITIONS } condition;
    const struct message *sample;  // has the key
    bool is_backward, is_complete;
    char query[QUERY_SIZE];
    struct sighting {
        bool was_stored, was_committed;  // before the search
        bool is_found;
        unsigned partition;
        struct found_id id;  // of the newest copy
    } sightings[MESSAGES_MAX];
};

static struct found_id id_parse(const char *text) {
    char *rest = NULL;
    struct found_id id = {.ledger = strtoll(text, &rest, 10)};
    id.entry = strtoll(rest + 1, &rest, 10);
    id.index = *rest ? strtoll(rest + 1, NULL, 10) : 0;
    return id;
}

static bool id_precedes(struct found_id a, struct found_id b) {
    if (a.ledger != b.ledger) return a.ledger < b.ledger;
    return a.entry != b.entry ? a.entry < b.entry : a.index < b.index;
}

static const char *text_of(const json_t *object, const char *member) {
    const char *text = json_string_value(json_object_get(object, member));
    return text ? text : "";
}

// CONDITIONS

static void query_write(struct search *self, unsigned limit) {
    char key[2 * KEY_SIZE];
    snprintf(key, sizeof(key), "&key=%u.%u", self->sample->producer, self->sample->key);
    const char *const conditions[CONDITIONS] = {"", key, "&text=7:", "&filter=TAGS%3D'red'"};
    snprintf(self->query, sizeof(self->query), "limit=%u&order=%s%s", limit,
             self->is_backward ? "newest" : "oldest", conditions[self->condition]);
}

static bool matches(const struct search *self, const struct message *m) {
    switch (self->condition) {
    case WITH_KEY: return m->producer == self->sample->producer && m->key == self->sample->key;
    case WITH_TEXT: return (m - messages) % 10 == 7;  // A payload begins with its number.
    case WITH_RED_TAG: return m->traits.colour == RED;
    default: return true;
    }
}

// RULES

static _Noreturn void search_breaks(const struct search *self, const char *rule,
                                    const struct message *message) {
    rule_broken(rule, "%s in %s with %s: %s", topic_names[self->keeper.topic],
                region_names[self->keeper.region], self->query, message_text(message));
}

static void mark_check(const struct search *self, const struct message *message, const char *mark) {
    if (!message->txn) return;
    const bool is_hidden = message->txn->state == TXN_OPEN || message->txn->state == TXN_ABORTED;
    const bool is_aborted = strcmp(mark, "aborted") == 0;
    if (is_hidden ? !is_aborted && strcmp(mark, "pending") != 0
                  : is_aborted && self->sightings[message - messages].was_committed)
        search_breaks(self, "a search marks uncommitted messages", message);
}

// The earlier chunks of a message may be gone. The answer then has no payload for it.
static void found_take(struct search *self, unsigned partition, const json_t *found) {
    struct rt_buf payload = {0};
    if (uses(CHUNKS) && json_object_get(found, "fault")) return;
    if (rt_base64_decode(rt_bytes_of(text_of(found, "payload")), &payload) || !payload.size)
        rule_broken("a search finds only matches", "%.500s", json_dumps(found, 0));
    const struct message *message = oracle_identify(self->keeper, rt_buf_bytes(&payload));
    struct sighting *sighting = &self->sightings[message - messages];
    const struct found_id id = id_parse(text_of(found, "id"));
    rt_buf_fini(&payload);
    if (!matches(self, message)) search_breaks(self, "a search finds only matches", message);
    mark_check(self, message, text_of(found, "transaction"));
    if (sighting->is_found && id_precedes(id, sighting->id)) return;
    sighting->is_found = true;
    sighting->partition = partition;
    sighting->id = id;
}

static bool is_awaited(const struct search *self, const struct message *message) {
    return oracle_is_awaited(message, self->keeper);
}

static void matches_check(const struct search *self) {
    oracle_limits_apply();
    for (const struct message *m = messages; m < messages + message_count; m++) {
        const struct sighting *sighting = &self->sightings[m - messages];
        if (!sighting->was_stored || !matches(self, m)) continue;
        if (!uses(RETENTION) && !is_awaited(self, m)) continue;
        if (m->in[self->keeper.region].may_be_purged) continue;
        if (!sighting->is_found) search_breaks(self, "a search misses no retained match", m);
        run.verdict->console_reached[CONSOLE_MATCH]++;
    }
}

// For the other subscriptions, a cursor that has moved shows as a message that never arrives.
static void cursor_check(const struct search *self, unsigned partition) {
    if (rest(self->keeper.region, "GET", NULL, TOPIC_PATH "/internalStats",
             partition_name(self->keeper.topic, partition)) != 200)
        return;
    const char *mark =
        text_of(rest_json("cursors", audience_rows[ORDERED].name, NULL), "markDeletePosition");
    oracle_limits_apply();
    for (const struct message *m = messages; *mark && m < messages + message_count; m++) {
        const struct sighting *sighting = &self->sightings[m - messages];
        if (!sighting->is_found || sighting->partition != partition || !is_awaited(self, m))
            continue;
        if (!id_precedes(id_parse(mark), sighting->id))
            search_breaks(self, "a search moves no cursor", m);
        run.verdict->console_reached[CONSOLE_CURSOR]++;
    }
}

// STEPS

// `last` is the id of the message before, or has the ledger -1.
static void answer_take(struct search *self, unsigned partition, struct found_id *last) {
    const json_t *found = NULL;
    size_t i = 0;
    json_array_foreach(rest_json("messages", NULL), i, found) {
        const struct found_id id = id_parse(text_of(found, "id"));
        if (last->ledger >= 0 &&
            !(self->is_backward ? id_precedes(id, *last) : id_precedes(*last, id)))
            rule_broken("a search keeps its order", "%s: %.500s", self->query, rest_text());
        *last = id;
        found_take(self, partition, found);
    }
    if (rest_json("unjudged", NULL)) self->is_complete = false;
}

// Returns false if a step has failed.
static bool source_search(struct search *self, unsigned partition, const char *source) {
    struct found_id last = {.ledger = -1};
    char range[QUERY_SIZE] = "";
    for (unsigned calls = 0; calls < CALLS_MAX; calls++) {
        if (rest(self->keeper.region, "GET", NULL, TOPIC_PATH "/search?%s&source=%s%s",
                 partition_name(self->keeper.topic, partition), self->query, source, range) != 200)
            return false;
        answer_take(self, partition, &last);
        if (!json_integer_value(rest_json("remainingEntries", NULL))) return true;
        snprintf(range, sizeof(range), "&from=%s&to=%s", text_of(rest_json(NULL), "from"),
                 text_of(rest_json(NULL), "to"));
    }
    rule_broken("searches end", "%s: %.500s", self->query, rest_text());
}

// A replica or a half message is known to be in the log only after its first delivery.
static void stored_note(struct search *self) {
    const unsigned region = self->keeper.region;
    for (const struct message *m = messages; m < messages + message_count; m++) {
        struct sighting *sighting = &self->sightings[m - messages];
        if (m->topic != self->keeper.topic || !oracle_must_have(m, region)) continue;
        sighting->was_committed = true;
        sighting->was_stored =
            (m->region == region && !m->is_half) || m->in[region].position.is_known;
    }
}

// Returns whether all steps were answered.
static bool search_run(unsigned region, unsigned topic, unsigned number) {
    static const unsigned limits[] = {3, 10, 50};
    static struct search self;
    if (!message_count) return true;
    self = (struct search){.keeper = {region, topic, ORDERED},
                           .condition = number % CONDITIONS,
                           .sample = &messages[number % message_count],
                           .is_backward = number / CONDITIONS % 2,
                           .is_complete = true};
    query_write(&self, limits[number % COUNT_OF(limits)]);
    stored_note(&self);
    for (unsigned p = 0; p < partition_count(topic); p++) {
        if (!source_search(&self, p, "log")) return false;
        if (json_is_true(rest_json("hasCompacted", NULL)) && !source_search(&self, p, "compacted"))
            return false;
    }
    if (self.is_complete) matches_check(&self);
    cursor_check(&self, number % partition_count(topic));
    return true;
}

void messages_search(const struct step *step) {
    search_run(step->region, step->topic, step->number);
}

void search_check_end(unsigned region) {
    const unsigned number = (unsigned)(run.plan->seed % 997);
    for (uint64_t began_ns = now_ns(); !search_run(region, 0, number); time_pass(SECONDS(1))) {
        if (now_ns() - began_ns > wait_timeout_ns(COMPLETION_S, 8))
            rule_overdue("searches end", "%s: %.500s", region_names[region], rest_text());
    }
}
