// The broker of a cluster. When it fails or stops, it is started again, as by a supervisor.
#include <stdio.h>

#include "broker/node/listener_table.h"
#include "tests/sim/regions/regions.h"

static struct region *region_of(struct region_broker *self) {
    return rt_container_of(self, struct region, broker);
}

static void restart(struct rt_sim_event *event, struct rt_sim *sim) {
    struct region_broker *self = rt_container_of(event, struct region_broker, restart);
    (void)sim;
    if (!self->is_over || !rt_sim_is_running(self->sim_node)) return;
    rt_sim_crash(self->sim_node, RT_SIM_KILL);
    rt_sim_start(self->sim_node);
}

static void over(struct region_broker *self) {
    if (self->is_over) return;
    self->is_over = true;
    rt_sim_schedule(region_of(self)->regions->sim, &self->restart, 200 * RT_NS_PER_MS);
}

static void on_failed(struct broker_node *node, rt_err err, const char *what) {
    (void)err;
    (void)what;
    over(rt_container_of(broker_node_owner(node), struct region_broker, owner));
}

static void on_stopped(struct rt_task *task) {
    over(rt_container_of(task, struct region_broker, stopped));
}

static void stop(struct rt_task *task) {
    struct region_broker *self = rt_container_of(task, struct region_broker, stop);
    rt_task_init(&self->stopped, on_stopped, "test.stopped");
    broker_node_close(self->node, &self->stopped);
    self->node = NULL;
}

void region_broker_stop(struct region_broker *self) {
    if (!self->node || self->is_stopping || self->is_over) return;
    self->is_stopping = true;
    rt_task_init(&self->stop, stop, "test.stop");
    rt_post(self->loop, &self->stop);
}

static void on_serving(struct broker_node *node) {
    (void)node;  // clients try to connect until they succeed
}

static rt_err config_load(struct region *region, struct broker_config *config) {
    char cluster[32], servers[64];
    snprintf(cluster, sizeof(cluster), "--clusterName=%s", region->name);
    snprintf(servers, sizeof(servers), "--metadataStoreUrl=%s", world_servers(&region->base));
    const char *flags[] = {
        cluster, servers, "--metadataStoreSessionTimeoutMillis=6000",
        "--keepAliveIntervalSeconds=2", "--managedLedgerDefaultEnsembleSize=1",
        "--managedLedgerDefaultWriteQuorum=1", "--managedLedgerDefaultAckQuorum=1",
        "--managedLedgerMaxEntriesPerLedger=40", "--managedLedgerMinLedgerRolloverTimeMinutes=0",
        "--retentionCheckIntervalInSeconds=1",
        // Auditors read the whole topic.
        "--defaultRetentionTimeInMinutes=-1", "--defaultRetentionSizeInMB=-1",
        "--brokerDeleteInactiveTopicsEnabled=false", "--brokerDeduplicationEnabled=true",
        "--brokerReplicationInactiveThresholdSeconds=1", "--brokerDeduplicationEntriesInterval=20",
        "--activeConsumerFailoverDelayTimeMillis=0", region->regions->flags[0],
        region->regions->flags[1]};
    int count = (int)(sizeof(flags) / sizeof(flags[0]));
    while (!flags[count - 1]) count--;
    struct rt_config_report report = {0};
    const struct rt_config_source source = {.argc = count, .argv = flags};
    rt_err err = broker_node_config_load(config, &source, &report);
    rt_config_report_fini(&report);
    return err;
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct region_broker *self = rt_container_of(program, struct region_broker, program);
    struct region *region = region_of(self);
    const char *host = rt_sim_node_name(self->sim_node);
    struct rt_why why = {{0}};
    self->loop = rt_machine_loop(machine, 0);
    if (config_load(region, &self->config))
        rt_sim_fail(region->regions->sim, "the broker's configuration is refused");
    const struct broker_admin_options admin = {
        .listen = "tcp://0.0.0.0:8080", .host = host, .version = "simulated"};
    rt_err err = broker_admin_open(self->loop, &admin, &self->admin, &why);
    const struct broker_node_options options = {.listen = "tcp://0.0.0.0:6650",
                                                .host = host,
                                                .version = "simulated",
                                                .config = &self->config,
                                                .founds = true,
                                                .serving = on_serving,
                                                .failed = on_failed,
                                                .owner = &self->owner,
                                                .admin = self->admin,
                                                .planted_bugs = region->regions->planted_bugs};
    if (!err) err = broker_node_open(machine, &options, &self->node, &why);
    if (err) rt_sim_fail(region->regions->sim, "the broker does not start: %s", why.text);
}

static void crashed(struct rt_sim_program *program) {
    struct region_broker *self = rt_container_of(program, struct region_broker, program);
    self->is_stopping = self->is_over = false;
    self->node = NULL;
    self->admin = NULL;
    self->config = (struct broker_config){0};
}

void region_broker_init(struct region *region) {
    struct region_broker *self = &region->broker;
    self->program = (struct rt_sim_program){boot, crashed};
    self->owner.name = "test";
    self->restart = (struct rt_sim_event){.run = restart, .name = "restart"};
    self->sim_node =
        rt_sim_node_add(region->regions->sim, world_name(&region->base, "x"), 1, &self->program);
}

const char *region_url(const struct region *region, char text[64]) {
    snprintf(text, 64, "pulsar://%s:6650", rt_sim_node_name(region->broker.sim_node));
    return text;
}
