#include "bookie/client/racks.h"

#include <string.h>

#include "runtime/log.h"
#include "runtime/backoff.h"

static void racks_read(struct bookie_racks *racks);

static struct bookie_racks *racks_of(struct ledger_topology *topology) {
    return rt_container_of(topology, struct bookie_racks, topology);
}

// LOOKING UP

// Returns the "host" of "host:port", or the whole address if it has no port.
static struct rt_bytes host_of(struct rt_bytes address) {
    size_t size = address.size;
    while (size > 0 && address.data[size - 1] != ':') size--;
    return size ? RT_BYTES(address.data, size - 1) : address;
}

static struct rt_bytes address_of(const struct bookie_racks *racks, struct rt_bytes bookie) {
    const struct bookie_registration *found = bookie_registry_find(racks->registry, bookie);
    return found && found->address[0] ? rt_bytes_of(found->address) : bookie;
}

static const struct bookie_rack *rack_find(const struct bookie_racks *racks,
                                           struct rt_bytes bookie) {
    for (size_t i = 0; i < racks->count; i++)
        if (rt_bytes_equal(racks->racks[i].bookie, bookie)) return &racks->racks[i];
    struct rt_bytes address = address_of(racks, bookie), host = host_of(address);
    for (size_t i = 0; i < racks->count; i++)
        if (rt_bytes_equal(racks->racks[i].bookie, address)) return &racks->racks[i];
    for (size_t i = 0; i < racks->count; i++)
        if (rt_bytes_equal(host_of(address_of(racks, racks->racks[i].bookie)), host))
            return &racks->racks[i];
    return NULL;
}

static struct rt_bytes bookie_location(struct ledger_topology *topology, struct rt_bytes bookie) {
    const struct bookie_rack *rack = rack_find(racks_of(topology), bookie);
    return rack ? rack->rack : RT_BYTES(NULL, 0);
}

static bool is_group_listed(struct rt_bytes groups, struct rt_bytes group) {
    while (groups.size) {
        const uint8_t *comma = memchr(groups.data, ',', groups.size);
        size_t size = comma ? (size_t)(comma - groups.data) : groups.size;
        struct rt_bytes name = RT_BYTES(groups.data, size);
        while (name.size && name.data[0] == ' ') name = rt_bytes_skip(name, 1);
        while (name.size && name.data[name.size - 1] == ' ') name.size--;
        if (rt_bytes_equal(name, group)) return true;
        groups = rt_bytes_skip(groups, comma ? size + 1 : size);
    }
    return false;
}

// A bookie may be in several groups. In contrast to location(), the record must name it by its id:
// Pulsar's IsolatedBookieEnsemblePlacementPolicy looks up neither addresses nor host names.
static enum ledger_isolation isolation_classify(struct ledger_topology *topology,
                                                struct rt_bytes bookie, struct rt_bytes groups) {
    const struct bookie_racks *racks = racks_of(topology);
    enum ledger_isolation found = LEDGER_ISOLATION_FREE;
    for (size_t i = 0; i < racks->count; i++) {
        if (!rt_bytes_equal(racks->racks[i].bookie, bookie)) continue;
        if (is_group_listed(groups, racks->racks[i].group)) return LEDGER_ISOLATION_INSIDE;
        found = LEDGER_ISOLATION_OUTSIDE;
    }
    return found;
}

static bool is_ready(struct ledger_topology *topology) {
    return racks_of(topology)->is_ready;
}

// READING

static void racks_mark_ready(struct bookie_racks *racks) {
    racks->is_ready = true;
    racks->changed(racks);
}

// If the record cannot be read or decoded, the previous racks stay in use, so that an error does
// not change the location of bookies.
static void on_racks_read(struct meta_record_op *op, rt_err err) {
    struct bookie_racks *racks = rt_container_of(op, struct bookie_racks, op);
    unsigned next = 1 - racks->arena;
    struct bookie_rack *list = NULL;
    size_t count = 0;
    racks->is_reading = false;
    if (err == RT_ECANCELED || racks->is_stopped) return;
    // Rereads the record on a timer, because no watch is set on a missing node.
    if (err || racks->reads_again)
        rt_timer_backoff(&racks->again, RT_RETRY_LONG, racks->reads_again ? 0 : 1);
    if (err && err != RT_ENOTFOUND) {
        rt_log_warn("bookies", "the racks of bookies cannot be read path=%s err=%s", racks->path,
                    rt_err_name(err));
        // If this process may not read the racks, it goes on as if the cluster had none.
        if (err == RT_EACCESS && !racks->is_ready) racks_mark_ready(racks);
        return;
    }
    if (!err) err = bookie_racks_decode(op->data, &racks->arenas[next], &list, &count);
    if (err == RT_ECORRUPT) {
        rt_log_error("bookies",
                     "the record with the racks of bookies is invalid and is ignored path=%s",
                     racks->path);
    } else {
        if (count != racks->count)
            rt_log_info("bookies", "racks of bookies read bookies=%zu path=%s", count, racks->path);
        racks->arena = next;
        racks->racks = list;
        racks->count = count;
    }
    racks_mark_ready(racks);
}

static void racks_read(struct bookie_racks *racks) {
    racks->reads_again = racks->is_reading;
    if (racks->is_reading) return;
    racks->is_reading = true;
    rt_arena_clear(&racks->arenas[1 - racks->arena]);
    meta_record_read(racks->records, &racks->op, rt_bytes_of(racks->path),
                     &racks->arenas[1 - racks->arena], &racks->watch, on_racks_read);
}

static void reread_fire(struct rt_timer *timer) {
    racks_read(rt_container_of(timer, struct bookie_racks, again));
}

static void on_racks_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct bookie_racks *racks = rt_container_of(watch, struct bookie_racks, watch);
    if (event->type != PROTO_ZK_EVENT_NONE) rt_timer_after(&racks->again, 0);
}

// OPENING AND CLOSING

void bookie_racks_open(struct bookie_racks *racks, struct rt_loop *loop,
                       struct meta_records *records, const struct bookie_registry *registry,
                       const char *path) {
    void (*changed)(struct bookie_racks *) = racks->changed;
    *racks = (struct bookie_racks){.topology = {is_ready, bookie_location, isolation_classify},
                                   .changed = changed,
                                   .loop = loop,
                                   .records = records,
                                   .registry = registry,
                                   .path = rt_strdup(path),
                                   .watch.fired = on_racks_changed};
    rt_timer_init(&racks->again, loop, reread_fire, "bookies.racks");
    racks_read(racks);
}

void bookie_racks_session_changed(struct bookie_racks *racks, struct meta_client *old,
                                  bool is_new) {
    if (old) meta_client_watch_cancel(old, &racks->watch);
    if (is_new) rt_timer_after(&racks->again, 0);
}

void bookie_racks_stop(struct bookie_racks *racks, struct meta_client *client) {
    racks->is_stopped = true;
    rt_timer_cancel(&racks->again);
    if (client) meta_client_watch_cancel(client, &racks->watch);
}

void bookie_racks_fini(struct bookie_racks *racks) {
    rt_arena_fini(&racks->arenas[0]);
    rt_arena_fini(&racks->arenas[1]);
    rt_free(racks->path);
}
