#include "broker/cluster/owners/adoption.h"

#include <string.h>

#include "broker/cluster/owners/owners_internal.h"

enum { FIRST_MS = 5000, ROUND_MS = 300000, NAMESPACE_DEPTH = 2 };

#define ROOT "/managed-ledgers"

static void round_end(struct broker_adoption *self) {
    broker_tree_walk_fini(&self->tree);
    rt_arena_fini(&self->lists);
    self->is_busy = false;
    self->has_searched = true;
    if (!self->is_over)
        rt_timer_after(&self->timer, (self->is_urgent ? FIRST_MS : ROUND_MS) * RT_NS_PER_MS);
    self->is_urgent = false;
    if (self->closed) rt_defer(self->owners->loop, self->closed);
}

static void children_list(struct broker_adoption *self, const char *path,
                          meta_record_done_fn *done) {
    self->is_listing = true;
    meta_record_list(self->owners->options.access->records, &self->op, rt_bytes_of(path),
                     &self->lists, NULL, done);
}

// Treats a failed listing as empty. The next round lists again.
static struct broker_adoption *listing_end(struct meta_record_op *op, rt_err err) {
    struct broker_adoption *self = rt_container_of(op, struct broker_adoption, op);
    self->is_listing = false;
    if (err) op->name_count = 0;
    return self;
}

// BUNDLES of one namespace, one after the other

static void namespace_scan_next(struct broker_adoption *self);
static void unowned_bundle_check_next(struct broker_adoption *self);

// Returns whether this broker should take the current bundle. All brokers search, and each takes
// the bundles that its own placement logic assigns to itself.
static bool should_adopt_bundle(struct broker_adoption *self) {
    struct broker_peers *peers = &self->owners->peers;
    char range[BROKER_RANGE_TEXT_SIZE];
    broker_range_print(&self->orphans[self->orphan - 1], range);
    const char *name = rt_arena_print(&self->lists, "%s/%s", self->space, range);
    if (!broker_peers_can_choose(peers) || !owners_groups_ensure(self->owners, name)) return false;
    const struct broker_peer *chosen = broker_peers_choose(peers, name);
    return chosen && broker_peer_is_self(chosen);
}

static void owner_request(struct broker_adoption *self, bool takes,
                          void (*done)(struct broker_ask *ask, rt_err err)) {
    self->ask = (struct broker_ask){.space = rt_bytes_of(self->space),
                                    .hash = self->orphans[self->orphan - 1].low,
                                    .only_looks = !takes,
                                    .is_authoritative = takes,
                                    .done = done};
    broker_owners_ask(self->owners, self->owners->loop, &self->ask);
}

static void on_bundle_adopted(struct broker_ask *ask, rt_err err) {
    (void)err;  // another broker may have taken it first
    rt_arena_fini(&ask->arena);
    unowned_bundle_check_next(rt_container_of(ask, struct broker_adoption, ask));
}

static void on_owner_known(struct broker_ask *done, rt_err err) {
    struct broker_adoption *self = rt_container_of(done, struct broker_adoption, ask);
    bool is_free = !err && done->owner == BROKER_OWNER_NOBODY;
    rt_arena_fini(&done->arena);
    if (is_free && !self->is_over && should_adopt_bundle(self))
        return owner_request(self, true, on_bundle_adopted);
    unowned_bundle_check_next(self);
}

static void unowned_bundle_check_next(struct broker_adoption *self) {
    if (self->is_over || self->orphan == self->orphan_count) return namespace_scan_next(self);
    self->orphan++;
    owner_request(self, false, on_owner_known);
}

// Keeps only bundles that have topics.
static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct broker_adoption *self = listing_end(op, err);
    bool *has_topics = rt_arena_zero(&self->lists, self->orphan_count + 1, sizeof(bool));
    struct rt_buf full = {0};
    for (size_t i = 0; i < op->name_count; i++) {
        rt_buf_clear(&full);
        rt_buf_print(&full, "persistent://%s/", self->space);
        if (broker_name_decode(op->names[i], &full)) continue;
        uint32_t hash = broker_bundle_hash(rt_buf_bytes(&full));
        for (size_t k = 0; k < self->orphan_count; k++) {
            const struct broker_range *range = &self->orphans[k];
            has_topics[k] |=
                hash >= range->low && (hash < range->high || range->high == UINT32_MAX);
        }
    }
    rt_buf_fini(&full);
    size_t count = 0;
    for (size_t k = 0; k < self->orphan_count; k++) {
        if (has_topics[k]) self->orphans[count++] = self->orphans[k];
    }
    self->orphan_count = count;
    unowned_bundle_check_next(self);
}

// Keeps only bundles without an ownership record. The first round keeps all, because a record may
// belong to this broker's former process, whose session lives on for a while; a lookup then takes
// the bundle back.
static void on_owned_bundles_listed(struct meta_record_op *op, rt_err err) {
    struct broker_adoption *self = listing_end(op, err);
    size_t count = 0;
    if (err && err != RT_ENOTFOUND) return namespace_scan_next(self);
    for (size_t k = 0; k < self->orphan_count; k++) {
        char text[BROKER_RANGE_TEXT_SIZE];
        bool is_owned = false;
        broker_range_print(&self->orphans[k], text);
        for (size_t i = 0; i < op->name_count && !is_owned; i++)
            is_owned = rt_bytes_equal(op->names[i], rt_bytes_of(text));
        if (!is_owned || !self->has_searched) self->orphans[count++] = self->orphans[k];
    }
    self->orphan_count = count;
    if (!count || self->is_over) return namespace_scan_next(self);
    children_list(self, rt_arena_print(&self->lists, "%s/persistent", self->tree.path),
                  on_topics_listed);
}

static void on_bundle_ranges_read(struct broker_bundle_ranges_wait *wait,
                                  const struct broker_bundle_ranges_space *space, rt_err err) {
    struct broker_adoption *self = rt_container_of(wait, struct broker_adoption, wait);
    if (err || !space->bundles || self->is_over) return namespace_scan_next(self);
    self->orphan_count = broker_bundles_count(space->bundles);
    self->orphans = rt_arena_zero(&self->lists, self->orphan_count + 1, sizeof(*self->orphans));
    for (size_t i = 0; i < self->orphan_count; i++) {
        if (!broker_bundle_at(space->bundles, i, &self->orphans[i]))
            return namespace_scan_next(self);
    }
    children_list(self, rt_arena_print(&self->lists, "/namespace/%s", space->name),
                  on_owned_bundles_listed);
}

// NAMESPACES of all tenants

static void on_listed(struct meta_record_op *op, rt_err err) {
    struct broker_adoption *self = listing_end(op, err);
    broker_tree_walk_descend(&self->tree, op);
    namespace_scan_next(self);
}

static void namespace_scan_next(struct broker_adoption *self) {
    rt_arena_clear(&self->lists);
    self->orphan = self->orphan_count = 0;
    if (self->is_over || !broker_tree_walk_next(&self->tree)) return round_end(self);
    if (self->tree.depth < NAMESPACE_DEPTH) return children_list(self, self->tree.path, on_listed);
    self->space = self->tree.path + strlen(ROOT "/");
    broker_bundle_ranges_get(&self->owners->bounds, rt_bytes_of(self->space), &self->wait);
}

static void round_fire(struct rt_timer *timer) {
    struct broker_adoption *self = rt_container_of(timer, struct broker_adoption, timer);
    self->is_busy = true;
    broker_tree_walk_begin(&self->tree, ROOT);
    children_list(self, ROOT, on_listed);
}

// OPENING AND CLOSING

void broker_adoption_open(struct broker_adoption *self, struct broker_owners *owners) {
    self->owners = owners;
    self->wait.done = on_bundle_ranges_read;
    rt_timer_init(&self->timer, owners->loop, round_fire, "broker.adoption");
    rt_timer_after(&self->timer, FIRST_MS * RT_NS_PER_MS);
}

void broker_adoption_schedule(struct broker_adoption *self) {
    if (!self->owners || self->is_over) return;
    self->is_urgent = self->is_busy;
    if (!self->is_busy) rt_timer_after(&self->timer, FIRST_MS * RT_NS_PER_MS);
}

void broker_adoption_stop(struct broker_adoption *self) {
    if (!self->owners) return;
    self->is_over = true;
    rt_timer_cancel(&self->timer);
    if (self->is_listing) meta_record_cancel(&self->op);
}

void broker_adoption_close(struct broker_adoption *self, struct rt_task *closed) {
    if (!self->is_busy) return rt_defer(self->owners->loop, closed);
    self->closed = closed;
}
