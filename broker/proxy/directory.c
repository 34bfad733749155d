#include "broker/proxy/directory.h"

#include <assert.h>
#include <string.h>

#include "broker/proxy/discovery.h"
#include "runtime/hash.h"

enum { ENTRIES_MAX = 10000 };
// The lifetime of an entry. An address may belong to another machine some time after its broker has
// left.
#define LIFE_NS (300 * RT_NS_PER_S)
#define SHARING_NS (60 * RT_NS_PER_S)
#define DISCOVERY_INTERVAL_NS RT_NS_PER_S
// A cluster that refuses the discovery is not asked again for this long.
#define REFUSAL_NS (60 * RT_NS_PER_S)

struct entry {
    UT_hash_handle hh;
    uint64_t named_ns;
    uint64_t share_ns;  // The other loops are told again after this time.
    char address[];
};

struct proxy_directory {
    struct proxy_shard *shard;
    struct entry *entries;  // by address; the order is that of named_ns
    struct proxy_discovery discovery;
    struct rt_list waiting, counted;  // Queries for the next discovery, and for the present one.
    struct rt_timer timer;
    uint64_t next_discovery_ns, refused_until_ns;
    bool is_counting;
};

// ENTRIES

static struct entry *entry_find(const struct proxy_directory *directory, const char *address) {
    struct entry *entry = NULL;
    HASH_FIND(hh, directory->entries, address, strlen(address), entry);
    return entry;
}

static void oldest_entry_remove(struct proxy_directory *directory) {
    struct entry *oldest = directory->entries;
    HASH_DEL(directory->entries, oldest);
    rt_free(oldest);
}

static struct entry *broker_entry_add_or_renew(struct proxy_directory *directory,
                                               const struct proxy_target *broker) {
    char address[PROXY_TARGET_SIZE];
    proxy_target_print(broker, address);
    size_t size = strlen(address);
    struct entry *entry = entry_find(directory, address);
    if (entry) {
        HASH_DEL(directory->entries, entry);
    } else {
        entry = rt_alloc_zero(1, sizeof(*entry) + size + 1);
        memcpy(entry->address, address, size);
    }
    entry->named_ns = rt_loop_now(directory->shard->loop);
    while (directory->entries && (HASH_COUNT(directory->entries) >= ENTRIES_MAX ||
                                  directory->entries->named_ns + LIFE_NS < entry->named_ns))
        oldest_entry_remove(directory);
    HASH_ADD_KEYPTR(hh, directory->entries, entry->address, size, entry);
    return entry;
}

bool proxy_directory_has(const struct proxy_shard *shard, const struct proxy_target *target) {
    const struct proxy_config *config = shard->site->config;
    char address[PROXY_TARGET_SIZE];
    for (unsigned i = 0; i < config->service_count; i++) {
        const struct proxy_target *service = &config->services[i];
        if (service->port == target->port && strcmp(service->host, target->host) == 0) return true;
    }
    proxy_target_print(target, address);
    const struct entry *entry = entry_find(shard->directory, address);
    return entry && rt_loop_now(shard->loop) <= entry->named_ns + LIFE_NS;
}

// OTHER LOOPS

struct news {
    struct proxy_broadcast broadcast;
    struct proxy_target broker;
};

static void learned_broker_add_on_shard(struct proxy_broadcast *broadcast,
                                        struct proxy_shard *shard) {
    if (shard->directory)
        broker_entry_add_or_renew(shard->directory,
                                  &rt_container_of(broadcast, struct news, broadcast)->broker);
}

static void on_broadcast_done(struct proxy_broadcast *broadcast) {
    rt_free(rt_container_of(broadcast, struct news, broadcast));
}

void proxy_directory_learn(struct proxy_shard *shard, const struct proxy_target *broker) {
    struct entry *entry = broker_entry_add_or_renew(shard->directory, broker);
    if (shard->site->shard_count == 1 || entry->named_ns < entry->share_ns) return;
    entry->share_ns = entry->named_ns + SHARING_NS;
    struct news *news = RT_NEW(struct news);
    *news = (struct news){{.visit = learned_broker_add_on_shard, .returned = on_broadcast_done},
                          *broker};
    proxy_broadcast_start(&news->broadcast, shard, shard->site->shard_count);
}

// QUERIES

// A callback may cancel other queries, so the list is searched again after each.
static struct proxy_query *query_for_known_broker_find(const struct proxy_directory *directory,
                                                       const struct rt_list *queries) {
    rt_list_each (node, queries) {
        struct proxy_query *query = rt_container_of(node, struct proxy_query, link);
        if (proxy_directory_has(directory->shard, query->target)) return query;
    }
    return NULL;
}

static void known_broker_queries_reply(struct proxy_directory *directory, struct rt_list *queries) {
    for (struct proxy_query *query; (query = query_for_known_broker_find(directory, queries));) {
        rt_list_remove(&query->link);
        query->done(query, PROXY_IS_BROKER);
    }
}

static void all_queries_reply(struct proxy_directory *directory, struct rt_list *queries,
                              enum proxy_verdict otherwise) {
    for (struct rt_list *node; (node = rt_list_pop_front(queries));) {
        struct proxy_query *query = rt_container_of(node, struct proxy_query, link);
        bool is_known = proxy_directory_has(directory->shard, query->target);
        query->done(query, is_known ? PROXY_IS_BROKER : otherwise);
    }
}

static void on_broker_found(struct proxy_discovery *discovery, const struct proxy_target *broker) {
    struct proxy_directory *directory =
        rt_container_of(discovery, struct proxy_directory, discovery);
    broker_entry_add_or_renew(directory, broker);
    known_broker_queries_reply(directory, &directory->counted);
    known_broker_queries_reply(directory, &directory->waiting);
}

static void discovery_schedule(struct proxy_directory *directory) {
    if (directory->is_counting || rt_list_is_empty(&directory->waiting)) return;
    bool is_refused = rt_loop_now(directory->shard->loop) < directory->refused_until_ns;
    rt_timer_at(&directory->timer, is_refused ? 0 : directory->next_discovery_ns);
}

static void on_discovery_done(struct proxy_discovery *discovery, rt_err err) {
    struct proxy_directory *directory =
        rt_container_of(discovery, struct proxy_directory, discovery);
    uint64_t now_ns = rt_loop_now(directory->shard->loop);
    directory->is_counting = false;
    directory->next_discovery_ns = now_ns + DISCOVERY_INTERVAL_NS;
    if (err == RT_EACCESS) directory->refused_until_ns = now_ns + REFUSAL_NS;
    all_queries_reply(directory, &directory->counted, err ? PROXY_IS_UNKNOWN : PROXY_IS_NO_BROKER);
    discovery_schedule(directory);
    proxy_shard_drop(directory->shard);
}

static void on_discovery_timer(struct rt_timer *timer) {
    struct proxy_directory *directory = rt_container_of(timer, struct proxy_directory, timer);
    struct proxy_shard *shard = directory->shard;
    if (shard->is_stopping || rt_loop_now(shard->loop) < directory->refused_until_ns)
        return all_queries_reply(directory, &directory->waiting, PROXY_IS_UNKNOWN);
    known_broker_queries_reply(directory, &directory->waiting);
    if (rt_list_is_empty(&directory->waiting)) return;
    rt_list_splice(&directory->counted, &directory->waiting);
    directory->is_counting = true;
    proxy_shard_hold(shard);
    proxy_discovery_start(&directory->discovery, shard);
}

void proxy_directory_ask(struct proxy_shard *shard, struct proxy_query *query) {
    rt_list_push_back(&shard->directory->waiting, &query->link);
    discovery_schedule(shard->directory);
}

void proxy_query_cancel(struct proxy_query *query) {
    rt_list_remove(&query->link);
}

// LIFE

void proxy_directory_open(struct proxy_shard *shard) {
    struct proxy_directory *directory = RT_NEW(struct proxy_directory);
    directory->shard = shard;
    directory->discovery.found = on_broker_found;
    directory->discovery.done = on_discovery_done;
    rt_list_init(&directory->waiting);
    rt_list_init(&directory->counted);
    rt_timer_init(&directory->timer, shard->loop, on_discovery_timer, "proxy.discovery");
    shard->directory = directory;
}

void proxy_directory_stop(struct proxy_shard *shard) {
    if (shard->directory->is_counting) proxy_discovery_cancel(&shard->directory->discovery);
}

void proxy_directory_close(struct proxy_shard *shard) {
    struct proxy_directory *directory = shard->directory;
    assert(!directory->is_counting && rt_list_is_empty(&directory->waiting));
    rt_timer_cancel(&directory->timer);
    while (directory->entries) oldest_entry_remove(directory);
    rt_free(directory);
    shard->directory = NULL;
}
