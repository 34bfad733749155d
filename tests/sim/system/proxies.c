// The proxy of a region. Applications and the other region's replicators reach the brokers only
// through it.
#include "broker/proxy/proxy.h"
#include "tests/sim/system/roles.h"
#include "tests/sim/system/system.h"

static struct front {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    unsigned region;
    struct proxy_config config;
    struct proxy *proxy;
} fronts[REGIONS];

static void front_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct front *self = rt_container_of(program, struct front, program);
    char brokers[128], web[96];
    const char *const flags[] = {brokers, web, "--keepAliveIntervalSeconds=5",
                                 AUTHENTICATION_FLAGS(PROXY_TOKEN)};
    const struct rt_config_source source = {
        .argc = has_trait(AUTHORIZATION) ? (int)COUNT_OF(flags) : 3, .argv = flags};
    struct rt_config_report report = {0};
    struct rt_why why = {{0}};
    snprintf(brokers, sizeof(brokers), "--brokerServiceURL=%s", region_brokers_url(self->region));
    snprintf(web, sizeof(web), "--brokerWebServiceURL=http://x1.%s:8080",
             region_names[self->region]);
    self->config = (struct proxy_config){0};
    if (proxy_config_load(&self->config, &source, &report) ||
        proxy_config_finalize(&self->config, &why) ||
        proxy_open(machine, &self->config, "simulated", &self->proxy, &why) ||
        proxy_listen(self->proxy, &why))
        rule_broken("servers start", "the proxy does not start: %s", why.text);
    rt_config_report_fini(&report);
}

void region_proxy_create(unsigned region) {
    static const char *const names[REGIONS] = {"p.east", "p.west", "p.north"};
    struct front *self = &fronts[region];
    self->region = region;
    self->program.boot = front_boot;
    self->sim_node =
        rt_sim_node_add(run.sim, names[region], uses(TWO_LOOPS) ? 2 : 1, &self->program);
    rt_sim_start(self->sim_node);
}

struct rt_sim_node *region_proxy(unsigned region) {
    return fronts[region].sim_node;
}

const char *region_service_url(unsigned region) {
    static const char *const urls[REGIONS] = {"pulsar://p.east:6650", "pulsar://p.west:6650",
                                              "pulsar://p.north:6650"};
    return uses(PROXY) ? urls[region] : region_brokers_url(region);
}
