// Reads the anti-affinity groups of the namespaces that have bundles. A group is in the same record
// as the bundle ranges, so it is loaded with them. Only the leader needs the groups, and a broker
// that has to place a group's bundle itself.
#include "broker/cluster/owners/groups.h"

#include <string.h>

#include "broker/cluster/owners/owners_internal.h"

enum { PARALLEL = 64 };  // namespaces that are read at a time

struct group_read {
    struct broker_owners *owners;
    struct broker_bundle_ranges_wait wait;
    struct rt_buf name;
};

static void anti_affinity_group_set(struct broker_load_space *space, const char *group) {
    const char *old = space->group ? space->group : "";
    if (!space->is_group_read || strcmp(old, group ? group : "") != 0)
        broker_load_space_set_group(space, group);
}

// A namespace that cannot be read counts as one without a group. It may have been deleted.
static void on_anti_affinity_group_read(struct broker_bundle_ranges_wait *wait,
                                        const struct broker_bundle_ranges_space *read, rt_err err) {
    struct group_read *self = rt_container_of(wait, struct group_read, wait);
    struct broker_owners *owners = self->owners;
    struct broker_load_space *space = NULL;
    struct rt_bytes name = rt_buf_bytes(&self->name);
    HASH_FIND(hh, owners->peers.cluster.spaces, name.data, name.size, space);
    if (space) anti_affinity_group_set(space, err ? NULL : read->group);
    rt_buf_fini(&self->name);
    rt_free(self);
    owners->groups_reading--;
    bool is_over = !owners->groups_reading && !owners->is_stopping;
    if (is_over && broker_owners_know_groups(owners)) owners->peers.changed(&owners->peers);
}

static void anti_affinity_group_read(struct broker_owners *owners,
                                     const struct broker_load_space *space) {
    struct group_read *self = RT_NEW(struct group_read);
    self->owners = owners;
    self->wait.done = on_anti_affinity_group_read;
    rt_buf_append(&self->name, rt_bytes_of(space->name));
    owners->groups_reading++;
    broker_bundle_ranges_get(&owners->bounds, rt_buf_bytes(&self->name), &self->wait);
}

bool broker_owners_know_groups(struct broker_owners *owners) {
    bool is_complete = owners->groups_reading == 0;
    struct broker_load_space *space = owners->peers.cluster.spaces;
    for (; space; space = space->hh.next) {
        const struct broker_bundle_ranges_space *known =
            broker_bundle_ranges_get_cached(&owners->bounds, rt_bytes_of(space->name));
        if (known) anti_affinity_group_set(space, known->group);
        if (known || space->is_group_read) continue;
        is_complete = false;
        if (owners->groups_reading < PARALLEL) anti_affinity_group_read(owners, space);
    }
    return is_complete;
}

bool owners_groups_ensure(struct broker_owners *owners, const char *bundle) {
    struct broker_load_space *space = broker_load_bundle_get(&owners->peers.cluster, bundle)->space;
    const struct broker_bundle_ranges_space *known =
        broker_bundle_ranges_get_cached(&owners->bounds, rt_bytes_of(space->name));
    if (known) anti_affinity_group_set(space, known->group);
    return !space->group || broker_owners_know_groups(owners);
}

size_t broker_owners_bundle_count(const struct broker_owners *owners, const char *space) {
    const struct broker_bundle_ranges_space *known =
        broker_bundle_ranges_get_cached(&owners->bounds, rt_bytes_of(space));
    return known ? broker_bundles_count(known->bundles) : 0;
}
