// The times at which a region was disturbed, for rules that look back.
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/oracle.h"

static struct disturbance {
    unsigned region;
    uint64_t from_ns, until_ns;
    bool is_fault;
} disturbances[16 * STEPS_MAX];
static unsigned disturbance_count;
static struct move {
    unsigned region;
    uint64_t at_ns;
    char bundle[96];
    bool was_refused;
} moves[REGIONS * 8 * STEPS_MAX];
static unsigned move_count;

void disturbance_note(unsigned region, uint64_t until_ns, bool is_fault) {
    assert(disturbance_count < COUNT_OF(disturbances));
    disturbances[disturbance_count++] = (struct disturbance){region, now_ns(), until_ns, is_fault};
}

static bool overlaps_any(struct disturbance asked) {
    for (const struct disturbance *d = disturbances; d < disturbances + disturbance_count; d++) {
        if (d->region != asked.region || (asked.is_fault && !d->is_fault)) continue;
        if (d->from_ns <= asked.until_ns && asked.from_ns <= d->until_ns) return true;
    }
    return false;
}

bool region_was_calm(unsigned region, uint64_t from_ns, uint64_t until_ns) {
    return !overlaps_any((struct disturbance){region, from_ns, until_ns, false});
}

bool region_was_faultless(unsigned region, uint64_t from_ns, uint64_t until_ns) {
    return !overlaps_any((struct disturbance){region, from_ns, until_ns, true});
}

static struct position last_evicted(const char *line) {
    static const char key[] = " up_to=";
    const char *found = strstr(line, key);
    char *colon = NULL;
    assert(found);
    int64_t ledger = strtoll(found + strlen(key), &colon, 10);
    return (struct position){ledger, strtoll(colon + 1, NULL, 10), true};
}

static const char *awaited;

void log_await(const char *text) {
    awaited = text;
}

bool log_has_awaited(void) {
    return !awaited;
}

// Even for an empty broker, the load manager corrects a move only once it has measured its effect
// (broker/cluster/placement/README.md). A disturbance may bring a new broker or a new leader.
static void move_note(unsigned region, const char *bundle) {
    enum { STAY_S = 20 };
    assert(move_count < COUNT_OF(moves));
    struct move *move = &moves[move_count++];
    *move = (struct move){.region = region, .at_ns = now_ns()};
    snprintf(move->bundle, sizeof(move->bundle), "%.*s", (int)strcspn(bundle, " "), bundle);
    for (const struct move *m = moves; m < move; m++) {
        if (m->region == region && !m->was_refused && strcmp(m->bundle, move->bundle) == 0 &&
            now_ns() - m->at_ns < SECONDS(STAY_S) - MILLISECONDS(100) &&
            region_was_calm(region, m->at_ns, now_ns()))
            rule_broken("a moved bundle stays", "%s in %s moves again after %llu ms", move->bundle,
                        region_names[region],
                        (unsigned long long)((now_ns() - m->at_ns) / RT_NS_PER_MS));
    }
}

// The bundle has stayed where it was, so the load manager may try again.
static void refusal_note(unsigned region, const char *bundle) {
    const struct rt_bytes name = RT_BYTES(bundle, strcspn(bundle, " "));
    for (unsigned i = move_count; i--;) {
        if (moves[i].region != region || !rt_bytes_equal(rt_bytes_of(moves[i].bundle), name))
            continue;
        moves[i].was_refused = true;
        return;
    }
}

void disturbance_read_log(const char *line) {
    static const char evicted[] = "] broker: backlog evicted topic=persistent://" SPACE "/";
    static const char moved[] = "] broker: load manager: move bundle=";
    static const char refused[] = "] broker: a bundle was not moved bundle=";
    if (awaited && strstr(line, awaited)) awaited = NULL;
    const char *eviction = strstr(line, evicted), *move = strstr(line, moved);
    const char *refusal = strstr(line, refused);
    if (!eviction && !move && !refusal) return;
    for (unsigned region = 0; region < REGIONS; region++) {
        char node_suffix[16];
        snprintf(node_suffix, sizeof(node_suffix), ".%s] ", region_names[region]);
        if (!strstr(line, node_suffix)) continue;
        if (eviction) {
            const char *name = eviction + strlen(evicted);
            oracle_eviction(site_of(region), RT_BYTES(name, strcspn(name, " ")),
                            last_evicted(name));
        } else if (refusal) {
            refusal_note(site_of(region), refusal + strlen(refused));
        } else {
            move_note(site_of(region), move + strlen(moved));
        }
    }
}

static bool has_move(unsigned region, uint64_t from_ns, uint64_t until_ns, bool only_of_system) {
    const struct rt_bytes system = RT_BYTES_LITERAL("pulsar/system/");
    for (const struct move *m = moves; m < moves + move_count; m++) {
        if (only_of_system && !rt_bytes_starts_with(rt_bytes_of(m->bundle), system)) continue;
        if (m->region == region && from_ns <= m->at_ns && m->at_ns <= until_ns) return true;
    }
    return false;
}

bool region_moved_bundle(unsigned region, uint64_t from_ns, uint64_t until_ns) {
    return has_move(region, from_ns, until_ns, false);
}

bool region_moved_system_bundle(unsigned region, uint64_t from_ns, uint64_t until_ns) {
    return has_move(region, from_ns, until_ns, true);
}

// A broker drops the acknowledgements of a consumer that it has closed
// (docs/protocols/pulsar-wire-behaviour.md, 11). Commits, skips and those of leases are confirmed.
bool ack_has_met_move(const struct fate *fate, struct audience_place place, uint64_t travel_ns) {
    enum { MOVE_S = 1 };  // from the decision until consumers are subscribed again
    if (fate->txn || !fate->done_ns || place.audience == LEASING) return false;
    const uint64_t from_ns = fate->done_ns > SECONDS(MOVE_S) ? fate->done_ns - SECONDS(MOVE_S) : 0;
    return region_moved_bundle(place.region, from_ns, fate->done_ns + travel_ns);
}
