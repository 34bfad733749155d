#include "bookie/client/autorecovery/autorecovery.h"

#include <assert.h>

#include "runtime/log.h"

static void session_changed(struct ledger_access *access) {
    struct autorecovery *self = rt_container_of(access, struct autorecovery, access);
    auditor_session_changed(&self->auditor);
    drain_check_session_changed(&self->drains);
    replicator_session_changed(&self->replicator);
}

static void delay_written(struct recovery_settings *settings, bool wants_audit) {
    auditor_delay_written(&rt_container_of(settings, struct autorecovery, settings)->auditor,
                          wants_audit);
}

static void migration_told(struct meta_migration *migration, const char *problem) {
    struct autorecovery *self = rt_container_of(migration, struct autorecovery, migration);
    self->settings.is_allowed = problem == NULL;
    if (!problem) return;
    self->settings.is_enabled = false;
    rt_log_error("autorecovery", "auto-recovery stops: %s", problem);
    if (self->refused) self->refused(self, problem);
}

rt_err autorecovery_open(struct autorecovery *self, struct rt_loop *loop,
                         const struct autorecovery_options *options, struct rt_why *why) {
    *self = (struct autorecovery){.access.session = session_changed};
    struct ledger_access_options access = options->access;
    access.reporter = "auto-recovery";
    rt_err err = ledger_access_open(&self->access, loop, &access, why);
    if (err) return err;
    self->refused = options->refused;
    self->migration.told = migration_told;
    meta_migration_open(&self->migration, loop, self->access.records);
    self->settings.delay_written = delay_written;
    recovery_settings_open(&self->settings, &self->access, options->lost_delay_ms);
    auditor_open(&self->auditor, &self->access, &self->settings, &options->auditor);
    placement_check_open(&self->placement, &self->access, &self->auditor, &options->placement);
    drain_check_open(&self->drains, &self->access, &self->settings);
    struct replicator_options replicator = options->replicator;
    replicator.drains = &self->drains;
    replicator.spreads = options->placement.repairs;
    replicator_open(&self->replicator, &self->access, &self->settings, &replicator);
    self->metrics = autorecovery_metrics_new(self);
    return RT_OK;
}

static void part_closed(struct autorecovery *self) {
    if (--self->parts) return;
    autorecovery_metrics_free(self->metrics);
    ledger_access_close(&self->access, self->closed);
}

static void auditor_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[0]));
}

static void replicator_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[1]));
}

static void settings_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[2]));
}

static void migration_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[3]));
}

static void placement_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[4]));
}

static void drains_closed(struct rt_task *task) {
    part_closed(rt_container_of(task, struct autorecovery, part_closed[5]));
}

void autorecovery_close(struct autorecovery *self, struct rt_task *closed) {
    assert(!self->closed && closed);
    self->closed = closed;
    self->parts = 6;
    rt_task_init(&self->part_closed[0], auditor_closed, "autorecovery.closed");
    rt_task_init(&self->part_closed[1], replicator_closed, "autorecovery.closed");
    rt_task_init(&self->part_closed[2], settings_closed, "autorecovery.closed");
    rt_task_init(&self->part_closed[3], migration_closed, "autorecovery.closed");
    rt_task_init(&self->part_closed[4], placement_closed, "autorecovery.closed");
    rt_task_init(&self->part_closed[5], drains_closed, "autorecovery.closed");
    drain_check_close(&self->drains, &self->part_closed[5]);
    placement_check_close(&self->placement, &self->part_closed[4]);
    meta_migration_close(&self->migration, &self->part_closed[3]);
    auditor_close(&self->auditor, &self->part_closed[0]);
    replicator_close(&self->replicator, &self->part_closed[1]);
    recovery_settings_close(&self->settings, &self->part_closed[2]);
}
