// A scan reads both lists with watches, then the registrations of new bookies and of those whose
// watch has fired, and then publishes the result. A watch that fires starts a new scan; a running
// scan is finished first.
#include "bookie/client/registry.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/bookkeeper/bookkeeper.h"
#include "proto/bookkeeper/features.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "runtime/address.h"
#include "runtime/hash.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { LISTS = 2 };

static const char *const list_names[LISTS] = {"available", "available/readonly"};

struct entry {
    struct bookie_registration public;  // uthash, by id
    UT_hash_handle hh;
    struct bookie_registry *registry;
    bool is_listed[LISTS], is_read;
    struct meta_client_op op;
    struct meta_client_watch watch;
    char id[];
};

struct list {
    struct bookie_registry *registry;
    struct meta_client_op op;
    struct meta_client_watch watch;
};

struct bookie_registry {
    struct rt_loop *loop;
    char *root;
    struct meta_client *client;
    struct entry *entries;  // uthash by id
    struct entry **sorted;  // the published view
    size_t sorted_count;
    size_t frame_size_least;  // that a writable bookie of the view announces; 0: none does
    bool has_unannounced;     // a writable bookie of the view announces none
    struct list lists[LISTS];
    unsigned reads;  // unanswered requests of the scan
    bool is_scanning, scans_again, is_broken, is_ready;
    bool lacks_cluster;  // "available" does not exist, and this has been logged
    struct rt_timer again;
    struct rt_list listeners;
    struct rt_task *closed;
};

static void scan(struct bookie_registry *registry);
static void read_done(struct bookie_registry *registry);

static struct rt_bytes path_print(const struct bookie_registry *registry, struct rt_buf *buf,
                                  unsigned list, struct rt_bytes id) {
    rt_buf_print(buf, "%s/%s", registry->root, list_names[list]);
    if (id.size > 0) rt_buf_print(buf, "/%.*s", (int)id.size, (const char *)id.data);
    return rt_buf_bytes(buf);
}

// PUBLISHING

static int compare(const void *a, const void *b) {
    const struct entry *const *left = a, *const *right = b;
    return rt_bytes_compare((*left)->public.id, (*right)->public.id);
}

static void listeners_notify(struct bookie_registry *registry) {
    struct rt_list batch, *node;
    rt_list_init(&batch);
    rt_list_splice(&batch, &registry->listeners);
    while ((node = rt_list_pop_front(&batch)) != NULL) {
        struct bookie_registry_listener *listener =
            rt_container_of(node, struct bookie_registry_listener, link);
        rt_list_push_back(&registry->listeners, node);
        if (!registry->closed) listener->changed(listener, registry);
    }
}

static void entry_free(struct entry *entry) {
    struct bookie_registry *registry = entry->registry;
    if (registry->client) meta_client_watch_cancel(registry->client, &entry->watch);
    HASH_DEL(registry->entries, entry);
    rt_free(entry);
}

static void frame_size_note(struct bookie_registry *registry, size_t size) {
    if (!size)
        registry->has_unannounced = true;
    else if (!registry->frame_size_least || size < registry->frame_size_least)
        registry->frame_size_least = size;
}

// Bookies that are in neither list are freed only here, because the old view refers to them.
static void publish(struct bookie_registry *registry) {
    size_t count = 0;
    rt_free(registry->sorted);
    for (struct entry *entry = registry->entries, *next; entry; entry = next) {
        next = entry->hh.next;
        if (!entry->is_listed[0] && !entry->is_listed[1]) entry_free(entry);
    }
    registry->sorted = rt_alloc_zero(HASH_COUNT(registry->entries) + 1, sizeof(struct entry *));
    registry->frame_size_least = 0;
    registry->has_unannounced = false;
    for (struct entry *entry = registry->entries; entry; entry = entry->hh.next) {
        entry->public.read_only = entry->is_listed[1];
        if (!entry->public.read_only) frame_size_note(registry, entry->public.frame_size_max);
        registry->sorted[count++] = entry;
    }
    registry->sorted_count = count;
    if (count > 1) qsort(registry->sorted, count, sizeof(registry->sorted[0]), compare);
    registry->is_ready = true;
    listeners_notify(registry);
}

// REGISTRATIONS

// Takes the features, and the address of the endpoint that speaks BookKeeper's protocol. If the
// registration is empty, the id is the address.
static void registration_take(struct entry *entry, struct rt_bytes data) {
    char *address = entry->public.address;
    struct rt_arena arena = {0};
    struct proto_bookie_info info;
    int length = 0;
    entry->public.lists_entries = false;
    entry->public.frame_size_max = 0;
    if (data.size == 0) {
        length = rt_address_print_id(address, BOOKIE_ADDRESS_SIZE, rt_bytes_of(entry->id));
    } else if (!proto_bookie_info_decode(data, &arena, &info)) {
        entry->public.lists_entries = proto_bookie_info_has(&info, PROTO_BOOKIE_LISTS_ENTRIES);
        entry->public.frame_size_max = proto_bookie_info_frame_size(&info);
        for (size_t i = 0; i < info.endpoint_count && length == 0; i++) {
            const struct proto_bookie_endpoint *endpoint = &info.endpoints[i];
            if (!rt_bytes_equal(endpoint->protocol, RT_BYTES_LITERAL("bookie-rpc"))) continue;
            const char *place =
                rt_arena_print(&arena, "%.*s:%d", (int)endpoint->host.size,
                               (const char *)endpoint->host.data, (int)endpoint->port);
            length = rt_address_print_id(address, BOOKIE_ADDRESS_SIZE, rt_bytes_of(place));
        }
    }
    rt_arena_fini(&arena);
    if (length > 0 && length < BOOKIE_ADDRESS_SIZE) return;
    address[0] = '\0';
    rt_log_warn("bookies", "the registration of a bookie has no valid address id=%s", entry->id);
}

static void entry_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct entry *entry = rt_container_of(op, struct entry, op);
    if (!err) {
        entry->is_read = true;
        registration_take(entry, reply->body.data);
    } else if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE) {
        entry->registry->scans_again = true;  // deregistered since, or moved to the other list
    } else {
        entry->registry->is_broken = true;
    }
    read_done(entry->registry);
}

static void entry_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct entry *entry = rt_container_of(watch, struct entry, watch);
    (void)event;
    entry->is_read = false;
    scan(entry->registry);
}

static void entry_read(struct entry *entry) {
    struct bookie_registry *registry = entry->registry;
    struct rt_buf path = {0};
    registry->reads++;
    path_print(registry, &path, entry->is_listed[1] ? 1 : 0, entry->public.id);
    meta_client_get(registry->client, &entry->op, rt_buf_bytes(&path), &entry->watch, entry_done);
    rt_buf_fini(&path);
}

// LISTS

static void entry_list(struct bookie_registry *registry, struct rt_bytes id, unsigned list) {
    struct entry *entry = NULL;
    if (!proto_bookie_id_is_valid(id)) return;  // skips "readonly", a child of "available"
    if (registry->entries) HASH_FIND(hh, registry->entries, id.data, id.size, entry);
    if (!entry) {
        entry = rt_alloc_zero(1, sizeof(*entry) + id.size + 1);
        entry->registry = registry;
        entry->watch.fired = entry_fired;
        memcpy(entry->id, id.data, id.size);
        entry->public.id = RT_BYTES(entry->id, id.size);
        HASH_ADD_KEYPTR(hh, registry->entries, entry->id, id.size, entry);
    }
    entry->is_listed[list] = true;
}

static void readonly_created(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct list *list = rt_container_of(op, struct list, op);
    (void)reply;
    bool is_there = !err || (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NODEEXISTS);
    if (is_there)
        list->registry->scans_again = true;
    else
        list->registry->is_broken = true;
    read_done(list->registry);
}

// The cluster has not been initialised with 'geminga init'. Later scans try again.
static void cluster_is_missing(struct bookie_registry *registry) {
    if (!registry->lacks_cluster)
        rt_log_warn("bookies",
                    "the metadata has no cluster yet: run 'geminga init'; waiting for it root=%s",
                    registry->root);
    registry->lacks_cluster = true;
}

static void list_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct list *list = rt_container_of(op, struct list, op);
    struct bookie_registry *registry = list->registry;
    unsigned index = (unsigned)(list - registry->lists);
    if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE && index == 1 && registry->client) {
        // The node "readonly" does not exist, because no bookie was ever read-only. It is created,
        // as BookKeeper's clients do, since a watch for its children needs it.
        struct rt_buf path = {0};
        path_print(registry, &path, index, (struct rt_bytes){0});
        meta_client_create(registry->client, op, rt_buf_bytes(&path), (struct rt_bytes){0}, 0, NULL,
                           readonly_created);
        rt_buf_fini(&path);
        return;
    }
    if (err) {
        if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE) cluster_is_missing(registry);
        registry->is_broken = true;
    } else {
        registry->lacks_cluster = false;
        for (struct entry *entry = registry->entries; entry; entry = entry->hh.next)
            entry->is_listed[index] = false;
        for (size_t i = 0; i < reply->body.names.count; i++)
            entry_list(registry, reply->body.names.items[i], index);
    }
    read_done(registry);
}

static void list_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)event;
    scan(rt_container_of(watch, struct list, watch)->registry);
}

// SCANS

static void scan(struct bookie_registry *registry) {
    if (registry->closed) return;
    if (registry->is_scanning) {
        registry->scans_again = true;
        return;
    }
    if (!registry->client) return;
    registry->is_scanning = true;
    registry->scans_again = registry->is_broken = false;
    registry->reads = LISTS;
    for (unsigned i = 0; i < LISTS; i++) {
        struct rt_buf path = {0};
        path_print(registry, &path, i, (struct rt_bytes){0});
        meta_client_children(registry->client, &registry->lists[i].op, rt_buf_bytes(&path),
                             &registry->lists[i].watch, list_done);
        rt_buf_fini(&path);
    }
}

static void entries_read(struct bookie_registry *registry) {
    for (struct entry *entry = registry->entries; entry; entry = entry->hh.next) {
        bool is_listed = entry->is_listed[0] || entry->is_listed[1];
        if (is_listed && !entry->is_read) entry_read(entry);
    }
}

static void all_closed(struct bookie_registry *registry) {
    while (registry->entries) entry_free(registry->entries);
    for (unsigned i = 0; i < LISTS && registry->client; i++)
        meta_client_watch_cancel(registry->client, &registry->lists[i].watch);
    rt_timer_cancel(&registry->again);
    rt_defer(registry->loop, registry->closed);
    rt_free(registry->sorted);
    rt_free(registry->root);
    rt_free(registry);
}

static void again_fire(struct rt_timer *timer) {
    scan(rt_container_of(timer, struct bookie_registry, again));
}

static void read_done(struct bookie_registry *registry) {
    assert(registry->reads > 0);
    if (--registry->reads > 0) return;
    bool is_whole = !registry->is_broken && !registry->scans_again && !registry->closed;
    if (is_whole) entries_read(registry);
    if (registry->reads > 0) return;
    if (is_whole) publish(registry);
    registry->is_scanning = false;
    if (registry->closed) return all_closed(registry);
    if (registry->scans_again) return scan(registry);
    if (!is_whole) rt_timer_retry(&registry->again, RT_RETRY_NORMAL);
}

// OPENING AND CLOSING

struct bookie_registry *bookie_registry_open(struct rt_loop *loop, const char *root,
                                             struct meta_client *client) {
    struct bookie_registry *registry = RT_NEW(struct bookie_registry);
    registry->loop = loop;
    registry->root = rt_strdup(root);
    registry->client = client;
    rt_list_init(&registry->listeners);
    rt_timer_init(&registry->again, loop, again_fire, "bookies.scan_again");
    for (unsigned i = 0; i < LISTS; i++) {
        registry->lists[i].registry = registry;
        registry->lists[i].watch.fired = list_fired;
    }
    scan(registry);
    return registry;
}

void bookie_registry_set_client(struct bookie_registry *registry, struct meta_client *client) {
    struct meta_client *old = registry->client;
    for (unsigned i = 0; i < LISTS && old; i++)
        meta_client_watch_cancel(old, &registry->lists[i].watch);
    for (struct entry *entry = registry->entries; entry; entry = entry->hh.next) {
        if (old) meta_client_watch_cancel(old, &entry->watch);
        entry->is_read = false;
    }
    registry->client = client;
    scan(registry);
}

void bookie_registry_close(struct bookie_registry *registry, struct rt_task *closed) {
    assert(!registry->closed && closed);
    registry->closed = closed;
    if (!registry->is_scanning) all_closed(registry);
}

// READING THE VIEW

bool bookie_registry_is_ready(const struct bookie_registry *registry) {
    return registry->is_ready;
}

void bookie_registry_listen(struct bookie_registry *registry,
                            struct bookie_registry_listener *listener) {
    rt_list_push_back(&registry->listeners, &listener->link);
}

void bookie_registry_unlisten(struct bookie_registry_listener *listener) {
    rt_list_remove(&listener->link);
}

size_t bookie_registry_count(const struct bookie_registry *registry) {
    return registry->sorted_count;
}

size_t bookie_registry_frame_size_max(const struct bookie_registry *registry, size_t assumed) {
    size_t least = registry->frame_size_least ? registry->frame_size_least : PROTO_BK_FRAME_LIMIT;
    return registry->has_unannounced && assumed < least ? assumed : least;
}

const struct bookie_registration *bookie_registry_at(const struct bookie_registry *registry,
                                                     size_t index) {
    assert(index < registry->sorted_count);
    return &registry->sorted[index]->public;
}

const struct bookie_registration *bookie_registry_find(const struct bookie_registry *registry,
                                                       struct rt_bytes id) {
    struct entry *entry = NULL;
    if (registry->entries) HASH_FIND(hh, registry->entries, id.data, id.size, entry);
    return entry ? &entry->public : NULL;
}
