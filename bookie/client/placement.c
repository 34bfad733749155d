#include "bookie/client/placement.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/mem.h"

// POLICIES

static const char *const policy_names[] = {
    [PLACEMENT_RACKAWARE] = "RackawareEnsemblePlacementPolicy",
    [PLACEMENT_REGIONAWARE] = "RegionAwareEnsemblePlacementPolicy",
    [PLACEMENT_RANDOM] = "DefaultEnsemblePlacementPolicy",
    [PLACEMENT_ROUND_ROBIN] = "RoundRobinEnsemblePlacementPolicy"};

enum { POLICIES = sizeof(policy_names) / sizeof(policy_names[0]) };

bool placement_policy_parse(struct rt_bytes name, enum placement_policy *policy) {
    size_t start = name.size;
    while (start > 0 && name.data[start - 1] != '.') start--;
    for (unsigned i = 0; i < POLICIES; i++) {
        if (!rt_bytes_equal(rt_bytes_skip(name, start), rt_bytes_of(policy_names[i]))) continue;
        *policy = (enum placement_policy)i;
        return true;
    }
    return false;
}

// LOCATIONS

static struct rt_bytes rack_of(const struct placement *placement, int index) {
    struct rt_bytes location = placement->bookies[index].location;
    return location.size ? location : RT_BYTES_LITERAL("/default-region/default-rack");
}

// "/region" of "/region/rack". A location without a region counts as a region of its own.
static struct rt_bytes region_of(const struct placement *placement, int index) {
    struct rt_bytes location = rack_of(placement, index);
    size_t size = 1;
    while (size < location.size && location.data[size] != '/') size++;
    return RT_BYTES(location.data, size < location.size ? size : location.size);
}

// SPREAD

// How much a candidate in `slot` would share region and rack with the bookies that store the same
// entries. A shared region counts more than a shared rack, and a near neighbour more than a far
// one, because they have more entries in common.
static unsigned crowding(const struct placement *placement, const int *chosen, unsigned slot,
                         int candidate) {
    const struct ledger_shape *shape = &placement->shape;
    unsigned sum = 0;
    if (placement->policy > PLACEMENT_REGIONAWARE) return 0;
    struct rt_bytes rack = rack_of(placement, candidate);
    struct rt_bytes region = region_of(placement, candidate);
    for (unsigned other = 0; other < shape->ensemble_size; other++) {
        unsigned ahead = (other + shape->ensemble_size - slot) % shape->ensemble_size;
        unsigned distance =
            ahead < shape->ensemble_size - ahead ? ahead : shape->ensemble_size - ahead;
        if (other == slot || chosen[other] < 0 || distance >= shape->write_quorum) continue;
        unsigned shared = shape->write_quorum - distance;
        if (rt_bytes_equal(rack, rack_of(placement, chosen[other]))) sum += shared;
        if (placement->policy == PLACEMENT_REGIONAWARE &&
            rt_bytes_equal(region, region_of(placement, chosen[other])))
            sum += shared * LEDGER_ENSEMBLE_MAX * LEDGER_ENSEMBLE_MAX;
    }
    return sum;
}

static unsigned racks_in(const struct placement *placement, const int *chosen, unsigned first) {
    const struct ledger_shape *shape = &placement->shape;
    unsigned racks = 0;
    for (unsigned i = 0; i < shape->write_quorum; i++) {
        struct rt_bytes rack = rack_of(placement, chosen[(first + i) % shape->ensemble_size]);
        bool is_new = true;
        for (unsigned j = 0; j < i && is_new; j++) {
            int earlier = chosen[(first + j) % shape->ensemble_size];
            is_new = !rt_bytes_equal(rack, rack_of(placement, earlier));
        }
        racks += is_new;
    }
    return racks;
}

static unsigned racks_wanted(const struct placement *placement) {
    unsigned racks = placement->racks_min;
    if (placement->policy > PLACEMENT_REGIONAWARE) return 1;
    return racks < placement->shape.write_quorum ? racks : placement->shape.write_quorum;
}

bool placement_is_spread(const struct placement *placement, const int *chosen) {
    unsigned wanted = racks_wanted(placement);
    for (unsigned first = 0; first < placement->shape.ensemble_size; first++) {
        if (racks_in(placement, chosen, first) < wanted) return false;
    }
    return true;
}

// WEIGHTS

static int compare_bytes(const void *a, const void *b) {
    const uint64_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

// Weights bookies by free space. One with unknown space gets the median. No bookie gets more than
// weight_factor medians, so that a new and empty bookie does not receive every ledger.
static void weigh(const struct placement *placement, uint64_t *weights) {
    size_t known = 0;
    for (size_t i = 0; i < placement->count; i++) {
        if (placement->bookies[i].free_bytes) weights[known++] = placement->bookies[i].free_bytes;
    }
    if (known) qsort(weights, known, sizeof(*weights), compare_bytes);
    uint64_t median = placement->is_weighted && known ? weights[known / 2] >> 20 : 0;
    uint64_t most = median * (placement->weight_factor ? placement->weight_factor : 1);
    for (size_t i = 0; i < placement->count; i++) {
        uint64_t free_mib = placement->bookies[i].free_bytes >> 20;
        weights[i] = free_mib && free_mib < most ? free_mib : free_mib ? most : median;
        if (!weights[i]) weights[i] = 1;
    }
}

// CHOICE

static bool is_free(const struct placement *placement, const int *chosen, int candidate,
                    bool takes_quarantined) {
    const struct placement_bookie *bookie = &placement->bookies[candidate];
    if (bookie->is_read_only || bookie->is_excluded) return false;
    if (bookie->is_quarantined && !takes_quarantined) return false;
    for (unsigned i = 0; i < placement->shape.ensemble_size; i++) {
        if (chosen[i] == candidate) return false;
    }
    return true;
}

// A random one, by weight, of the least crowded candidates. Among these, quarantined ones are last.
static int choose_one(const struct placement *placement, const uint64_t *weights,
                      struct rt_random *random, const int *chosen, unsigned slot,
                      bool takes_quarantined) {
    int best = PLACEMENT_NONE;
    unsigned least = 0;
    uint64_t sum = 0;
    for (int i = 0; i < (int)placement->count; i++) {
        if (!is_free(placement, chosen, i, takes_quarantined)) continue;
        unsigned crowd =
            2 * crowding(placement, chosen, slot, i) + placement->bookies[i].is_quarantined;
        if (best >= 0 && crowd > least) continue;
        if (best < 0 || crowd < least) sum = 0;
        sum += weights[i];
        if (best < 0 || crowd < least || rt_random_below(random, sum) < weights[i]) best = i;
        least = crowd;
    }
    return best;
}

static int choose_in_turn(const struct placement *placement, struct rt_random *random,
                          const int *chosen, unsigned slot, bool takes_quarantined) {
    int count = (int)placement->count;
    int before =
        chosen[(slot + placement->shape.ensemble_size - 1) % placement->shape.ensemble_size];
    int start = before >= 0 ? before + 1 : (int)rt_random_below(random, (uint64_t)count);
    for (int i = 0; i < count; i++) {
        int candidate = (start + i) % count;
        if (is_free(placement, chosen, candidate, takes_quarantined)) return candidate;
    }
    return PLACEMENT_NONE;
}

static bool fill(const struct placement *placement, const uint64_t *weights,
                 struct rt_random *random, bool ignores_quarantine, int *chosen) {
    for (unsigned slot = 0; slot < placement->shape.ensemble_size; slot++) {
        for (unsigned last_resort = ignores_quarantine; last_resort < 2 && chosen[slot] < 0;
             last_resort++) {
            chosen[slot] = placement->policy == PLACEMENT_ROUND_ROBIN
                               ? choose_in_turn(placement, random, chosen, slot, last_resort)
                               : choose_one(placement, weights, random, chosen, slot, last_resort);
        }
        if (chosen[slot] < 0) return false;
    }
    return true;
}

static rt_err explain(const struct placement *placement, bool is_crowded, struct rt_why *why) {
    unsigned read_only = 0, excluded = 0;
    for (size_t i = 0; i < placement->count; i++) {
        if (placement->bookies[i].is_read_only) {
            read_only++;
        } else if (placement->bookies[i].is_excluded) {
            excluded++;
        }
    }
    if (is_crowded)
        return rt_why_set(why, RT_EUNREACHABLE,
                          "no ensemble of %u bookies has %u racks in each write quorum of %u; "
                          "%zu bookies are registered, %u of them read-only, %u excluded",
                          placement->shape.ensemble_size, racks_wanted(placement),
                          placement->shape.write_quorum, placement->count, read_only, excluded);
    return rt_why_set(why, RT_EUNREACHABLE,
                      "an ensemble needs %u writable bookies; %zu are registered, %u of them "
                      "read-only, %u excluded because they failed or are members already",
                      placement->shape.ensemble_size, placement->count, read_only, excluded);
}

// Slots are filled one after the other, so the racks for the last ones may be taken by then.
// Another try, with other random choices, may find a solution.
enum { TRIES = 16 };

rt_err placement_choose(const struct placement *placement, struct rt_random *random,
                        int chosen[LEDGER_ENSEMBLE_MAX], struct rt_why *why) {
    size_t size = placement->shape.ensemble_size * sizeof(*chosen);
    int attempt[LEDGER_ENSEMBLE_MAX], complete[LEDGER_ENSEMBLE_MAX];
    bool is_complete = false, is_spread = false;
    assert(placement->count < INT32_MAX);
    if (!placement->count) return explain(placement, false, why);
    uint64_t *weights = rt_alloc_zero(placement->count, sizeof(*weights));
    weigh(placement, weights);
    // Enforced racks may need quarantined bookies, which get a second round.
    unsigned tries = placement->enforces_racks ? 2 * TRIES : TRIES;
    for (unsigned i = 0; i < tries && !is_spread; i++) {
        memcpy(attempt, chosen, size);
        if (!fill(placement, weights, random, i >= TRIES, attempt)) break;
        is_complete = true;
        is_spread = placement_is_spread(placement, attempt);
        memcpy(complete, attempt, size);
    }
    rt_free(weights);
    if (!is_complete || (!is_spread && placement->enforces_racks))
        return explain(placement, is_complete, why);
    memcpy(chosen, complete, size);
    return RT_OK;
}

// SPREADING an ensemble that is in too few racks

// Replaces members, beginning with slot `first`, by bookies that share fewer racks with their
// neighbours. Returns the slots with new bookies.
static uint64_t spread_from(const struct placement *placement, const uint64_t *weights,
                            struct rt_random *random, unsigned first, int *chosen) {
    unsigned size = placement->shape.ensemble_size;
    uint64_t replaced = 0;
    for (unsigned i = 0; i < size && !placement_is_spread(placement, chosen); i++) {
        unsigned slot = (first + i) % size;
        int before = chosen[slot];
        int candidate = choose_one(placement, weights, random, chosen, slot, false);
        if (candidate < 0 || crowding(placement, chosen, slot, candidate) >=
                                 crowding(placement, chosen, slot, before))
            continue;
        chosen[slot] = candidate;
        replaced |= ledger_slot_bit(slot);
    }
    return replaced;
}

uint64_t placement_spread(const struct placement *placement, struct rt_random *random,
                          int chosen[LEDGER_ENSEMBLE_MAX]) {
    size_t size = placement->shape.ensemble_size * sizeof(*chosen);
    int attempt[LEDGER_ENSEMBLE_MAX], best[LEDGER_ENSEMBLE_MAX];
    uint64_t best_replaced = 0;
    if (!placement->count || placement_is_spread(placement, chosen)) return 0;
    uint64_t *weights = rt_alloc_zero(placement->count, sizeof(*weights));
    weigh(placement, weights);
    for (unsigned first = 0; first < placement->shape.ensemble_size; first++) {
        memcpy(attempt, chosen, size);
        uint64_t replaced = spread_from(placement, weights, random, first, attempt);
        if (!placement_is_spread(placement, attempt)) continue;
        if (best_replaced && ledger_slot_count(replaced) >= ledger_slot_count(best_replaced))
            continue;
        best_replaced = replaced;
        memcpy(best, attempt, size);
    }
    rt_free(weights);
    if (best_replaced) memcpy(chosen, best, size);
    return best_replaced;
}
