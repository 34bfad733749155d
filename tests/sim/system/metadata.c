// The metadata servers of a region: one, or three in production's shape. A server that fails is
// started again, as by a supervisor.
#include <assert.h>

#include "meta/server/node/node.h"
#include "tests/sim/system/system.h"

enum { SNAPSHOT_ENTRIES = 300, LOG_SEGMENT_BYTES = 64 << 10, LOG_ENTRIES_KEPT = 100 };

static struct member {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    unsigned region, id;
    struct meta_zoo_config config;
    struct rt_http_owner owner;
    struct rt_sim_event restart;
    bool has_failed, must_join;
} members[REGIONS][MEMBERS_MAX];

unsigned region_member_count(void) {
    return has_trait(PRODUCTION) ? MEMBERS_MAX : 1;
}

struct rt_sim_node *region_member(unsigned region, unsigned number) {
    return members[site_of(region)][number % region_member_count()].sim_node;
}


const char *region_metadata_address(unsigned region) {
    static const char *const addresses[REGIONS][2] = {
        {"m1.east:2181", "m1.east:2181,m2.east:2181,m3.east:2181"},
        {"m1.west:2181", "m1.west:2181,m2.west:2181,m3.west:2181"},
        {"m1.north:2181", "m1.north:2181,m2.north:2181,m3.north:2181"}};
    return addresses[site_of(region)][has_trait(PRODUCTION)];
}

static void restart_run(struct rt_sim_event *event, struct rt_sim *sim) {
    struct member *self = rt_container_of(event, struct member, restart);
    (void)sim;
    if (!self->has_failed) return;
    rt_sim_crash(self->sim_node, RT_SIM_KILL);
    rt_sim_start(self->sim_node);
}

// Only a server whose disk has had a fault may fail.
static void member_end(struct member *self, const char *what) {
    if (!disk_had_fault(self->sim_node))
        rule_broken("servers start", "%s has failed: %s", rt_sim_node_name(self->sim_node), what);
    if (self->has_failed) return;
    trace("%s has failed: %s", rt_sim_node_name(self->sim_node), what);
    self->has_failed = true;
    rt_sim_schedule(run.sim, &self->restart, MILLISECONDS(200));
}

static void on_failed(struct meta_node *node, rt_err err, const char *what) {
    (void)err;
    member_end(rt_container_of(meta_node_owner(node), struct member, owner), what);
}

static void config_fill(struct member *self) {
    struct meta_zoo_config *config = &self->config;
    *config = (struct meta_zoo_config){.node_id = self->id, .effective = rt_strdup("")};
    rt_config_defaults(&meta_zoo_options, &config->values);
    rt_free(config->values.data_dir);
    config->values.data_dir = rt_strdup("data");
    config->values.client_port = 2181;
    config->values.tick_ms = 500;
    config->values.autocreate = !self->must_join;
    if (!has_trait(PRODUCTION)) return;
    config->values.snap_count = SNAPSHOT_ENTRIES;
    for (; config->member_count < MEMBERS_MAX; config->member_count++) {
        struct meta_member *member = &config->members[config->member_count];
        const char *host = rt_sim_node_name(members[self->region][config->member_count].sim_node);
        member->id = config->member_count + 1;
        snprintf(member->address, sizeof(member->address), "%s:2888:3888:participant;%s:2181", host,
                 host);
    }
}

const struct meta_zoo_config *region_member_config(unsigned region, unsigned number) {
    config_fill(&members[region][number]);
    return &members[region][number].config;
}

void region_members_join_first(unsigned region) {
    for (unsigned i = 0; i < MEMBERS_MAX; i++) members[region][i].must_join = true;
}

void region_members_may_found(unsigned region) {
    for (unsigned i = 0; i < MEMBERS_MAX; i++) members[region][i].must_join = false;
}

static void member_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct member *self = rt_container_of(program, struct member, program);
    struct meta_node *node = NULL;
    struct rt_why why = {{0}};
    disk_boot(machine, self->sim_node);
    config_fill(self);
    const struct meta_node_options options = {
        .config = &self->config,
        .version = "simulated",
        .no_admin = true,
        .log_segment_bytes = has_trait(PRODUCTION) ? LOG_SEGMENT_BYTES : 0,
        .log_entries_kept = has_trait(PRODUCTION) ? LOG_ENTRIES_KEPT : 0,
        .failed = on_failed,
        .owner = &self->owner};
    if (!meta_node_open_now(machine, &options, &node, &why)) return;
    if (!disk_has_failed_call(self->sim_node))
        rule_broken("servers start", "%s: %s", rt_sim_node_name(self->sim_node), why.text);
    member_end(self, why.text);
}

static void member_crashed(struct rt_sim_program *program) {
    rt_container_of(program, struct member, program)->has_failed = false;
}

struct rt_sim_program *region_member_program(unsigned region, unsigned number) {
    assert(number < region_member_count());
    return &members[site_of(region)][number].program;
}

void region_members_create(unsigned region) {
    for (unsigned i = 0; i < region_member_count(); i++) {
        struct member *self = &members[region][i];
        char name[32];
        snprintf(name, sizeof(name), "m%u.%s", i + 1, region_names[region]);
        *self = (struct member){.program = {member_boot, member_crashed},
                                .region = region,
                                .id = i + 1,
                                .owner.name = "test",
                                .restart = {restart_run, "restart"}};
        self->sim_node = rt_sim_node_add(run.sim, name, 1, &self->program);
    }
}
