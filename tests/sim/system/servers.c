// The servers of a region: metadata servers, bookies, auto-recovery if there are several bookies,
// and brokers. A broker that stops is started again, as by a supervisor.
#include <string.h>

#include "bookie/client/autorecovery/autorecovery.h"
#include "broker/node/listener_table.h"
#include "broker/node/supervisor.h"
#include "tests/sim/ledger/world.h"
#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/elasticity.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/listener.h"
#include "tests/sim/system/mqtt/acts.h"
#include "tests/sim/system/registry.h"
#include "tests/sim/system/roles.h"
#include "tests/sim/system/standby/pair.h"

enum { FLAGS_MAX = 96 };

struct broker {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    unsigned region;  // its site
    struct broker_config config;
    struct broker_node *node;
    struct broker_node_owner owner;
    struct broker_supervisor supervisor;  // with a standby, in place of the two
    const struct rt_machine *machine;
    struct rt_loop *loop;
    struct rt_task stop, stopped;
    struct rt_sim_event restart;
    bool is_ready, is_serving, is_stopping, is_over;
};

static struct region {
    struct world base;
    struct broker brokers[BROKERS_MAX];
    struct rt_sim_node *bookies[BOOKIES_MAX];  // in service
    unsigned bookie_count;
    struct rt_sim_program recovery_program;
    struct rt_sim_node *recovery_node;
    struct autorecovery recovery;
} regions[REGIONS];

bool has_registry;

// One cluster of a pair has a broker less, and no spare bookies.
static bool is_smaller(unsigned region) {
    return has_trait(STANDBY) && site_of(region) == run.plan->seed / 2 % 2;
}

// BROKERS

// Higher numbers name the same brokers again. The faults of links need two.
static unsigned broker_count(unsigned region) {
    const unsigned count = region_broker_count();
    return count - (is_smaller(region) && count > 1U + uses(LINKS));
}

static void restart_run(struct rt_sim_event *event, struct rt_sim *sim) {
    struct broker *self = rt_container_of(event, struct broker, restart);
    (void)sim;
    if (!self->is_over) return;
    rt_sim_crash(self->sim_node, RT_SIM_KILL);
    rt_sim_start(self->sim_node);
}

// Only a wrong configuration is a reason, and no fault is.
static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    const struct broker *self = rt_container_of(broker_node_owner(node), struct broker, owner);
    rule_broken("brokers do not give up", "%s: %s: %s", rt_sim_node_name(self->sim_node), what,
                rt_err_name(err));
}

static void on_serving(struct broker_node *node) {
    struct broker *self = rt_container_of(broker_node_owner(node), struct broker, owner);
    self->is_ready = self->is_serving = true;
}

static void on_supervisor_failed(struct broker_supervisor *supervisor, rt_err err,
                                 const char *what) {
    const struct broker *self = rt_container_of(supervisor, struct broker, supervisor);
    rule_broken("brokers do not give up", "%s: %s: %s", rt_sim_node_name(self->sim_node), what,
                rt_err_name(err));
}

static void on_ready(struct broker_supervisor *supervisor, const char *hindrance) {
    struct broker *self = rt_container_of(supervisor, struct broker, supervisor);
    self->is_ready = true;
    self->is_serving = !hindrance;
}

const struct broker_supervisor *region_supervisor(unsigned region, unsigned number) {
    const struct broker *self = &regions[site_of(region)].brokers[number % broker_count(region)];
    return self->machine ? &self->supervisor : NULL;
}

static void on_stopped(struct rt_task *task) {
    struct broker *self = rt_container_of(task, struct broker, stopped);
    self->is_over = true;
    rt_sim_schedule(run.sim, &self->restart, MILLISECONDS(200));
}

static void stop_run(struct rt_task *task) {
    struct broker *self = rt_container_of(task, struct broker, stop);
    rt_task_init(&self->stopped, on_stopped, "test.stopped");
    if (has_trait(STANDBY)) return broker_supervisor_close(&self->supervisor, &self->stopped);
    broker_node_close(self->node, &self->stopped);
}

void region_broker_stop(unsigned region, unsigned number) {
    struct broker *self = &regions[site_of(region)].brokers[number % broker_count(region)];
    if (!self->machine || self->is_stopping || self->is_over) return;
    self->is_stopping = true;
    rt_task_init(&self->stop, stop_run, "test.stop");
    rt_post(self->loop, &self->stop);
}

bool region_broker_is_serving(unsigned region, unsigned number) {
    const struct broker *self = &regions[site_of(region)].brokers[number % broker_count(region)];
    return self->is_serving && !self->is_stopping && !self->is_over;
}

#define STORES "http://store0:9000/tier,http://store1:9000/tier"

static int trait_flags_add(const char **flags) {
    static const char *const quorums[][3] = {
        {"--managedLedgerDefaultEnsembleSize=1", "--managedLedgerDefaultWriteQuorum=1",
         "--managedLedgerDefaultAckQuorum=1"},
        {"--managedLedgerDefaultEnsembleSize=2", "--managedLedgerDefaultWriteQuorum=2",
         "--managedLedgerDefaultAckQuorum=2"},
        {"--managedLedgerDefaultEnsembleSize=3", "--managedLedgerDefaultWriteQuorum=3",
         "--managedLedgerDefaultAckQuorum=2"}};
    static const char *const authorization[] = {AUTHENTICATION_FLAGS(ADMIN_TOKEN),
                                                "--authorizationEnabled=true",
                                                "--superUserRoles=admin,proxy",
                                                "--proxyRoles=proxy",
                                                "--managedLedgerOffloadTenantPlaces=" STORES,
                                                "--managedLedgerOffloadOperatorPlaces=" STORES};
    const char *const *own = quorums[has_trait(PRODUCTION) + has_trait(THREE_REPLICAS)];
    int count = 0;
    for (unsigned i = 0; i < COUNT_OF(quorums[0]); i++) flags[count++] = own[i];
    if (!has_trait(PRODUCTION)) flags[count++] = "--brokerDeleteInactiveTopicsEnabled=false";
    if (has_trait(SMALL_PAGES)) flags[count++] = "--managedLedgerPageLedgers=2";
    if (has_trait(ZONES)) flags[count++] = "--bookkeeperClientRegionawarePolicyEnabled=true";
    if (!elasticity_offloads_lazily()) flags[count++] = "--managedLedgerOffloadDeletionLagMs=0";
    if (!elasticity_offloads_lazily() && uses(OFFLOAD) && !uses(OFFLOAD_BY_POLICY))
        flags[count++] = "--managedLedgerOffloadAutoTriggerSizeThresholdBytes=0";
    for (unsigned i = 0; has_trait(AUTHORIZATION) && i < COUNT_OF(authorization); i++)
        flags[count++] = authorization[i];
    return count;
}

static void config_load(struct broker *self, struct rt_machine *machine) {
    static const char *const usual[] = {"--metadataStoreSessionTimeoutMillis=6000",
                                        "--keepAliveIntervalSeconds=5",
                                        "--managedLedgerMaxEntriesPerLedger=8",
                                        "--managedLedgerMinLedgerRolloverTimeMinutes=0",
                                        "--retentionCheckIntervalInSeconds=1",
                                        "--geminga.orphanSweepIntervalSeconds=2",
                                        "--geminga.claimIntervalSeconds=4",
                                        "--geminga.orphanSweepDeletesRemoteLedgers=true",
                                        "--backlogQuotaCheckIntervalInSeconds=1",
                                        "--brokerDeleteInactiveTopicsFrequencySeconds=1",
                                        "--brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=10",
                                        "--brokerDeduplicationEntriesInterval=10",
                                        "--activeConsumerFailoverDelayTimeMillis=0",
                                        "--defaultNumberOfNamespaceBundles=2",
                                        "--forceDeleteNamespaceAllowed=true"};
    static const char *const store[] = {"--managedLedgerOffloadDriver=S3",
                                        "--managedLedgerOffloadBucket=tier",
                                        "--managedLedgerOffloadServiceEndpoint=http://store0:9000",
                                        "--s3ManagedLedgerOffloadCredentialId=id",
                                        "--s3ManagedLedgerOffloadCredentialSecret=secret"};
    static const char *const kafka[] = {"--kafkaListeners=PLAINTEXT://0.0.0.0:9092",
                                        "--kafkaTenant=shop",
                                        "--kafkaNamespace=main",
                                        "--offsetsTopicNumPartitions=1",
                                        "--kafkaTxnLogTopicNumPartitions=1",
                                        "--groupInitialRebalanceDelayMs=0"};
    char cluster[32], servers[64];
    const char *flags[FLAGS_MAX] = {cluster, servers};
    int count = 2;
    snprintf(cluster, sizeof(cluster), "--clusterName=%s",
             region_names[self->region % run.regions]);
    snprintf(servers, sizeof(servers), "--metadataStoreUrl=%s",
             region_metadata_address(site_of(self->region)));
    for (unsigned i = 0; i < COUNT_OF(usual); i++) flags[count++] = usual[i];
    for (unsigned i = 0; uses(OFFLOAD) && !uses(OFFLOAD_BY_POLICY) && i < COUNT_OF(store); i++)
        flags[count++] = store[i];
    for (unsigned i = 0; kafka_is_on() && i < COUNT_OF(kafka); i++) flags[count++] = kafka[i];
    if (has_trait(ROCKETMQ)) flags[count++] = "--rocketmqListeners=rocketmq://0.0.0.0:9876/" SPACE;
    if (has_registry) flags[count++] = "--geminga.schemaRegistryPort=8081";
    count += trait_flags_add(flags + count);
    count += backup_flags_add(self->region % run.regions, machine, flags + count);
    if (has_trait(STANDBY)) count += pair_flags_add(self->region, flags + count);
    count += amqp_flags_add(flags + count);
    count += mqtt_flags_add(self->region % run.regions, flags + count);
    for (unsigned f = 0; f < FEATURES; f++) {
        if (uses((enum feature)f) && feature_rows[f].flag) flags[count++] = feature_rows[f].flag;
    }
    struct rt_config_report report = {0};
    const struct rt_config_source source = {.argc = count, .argv = flags};
    if (broker_node_config_load(&self->config, &source, &report))
        rule_broken("servers start", "the broker's configuration is refused");
    rt_config_report_fini(&report);
    // The servers are the region's own, so that backups and faults cover all three stores.
    if (uses(OTHER_STORES))
        self->config.locations.shared = self->config.locations.ledger_servers =
            self->config.metadata;
}

static void broker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct broker *self = rt_container_of(program, struct broker, program);
    const char *host = rt_sim_node_name(self->sim_node);
    struct broker_admin *admin = NULL;
    struct rt_why why = {{0}};
    self->machine = machine;
    self->loop = rt_machine_loop(machine, 0);
    config_load(self, machine);
    const struct broker_admin_options admin_options = {.listen = "tcp://0.0.0.0:8080",
                                                       .host = host,
                                                       .version = "simulated",
                                                       .config = has_trait(STANDBY) ? &self->config
                                                                                    : NULL};
    rt_err err = broker_admin_open(self->loop, &admin_options, &admin, &why);
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = host,
                                                .version = "simulated",
                                                .config = &self->config,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &self->owner,
                                                .admin = admin,
                                                .test_listener = listener_row(),
                                                .planted_bugs = run.planted_bugs};
    self->supervisor = (struct broker_supervisor){
        .ready = on_ready, .failed = on_supervisor_failed, .planted_bugs = pair_planted_bugs};
    if (!err)
        err = has_trait(STANDBY)
                  ? broker_supervisor_open(&self->supervisor, machine, &options, &why)
                  : broker_node_open(machine, &options, &self->node, &why);
    if (err) rule_broken("servers start", "the broker does not start: %s", why.text);
}

static void broker_crashed(struct rt_sim_program *program) {
    struct broker *self = rt_container_of(program, struct broker, program);
    self->supervisor = (struct broker_supervisor){.ready = NULL};
    self->is_ready = self->is_serving = self->is_stopping = self->is_over = false;
    self->node = NULL;
    if (self->machine) store_disown_late(self->machine);
    self->machine = NULL;
    listener_crashed(self->region, (unsigned)(self - regions[self->region].brokers));
    self->config = (struct broker_config){0};
}

// BOOKIES

static bool has_several_bookies(unsigned region) {
    return (uses(SPARE_BOOKIES) && !is_smaller(region)) || has_trait(PRODUCTION);
}

static void (*plain_bookie_boot)(struct rt_sim_program *program, struct rt_machine *machine);

// A bookie may fail to start only because a call to its disk fails.
static void bookie_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct world_bookie *self = rt_container_of(program, struct world_bookie, program);
    disk_boot(machine, self->sim_node);
    plain_bookie_boot(program, machine);
    if (self->has_failed && !run.has_full_disk && !disk_has_failed_call(self->sim_node))
        rule_broken("servers start", "%s: %s", rt_sim_node_name(self->sim_node), self->why.text);
}

// AUTO-RECOVERY

static void recovery_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct region *self = rt_container_of(program, struct region, recovery_program);
    const struct autorecovery_options options = {
        .access = {.servers = world_servers(&self->base),
                   .root = "/ledgers",
                   .session_timeout_ms = 6000},
        .lost_delay_ms = 600000,
        .auditor = {.id = "r", .interval_ms = 3600000},
        .replicator = {.id = "r", .idle_ms = 1000, .failed_ms = 1000, .open_grace_ms = 1000}};
    struct rt_why why = {{0}};
    memset(&self->recovery, 0, sizeof(self->recovery));
    if (autorecovery_open(&self->recovery, rt_machine_loop(machine, 0), &options, &why))
        rule_broken("servers start", "auto-recovery does not start: %s", why.text);
}

// REGIONS

unsigned region_broker_count(void) {
    return uses(TWO_BROKERS) ? region_broker_choices() : 1;
}

unsigned region_broker_choices(void) {
    return has_trait(THIRD_BROKER) ? 3 : 2;
}

struct rt_sim_node *region_broker(unsigned region, unsigned number) {
    return regions[site_of(region)].brokers[number % broker_count(region)].sim_node;
}

unsigned region_bookie_count(unsigned region) {
    return regions[site_of(region)].bookie_count;
}

struct rt_sim_node *region_bookie(unsigned region, unsigned number) {
    return regions[site_of(region)].bookies[number % regions[site_of(region)].bookie_count];
}

struct rt_sim_node *region_bookie_named(unsigned region, unsigned number) {
    const struct region *self = &regions[site_of(region)];
    for (unsigned i = 0; i < self->bookie_count; i++) {
        if (self->bookies[i] == self->base.sim_nodes[number]) return self->bookies[i];
    }
    return NULL;
}

void region_bookie_retire(unsigned region, struct rt_sim_node *bookie) {
    struct region *self = &regions[site_of(region)];
    unsigned at = 0;
    while (self->bookies[at] != bookie) at++;
    self->bookies[at] = self->bookies[--self->bookie_count];
    rt_sim_crash(bookie, RT_SIM_KILL);
}

const char *region_brokers_url(unsigned region) {
    static char url[96];
    int size = 0;
    for (unsigned i = 0; i < region_broker_count(); i++)
        size += snprintf(url + size, sizeof(url) - (size_t)size, "%sx%u.%s:6650",
                         i ? "," : "pulsar://", i + 1, region_names[region]);
    return url;
}

void region_direct_count(unsigned region) {
    run.verdict->direct_entries += (unsigned)world_direct_entries(&regions[site_of(region)].base);
}

void region_create(unsigned region) {
    struct region *self = &regions[site_of(region)];
    static const char *const suffixes[REGIONS] = {".east", ".west", ".north"};
    static const char *const broker_names[BROKERS_MAX] = {"x1", "x2", "x3"};
    self->base.suffix = suffixes[region];
    self->base.sim = run.sim;
    self->base.options.disks_fail = true;
    self->base.options.syncs_at_once = true;
    self->base.options.has_shards = uses(BOOKIE_SHARDS);
    self->base.options.writes_directly = uses(DIRECT_WRITES);
    snprintf(self->base.servers, sizeof(self->base.servers), "%s", region_metadata_address(region));
    region_members_create(region);
    self->bookie_count = has_several_bookies(region) ? BOOKIES_MAX : 1;
    for (unsigned i = 0; i < self->bookie_count; i++) {
        world_bookie_init(&self->base, i);
        self->bookies[i] = self->base.sim_nodes[i];
        plain_bookie_boot = self->base.bookies[i].program.boot;
        self->base.bookies[i].program.boot = bookie_boot;
    }
    self->recovery_program.boot = recovery_boot;
    self->recovery_node =
        rt_sim_node_add(run.sim, world_name(&self->base, "r"), 1, &self->recovery_program);
    for (unsigned i = 0; i < broker_count(region); i++) {
        struct broker *broker = &self->brokers[i];
        broker->region = region;
        broker->program = (struct rt_sim_program){broker_boot, broker_crashed};
        broker->owner.name = "test";
        broker->restart = (struct rt_sim_event){.run = restart_run, .name = "restart"};
        broker->sim_node = rt_sim_node_add(run.sim, world_name(&self->base, broker_names[i]),
                                           uses(TWO_LOOPS) ? 2 : 1, &broker->program);
    }
    if (uses(PROXY)) region_proxy_create(region);
}

void region_kill(unsigned region, enum rt_sim_crash_kind kind) {
    struct region *self = &regions[site_of(region)];
    for (unsigned i = 0; i < region_broker_count(); i++)
        rt_sim_crash(region_broker(region, i), kind);
    for (unsigned i = 0; i < self->bookie_count; i++) rt_sim_crash(self->bookies[i], kind);
    rt_sim_crash(self->recovery_node, kind);
    for (unsigned i = 0; i < region_member_count(); i++)
        rt_sim_crash(region_member(region, i), kind);
}

void region_clocks_jump(unsigned region, int64_t wall_ns) {
    struct region *self = &regions[site_of(region)];
    for (unsigned i = 0; i < broker_count(region); i++)
        rt_sim_clock_jump(region_broker(region, i), wall_ns);
    for (unsigned i = 0; i < self->bookie_count; i++) rt_sim_clock_jump(self->bookies[i], wall_ns);
    rt_sim_clock_jump(self->recovery_node, wall_ns);
    for (unsigned i = 0; i < region_member_count(); i++)
        rt_sim_clock_jump(region_member(region, i), wall_ns);
}

static void members_start(unsigned region) {
    for (unsigned i = 0; i < region_member_count(); i++) rt_sim_start(region_member(region, i));
}

static void storage_start(unsigned region) {
    struct region *self = &regions[site_of(region)];
    members_start(region);
    for (unsigned i = 0; i < self->bookie_count; i++) rt_sim_start(self->bookies[i]);
    if (has_several_bookies(region)) rt_sim_start(self->recovery_node);
}

void region_start(unsigned region) {
    storage_start(region);
    for (unsigned i = 0; i < region_broker_count(); i++) rt_sim_start(region_broker(region, i));
}

void region_found(unsigned region) {
    region_members_may_found(region);
    members_start(region);
    tool_found(region);
    storage_start(region);
    time_pass(MILLISECONDS(200));
    for (unsigned i = 0; i < broker_count(region); i++) {
        rt_sim_start(region_broker(region, i));
        if (!flag_await(&regions[site_of(region)].brokers[i].is_ready, SECONDS(60)))
            rule_broken("servers start", "a new broker does not serve");
    }
}

// DISKS: a node boots with another program, as from a rescue system.

static struct {
    enum disk_job job;
    bool is_done;
} rescue;

static void rescue_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    disk_job_run(machine, rescue.job);
    rescue.is_done = true;
}

static void rescue_run(struct rt_sim_node *node, struct rt_sim_program *program) {
    const struct rt_sim_program own = *program;
    *program = (struct rt_sim_program){.boot = rescue_boot};
    rescue.is_done = false;
    rt_sim_start(node);
    flag_await(&rescue.is_done, SECONDS(60));
    rt_sim_crash(node, RT_SIM_KILL);
    *program = own;
}

void region_disks(unsigned region, enum disk_job job) {
    struct world *base = &regions[site_of(region)].base;
    region_kill(region, RT_SIM_KILL);
    rescue.job = job;
    for (unsigned i = 0; i < region_member_count(); i++)
        rescue_run(region_member(region, i), region_member_program(region, i));
    for (unsigned i = 0; i < BOOKIES_MAX && base->sim_nodes[i]; i++)
        rescue_run(base->sim_nodes[i], &base->bookies[i].program);
}
