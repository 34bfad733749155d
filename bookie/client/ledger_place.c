// Chooses bookies for a ledger from the registered ones.
#include "bookie/client/ledger_internal.h"
#include "bookie/client/racks.h"
#include "bookie/client/slow.h"
#include "runtime/log.h"

struct candidates {
    struct placement_bookie *bookies;
    size_t count;
};

static int index_of(const struct candidates *candidates, struct rt_bytes id) {
    for (size_t i = 0; i < candidates->count; i++) {
        if (rt_bytes_equal(candidates->bookies[i].id, id)) return (int)i;
    }
    return PLACEMENT_NONE;
}

static void candidate_add(struct ledger_client *client, struct candidates *candidates,
                          struct rt_bytes id, bool is_read_only) {
    struct ledger_topology *topology = client->options.topology;
    struct placement_bookie *bookie = &candidates->bookies[candidates->count++];
    *bookie = (struct placement_bookie){.id = id,
                                        .free_bytes = ledger_client_free_bytes(client, id),
                                        .is_read_only = is_read_only,
                                        .is_quarantined =
                                            bookies_is_last_resort(client->options.bookies, id)};
    if (topology && !client->options.spread.ignores_racks)
        bookie->location = topology->location(topology, id);
}

static enum ledger_isolation isolation_of(const struct ledger_client *client,
                                          const struct placement_bookie *bookie,
                                          const char *groups) {
    struct ledger_topology *topology = client->options.topology;
    if (!groups || !*groups) return LEDGER_ISOLATION_OUTSIDE;
    return topology->isolation(topology, bookie->id, rt_bytes_of(groups));
}

// While the isolation groups have too few bookies for an ensemble, bookies in secondary groups and
// in no group are not excluded.
static void outsiders_exclude(struct ledger_client *client, const struct ledger_spread *spread,
                              const struct ledger_shape *shape, struct candidates *candidates) {
    const char *groups = spread->isolation_groups;
    unsigned inside = 0;
    if (!client->options.topology || !groups || !*groups) return;
    for (size_t i = 0; i < candidates->count; i++) {
        const struct placement_bookie *bookie = &candidates->bookies[i];
        inside += !bookie->is_read_only &&
                  isolation_of(client, bookie, groups) == LEDGER_ISOLATION_INSIDE;
    }
    for (size_t i = 0; i < candidates->count; i++) {
        struct placement_bookie *bookie = &candidates->bookies[i];
        enum ledger_isolation isolation = isolation_of(client, bookie, groups);
        bool is_spare = isolation == LEDGER_ISOLATION_FREE ||
                        isolation_of(client, bookie, spread->secondary_isolation_groups) ==
                            LEDGER_ISOLATION_INSIDE;
        if (isolation != LEDGER_ISOLATION_INSIDE && (!is_spare || inside >= shape->ensemble_size))
            bookie->is_excluded = true;
    }
}

// Applies the isolation groups that the ledger's metadata name, or else those of the client.
static void isolation_apply(struct ledger_client *client,
                            const struct proto_ledger_metadata *metadata,
                            const struct ledger_shape *shape, struct candidates *candidates) {
    struct ledger_spread spread = client->options.spread;
    struct rt_arena arena = {0};
    for (size_t i = 0; i < metadata->custom_count; i++) {
        const struct proto_ledger_custom *custom = &metadata->custom[i];
        if (!rt_bytes_equal(custom->key, RT_BYTES_LITERAL(BOOKIE_ISOLATION_KEY))) continue;
        if (bookie_isolation_decode(custom->value, &arena, &spread.isolation_groups,
                                    &spread.secondary_isolation_groups))
            rt_log_warn("ledger", "the isolation groups in the metadata of a ledger are invalid");
    }
    outsiders_exclude(client, &spread, shape, candidates);
    rt_arena_fini(&arena);
}

static struct candidates candidates_of(struct ledger_client *client, const struct rt_bytes *members,
                                       uint32_t member_count) {
    const struct bookie_registry *registry = client->options.registry;
    size_t count = bookie_registry_count(registry);
    struct candidates candidates = {
        rt_alloc_zero(count + member_count + 1, sizeof(struct placement_bookie)), 0};
    for (size_t i = 0; i < count; i++) {
        const struct bookie_registration *found = bookie_registry_at(registry, i);
        candidate_add(client, &candidates, found->id, found->read_only);
    }
    // Members that are not registered any more may keep their slots but are never chosen as
    // successors.
    for (uint32_t i = 0; i < member_count; i++) {
        if (index_of(&candidates, members[i]) < 0)
            candidate_add(client, &candidates, members[i], true);
    }
    return candidates;
}

// Replaces one slot at a time, so that a slot without a successor does not prevent the others.
static uint64_t members_replace(const struct placement *placement, struct rt_random *random,
                                int *chosen, uint64_t failed, struct rt_why *why) {
    uint64_t replaced = 0;
    for (; failed; failed &= failed - 1) {
        unsigned slot = ledger_slot_lowest(failed);
        int before = chosen[slot];
        chosen[slot] = PLACEMENT_NONE;
        if (placement_choose(placement, random, chosen, why)) {
            chosen[slot] = before;
        } else {
            replaced |= ledger_slot_bit(slot);
        }
    }
    return replaced;
}

static struct placement placement_of(const struct ledger_client *client,
                                     const struct ledger_shape *shape,
                                     const struct candidates *candidates) {
    const struct ledger_spread *spread = &client->options.spread;
    return (struct placement){.policy = spread->policy,
                              .shape = *shape,
                              .racks_min = spread->racks_min,
                              .enforces_racks = spread->enforces_racks,
                              .is_weighted = client->options.weighs_space,
                              .weight_factor = client->options.weight_factor,
                              .bookies = candidates->bookies,
                              .count = candidates->count};
}

// A bookie that announces no limit counts as having Pulsar's default.
static void small_ones_exclude(const struct ledger_client *client, size_t frame_size,
                               struct candidates *candidates) {
    const struct bookie_registry *registry = client->options.registry;
    for (size_t i = 0; i < bookie_registry_count(registry); i++) {
        size_t announced = bookie_registry_at(registry, i)->frame_size_max;
        if (frame_size > (announced ? announced : PROTO_BK_FRAME_MAX))
            candidates->bookies[i].is_excluded = true;
    }
}

uint64_t ledger_place_for_frame(struct ledger_client *client,
                                const struct proto_ledger_metadata *metadata,
                                const struct ledger_shape *shape, const struct rt_bytes *members,
                                uint64_t failed, size_t frame_size, struct rt_bytes *chosen,
                                struct rt_why *why) {
    struct candidates candidates =
        candidates_of(client, members, members ? shape->ensemble_size : 0);
    const struct placement placement = placement_of(client, shape, &candidates);
    int indexes[LEDGER_ENSEMBLE_MAX];
    isolation_apply(client, metadata, shape, &candidates);
    small_ones_exclude(client, frame_size, &candidates);
    for (unsigned i = 0; i < shape->ensemble_size; i++) {
        indexes[i] = members ? index_of(&candidates, members[i]) : PLACEMENT_NONE;
        if (members && (failed & ledger_slot_bit(i)))
            candidates.bookies[indexes[i]].is_excluded = true;
    }
    uint64_t replaced = 0;
    struct rt_random *random = rt_loop_random(client->loop);
    if (members) {
        replaced = members_replace(&placement, random, indexes, failed, why);
    } else if (!placement_choose(&placement, random, indexes, why)) {
        replaced = ledger_slots_all(shape);
    }
    for (unsigned i = 0; i < shape->ensemble_size && indexes[i] >= 0; i++)
        chosen[i] = candidates.bookies[indexes[i]].id;
    rt_free(candidates.bookies);
    return replaced;
}

uint64_t ledger_place(struct ledger_client *client, const struct proto_ledger_metadata *metadata,
                      const struct ledger_shape *shape, const struct rt_bytes *members,
                      uint64_t failed, struct rt_bytes *chosen, struct rt_why *why) {
    return ledger_place_for_frame(client, metadata, shape, members, failed, 0, chosen, why);
}

static void members_find(const struct candidates *candidates, const struct ledger_shape *shape,
                         const struct rt_bytes *members, int *indexes) {
    for (unsigned i = 0; i < shape->ensemble_size; i++)
        indexes[i] = index_of(candidates, members[i]);
}

uint64_t ledger_place_spread(struct ledger_client *client,
                             const struct proto_ledger_metadata *metadata,
                             const struct ledger_shape *shape, const struct rt_bytes *members,
                             struct rt_bytes *chosen) {
    struct candidates candidates = candidates_of(client, members, shape->ensemble_size);
    const struct placement placement = placement_of(client, shape, &candidates);
    int indexes[LEDGER_ENSEMBLE_MAX];
    isolation_apply(client, metadata, shape, &candidates);
    members_find(&candidates, shape, members, indexes);
    uint64_t replaced = placement_spread(&placement, rt_loop_random(client->loop), indexes);
    for (unsigned i = 0; i < shape->ensemble_size; i++)
        chosen[i] = candidates.bookies[indexes[i]].id;
    rt_free(candidates.bookies);
    return replaced;
}

bool ledger_is_spread(struct ledger_client *client, const struct ledger_shape *shape,
                      const struct rt_bytes *members) {
    struct candidates candidates = candidates_of(client, members, shape->ensemble_size);
    const struct placement placement = placement_of(client, shape, &candidates);
    int indexes[LEDGER_ENSEMBLE_MAX];
    members_find(&candidates, shape, members, indexes);
    bool is_spread = placement_is_spread(&placement, indexes);
    rt_free(candidates.bookies);
    return is_spread;
}
