// Which bundles a broker has: connects the owners of bundles with the topics on all loops, and with
// the load manager.
#include <string.h>

#include "broker/cluster/owners/aside.h"
#include "broker/http/topics/websocket.h"
#include "broker/node/bundle_handover.h"
#include "broker/node/node_internal.h"
#include "broker/service/reach/reach.h"
#include "broker/topic/departures.h"

// A short limit, since a broker that is cut off may be unable to close its topics until its links
// work again.
enum { ASIDE_UNLOAD_MS = 1000 };

struct broker_topics **node_shards(struct broker_node *node) {
    struct broker_topics **shards = rt_alloc(node->part_count * sizeof(struct broker_topics *));
    for (unsigned i = 0; i < node->part_count; i++) shards[i] = &node->parts[i].shard.topics;
    return shards;
}

// With the extensible load manager's ownership table, clients can be sent to wait at the bundle's
// next owner.
static bool next_owner_find(struct broker_node *node, const struct broker_eviction *eviction,
                            struct rt_arena *arena, struct broker_urls *urls) {
    const struct broker_units *units = broker_extensible_units(node->extensible);
    char range[BROKER_RANGE_TEXT_SIZE];
    if (!units || !eviction->moves) return false;
    broker_range_print(&eviction->range, range);
    const char *name = rt_arena_print(arena, "%.*s/%s", (int)eviction->space.size,
                                      (const char *)eviction->space.data, range);
    const struct broker_unit *unit = broker_units_find(units, name);
    const struct broker_peer *peer =
        unit && unit->to ? broker_peers_find(broker_owners_peers(node->owners), unit->to) : NULL;
    return peer && broker_urls_read_if_unambiguous(peer->record, arena, urls);
}

static void on_bundle_evict_request(struct broker_owners *owners,
                                    struct broker_eviction *eviction) {
    struct broker_node *node =
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner);
    struct broker_topics **shards = node_shards(node);
    struct rt_arena arena = {0};
    struct broker_urls urls;
    bool is_known = next_owner_find(node, eviction, &arena, &urls);
    uint64_t limit_ms =
        broker_reach_problem(node->services[0]) ? ASIDE_UNLOAD_MS : node->load_settings.unload_ms;
    broker_shards_evict(node->loop, shards, node->part_count, eviction, limit_ms,
                        is_known ? &urls : NULL);
    rt_arena_fini(&arena);
    rt_free(shards);
}

static void on_bundle_gained(struct broker_owners *owners, struct rt_bytes space,
                             const struct broker_range *range) {
    struct broker_node *node =
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner);
    struct broker_topics **shards = node_shards(node);
    broker_shards_load(shards, node->part_count, space, range);
    rt_free(shards);
}

static void on_bundle_departed(struct broker_owners *owners, const struct broker_eviction *eviction,
                               const struct broker_urls *urls) {
    struct broker_node *node =
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner);
    for (unsigned i = 0; i < node->part_count; i++)
        broker_departure_end(&node->parts[i].shard.topics, eviction->space, &eviction->range, urls);
}

static void on_load_reported(struct broker_owners *owners, struct rt_bytes report) {
    broker_extensible_report(
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner)->extensible,
        report);
}

static void on_manager_conflict(struct broker_owners *owners, const char *id, const char *manager) {
    struct broker_node *node =
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner);
    struct rt_arena arena = {0};
    node->options.failed(
        node, RT_EREFUSED,
        broker_manager_problem(&arena, rt_bytes_of(id), manager, node->extensible != NULL));
    rt_arena_fini(&arena);
}

struct mix_notice {
    struct rt_task task;
    struct broker_shard *shard;
    bool is_mixed, has_apache;
};

static void mixed_cluster_flags_apply(struct rt_task *task) {
    struct mix_notice *notice = rt_container_of(task, struct mix_notice, task);
    notice->shard->storage.context.avoids_mirrors = notice->is_mixed;
    notice->shard->storage.context.has_apache_brokers = notice->has_apache;
    rt_free(notice);
}

static void on_mixed_cluster_changed(struct broker_owners *owners, bool is_mixed, bool has_apache) {
    struct broker_node *node =
        rt_container_of(broker_owners_owner(owners), struct broker_node, owner);
    for (unsigned i = 0; i < node->part_count; i++) {
        struct mix_notice *notice = RT_NEW(struct mix_notice);
        *notice = (struct mix_notice){
            .shard = &node->parts[i].shard, .is_mixed = is_mixed, .has_apache = has_apache};
        rt_task_init(&notice->task, mixed_cluster_flags_apply, "broker.mixed");
        rt_post(notice->shard->loop, &notice->task);
    }
}

static void on_reconfigured(struct broker_shard *shard) {
    struct broker_node *node = rt_container_of(shard, struct node_part, shard)->node;
    broker_load_configure(&shard->config, &node->load_settings);
    if (!node->closed) backup_service_reconfigure(node->backups);
}

void node_balance_open(struct broker_node *node) {
    const struct broker_peer_client *peers = node->options.admin ? &node->management.peers : NULL;
    const struct broker_balance_options options = {.loop = node->loop,
                                                   .owners = node->owners,
                                                   .settings = &node->load_settings,
                                                   .config = node->config,
                                                   .peers = peers,
                                                   .shards = node_shards(node),
                                                   .services = node->services,
                                                   .shard_count = node->part_count};
    node->balance = broker_balance_open(&options);
}

void node_owners_open(struct broker_node *node) {
    node->extensible = broker_extensible_new(node->loop, node->config);
    const struct broker_owners_options options = {.access = &node->parts[0].shard.storage.access,
                                                  .bundles_default = node->config->bundles_default,
                                                  .version = node->version,
                                                  .cluster = node->config->cluster,
                                                  .uses_domains = node->config->load.uses_domains,
                                                  .settings = &node->load_settings,
                                                  .evict = on_bundle_evict_request,
                                                  .gained = on_bundle_gained,
                                                  .conflicts = on_manager_conflict,
                                                  .mixed = on_mixed_cluster_changed,
                                                  .owner = &node->owner};
    node->owner.name = "broker";
    node->parts[0].shard.reconfigured = on_reconfigured;
    on_reconfigured(&node->parts[0].shard);
    node->owners = broker_owners_new(node->loop, &options);
    const struct broker_owners_table table = {broker_extensible_units(node->extensible),
                                              on_bundle_departed, on_load_reported};
    if (table.units) broker_owners_use_table(node->owners, &table);
}

static int64_t wall_ms(const struct broker_node *node) {
    return (int64_t)(rt_machine_wall_ns(rt_loop_machine(node->loop)) / RT_NS_PER_MS);
}

const char *node_broker_id(const struct broker_node *node) {
    const struct broker_address *pulsar = node->listeners.addresses;
    if (node->options.admin) return admin_broker_id(node->options.admin);
    return strstr(pulsar->url ? pulsar->url : pulsar->url_tls, "://") + 3;
}

void node_owners_start(struct broker_node *node) {
    const struct broker_address *pulsar = node->listeners.addresses;
    const struct broker_admin *admin = node->options.admin;
    const char *service = pulsar->url, *secure = pulsar->url_tls;
    const struct broker_registration site = {
        .id = node_broker_id(node),
        .urls = {service ? service : "", secure ? secure : "", admin ? admin_web_url(admin) : "",
                 admin ? admin_web_tls_url(admin) : ""},
        .listeners = broker_config_listeners(node->config),
        .protocols = pulsar + 1,
        .alone_since_ms = node->options.is_alone ? wall_ms(node) : 0};
    node->management.own_urls = site.urls;
    broker_owners_start(node->owners, &site);
}

static void on_reachability_changed(void *context, bool is_aside) {
    struct broker_node *node = context;
    (is_aside ? broker_owners_step_aside : broker_owners_rejoin)(node->owners);
    broker_connection_gate_step_aside(&node->listeners.gate, is_aside);
    if (is_aside && node->options.admin) broker_admin_dismiss_websockets(node->options.admin);
}

void node_reach_start(struct broker_node *node) {
    const struct broker_admin *admin = node->options.admin;
    const struct broker_reach_options options = {.id = broker_owners_id(node->owners),
                                                 .web_url = admin ? admin_any_web_url(admin) : "",
                                                 .changed = on_reachability_changed,
                                                 .context = node};
    if (!node->options.is_alone && node->config->steps_aside)
        broker_reach_start(node->services[0], &options);
}

void node_backups_open(struct broker_node *node) {
    struct broker_shard *shard = &node->parts[0].shard;
    const struct backup_service_options options = {.storage = &shard->storage,
                                                   .policies = shard->topics.policies,
                                                   .peers = broker_owners_peers(node->owners),
                                                   .config = &shard->config,
                                                   .store_id = &shard->orphans.store.value,
                                                   .broker = node_broker_id(node),
                                                   .release = node->version,
                                                   .files = node->config,
                                                   .key = &node->backup_key,
                                                   .is_alone = node->options.is_alone};
    node->sites[0].backups = node->backups = backup_service_open(&options);
}
