#include "broker/node/node.h"

#include <string.h>

#include "bookie/client/zones.h"
#include "broker/auth/own_login.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "broker/node/node_internal.h"
#include "broker/node/start_checks.h"
#include "broker/features/queues/shared/staging_topics.h"
#include "broker/features/recovery/recovery.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/features/replication/shadows.h"
#include "broker/features/transactions/transactions.h"
#include "broker/service/backlogs/removal.h"
#include "broker/service/definitions/definitions.h"
#include "broker/service/holds/holds.h"
#include "broker/service/identity/user_source.h"
#include "broker/service/reach/reach.h"
#include "broker/service/resolve.h"
#include "broker/service/tenants/meter.h"
#include "broker/service/transactions/calls.h"
#include "broker/standby/role.h"
#include "runtime/log.h"

enum { UNREACHABLE_MS = 10000 };

// RUNNING A STEP ON ALL SHARDS. `run` is called on the loop of each shard and ends with part_done
// there; after the last one `next` is called on the node's loop. With a single shard everything
// runs directly, without posted tasks.

static void on_part_done(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct node_part, done)->node;
    if (--node->busy == 0) node->next(node);
}

static void part_done(struct node_part *part) {
    rt_task_init(&part->done, on_part_done, "broker.shard_done");
    if (part->node->part_count == 1) return on_part_done(&part->done);
    rt_post(part->node->loop, &part->done);
}

static void part_told(struct rt_task *task) {
    part_done(rt_container_of(task, struct node_part, told));
}

static void shards_run(struct broker_node *node, void (*run)(struct rt_task *task),
                       void (*next)(struct broker_node *node)) {
    node->next = next;
    node->busy = node->part_count;
    for (unsigned i = 0; i < node->part_count; i++) {
        struct node_part *part = &node->parts[i];
        rt_task_init(&part->task, run, "broker.shard");
        rt_task_init(&part->told, part_told, "broker.shard_told");
        if (node->part_count == 1) return run(&part->task);  // it may free the node
        rt_post(part->loop, &part->task);
    }
}

// SERVING. The first shard has been open since broker_node_open.

static void shard_serve(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    const struct broker_node *node = part->node;
    struct broker_shard *shard = &part->shard;
    const struct broker_service_options service = {.topics = &shard->topics,
                                                   .auth = node->auth,
                                                   .config = &shard->config,
                                                   .host = node->host,
                                                   .version = node->version,
                                                   .index = (unsigned)(part - node->parts),
                                                   .count = node->part_count,
                                                   .all = node->services};
    if (!shard->is_open)
        part->err = broker_shard_open(shard, part->loop, node->config, service.index, service.count,
                                      &part->why);
    if (part->err) return part_done(part);
    if (node->has_kafka_transactions) broker_shard_start_txns(shard, service.index);
    shard->topics.planted_bugs = node->options.planted_bugs;
    shard->topics.owners = node->owners;
    broker_recovery_set(&shard->topics, node->recovery.record);
    former_standby_attach_to_loop(&shard->topics, &node->former_standby);
    bookies_set_topology(shard->storage.access.bookies, &shard->storage.access.racks.topology,
                         node->host);
    broker_shard_start_upkeep(shard, service.index);
    broker_shadow_access_start(&shard->topics, node->auth);
    queue_staging_topics_watch(&shard->topics, service.index, service.count);
    shard->topics.policies = broker_policy_events_of(node->policy_events);
    broker_service_open(&shard->service, part->loop, &service);
    shard->service.management = &part->node->management;
    broker_backlog_removals_serve(&shard->service);
    broker_holds_serve(&shard->service);  // also for the listeners of other brokers
    broker_reach_serve(&shard->service);
    broker_user_source_serve(&shard->service);
    part_done(part);
}

static void shard_listen(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    part->err = node_listeners_open_loop(&part->node->listeners, &part->shard.service, &part->why);
    part_done(part);
}

// A broker that no other can know writes no snapshots, which only Apache's brokers need.
static void transactions_start(struct broker_shard *shard, const struct broker_address *pulsar) {
    const char *anonymous = shard->config.anonymous_role;
    txn_coordinators_start(shard->topics.coordinators, pulsar->url, pulsar->url_tls);
    service_txn_calls_serve(&shard->service);
    if (shard->config.authenticates && !broker_has_shared_login(&shard->config) &&
        !(anonymous && *anonymous))
        service_txn_keep_in_process(&shard->service);
    else
        broker_txn_snapshots_start(&shard->topics, &shard->config, pulsar->url, pulsar->url_tls);
}

// Starts what sends to topics of this cluster, since the addresses of the broker are known now.
static void shard_advertise(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    struct broker_shard *shard = &part->shard;
    const struct broker_address *pulsar = part->node->listeners.addresses;
    shard->service.addresses = pulsar;
    part->backup = backup_member_open(&shard->storage.access, node_broker_id(part->node),
                                      (unsigned)(part - part->node->parts), part->node->part_count);
    broker_shadows_start(&shard->topics, &shard->config, pulsar->url, pulsar->url_tls);
    if (shard->topics.coordinators) transactions_start(shard, pulsar);
    part_done(part);
}

static void rate_shares_open(struct broker_node *node) {
    if (node->part_count == 1) return;
    struct broker_shard **shards = rt_alloc(node->part_count * sizeof(struct broker_shard *));
    for (unsigned i = 0; i < node->part_count; i++) shards[i] = &node->parts[i].shard;
    node->rate_shares = broker_rate_shares_open(shards, node->part_count);
    node->group_shares = broker_group_shares_open(shards, node->part_count);
    rt_free(shards);
}

static void is_serving(struct broker_node *node) {
    const char *url = node->listeners.addresses->url, *secure = node->listeners.addresses->url_tls;
    if (node->closed) return broker_node_close(node, node->closed);
    for (unsigned i = 0; i < node->part_count; i++) {
        struct broker_shard *shard = &node->parts[i].shard;
        node->sites[i] = (struct broker_admin_site){.service = &shard->service,
                                                    .topics = &shard->topics,
                                                    .owners = node->owners,
                                                    .config = &shard->config,
                                                    .files = node->config,
                                                    .cluster = node->config->cluster,
                                                    .metadata = node->config->metadata,
                                                    .auth = node->auth,
                                                    .service_url = url ? url : "",
                                                    .service_tls_url = secure ? secure : "",
                                                    .shards = node->sites,
                                                    .shard_count = node->part_count};
    }
    broker_management_start(&node->management, node->services[0]);
    node_owners_start(node);
    broker_policy_events_start(node->policy_events, url, secure);
    struct client *client = broker_policy_events_client(node->policy_events);
    if (node->extensible && !client)
        return node->options.failed(node, RT_EREFUSED,
                                    "ExtensibleLoadManagerImpl needs a broker that can connect to "
                                    "itself: see geminga.brokerSecretFile");
    broker_resolve_set_client(node->services[0], client);
    broker_extensible_start(node->extensible, node->owners, client, &node->load_settings);
    rate_shares_open(node);
    node->sites[0].tenant_meter = broker_tenant_meter_open(node->services[0], node_broker_id(node));
    node_balance_open(node);
    node_backups_open(node);
    for (unsigned i = 0; i < node->part_count; i++)
        node->sites[i].load_manager = broker_balance_manager(node->balance);
    if (node->options.admin) broker_admin_attach(node->options.admin, node->sites);
    node_reach_start(node);
    broker_definitions_start(node->management.definitions);
    node->options.serving(node);
}

// Returns true if the start ends here, because a shard has failed or the broker is being closed.
static bool start_is_over(struct broker_node *node) {
    if (node->closed) {
        broker_node_close(node, node->closed);
        return true;
    }
    for (unsigned i = 0; i < node->part_count; i++) {
        if (!node->parts[i].err) continue;
        node->options.failed(node, node->parts[i].err, node->parts[i].why.text);
        return true;
    }
    return false;
}

// The ports accept their first client in a later turn, after all shards know the addresses.
static void ports_open(struct broker_node *node) {
    struct rt_why why = {{0}};
    if (start_is_over(node)) return;
    rt_loop_may_block(node->loop);  // opening ports may block, and there are no clients yet
    rt_err err = node_listeners_listen(&node->listeners, &why);
    if (err) return node->options.failed(node, err, why.text);
    shards_run(node, shard_advertise, is_serving);
}

static void listeners_open(struct broker_node *node) {
    const struct broker_listener common = {.service = node->services[0],
                                           .bind_address = node->bind_address,
                                           .tls = &node->tls,
                                           .pulsar_listen = node->listen,
                                           .pulsar_listen_tls = node->listen_tls,
                                           .is_standalone = node->options.is_alone};
    struct rt_why why = {{0}};
    if (start_is_over(node)) return;
    rt_loop_may_block(node->loop);
    broker_definitions_open(node->services[0]);
    rt_err err = node_listeners_open(&node->listeners, &common, node->config,
                                     node->options.test_listener, &why);
    if (err) return node->options.failed(node, err, why.text);
    shards_run(node, shard_listen, ports_open);
}

void node_serve(struct broker_node *node) {
    struct broker_topics **shards = node_shards(node);
    node->policy_events =
        broker_policy_events_open(node->loop, shards, node->part_count, node->config);
    rt_free(shards);
    shards_run(node, shard_serve, listeners_open);
}

// COMPARING THE LOAD MANAGERS of this broker and the others

static void on_managers(struct broker_manager_guard *guard, rt_err err, const char *problem) {
    struct broker_node *node = rt_container_of(guard, struct broker_node, manager_guard);
    if (node->closed) return broker_node_close(node, node->closed);
    if (err || problem)
        node->options.failed(node, err ? err : RT_EREFUSED,
                             problem ? problem : "reading the registrations of the brokers");
    else
        node_records_load(node);
}

static void managers_compare(struct broker_node *node) {
    const struct broker_admin *admin = node->options.admin;
    if (node->options.is_alone) return node_records_load(node);
    node->manager_guard =
        (struct broker_manager_guard){.records = node->parts[0].shard.storage.context.records,
                                      .own_id = admin ? admin_broker_id(admin) : "",
                                      .is_extensible = node->extensible != NULL,
                                      .done = on_managers};
    broker_manager_guard_begin(&node->manager_guard);
}

// CREATING THE CLUSTER'S METADATA

static void on_founded(struct broker_founding *founding, rt_err err, const char *what) {
    struct broker_node *node = rt_container_of(founding, struct broker_node, founding);
    if (node->closed) return broker_node_close(node, node->closed);
    if (err)
        node->options.failed(node, err, what);
    else
        managers_compare(node);
}

static void found(struct broker_node *node) {
    if (!node->options.founds) return managers_compare(node);
    rt_log_info("broker", "asks the metadata service for its cluster servers=%s cluster=%s",
                node->config->metadata, node->config->cluster);
    node->founding =
        (struct broker_founding){.records = node->parts[0].shard.storage.context.records,
                                 .config = node->config,
                                 .done = on_founded};
    broker_founding_begin(&node->founding);
}

// Called before the broker registers, and again when a scalable topic appears while it runs.
static void on_scalable_topics(struct broker_scalable_guard *guard, const char *problem) {
    struct broker_node *node = rt_container_of(guard, struct broker_node, scalable_guard);
    if (node->closed) return;
    if (problem)
        node->options.failed(node, RT_EUNSUPPORTED, problem);
    else
        found(node);
}

static void scalable_guard_open(struct broker_node *node) {
    if (!node->config->serves_layouts) return found(node);
    node->scalable_guard.decided = on_scalable_topics;
    broker_scalable_guard_open(&node->scalable_guard, node->loop,
                               node->parts[0].shard.storage.context.records);
}

// Called before anything is written, and again when a migration begins while the broker runs.
static void on_migration(struct meta_migration *migration, const char *problem) {
    struct broker_node *node = rt_container_of(migration, struct broker_node, migration);
    if (node->closed) return;
    if (problem)
        node->options.failed(node, RT_EREFUSED, problem);
    else
        scalable_guard_open(node);
}

static void migration_guard(struct broker_node *node) {
    if (node->options.is_alone) return scalable_guard_open(node);
    node->migration.told = on_migration;
    meta_migration_open(&node->migration, node->loop, node->parts[0].shard.storage.context.records);
}

// Without the key a broker would serve whatever the role of its cluster is.
static void on_role(struct meta_record_op *op, rt_err err) {
    struct broker_node *node = rt_container_of(op, struct broker_node, recovery.op);
    node->recovery.is_reading = false;
    if (node->closed) return broker_node_close(node, node->closed);
    if (err == RT_ENOTFOUND) return migration_guard(node);
    node->options.failed(node, err ? err : RT_EREFUSED,
                         err ? "reading the record " STANDBY_ROLE_PATH
                             : "the cluster is a primary or a standby: set geminga.standbyKeyFile");
}

static void role_guard(struct broker_node *node) {
    if (node->config->standby.key_file[0]) return migration_guard(node);
    node->recovery.is_reading = true;
    meta_record_stat(node->parts[0].shard.storage.context.records, &node->recovery.op,
                     RT_BYTES_LITERAL(STANDBY_ROLE_PATH), on_role);
}

// OPENING

// Returns the host of an address such as "tcp://0.0.0.0:6650", to be freed by the caller.
static char *host_copy(const char *address) {
    const char *scheme_end = strstr(address, "://");
    char *host = rt_strdup(scheme_end ? scheme_end + 3 : address), *colon = strrchr(host, ':');
    if (colon) *colon = '\0';
    return host;
}

static struct broker_node *node_new(struct rt_machine *machine,
                                    const struct broker_node_options *options) {
    unsigned wanted = (unsigned)options->config->loops;
    unsigned count = wanted < machine->loop_count ? wanted : machine->loop_count;
    if (count == 0) count = 1;
    struct broker_node *node = rt_alloc_zero(1, sizeof(*node) + count * sizeof(node->parts[0]));
    node->loop = rt_machine_loop(machine, 0);
    node->options = *options;
    node->config = options->config;
    node->part_count = count;
    node_listeners_init(&node->listeners, node->loop, node->config);
    for (unsigned i = 0; i < count; i++) {
        node->parts[i].node = node;
        node->parts[i].loop = node->parts[i].shard.loop = rt_machine_loop(machine, i);
    }
    return node;
}

rt_err broker_node_open(struct rt_machine *machine, const struct broker_node_options *options,
                        struct broker_node **opened, struct rt_why *why) {
    struct broker_node *node = node_new(machine, options);
    rt_err err = backup_config_read_now(machine, node->config, &node->backup_key, why);
    if (!err) err = broker_start_check_now(machine, node->config, &node->auth, why);
    if (err) {
        rt_free(node);
        return err;
    }
    err = broker_shard_open(&node->parts[0].shard, node->loop, node->config, 0, node->part_count,
                            why);
    if (err) {
        broker_auth_close(node->auth);
        rt_free(node);
        return err;
    }
    node->sites = rt_alloc_zero(node->part_count, sizeof(*node->sites));
    node->services = rt_alloc(node->part_count * sizeof(struct broker_service *));
    for (unsigned i = 0; i < node->part_count; i++)
        node->services[i] = &node->parts[i].shard.service;
    node->bind_address = host_copy(options->listen ? options->listen : options->listen_tls);
    if (options->listen) node->listen = rt_strdup(options->listen);
    if (options->listen_tls) node->listen_tls = rt_strdup(options->listen_tls);
    broker_config_tls(node->config, &node->tls);
    node->host = rt_strdup(options->host);
    node->version = rt_strdup(options->version);
    broker_management_init(&node->management);
    broker_connection_gate_open(&node->listeners.gate);
    node_owners_open(node);
    broker_auth_start(node->auth);
    *opened = node;
    role_guard(node);
    return RT_OK;
}

struct broker_node_owner *broker_node_owner(const struct broker_node *node) {
    return node->options.owner;
}

uint16_t broker_node_port(const struct broker_node *node) {
    return node->listeners.addresses[0].port;
}

const struct broker_address *broker_node_addresses(const struct broker_node *node) {
    return node->listeners.addresses;
}

// CLOSING, in this order: the listeners drain; the admin API; the topics, whose clients are told to
// look them up again; the listeners; the services; everything else. The session ends last, and with
// it the ownership of bundles.

static void shards_closed(struct broker_node *node) {
    rt_defer(node->loop, node->closed);
    broker_auth_close(node->auth);
    broker_owners_free(node->owners);
    broker_extensible_free(node->extensible);
    broker_rate_shares_free(node->rate_shares);
    broker_group_shares_free(node->group_shares);
    broker_policy_events_free(node->policy_events);
    node_listeners_fini(&node->listeners);
    broker_definitions_free(node->management.definitions);
    broker_management_fini(&node->management);
    former_standby_fini(&node->former_standby);
    rt_free(node->sites);
    rt_free(node->services);
    rt_free(node->bind_address);
    rt_free(node->listen);
    rt_free(node->listen_tls);
    rt_free(node->host);
    rt_free(node->version);
    rt_free(node);
}

static void member_closed(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    broker_shard_close(&part->shard, &part->told);
}

static void shard_close(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    if (!part->backup) return member_closed(task);
    rt_task_init(task, member_closed, "broker.backup_member_closed");
    backup_member_close(part->backup, task);
}

static bool is_unreachable(const struct broker_node *node) {
    uint64_t since_ns = 0;
    return !meta_records_are_reachable(node->parts[0].shard.storage.context.records, &since_ns) &&
           rt_loop_now(node->loop) - since_ns >= UNREACHABLE_MS * RT_NS_PER_MS;
}

static void auth_stopped(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    node->was_cut_off = is_unreachable(node);
    node->ends_sessions = true;
    shards_run(node, shard_close, shards_closed);
}

static void backups_closed(struct rt_task *task) {
    rt_task_init(task, auth_stopped, "broker.auth_stopped");
    broker_auth_stop(rt_container_of(task, struct broker_node, closing)->auth, task);
}

static void services_closed(struct broker_node *node) {
    if (!node->backups) return backups_closed(&node->closing);
    rt_task_init(&node->closing, backups_closed, "broker.backups_closed");
    backup_service_close(node->backups, &node->closing);
}

static void service_close(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    if (!part->shard.service.loop) return rt_defer(part->loop, &part->told);
    broker_service_close(&part->shard.service, &part->told);
}

static void gate_closed(struct rt_task *task) {
    shards_run(rt_container_of(task, struct broker_node, closing), service_close, services_closed);
}

static void listener_loops_closed(struct broker_node *node) {
    rt_task_init(&node->closing, gate_closed, "broker.gate_closed");
    broker_connection_gate_close(&node->listeners.gate, &node->closing);
}

static void listener_loop_close(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    if (!part->shard.service.loop) return rt_defer(part->loop, &part->told);
    node_listeners_close_loop(&part->node->listeners, &part->walk, &part->shard.service,
                              &part->told);
}

static void listeners_closed(struct rt_task *task) {
    shards_run(rt_container_of(task, struct broker_node, closing), listener_loop_close,
               listener_loops_closed);
}

static void owners_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(&node->closing, listeners_closed, "broker.listeners_closed");
    node_listeners_close(&node->listeners, &node->closing);
}

static void guard_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(&node->closing, owners_closed, "broker.owners_closed");
    broker_owners_close(node->owners, &node->closing);
}

static void scalable_guard_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(&node->closing, guard_closed, "broker.guard_closed");
    if (!node->migration.records) return guard_closed(&node->closing);
    meta_migration_close(&node->migration, &node->closing);
}

static void shards_left(struct broker_node *node) {
    node->has_left = true;
    rt_task_init(&node->closing, scalable_guard_closed, "broker.scalable_guard_closed");
    if (!node->scalable_guard.records) return scalable_guard_closed(&node->closing);
    broker_scalable_guard_close(&node->scalable_guard, &node->closing);
}

static void shard_leave(struct rt_task *task) {
    struct node_part *part = rt_container_of(task, struct node_part, task);
    broker_shard_leave(&part->shard, &part->told);
}

// Other shards are asked only before the last step, so that their answers arrive before the end.
unsigned broker_node_topics_left(struct broker_node *node) {
    unsigned count = 0;
    for (unsigned i = 0; i < node->part_count && !node->has_left; i++)
        count += broker_shard_topics_left(&node->parts[i].shard, node->loop);
    return count;
}

static void management_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    broker_node_topics_left(node);  // so that the numbers are known when they are asked for
    shards_run(node, shard_leave, shards_left);
}

static void admin_detached(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(task, management_closed, "broker.management_closed");
    broker_management_close(&node->management, node->loop, task);
}

static void balance_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(task, admin_detached, "broker.admin_detached");
    broker_management_stop(&node->management);
    if (node->options.admin)
        broker_admin_detach(node->options.admin, task);
    else
        rt_defer(node->loop, task);
}

static void policies_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(task, balance_closed, "broker.balance_closed");
    // The admin API outlasts the load manager. Only this loop reads these pointers.
    for (unsigned i = 0; i < node->part_count; i++) node->sites[i].load_manager = NULL;
    broker_balance_close(node->balance, node->loop, task);
}

static void extensible_closed(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    rt_task_init(task, policies_closed, "broker.policies_closed");
    broker_policy_events_close(node->policy_events, node->loop, task);
}

static void bundles_left(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    if (node->services[0]->loop) broker_resolve_set_client(node->services[0], NULL);
    broker_owners_stop(node->owners);
    broker_rate_shares_stop(node->rate_shares);
    broker_group_shares_stop(node->group_shares);
    if (!node->extensible) return extensible_closed(task);
    rt_task_init(task, extensible_closed, "broker.extensible_closed");
    broker_extensible_close(node->extensible, node->loop, task);
}

static void listeners_drained(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    if (!node->extensible) return bundles_left(task);
    rt_task_init(task, bundles_left, "broker.bundles_left");
    broker_owners_leave(node->owners, task);
}

static void close_run(struct rt_task *task) {
    struct broker_node *node = rt_container_of(task, struct broker_node, closing);
    if (node->options.admin) broker_admin_sign_off(node->options.admin);
    broker_reach_stop(node->services[0]);
    broker_definitions_stop(node->management.definitions);
    backup_service_stop(node->backups);
    rt_task_init(task, listeners_drained, "broker.listeners_drained");
    node_listeners_drain(&node->listeners, task);
}

void broker_node_close(struct broker_node *node, struct rt_task *closed) {
    node->closed = closed;
    broker_tables_sync_cancel(&node->tables_sync);
    if (broker_founding_cancel(&node->founding)) return;  // on_founded calls this function again
    if (broker_manager_guard_cancel(&node->manager_guard)) return;  // so does on_managers
    if (broker_first_users_cancel(&node->first_users)) return;      // and on_first_users
    if (former_standby_cancel(&node->former_standby)) return;       // and on_standby_ended
    if (node->recovery.is_reading) return meta_record_cancel(&node->recovery.op);  // on_recovery
    if (node->busy) return;  // so does the step that is running
    rt_task_init(&node->closing, close_run, "broker.closing");
    rt_defer(node->loop, &node->closing);
}

bool broker_node_is_cut_off(const struct broker_node *node) {
    return node->ends_sessions ? node->was_cut_off : is_unreachable(node);
}
