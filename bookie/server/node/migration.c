#include "bookie/server/node/migration.h"

#include <stdio.h>
#include <string.h>

#include "bookie/server/upkeep/metadata.h"
#include "runtime/log.h"

enum { PATH_SIZE = 512 };

#define PARTICIPANTS "/pulsar/migration-coordinator/participants"

// STEPS: look for the parent of the participants, create a node below it, read the state.

static void join_start(struct bookie_migration *migration);

// Returns true if the caller should run the next step. A lost connection or a change restarts the
// steps; any other error means that the session is over.
static bool reply_accept_or_restart(struct bookie_migration *migration, rt_err err) {
    bool has_reply = !err || err == RT_EREFUSED;
    migration->is_busy = false;
    if (has_reply && !migration->starts_again) return true;
    if (has_reply || err == RT_ERESET) join_start(migration);
    return false;
}

static void move_state_log(struct bookie_migration *migration, struct rt_bytes record) {
    bool is_moving = bookie_metadata_are_moving(record);
    bool has_moved = is_moving && record.size &&
                     memmem(record.data, record.size, "\"COMPLETED\"", strlen("\"COMPLETED\""));
    if (is_moving && !has_moved && !migration->has_reported_start)
        rt_log_error("bookie",
                     "Pulsar begins to move the metadata to another store, which this bookie does "
                     "not support: it does not agree, and Pulsar should give up within a minute "
                     "state=%.*s",
                     (int)record.size, record.size ? (const char *)record.data : "");
    if (has_moved && !migration->has_reported_end)
        rt_log_error("bookie",
                     "Pulsar has moved the metadata to another store without this bookie: its "
                     "ledgers stay, but brokers do not find it any more state=%.*s",
                     (int)record.size, (const char *)record.data);
    migration->has_reported_start = is_moving;
    migration->has_reported_end = has_moved;
}

static void on_state_read(struct meta_client_op *op, rt_err err,
                          const struct proto_zk_reply *reply) {
    struct bookie_migration *migration = rt_container_of(op, struct bookie_migration, op);
    if (reply_accept_or_restart(migration, err) && !err)
        move_state_log(migration, reply->body.data);
}

static void on_state_existence_checked(struct meta_client_op *op, rt_err err,
                                       const struct proto_zk_reply *reply) {
    struct bookie_migration *migration = rt_container_of(op, struct bookie_migration, op);
    (void)reply;
    if (!reply_accept_or_restart(migration, err) || err) return;
    migration->is_busy = true;
    meta_client_get(migration->client, op, RT_BYTES_LITERAL(BOOKIE_MOVE_PATH), NULL, on_state_read);
}

static void state_check_and_watch(struct bookie_migration *migration) {
    migration->is_busy = true;
    meta_client_exists(migration->client, &migration->op, RT_BYTES_LITERAL(BOOKIE_MOVE_PATH),
                       &migration->watch, on_state_existence_checked);
}

static void on_participant_created(struct meta_client_op *op, rt_err err,
                                   const struct proto_zk_reply *reply) {
    struct bookie_migration *migration = rt_container_of(op, struct bookie_migration, op);
    (void)reply;
    migration->has_joined = !err;
    if (!reply_accept_or_restart(migration, err)) return;
    if (err)
        rt_log_warn("bookie",
                    "cannot take part in migrations of the metadata path=%s reason=\"%s\"",
                    PARTICIPANTS, proto_zk_err_text(op->zk_err));
    state_check_and_watch(migration);
}

// If the parent does not exist, no broker with support for migrations has started yet. The watch
// fires when one does.
static void on_participants_node_checked(struct meta_client_op *op, rt_err err,
                                         const struct proto_zk_reply *reply) {
    struct bookie_migration *migration = rt_container_of(op, struct bookie_migration, op);
    char path[PATH_SIZE];
    (void)reply;
    if (!reply_accept_or_restart(migration, err) || err) return;
    if (migration->has_joined) return state_check_and_watch(migration);
    snprintf(path, sizeof(path), PARTICIPANTS "/id-geminga-%.400s-", migration->bookie_id);
    migration->is_busy = true;
    meta_client_create(migration->client, op, rt_bytes_of(path), (struct rt_bytes){0},
                       PROTO_ZK_MODE_EPHEMERAL_SEQUENTIAL, NULL, on_participant_created);
}

static void join_start(struct bookie_migration *migration) {
    migration->is_busy = true;
    migration->starts_again = false;
    meta_client_exists(migration->client, &migration->op, RT_BYTES_LITERAL(PARTICIPANTS),
                       &migration->watch, on_participants_node_checked);
}

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct bookie_migration *migration = rt_container_of(watch, struct bookie_migration, watch);
    if (event->type == PROTO_ZK_EVENT_NONE) return;  // the session is over
    if (migration->is_busy)
        migration->starts_again = true;
    else
        join_start(migration);
}

void bookie_migration_join(struct bookie_migration *migration, struct meta_client *client,
                           const char *bookie_id) {
    *migration = (struct bookie_migration){
        .client = client, .bookie_id = bookie_id, .watch.fired = on_watch_event};
    join_start(migration);
}
