// Writes records into the metadata service of a cluster, as the admin API does.
#include "tests/sim/regions/regions.h"

enum { TIMEOUT_S = 600 };

static struct rt_sim *sim_of(struct region_operator *self) {
    return rt_container_of(self, struct region, operator)->regions->sim;
}

static void on_written(struct meta_record_op *op, rt_err err) {
    struct region_operator *self = rt_container_of(op, struct region_operator, op);
    if (err == RT_EEXIST)
        return meta_record_write(self->records, op, rt_bytes_of(self->path),
                                 rt_bytes_of(self->text), -1, on_written);
    if (err) rt_sim_fail(sim_of(self), "%s is not written: %s", self->path, rt_err_name(err));
    self->is_written = true;
}

static void record_write(struct rt_task *task) {
    struct region_operator *self = rt_container_of(task, struct region_operator, task);
    meta_record_create(self->records, &self->op, rt_bytes_of(self->path), rt_bytes_of(self->text),
                       on_written);
}

static bool is_written(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct region_operator, written)->is_written;
}

bool region_record_write(struct region *region, const char *path, const char *text) {
    struct region_operator *self = &region->operator;
    self->path = path;
    self->text = text;
    self->is_written = false;
    if (!rt_sim_is_running(self->sim_node)) rt_sim_start(self->sim_node);
    rt_sim_run_for(region->regions->sim, RT_NS_PER_MS);
    rt_task_init(&self->task, record_write, "test.record");
    rt_post(self->loop, &self->task);
    return rt_sim_run_until(region->regions->sim, &self->written, TIMEOUT_S * RT_NS_PER_S) &&
           !rt_sim_failed(region->regions->sim);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct region_operator *self = rt_container_of(program, struct region_operator, program);
    struct region *region = rt_container_of(self, struct region, operator);
    struct rt_why why = {{0}};
    const struct meta_client_options options = {.servers = world_servers(&region->base),
                                                .owner = &self->owner};
    self->loop = rt_machine_loop(machine, 0);
    if (meta_client_open(self->loop, &options, &self->client, &why))
        rt_sim_fail(region->regions->sim, "%s", why.text);
    self->records = meta_records_open(self->loop, self->client);
}

void region_operator_init(struct region *region) {
    struct region_operator *self = &region->operator;
    self->program.boot = boot;
    self->owner.name = "operator";
    self->written.done = is_written;
    self->sim_node = rt_sim_node_add(region->regions->sim, world_name(&region->base, "operator"), 1,
                                     &self->program);
}
