// Syncs with the metadata service, then walks the tree of ledgers: reads the children of one node
// at a time and the metadata of up to 64 ledgers at a time. After a lost connection the walk starts
// again; ledgers keep the state they got.
#include "bookie/server/integrity/loss_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/integrity/ledger_tree.h"
#include "bookie/server/integrity/loss_report.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { TOGETHER = 64, PATH_SIZE = 512 };

struct loss_check_item {
    struct bookie_loss_check *loss_check;
    bool is_used;
    int64_t ledger;
    struct meta_client_op op;
    struct bookie_ledger_op acquire;
    bool is_ours, is_last, is_fenced, is_doubted, is_unsure;
    struct rt_arena arena;
    struct proto_ledger_metadata metadata;
    struct bookie_loss_report report;
};

struct bookie_loss_check {
    struct bookie_loss_check_options options;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct meta_client_op op;  // for sync and lists of children
    struct rt_timer again;
    struct rt_task closed;
    struct bookie_ledger_walk walk;
    char path[BOOKIE_LEDGER_PATH_SIZE];
    struct loss_check_item items[TOGETHER];
    unsigned pending;        // items in use
    struct rt_list reports;  // of struct bookie_loss_report; the first one is running
    bool is_running;         // between the sync and the end of the walk
    bool is_asking;          // `op` is in progress
    bool is_broken;          // an error occurred: start again when no operation is in progress
    bool is_walked;          // all nodes were listed
    bool is_closing, is_client_closed, has_waited;
    uint64_t ledgers, doubted, logged_ends;
    rt_err err;
    struct rt_why why;
};

static void walk_continue(struct bookie_loss_check *loss_check);

// ENDING THE CHECK

static void check_end_if_idle(struct bookie_loss_check *loss_check) {
    if (!loss_check->is_client_closed || loss_check->pending > 0) return;
    struct bookie_loss_check_events *events = loss_check->options.events;
    struct rt_why why = loss_check->why;
    rt_err err = loss_check->err;
    if (!err)
        rt_log_info("bookie",
                    "loss check ended ledgers_of_this_bookie=%" PRIu64 " in_limbo=%" PRIu64,
                    loss_check->ledgers, loss_check->doubted);
    // Reports a possible loss, because a rebuild can mistake damage for padding (store/rebuild.h).
    if (!err && loss_check->logged_ends)
        rt_damage_report(loss_check->options.damage, RT_DAMAGE_FOUND,
                         "the index of shard %u was rebuilt or salvaged, so a loss of the latest "
                         "entries cannot be ruled out for open ledgers without another replica "
                         "(%" PRIu64 "); the log says where they end",
                         loss_check->options.shard, loss_check->logged_ends);
    events->ledgers = loss_check->ledgers;
    bookie_ledger_walk_fini(&loss_check->walk);
    rt_free(loss_check);
    events->done(events, err, why.text);
}

static void on_meta_client_closed(struct rt_task *task) {
    struct bookie_loss_check *loss_check = rt_container_of(task, struct bookie_loss_check, closed);
    loss_check->is_client_closed = true;
    check_end_if_idle(loss_check);
}

static void check_finish(struct bookie_loss_check *loss_check, rt_err err) {
    if (loss_check->is_closing) return;
    loss_check->is_closing = true;
    loss_check->err = err;
    rt_timer_cancel(&loss_check->again);
    rt_task_init(&loss_check->closed, on_meta_client_closed, "bookie.loss_checked");
    meta_client_close(loss_check->client, &loss_check->closed);
}

static void ledger_check_end(struct loss_check_item *item) {
    struct bookie_loss_check *loss_check = item->loss_check;
    item->is_used = false;
    rt_arena_fini(&item->arena);
    loss_check->pending--;
    if (loss_check->is_closing)
        check_end_if_idle(loss_check);
    else
        walk_continue(loss_check);
}

// ONE LEDGER

static void on_report_done(struct bookie_loss_report *report, rt_err err) {
    struct loss_check_item *item = rt_container_of(report, struct loss_check_item, report);
    struct bookie_loss_check *loss_check = item->loss_check;
    bookie_ledger_release(loss_check->options.store, report->ledger);
    loss_check->logged_ends += report->is_end_logged;
    rt_list_remove(&report->link);
    if (!rt_list_is_empty(&loss_check->reports))
        bookie_loss_report_start(
            rt_container_of(loss_check->reports.next, struct bookie_loss_report, link));
    if (err)
        check_finish(loss_check,
                     rt_why_set(&loss_check->why, err, "the entries of ledger %" PRId64 ": %s",
                                item->ledger, rt_err_text(err)));
    ledger_check_end(item);
}

// Queues the ledger's loss report. Reports run one at a time, because the list of a ledger's
// entries may be large.
static void report_queue(struct loss_check_item *item, struct bookie_ledger *ledger) {
    struct bookie_loss_check *loss_check = item->loss_check;
    bool is_first = rt_list_is_empty(&loss_check->reports);
    item->report = (struct bookie_loss_report){.options = &loss_check->options,
                                               .ledger = ledger,
                                               .metadata = &item->metadata,
                                               .done = on_report_done};
    rt_list_push_back(&loss_check->reports, &item->report.link);
    if (is_first) bookie_loss_report_start(&item->report);
}

static bool lacks_last_entries(const struct loss_check_item *item,
                               const struct bookie_ledger *ledger) {
    const struct proto_ledger_metadata *metadata = &item->metadata;
    return item->is_last && metadata->state == PROTO_LEDGER_CLOSED &&
           metadata->last_entry - metadata->ensemble_size >= ledger->last_entry;
}

static void on_ledger_acquired(struct bookie_ledger_op *acquire, rt_err err,
                               struct bookie_ledger *ledger) {
    struct loss_check_item *item = rt_container_of(acquire, struct loss_check_item, acquire);
    struct bookie_loss_check *loss_check = item->loss_check;
    struct bookie_store *store = loss_check->options.store;
    if (err)
        check_finish(loss_check,
                     rt_why_set(&loss_check->why, err, "the record of ledger %" PRId64 ": %s",
                                item->ledger, rt_err_text(err)));
    if (!ledger) return ledger_check_end(item);
    if (item->is_ours || ledger->exists) {
        bool is_new = !ledger->exists || (item->is_fenced && !ledger->fenced) ||
                      (item->is_doubted && !ledger->limbo);
        ledger->exists = true;
        ledger->fenced |= item->is_fenced;
        ledger->limbo |= item->is_doubted;
        if (is_new) bookie_ledger_changed(store, ledger);
    }
    if (item->is_unsure && !ledger->limbo) bookie_ledger_set_unsure(store, ledger);
    bool is_only = item->is_ours && item->metadata.write_quorum == 1;
    loss_check->ledgers += item->is_ours && !(is_only && loss_check->options.is_mild);
    loss_check->doubted += item->is_doubted;
    if (is_only && (!loss_check->options.is_mild || lacks_last_entries(item, ledger)))
        return report_queue(item, ledger);
    bool may_be_final = is_only || loss_check->options.is_behind;
    if (may_be_final && item->is_last && item->metadata.state != PROTO_LEDGER_CLOSED)
        bookie_loss_log_open_ledger_end(ledger, &item->metadata);
    bookie_ledger_release(store, ledger);
    ledger_check_end(item);
}

static bool is_in_ensemble(const struct proto_ledger_metadata *metadata, size_t segment,
                           struct rt_bytes bookie) {
    for (uint32_t i = 0; i < metadata->ensemble_size; i++) {
        if (rt_bytes_equal(metadata->segments[segment].bookies[i], bookie)) return true;
    }
    return false;
}

// Returns whether the ledger's record may have to change. A ledger whose metadata cannot be decoded
// is ignored, because no client can open it either.
static bool ledger_classify(struct loss_check_item *item, struct rt_bytes data) {
    const struct proto_ledger_metadata *metadata = &item->metadata;
    struct rt_bytes own = rt_bytes_of(item->loss_check->options.bookie_id);
    data = rt_arena_copy(&item->arena, data);
    if (proto_ledger_metadata_decode(data, &item->arena, &item->metadata, NULL)) {
        rt_log_warn("bookie", "ledger metadata cannot be decoded ledger=%" PRId64, item->ledger);
        return false;
    }
    for (size_t i = 0; i < metadata->segment_count; i++)
        item->is_ours |= is_in_ensemble(metadata, i, own);
    bool is_mild = item->loss_check->options.is_mild;
    item->is_last = is_in_ensemble(metadata, metadata->segment_count - 1, own);
    bool is_relied_on =
        item->is_last && metadata->state != PROTO_LEDGER_CLOSED && metadata->write_quorum > 1;
    item->is_fenced = (item->is_last && !is_mild) || metadata->state != PROTO_LEDGER_OPEN;
    item->is_doubted = is_relied_on && !is_mild;
    item->is_unsure = is_relied_on && is_mild;
    return item->is_ours || item->is_fenced;
}

static void on_metadata_read(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct loss_check_item *item = rt_container_of(op, struct loss_check_item, op);
    struct bookie_loss_check *loss_check = item->loss_check;
    bool is_gone = err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE;
    loss_check->is_broken |= err && !is_gone;
    if (err || loss_check->is_closing || !ledger_classify(item, reply->body.data))
        return ledger_check_end(item);
    item->acquire.done = on_ledger_acquired;
    bookie_ledger_acquire(loss_check->options.store, &item->acquire, item->ledger);
}

static struct rt_bytes full_path_print(const struct bookie_loss_check *loss_check,
                                       char whole[PATH_SIZE]) {
    snprintf(whole, PATH_SIZE, "%.400s%s", loss_check->options.root, loss_check->path);
    return rt_bytes_of(whole);
}

static void ledger_check_start(struct bookie_loss_check *loss_check, int64_t ledger) {
    char whole[PATH_SIZE];
    struct loss_check_item *item = loss_check->items;
    if (bookie_shard_of(loss_check->options.rule, ledger) != loss_check->options.shard) return;
    while (item->is_used) item++;
    *item = (struct loss_check_item){.loss_check = loss_check, .is_used = true, .ledger = ledger};
    loss_check->pending++;
    meta_client_get(loss_check->client, &item->op, full_path_print(loss_check, whole), NULL,
                    on_metadata_read);
}

// WALKING THE TREE

static void on_children_listed(struct meta_client_op *op, rt_err err,
                               const struct proto_zk_reply *reply) {
    struct bookie_loss_check *loss_check = rt_container_of(op, struct bookie_loss_check, op);
    bool is_gone = err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE;
    loss_check->is_asking = false;
    if (loss_check->is_closing) return;
    // A missing root is an error: the metadata is not complete.
    if (err && (!is_gone || !loss_check->path[0])) loss_check->is_broken = true;
    if (!err)
        bookie_ledger_walk_enter(&loss_check->walk, loss_check->path, reply->body.names.items,
                                 reply->body.names.count);
    walk_continue(loss_check);
}

static void children_list(struct bookie_loss_check *loss_check) {
    char whole[PATH_SIZE];
    loss_check->is_asking = true;
    meta_client_children(loss_check->client, &loss_check->op, full_path_print(loss_check, whole),
                         NULL, on_children_listed);
}

// The sync makes sure that the server knows the newest ledgers.
static void on_sync_done(struct meta_client_op *op, rt_err err,
                         const struct proto_zk_reply *reply) {
    struct bookie_loss_check *loss_check = rt_container_of(op, struct bookie_loss_check, op);
    (void)reply;
    loss_check->is_asking = false;
    if (loss_check->is_closing) return;
    loss_check->is_broken = err != RT_OK;
    if (err)
        walk_continue(loss_check);
    else
        children_list(loss_check);
}

static void walk_start_fire(struct rt_timer *timer) {
    struct bookie_loss_check *loss_check = rt_container_of(timer, struct bookie_loss_check, again);
    if (loss_check->is_running) return;
    loss_check->is_running = loss_check->is_asking = true;
    loss_check->is_broken = loss_check->is_walked = false;
    loss_check->ledgers = loss_check->doubted = loss_check->logged_ends = 0;
    loss_check->path[0] = '\0';
    bookie_ledger_walk_fini(&loss_check->walk);
    meta_client_sync(loss_check->client, &loss_check->op, rt_bytes_of(loss_check->options.root),
                     on_sync_done);
}

static void walk_retry(struct bookie_loss_check *loss_check) {
    if (loss_check->is_asking || loss_check->pending > 0) return;
    loss_check->is_running = false;
    rt_timer_retry(&loss_check->again, RT_RETRY_NORMAL);
}

static void walk_continue(struct bookie_loss_check *loss_check) {
    while (!loss_check->is_broken && !loss_check->is_asking && !loss_check->is_walked &&
           loss_check->pending < TOGETHER) {
        int64_t ledger;
        switch (bookie_ledger_walk_next(&loss_check->walk, loss_check->path, &ledger)) {
        case BOOKIE_LEDGER_WALK_OVER: loss_check->is_walked = true; break;
        case BOOKIE_LEDGER_WALK_NAMES: children_list(loss_check); break;
        case BOOKIE_LEDGER_WALK_LEDGER: ledger_check_start(loss_check, ledger); break;
        }
    }
    if (loss_check->is_broken)
        walk_retry(loss_check);
    else if (loss_check->is_walked && loss_check->pending == 0)
        check_finish(loss_check, RT_OK);
}

// START AND STOP

static void on_session_state(struct meta_client *client, enum meta_client_state state) {
    struct bookie_loss_check *loss_check =
        rt_container_of(meta_client_owner(client), struct bookie_loss_check, owner);
    if (state == META_CLIENT_DISCONNECTED && !loss_check->has_waited && !loss_check->is_closing) {
        loss_check->has_waited = true;
        rt_log_warn("bookie", "waiting for the metadata service servers=%s",
                    loss_check->options.servers);
    }
    if (state == META_CLIENT_EXPIRED || state == META_CLIENT_AUTH_FAILED)
        check_finish(loss_check, rt_why_set(&loss_check->why, RT_EACCESS,
                                            "metadata at %s: the session has ended",
                                            loss_check->options.servers));
}

rt_err bookie_loss_check_start(struct rt_loop *loop,
                               const struct bookie_loss_check_options *options,
                               struct bookie_loss_check **loss_check, struct rt_why *why) {
    struct bookie_loss_check *self = RT_NEW(struct bookie_loss_check);
    self->options = *options;
    self->owner.name = "bookie.loss_check";
    rt_list_init(&self->reports);
    rt_timer_init(&self->again, loop, walk_start_fire, "bookie.loss_check");
    const struct meta_client_options client = {.servers = options->servers,
                                               .security = options->security,
                                               .session_timeout_ms =
                                                   (int32_t)options->session_timeout_ms,
                                               .on_state = on_session_state,
                                               .owner = &self->owner};
    rt_err err = meta_client_open(loop, &client, &self->client, why);
    if (err) {
        rt_free(self);
        return err;
    }
    if (options->is_first_start)
        rt_log_info("bookie", "first start: checks that no ledger expects entries on this bookie");
    else if (options->is_mild)
        rt_log_info("bookie", "checks which ledgers may lack their latest entries");
    else
        rt_log_warn(
            "bookie",
            "entries may have been lost, by damage, a crash without a journal or a new disk: "
            "checks which ledgers had them here");
    rt_timer_after(&self->again, 0);  // requests wait for the connection
    *loss_check = self;
    return RT_OK;
}

void bookie_loss_check_stop(struct bookie_loss_check *loss_check) {
    check_finish(loss_check, RT_ECLOSED);
}
