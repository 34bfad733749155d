#include "cli/backup/topics_plan.h"

#include <stdlib.h>

#include "runtime/mem.h"

#define NUMBER "%" JSON_INTEGER_FORMAT

static json_int_t number_of(const json_t *ledger, const char *key) {
    const json_t *value = json_object_get(ledger, key);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

// Orders attempts by ledger, and within a ledger puts the best first.
static int attempt_compare(const void *one, const void *other) {
    static const struct {
        const char *name;
        bool ascends;
    } keys[] = {{"ledger", true}, {"entries", false}, {"damagedEnds", true}, {"modifiedMs", false}};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_int_t a = number_of(*(json_t *const *)one, keys[i].name);
        json_int_t b = number_of(*(json_t *const *)other, keys[i].name);
        if (a != b) return (a < b) == keys[i].ascends ? -1 : 1;
    }
    return 0;
}

// Returns the best attempt of each ledger, ascending.
static json_t *best_offload_attempts_choose(const json_t *found) {
    size_t count = json_array_size(found);
    json_t **sorted = rt_alloc_zero(count + 1, sizeof(json_t *)), *chosen = json_array();
    for (size_t i = 0; i < count; i++) sorted[i] = json_array_get(found, i);
    qsort(sorted, count, sizeof(json_t *), attempt_compare);
    for (size_t i = 0; i < count; i++) {
        if (!i || number_of(sorted[i], "ledger") != number_of(sorted[i - 1], "ledger"))
            json_array_append(chosen, sorted[i]);
    }
    rt_free(sorted);
    return chosen;
}

// Returns the index of the first ledger of the newest topic of this name. Offsets never decrease,
// so the ledgers before a drop in offsets belong to a deleted topic.
static size_t newest_topic_start_find(const json_t *chosen) {
    json_int_t end = -1;
    size_t first = 0;
    for (size_t i = 0; i < json_array_size(chosen); i++) {
        const json_t *ledger = json_array_get(chosen, i);
        json_int_t begin = number_of(ledger, "firstOffset"), own = number_of(ledger, "endOffset");
        if (json_object_get(ledger, "damage")) continue;
        if ((begin >= 0 && begin < end) || (own >= 0 && own < end)) first = i;
        if (own >= 0 || first == i) end = own;
    }
    return first;
}

static void trailing_gap_add(const json_t *last, json_t *gaps) {
    json_int_t end = number_of(last, "endOffset");
    if (end >= 0)
        json_array_append_new(gaps,
                              json_sprintf("offsets from " NUMBER " on, if there were any", end));
    else
        json_array_append_new(
            gaps, json_sprintf("messages behind ledger " NUMBER ", if there were any; without "
                               "offsets it cannot be told whether ledgers before it are missing",
                               number_of(last, "ledger")));
}

json_t *restore_topics_plan(const json_t *found, json_t *gaps) {
    json_t *chosen = best_offload_attempts_choose(found), *kept = json_array();
    size_t first = newest_topic_start_find(chosen);
    json_int_t end = 0;  // -1: not known
    if (first)
        json_array_append_new(
            gaps, json_sprintf("ledgers " NUMBER " to " NUMBER
                               " are left out: they belong to an earlier topic of this name",
                               number_of(json_array_get(chosen, 0), "ledger"),
                               number_of(json_array_get(chosen, first - 1), "ledger")));
    for (size_t i = first; i < json_array_size(chosen); i++) {
        json_t *ledger = json_array_get(chosen, i);
        const char *damage = json_string_value(json_object_get(ledger, "damage"));
        json_int_t begin = number_of(ledger, "firstOffset");
        if (damage) {
            json_array_append_new(
                gaps, json_sprintf("ledger " NUMBER ": %s", number_of(ledger, "ledger"), damage));
            continue;
        }
        if (end >= 0 && begin > end)
            json_array_append_new(gaps,
                                  json_sprintf("offsets " NUMBER " to " NUMBER, end, begin - 1));
        if (number_of(ledger, "damagedEnds") > 0)
            json_array_append_new(
                gaps,
                json_sprintf("ledger " NUMBER
                             ": its first or last entry is damaged; readers need the brokers' "
                             "autoSkipNonRecoverableData=true",
                             number_of(ledger, "ledger")));
        end = number_of(ledger, "endOffset");
        json_array_append(kept, ledger);
    }
    if (json_array_size(kept))
        trailing_gap_add(json_array_get(kept, json_array_size(kept) - 1), gaps);
    else
        json_array_append_new(gaps, json_string("all messages: the store has no ledger of it"));
    json_decref(chosen);
    return kept;
}
