#include "bookie/client/autorecovery/election.h"

#include <assert.h>
#include <string.h>

#include "proto/bookkeeper/underreplication.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { SEQUENCE_DIGITS = 10 };

static void vote(struct election *election);
static void check(struct election *election);

static struct rt_bytes path_print(const struct election *election, struct rt_buf *buf,
                                  const char *name) {
    rt_buf_print(buf, "%s/underreplication/auditorelection%s%s", election->access->root,
                 name[0] ? "/" : "", name);
    return rt_buf_bytes(buf);
}

static void elected_set(struct election *election, bool is_elected) {
    if (election->is_elected == is_elected) return;
    election->is_elected = is_elected;
    rt_log_info("autorecovery",
                is_elected ? "this process was elected as the auditor id=%s"
                           : "this process is no longer the auditor id=%s",
                election->id);
    if (!election->closed) election->changed(election);
}

// Called after each step. False: the session has changed or the election is closing, so no further
// step follows. A new session starts with a new vote.
static bool step_end(struct election *election) {
    election->is_busy = false;
    if (election->closed) {
        rt_timer_cancel(&election->again);
        if (election->client) meta_client_watch_cancel(election->client, &election->before);
        rt_defer(election->access->loop, election->closed);
        return false;
    }
    return election->client && election->client == election->access->meta;
}

static void again_later(struct election *election) {
    rt_timer_retry(&election->again, RT_RETRY_NORMAL);
}

// VOTING

static void parent_made(struct meta_record_op *op, rt_err err) {
    struct election *election = rt_container_of(op, struct election, record);
    if (!step_end(election)) return;
    if (err && err != RT_EEXIST) return again_later(election);
    vote(election);
}

static void voted(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct election *election = rt_container_of(op, struct election, op);
    if (!step_end(election)) return;
    if (err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE) {
        struct rt_buf path = {0};
        election->is_busy = true;
        meta_record_create(election->access->records, &election->record,
                           path_print(election, &path, ""), RT_BYTES_LITERAL(""), parent_made);
        rt_buf_fini(&path);
        return;
    }
    // The vote may have been created although the answer was lost. This process would wait for such
    // a vote for ever, so the session that owns it is ended.
    if (err) return ledger_access_replace_session(election->access);
    struct rt_bytes path = reply->body.path;
    size_t at = path.size;
    while (at > 0 && path.data[at - 1] != '/') at--;
    struct rt_bytes name = rt_bytes_skip(path, at);
    if (name.size >= ELECTION_VOTE_SIZE) return again_later(election);
    memcpy(election->vote, name.data, name.size);
    election->vote[name.size] = '\0';
    check(election);
}

static void vote(struct election *election) {
    struct rt_buf path = {0}, text = {0};
    election->is_busy = true;
    election->vote[0] = '\0';
    path_print(election, &path, "V_");
    proto_recoverer_encode(rt_bytes_of(election->id), &text);
    meta_client_create(election->client, &election->op, rt_buf_bytes(&path), rt_buf_bytes(&text),
                       PROTO_ZK_MODE_EPHEMERAL_SEQUENTIAL, NULL, voted);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
}

// ORDER OF THE VOTES

static void name_written(struct meta_record_op *op, rt_err err) {
    struct election *election = rt_container_of(op, struct election, record);
    (void)err;  // the name is only information; the votes decide
    if (!step_end(election)) return;
    // The session that owned the vote has ended meanwhile, and with it the vote.
    if (!election->vote[0]) return vote(election);
    elected_set(election, true);
}

// Writes the winner's name into the parent node of the votes.
static void name_write(struct election *election) {
    struct rt_buf path = {0}, text = {0};
    election->is_busy = true;
    proto_recoverer_encode(rt_bytes_of(election->id), &text);
    meta_record_write(election->access->records, &election->record, path_print(election, &path, ""),
                      rt_buf_bytes(&text), -1, name_written);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
}

static void predecessor_read(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct election *election = rt_container_of(op, struct election, op);
    (void)reply;
    if (!step_end(election) || !err) return;  // the watch fires when the vote before is gone
    if (err == RT_EREFUSED) return check(election);
    again_later(election);
}

static struct rt_bytes sequence_of(struct rt_bytes name) {
    return name.size < SEQUENCE_DIGITS ? name : rt_bytes_skip(name, name.size - SEQUENCE_DIGITS);
}

static void listed(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct election *election = rt_container_of(op, struct election, op);
    struct rt_bytes own = sequence_of(rt_bytes_of(election->vote)), before = {0};
    bool is_there = false;
    if (!step_end(election)) return;
    if (err) return again_later(election);
    for (size_t i = 0; i < reply->body.names.count; i++) {
        struct rt_bytes name = reply->body.names.items[i];
        int order = rt_bytes_compare(sequence_of(name), own);
        is_there |= order == 0;
        if (order < 0 &&
            (!before.size || rt_bytes_compare(sequence_of(name), sequence_of(before)) > 0))
            before = name;
    }
    if (!is_there) return vote(election);
    if (!before.size) return name_write(election);
    struct rt_buf path = {0};
    char name[ELECTION_VOTE_SIZE] = "";
    if (before.size < sizeof(name)) memcpy(name, before.data, before.size);
    election->is_busy = true;
    path_print(election, &path, name);
    meta_client_exists(election->client, &election->op, rt_buf_bytes(&path), &election->before,
                       predecessor_read);
    rt_buf_fini(&path);
}

static void check(struct election *election) {
    struct rt_buf path = {0};
    election->is_busy = true;
    path_print(election, &path, "");
    meta_client_children(election->client, &election->op, rt_buf_bytes(&path), NULL, listed);
    rt_buf_fini(&path);
}

static void election_continue(struct election *election) {
    if (election->is_busy || election->closed) return;
    if (!election->client || election->client != election->access->meta) return;
    // Creating a vote creates its parent nodes. Without a cluster this would include the root, and
    // 'geminga init' would then refuse to initialise the cluster.
    if (!*election->is_allowed || !bookie_registry_is_ready(election->access->registry))
        return again_later(election);
    if (election->vote[0])
        check(election);
    else
        vote(election);
}

static void predecessor_gone(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct election *election = rt_container_of(watch, struct election, before);
    if (event->type != PROTO_ZK_EVENT_NONE) again_later(election);
}

static void again(struct rt_timer *timer) {
    election_continue(rt_container_of(timer, struct election, again));
}

// OPENING AND CLOSING

void election_open(struct election *election, struct ledger_access *access, const char *id,
                   const bool *is_allowed, void (*changed)(struct election *election)) {
    *election = (struct election){.access = access,
                                  .id = id,
                                  .is_allowed = is_allowed,
                                  .changed = changed,
                                  .before.fired = predecessor_gone};
    rt_timer_init(&election->again, access->loop, again, "autorecovery.election");
    election_session_changed(election);
}

void election_session_changed(struct election *election) {
    election->client = election->access->meta;
    election->vote[0] = '\0';
    elected_set(election, false);
    election_continue(election);
}

void election_close(struct election *election, struct rt_task *closed) {
    assert(!election->closed && closed);
    election->closed = closed;
    if (!election->is_busy) (void)step_end(election);
}
