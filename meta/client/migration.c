#include "meta/client/migration.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/json/find.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { TEXT_SIZE = 512, NAME_SIZE = 96 };

#define STATE_PATH RT_BYTES_LITERAL("/pulsar/migration-coordinator/migration")
static const char participants[] = "/pulsar/migration-coordinator/participants";

static void state_read(struct meta_migration *migration);

// THE RECORD: {"phase":"COPYING","targetUrl":"oxia://..."}

// Returns the text value of a member, or empty bytes.
static struct rt_bytes state_json_field(struct meta_migration *migration, const char *name) {
    const char *text = rt_json_find_member(migration->op.data, name, &migration->arena);
    return rt_bytes_of(text ? text : "");
}

// Phases that this version does not know count as a running migration.
static bool may_write(struct rt_bytes phase) {
    return rt_bytes_equal(phase, RT_BYTES_LITERAL("NOT_STARTED")) ||
           rt_bytes_equal(phase, RT_BYTES_LITERAL("FAILED"));
}

// REPORTING TO THE SERVER

static void problem_notify(struct meta_migration *migration, const char *problem) {
    migration->is_over = true;
    migration->told(migration, problem);
}

static void metadata_move_report(struct meta_migration *migration, struct rt_bytes phase,
                                 struct rt_bytes target) {
    char text[TEXT_SIZE];
    bool has_moved = rt_bytes_equal(phase, RT_BYTES_LITERAL("COMPLETED"));
    snprintf(text, sizeof(text), "the cluster's metadata %s to %.*s (phase %.*s in %s)",
             has_moved ? "has moved" : "is being moved", (int)target.size,
             (const char *)target.data, (int)phase.size, (const char *)phase.data,
             (const char *)STATE_PATH.data);
    problem_notify(migration, text);
}

// STEPS: read the record, then register below participants.

static bool is_watch_registered(const struct meta_migration *migration) {
    const struct rt_list *registrations = &migration->watch.registrations;
    return registrations->next && !rt_list_is_empty(registrations);
}

// Returns true if the guard is being closed. Finishes the close once no request or watch is left,
// since an ending session still calls its watches.
static bool close_continue(struct meta_migration *migration) {
    if (!migration->closed) return false;
    if (migration->is_busy || is_watch_registered(migration)) return true;
    rt_arena_fini(&migration->arena);
    rt_defer(migration->loop, migration->closed);
    return true;
}

static void ready_notify(struct meta_migration *migration) {
    if (migration->is_known) return;
    migration->is_known = true;
    migration->told(migration, NULL);
}

// Retries later, except after RT_EACCESS: a server that is not allowed to register still sees the
// state, and stops when a migration starts.
static void failure_handle(struct meta_migration *migration, rt_err err) {
    if (err == RT_EACCESS)
        ready_notify(migration);
    else
        rt_timer_retry(&migration->again, RT_RETRY_LONG);
}

static void migration_join(struct meta_migration *migration);

static void on_participant_node_created(struct meta_record_op *op, rt_err err) {
    struct meta_migration *migration = rt_container_of(op, struct meta_migration, op);
    migration->is_busy = false;
    if (close_continue(migration)) return;
    if (migration->looks_again) return state_read(migration);
    if (err == RT_EEXIST) return migration_join(migration);  // with another name
    if (!err) return ready_notify(migration);
    rt_log_warn("migration",
                "this server cannot take part in migrations of the metadata path=%s err=%s",
                (const char *)STATE_PATH.data, rt_err_name(err));
    failure_handle(migration, err);
}

// The node of an earlier session may still exist, so each node gets a random name.
static void migration_join(struct meta_migration *migration) {
    char path[NAME_SIZE];
    uint64_t number;
    rt_machine_entropy(rt_loop_machine(migration->loop), &number, sizeof(number));
    snprintf(path, sizeof(path), "%s/id-geminga-%016" PRIx64, participants, number);
    migration->is_busy = true;
    meta_record_create_ephemeral(migration->records, &migration->op, rt_bytes_of(path),
                                 RT_BYTES_LITERAL(""), on_participant_node_created);
}

static void on_state_read(struct meta_record_op *op, rt_err err) {
    struct meta_migration *migration = rt_container_of(op, struct meta_migration, op);
    migration->is_busy = false;
    if (close_continue(migration)) return;
    if (migration->looks_again) return state_read(migration);
    if (err == RT_EACCESS) {
        char text[TEXT_SIZE];
        snprintf(text, sizeof(text), "%s cannot be read: %s", (const char *)STATE_PATH.data,
                 rt_err_text(err));
        return problem_notify(migration, text);
    }
    if (err && err != RT_ENOTFOUND) {
        rt_log_warn("migration", "the state of a metadata migration cannot be read path=%s err=%s",
                    (const char *)STATE_PATH.data, rt_err_name(err));
        return failure_handle(migration, err);
    }
    struct rt_bytes phase = {0};
    if (!err) phase = state_json_field(migration, "phase");
    if (!err && !may_write(phase))
        metadata_move_report(migration, phase, state_json_field(migration, "targetUrl"));
    else
        migration_join(migration);
}

static void state_read(struct meta_migration *migration) {
    migration->is_busy = true;
    migration->looks_again = false;
    rt_arena_clear(&migration->arena);
    meta_record_follow(migration->records, &migration->op, STATE_PATH, &migration->arena,
                       &migration->watch, on_state_read);
}

// Called when the record has changed, or the session that owns the participant node has ended.
static void on_state_watch_fired(struct meta_client_watch *watch,
                                 const struct proto_zk_event *event) {
    struct meta_migration *migration = rt_container_of(watch, struct meta_migration, watch);
    (void)event;
    if (close_continue(migration) || migration->is_over) return;
    if (migration->is_busy)
        migration->looks_again = true;
    else
        state_read(migration);
}

static void retry_fire(struct rt_timer *timer) {
    struct meta_migration *migration = rt_container_of(timer, struct meta_migration, again);
    if (!migration->is_busy && !migration->closed && !migration->is_over) state_read(migration);
}

// OPENING AND CLOSING

void meta_migration_open(struct meta_migration *migration, struct rt_loop *loop,
                         struct meta_records *records) {
    migration->loop = loop;
    migration->records = records;
    migration->watch.fired = on_state_watch_fired;
    rt_timer_init(&migration->again, loop, retry_fire, "migration.again");
    state_read(migration);
}

void meta_migration_close(struct meta_migration *migration, struct rt_task *closed) {
    migration->closed = closed;
    rt_timer_cancel(&migration->again);
    meta_records_unwatch(migration->records, &migration->watch);
    if (migration->is_busy)
        meta_record_cancel(&migration->op);
    else
        close_continue(migration);
}
