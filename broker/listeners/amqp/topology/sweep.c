// Removes the records that deletions leave behind. The broker that has deleted something sweeps at
// once. If it has crashed, any other broker's background walk (walk.c) starts a sweep.
//
// Records arrive in any order. A binding may look like an orphan, or an exchange unused, only
// because other records are still on their way. So an item is removed only after a sync that began
// after the item was seen. Ids are never reused, and a later bind changes the exchange's version.
#include "broker/listeners/amqp/topology/writer.h"

enum { EDITS_MAX = 500, CONFLICTS_MAX = 8 };

static void sweep_sync(struct amqp_writer *writer) {
    writer->sweep.ticket = broker_folder_sync(writer->folder);
    writer->sweep.ticket_clock = writer->vhost->model.clock;
}

// The walk starts another sweep if anything is left.
static void sweep_end(struct amqp_writer *writer) {
    writer->sweep.is_wanted = false;
    writer->sweep.conflicts = 0;
    amqp_jobs_end_cascades(writer, UINT64_MAX);
}

static void on_removals_written(struct broker_folder_write *write, rt_err err) {
    struct amqp_writer *writer = rt_container_of(write, struct amqp_writer, sweep.write);
    struct amqp_sweep *sweep = &writer->sweep;
    amqp_plan_fini(&sweep->plan);
    amqp_writer_step_soon(writer);
    sweep->conflicts = err ? sweep->conflicts + 1 : 0;
    if (sweep->conflicts == CONFLICTS_MAX) return sweep_end(writer);
    if (err) sweep_sync(writer);
}

static void synced_removals_add(struct amqp_sweep *sweep, const struct rt_list *items) {
    rt_list_each (node, items) {
        const struct amqp_item *item = rt_container_of(node, struct amqp_item, link);
        if (sweep->plan.count >= EDITS_MAX) return;
        if (item->seen_at <= sweep->settled_clock) amqp_plan_add_removal(&sweep->plan, item);
    }
}

// Unused exchanges are deleted in separate writes, since clients wait for them.
static void sweep_plan(struct amqp_writer *writer) {
    const struct amqp_model *model = &writer->vhost->model;
    struct amqp_sweep *sweep = &writer->sweep;
    synced_removals_add(sweep, &model->unused);
    if (sweep->plan.count) return;
    amqp_jobs_end_cascades(writer,
                           rt_list_is_empty(&model->unused) ? UINT64_MAX : sweep->settled_clock);
    if (!rt_list_is_empty(&writer->cascading)) return;
    synced_removals_add(sweep, &model->orphans);
    synced_removals_add(sweep, &model->discarded);
}

// Nothing is swept while a record is unreadable: it may be an orphan's missing exchange or queue,
// or an unused exchange's binding.
static bool has_work(const struct amqp_model *model) {
    return rt_list_is_empty(&model->unreadable) &&
           !(rt_list_is_empty(&model->unused) && rt_list_is_empty(&model->orphans) &&
             rt_list_is_empty(&model->discarded));
}

void amqp_sweep_run(struct amqp_writer *writer) {
    struct amqp_sweep *sweep = &writer->sweep;
    if (!sweep->is_wanted || sweep->plan.count || sweep->ticket > writer->ticket_done) return;
    if (!has_work(&writer->vhost->model)) return sweep_end(writer);
    sweep->settled_clock = sweep->ticket_clock;
    sweep_plan(writer);
    sweep->write =
        (struct broker_folder_write){sweep->plan.edits, sweep->plan.count, on_removals_written};
    if (sweep->plan.count && broker_folder_write_start(writer->folder, &sweep->write)) return;
    amqp_plan_fini(&sweep->plan);
    sweep_sync(writer);
}
