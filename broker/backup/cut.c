#include "broker/backup/cut.h"

#include <assert.h>
#include <stdio.h>

#include "bookie/client/cut.h"
#include "runtime/backoff.h"
#include "runtime/digest/siphash.h"
#include "runtime/json/json.h"
#include "runtime/log.h"
#include "runtime/machine.h"

enum {
    ATTEMPTS_MAX = 10,
    READY_MS = 10000,
    ENDS_MS = 30000,
    LEFT_MS = ENDS_MS + 5000,  // longer than any stage
    TURN_MS = 60000,
    BROKER_ID_SIZE = 320
};

static void cut_finish(struct backup_cut *cut, rt_err err);

static uint64_t wall_ms(const struct backup_cut *cut) {
    return rt_machine_wall_ns(rt_loop_machine(cut->loop)) / RT_NS_PER_MS;
}

// WRITING to the metadata service. Replies are ignored: the result shows up in the local copy of
// the metadata.

struct change {
    struct meta_client_op op;
    struct backup_cut *cut;  // NULL: the change may fail
    int64_t attempt;
};

static void cut_lock_poll_later(struct backup_cut *cut) {
    cut->is_called = false;
    rt_timer_after(&cut->timer, RT_NS_PER_S);
}

static void on_metadata_changed(struct meta_client_op *op, rt_err err,
                                const struct proto_zk_reply *reply) {
    struct change *change = rt_container_of(op, struct change, op);
    struct backup_cut *cut = change->cut;
    const bool has_failed = err && cut && cut->is_called && cut->attempt == change->attempt;
    (void)reply;
    if (has_failed && op->zk_err == PROTO_ZK_ERR_NODEEXISTS)
        cut_lock_poll_later(cut);
    else if (has_failed)
        cut_finish(cut, rt_why_set(&cut->why, err, "writing " BACKUP_CALL_PATH ": %s",
                                   op->zk_err ? proto_zk_err_text(op->zk_err) : rt_err_text(err)));
    rt_free(change);
}

static struct meta_client_op *metadata_op_new(struct backup_cut *cut) {
    struct change *change = RT_NEW(struct change);
    change->cut = cut;
    change->attempt = cut ? cut->attempt : 0;
    return &change->op;
}

static void folder_ensure(struct backup_cut *cut, const char *path) {
    if (backup_tree_find(&cut->tree, path)) return;
    meta_client_create(cut->tree.client, metadata_op_new(NULL), rt_bytes_of(path),
                       (struct rt_bytes){0}, PROTO_ZK_MODE_PERSISTENT, NULL, on_metadata_changed);
}

static void node_delete(struct backup_cut *cut, const char *path, int32_t version) {
    meta_client_delete(cut->tree.client, metadata_op_new(NULL), rt_bytes_of(path), version,
                       on_metadata_changed);
}

static void stage_announce(struct backup_cut *cut, enum backup_stage stage, uint64_t limit_ms) {
    struct meta_client *client = cut->tree.client;
    const struct rt_bytes path = RT_BYTES_LITERAL(BACKUP_CALL_PATH);
    char text[128];
    snprintf(text, sizeof(text), "{\"attempt\":%lld,\"stage\":%d,\"series\":%s,\"partial\":%s}",
             (long long)cut->attempt, stage, cut->is_series ? "true" : "false",
             cut->is_partial ? "true" : "false");
    cut->stage = stage;
    rt_timer_after(&cut->timer, limit_ms * RT_NS_PER_MS);
    if (cut->is_called)
        return meta_client_set(client, metadata_op_new(cut), path, rt_bytes_of(text), -1,
                               on_metadata_changed);
    cut->is_called = true;
    folder_ensure(cut, "/admin");
    folder_ensure(cut, BACKUP_RECORDS);
    meta_client_create(client, metadata_op_new(cut), path, rt_bytes_of(text),
                       PROTO_ZK_MODE_EPHEMERAL, NULL, on_metadata_changed);
}

// The call record, as the local copy of the metadata has it.
struct stored_call {
    const struct backup_node *node;  // NULL: there is none
    json_int_t attempt;
    int stage, is_series;
};

// Returns the stored call. An invalid one gets attempt 0, which matches no attempt.
static struct stored_call call_record_find(const struct backup_cut *cut) {
    struct stored_call found = {.node = backup_tree_find(&cut->tree, BACKUP_CALL_PATH)};
    json_t *value = NULL;
    if (found.node && (rt_json_parse(rt_buf_bytes(&found.node->data), &value, NULL) ||
                       json_unpack(value, "{s:I, s:i, s?b}", "attempt", &found.attempt, "stage",
                                   &found.stage, "series", &found.is_series)))
        found.attempt = 0;
    json_decref(value);
    return found;
}

static bool is_below(const struct backup_node *node, const char *folder) {
    return node->exists && strncmp(node->path, folder, strlen(folder)) == 0;
}

static void on_cut_finished(struct rt_task *task) {
    struct backup_cut *cut = rt_container_of(task, struct backup_cut, finished);
    cut->done(cut, cut->err);
}

// Releases the lock on cuts by deleting this cut's call record, which resumes every loop. Also
// deletes the answer records. A call record that is still being written disappears with the
// session.
static void cut_lock_release(struct backup_cut *cut) {
    const struct stored_call own = call_record_find(cut);
    cut->is_called = false;
    if (!own.node || own.node->stat.ephemeral_owner != meta_client_session_id(cut->tree.client)) {
        if (!cut->lost) cut->lost = cut->err;
        return;
    }
    rt_list_each (link, &cut->tree.noted) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        if (is_below(node, BACKUP_ENDS) || is_below(node, BACKUP_ANSWERS))
            node_delete(cut, node->path, -1);
    }
    node_delete(cut, BACKUP_CALL_PATH, -1);
}

static void cut_finish(struct backup_cut *cut, rt_err err) {
    cut->err = err;
    cut->is_taking = false;
    rt_timer_cancel(&cut->timer);
    if (cut->is_called) cut_lock_release(cut);
    rt_task_init(&cut->finished, on_cut_finished, "backup.cut_finished");
    rt_defer(cut->loop, &cut->finished);
}

// ATTEMPTS

static void attempt_begin(struct backup_cut *cut) {
    cut->attempt = (int64_t)rt_random_below(rt_loop_random(cut->loop), UINT64_C(1) << 52) + 1;
    cut->is_partial = false;
    cut->wall_ms = wall_ms(cut);
    stage_announce(cut, BACKUP_READY, READY_MS);
}

// Returns whether another cut's call record is abandoned. If it is of the same kind as this cut
// (backup or series), a killed broker left it. If it has stopped changing, a failed cut whose
// session is still open left it.
static bool is_other_cut_abandoned(struct backup_cut *cut, const struct stored_call *found) {
    const struct proto_zk_stat *stat = &found->node->stat;
    const uint64_t now_ns = rt_loop_now(cut->loop);
    if (stat->mzxid != cut->awaited_zxid) cut->awaited_ns = now_ns;
    cut->awaited_zxid = stat->mzxid;
    if (stat->ctime_ms < cut->alone_since_ms || now_ns - cut->awaited_ns > LEFT_MS * RT_NS_PER_MS)
        return true;
    return (found->is_series != 0) == cut->is_series &&
           stat->ephemeral_owner != meta_client_session_id(cut->tree.client);
}

static void cut_lock_try_acquire(struct backup_cut *cut) {
    const struct stored_call found = call_record_find(cut);
    if (found.node && !is_other_cut_abandoned(cut, &found)) return;
    if (found.node) node_delete(cut, BACKUP_CALL_PATH, found.node->stat.version);
    attempt_begin(cut);
}

// Gives up the attempt, and retries unless it was the last. `cut->why` has the reason.
static void attempt_fail(struct backup_cut *cut) {
    if (++cut->failures == ATTEMPTS_MAX)
        return cut_finish(
            cut, rt_why_prefix(&cut->why, RT_ETIMEDOUT, "no cut in %d attempts", ATTEMPTS_MAX));
    rt_log_info("backup", "a cut was given up and is repeated: %s", cut->why.text);
    stage_announce(cut, BACKUP_OFF,
                   rt_retry_ns(cut->loop, RT_RETRY_SHORT, cut->failures + 1) / RT_NS_PER_MS);
    backup_tree_thaw(&cut->tree);
}

// ANSWERS

struct backup_answer {
    json_int_t attempt, since;
    int stage, loops, parts, has_grown;
    char broker[BROKER_ID_SIZE];
};

// Parses a loop's answer. An invalid one matches no attempt.
static struct backup_answer *answer_parse(const struct backup_node *node) {
    struct backup_answer *answer = RT_NEW(struct backup_answer);
    json_t *value = NULL;
    const char *broker;
    if (rt_json_parse(rt_buf_bytes(&node->data), &value, NULL)) return answer;
    if (json_unpack(value, "{s:I, s:i, s:s, s:i, s:i, s?I, s?b}", "attempt", &answer->attempt,
                    "stage", &answer->stage, "broker", &broker, "loops", &answer->loops, "parts",
                    &answer->parts, "since", &answer->since, "grown", &answer->has_grown))
        answer->attempt = 0;
    else
        snprintf(answer->broker, sizeof(answer->broker), "%s", broker);
    json_decref(value);
    return answer;
}

// Returns the answer in `node`, or one with the stage BACKUP_OFF if the node is not an answer for
// this attempt.
static const struct backup_answer *answer_of(const struct backup_cut *cut,
                                             struct backup_node *node) {
    static const struct backup_answer none = {.stage = BACKUP_OFF};
    if (!node || !is_below(node, BACKUP_ANSWERS)) return &none;
    if (!node->answer) node->answer = answer_parse(node);
    return node->answer->attempt == cut->attempt ? node->answer : &none;
}

static bool has_answered(struct backup_cut *cut, const char *broker) {
    char path[sizeof(BACKUP_ANSWERS) + BROKER_ID_SIZE + 16];
    for (int i = 0, loops = 1; i < loops; i++) {
        snprintf(path, sizeof(path), BACKUP_ANSWERS "%s-%d", broker, i);
        const struct backup_answer *answer = answer_of(cut, backup_tree_find(&cut->tree, path));
        if (answer->stage == BACKUP_OFF) return false;
        loops = answer->loops;
    }
    return true;
}

// Returns a registered broker that has not answered, or NULL.
static const char *silent_broker_find(struct backup_cut *cut) {
    rt_list_each (link, &cut->tree.noted) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        if (is_below(node, BACKUP_BROKERS) && node->stat.ctime_ms >= cut->alone_since_ms &&
            !has_answered(cut, node->path + strlen(BACKUP_BROKERS)))
            return node->path + strlen(BACKUP_BROKERS);
    }
    return !cut->broker || has_answered(cut, cut->broker) ? NULL : cut->broker;
}

// Returns RT_OK if each registered broker takes part and all their loops are at the stage of the
// call, RT_EAGAIN if not yet, and RT_EFAILED if a loop has resumed by itself. `why` names the
// broker.
static rt_err answers_check(struct backup_cut *cut) {
    const char *late = NULL;
    rt_list_each (link, &cut->tree.noted) {
        const struct backup_answer *answer =
            answer_of(cut, rt_container_of(link, struct backup_node, noted));
        if (answer->stage == BACKUP_BROKEN)
            return rt_why_set(&cut->why, RT_EFAILED,
                              "the broker %s could not pause for long enough", answer->broker);
        if (answer->stage != BACKUP_OFF && answer->stage != (int)cut->stage) late = answer->broker;
    }
    if (late)
        return rt_why_set(&cut->why, RT_EAGAIN, "the broker %s did not pause within %d ms", late,
                          BACKUP_PAUSE_MAX_MS);
    const char *missing = silent_broker_find(cut);
    if (!missing) return RT_OK;
    return rt_why_set(&cut->why, RT_EAGAIN,
                      "the broker %s is registered and takes no part in the backup: it has just "
                      "failed, or is older than Geminga 0.4, or is Apache Pulsar",
                      missing);
}

// A summary of the loops' answers at the call's stage: what has changed since the last cut.
struct survey {
    uint64_t members_hash;
    bool knows_changes;  // they are the loops of the last cut, and can tell what has grown since
    bool has_grown;
};

static struct survey answers_summarize(struct backup_cut *cut) {
    struct survey survey = {.knows_changes = cut->last_attempt != 0};
    rt_list_each (link, &cut->tree.noted) {
        struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        const struct backup_answer *answer = answer_of(cut, node);
        if (answer->stage != (int)cut->stage) continue;
        survey.members_hash += rt_siphash(0, 0, rt_bytes_of(node->path));
        survey.knows_changes &= answer->since == cut->last_attempt;
        survey.has_grown |= answer->has_grown != 0;
    }
    survey.knows_changes &= survey.members_hash == cut->last_members_hash;
    return survey;
}

// THE ENDS

static bool ledger_ends_chunk_parse(struct backup_cut *cut, const struct backup_node *part) {
    if (!part) return false;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&part->data));
    if (rt_read_varint(&r) != (uint64_t)cut->attempt) return false;
    while (rt_reader_left(&r)) {
        struct ledger_cut_end end;
        end.id = (int64_t)(rt_read_varint(&r) & INT64_MAX);
        end.last_entry = (int64_t)(rt_read_varint(&r) & INT64_MAX) - 1;
        end.length = (int64_t)(rt_read_varint(&r) & INT64_MAX);
        rt_buf_append(&cut->ends, RT_BYTES(&end, sizeof(end)));
    }
    return rt_reader_done(&r);
}

static bool member_ledger_ends_collect(struct backup_cut *cut, const char *member) {
    int parts = answer_of(cut, backup_tree_find(&cut->tree, member))->parts;
    for (int i = 0; i < parts; i++) {
        const char *path =
            rt_arena_print(&cut->arena, BACKUP_ENDS "%s-%d", member + strlen(BACKUP_ANSWERS), i);
        if (!ledger_ends_chunk_parse(cut, backup_tree_find(&cut->tree, path))) return false;
    }
    return true;
}

// Checks and collects the ledger ends of the loops that paused.
static void cut_finish_if_all_resumed(struct backup_cut *cut) {
    const char *const *members = (const void *)cut->members.data;
    size_t count = cut->members.size / sizeof(*members);
    for (size_t i = 0; i < count; i++) {
        const struct backup_answer *answer =
            answer_of(cut, backup_tree_find(&cut->tree, members[i]));
        const bool has_restarted = cut->is_partial && answer->since != cut->last_attempt;
        if (answer->stage == BACKUP_RESUME && !has_restarted) continue;
        rt_why_write(&cut->why, "the loop %s did not stay paused until the cut",
                     members[i] + strlen(BACKUP_ANSWERS));
        if (answer->stage != BACKUP_PAUSE) attempt_fail(cut);
        return;
    }
    cut->pause_ms = (rt_loop_now(cut->loop) - cut->paused_ns) / RT_NS_PER_MS;
    rt_buf_clear(&cut->ends);
    for (size_t i = 0; i < count; i++) {
        if (member_ledger_ends_collect(cut, members[i])) continue;
        rt_why_write(&cut->why, "the loop %s could not store the ends of its ledgers",
                     members[i] + strlen(BACKUP_ANSWERS));
        return attempt_fail(cut);
    }
    cut->last_attempt = cut->attempt;
    cut->last_members_hash = cut->members_hash;
    cut_finish(cut, RT_OK);
}

// STAGES

// Finishes without a pause, because the last cut still covers all writes confirmed before this cut
// began.
static void cut_finish_without_pause(struct backup_cut *cut, const struct backup_node *ready) {
    backup_tree_freeze(&cut->tree);
    cut->pause_zxid = ready->stat.mzxid;
    rt_buf_clear(&cut->ends);
    cut->pause_ms = 0;
    cut_finish(cut, RT_OK);
}

static void pause_request(struct backup_cut *cut, const struct backup_node *ready) {
    const struct survey survey = answers_summarize(cut);
    cut->is_partial = survey.knows_changes;
    if (cut->is_partial && !survey.has_grown && rt_list_is_empty(&cut->tree.changes))
        return cut_finish_without_pause(cut, ready);
    cut->wall_ms = wall_ms(cut);
    cut->paused_ns = rt_loop_now(cut->loop);
    rt_why_write(&cut->why, "the metadata service was too busy for %d ms", BACKUP_PAUSE_MAX_MS);
    stage_announce(cut, BACKUP_PAUSE, BACKUP_PAUSE_MAX_MS);
}

static void tree_freeze_and_resume_loops(struct backup_cut *cut, const struct backup_node *pause) {
    const struct survey survey = answers_summarize(cut);
    if (cut->is_partial && !survey.knows_changes) {
        rt_why_write(&cut->why, "a loop has come or gone, or has given up an open ledger");
        return attempt_fail(cut);
    }
    cut->members_hash = survey.members_hash;
    backup_tree_freeze(&cut->tree);
    cut->pause_zxid = pause->stat.mzxid;
    cut->zxid = meta_client_last_zxid(cut->tree.client);
    if (cut->zxid < cut->pause_zxid) cut->zxid = cut->pause_zxid;  // after meta_client_put_nodes
    stage_announce(cut, BACKUP_RESUME, ENDS_MS);
    rt_buf_clear(&cut->members);
    rt_arena_clear(&cut->arena);
    rt_list_each (link, &cut->tree.noted) {
        struct backup_node *node = rt_container_of(link, struct backup_node, noted);
        if (answer_of(cut, node)->stage != BACKUP_PAUSE) continue;
        const char *path = rt_arena_text(&cut->arena, rt_bytes_of(node->path));
        rt_buf_append(&cut->members, RT_BYTES(&path, sizeof(path)));
    }
}

static void cut_derive(struct backup_cut *cut) {
    if (!cut->tree.is_listed) return;
    backup_tree_freeze(&cut->tree);
    cut_finish(cut, cut->derive(cut));
}

static void on_tree_changed(struct backup_tree *tree, rt_err err) {
    struct backup_cut *cut = rt_container_of(tree, struct backup_cut, tree);
    if (err) cut->lost = err;
    if (!cut->is_taking) return;
    if (err) return cut_finish(cut, rt_why_set(&cut->why, err, "%s", tree->why.text));
    if (cut->derive) return cut_derive(cut);
    if (!cut->is_called) return cut_lock_try_acquire(cut);
    const struct stored_call own = call_record_find(cut);
    if (cut->stage == BACKUP_OFF || own.attempt != cut->attempt || own.stage != (int)cut->stage)
        return;
    if (cut->stage == BACKUP_RESUME) return cut_finish_if_all_resumed(cut);
    err = answers_check(cut);
    if (err == RT_EFAILED) return attempt_fail(cut);
    if (err) return;
    if (cut->stage == BACKUP_READY) return pause_request(cut, own.node);
    tree_freeze_and_resume_loops(cut, own.node);
}

// Waits until no other cut is running. The timeout starts once the metadata have been read. The
// copy of the metadata need not be quiet (tree.h).
static void cut_lock_poll(struct backup_cut *cut) {
    const uint64_t now_ns = rt_loop_now(cut->loop);
    if (!cut->tree.is_listed) cut->began_ns = now_ns;
    if (now_ns - cut->began_ns > TURN_MS * RT_NS_PER_MS)
        return cut_finish(cut, rt_why_set(&cut->why, RT_ETIMEDOUT,
                                          "another cut has not ended within %d ms", TURN_MS));
    cut_lock_poll_later(cut);
    if (cut->tree.is_listed) cut_lock_try_acquire(cut);
}

// Fails without another attempt if a broker does not answer at all.
static void timer_fire(struct rt_timer *timer) {
    struct backup_cut *cut = rt_container_of(timer, struct backup_cut, timer);
    if (!cut->is_called) return cut_lock_poll(cut);
    if (cut->stage == BACKUP_OFF) return attempt_begin(cut);
    if (cut->stage != BACKUP_READY) return attempt_fail(cut);
    if (!answers_check(cut))
        rt_why_write(&cut->why, "the metadata change faster than they can be read");
    cut_finish(cut, RT_ETIMEDOUT);
}

void backup_cut_open(struct backup_cut *cut) {
    cut->tree = (struct backup_tree){.ledgers_root = cut->ledgers_root,
                                     .collects_changes = cut->is_series,
                                     .syncs = cut->derive != NULL,
                                     .changed = on_tree_changed};
    rt_timer_init(&cut->timer, cut->loop, timer_fire, "backup.cut");
    backup_tree_open(&cut->tree, cut->loop, cut->session);
}

void backup_cut_take(struct backup_cut *cut) {
    assert(!cut->is_taking && !cut->lost);
    cut->is_taking = true;
    cut->failures = 0;
    cut->began_ns = rt_loop_now(cut->loop);
    backup_tree_thaw(&cut->tree);
    if (!cut->derive) cut_lock_poll(cut);
}

void backup_cut_cancel(struct backup_cut *cut) {
    if (cut->is_taking) cut_finish(cut, rt_why_set(&cut->why, RT_ECANCELED, "canceled"));
}

void backup_cut_close(struct backup_cut *cut, struct rt_task *closed) {
    assert(!cut->is_taking);
    backup_tree_close(&cut->tree, closed);
}

void backup_cut_fini(struct backup_cut *cut) {
    backup_tree_fini(&cut->tree);
    rt_buf_fini(&cut->ends);
    rt_buf_fini(&cut->members);
    rt_arena_fini(&cut->arena);
}
