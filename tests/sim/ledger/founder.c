// Creates the metadata of a new cluster, as `geminga init` does.
#include <string.h>

#include "bookie/server/node/layout.h"
#include "tests/sim/ledger/world.h"

enum { TIMEOUT_S = 600 };

struct founder {
    struct rt_sim_program program;
    struct world *world;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct bookie_layout layout;
    struct rt_sim_condition founded;
    bool is_done;
};

static void layout_done(struct bookie_layout *layout, rt_err err, const char *why) {
    struct founder *self = rt_container_of(layout, struct founder, layout);
    if (err) rt_sim_fail(self->world->sim, "%s", why);
    self->is_done = true;
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct founder *self = rt_container_of(program, struct founder, program);
    struct rt_why why = {{0}};
    const struct meta_client_options options = {.servers = world_servers(self->world),
                                                .owner = &self->owner};
    self->owner.name = "founder";
    if (meta_client_open(rt_machine_loop(machine, 0), &options, &self->client, &why))
        rt_sim_fail(self->world->sim, "%s", why.text);
    self->layout =
        (struct bookie_layout){.client = self->client, .root = "/ledgers", .done = layout_done};
    bookie_layout_make(&self->layout, machine);
}

static bool is_founded(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct founder, founded)->is_done;
}

bool world_found(struct world *world) {
    static struct founder founder;  // static, because the simulator refers to it until the run ends
    memset(&founder, 0, sizeof(founder));
    founder.program.boot = boot;
    founder.world = world;
    founder.founded.done = is_founded;
    struct rt_sim_node *node =
        rt_sim_node_add(world->sim, world_name(world, "founder"), 1, &founder.program);
    if (!rt_sim_is_running(world->service.sim_node)) rt_sim_start(world->service.sim_node);
    rt_sim_start(node);
    bool is_done = rt_sim_run_until(world->sim, &founder.founded, TIMEOUT_S * RT_NS_PER_S);
    rt_sim_crash(node, RT_SIM_KILL);
    return is_done;
}
