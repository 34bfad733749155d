// A pass runs LIST and SYNC, then READ for each group of ledgers. For each surplus copy in the
// group it runs LOCK, READ again, DELETE and UNLOCK.
#include "bookie/server/upkeep/replicas.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "runtime/log.h"
#include "runtime/backoff.h"

enum { PIECE = 16384, PATH_SIZE = 512 };

static void group_next(struct bookie_replicas *replicas);
static void item_next(struct bookie_replicas *replicas);
static void unlock(struct bookie_replicas *replicas);

static void finish(struct bookie_replicas *replicas, rt_err err) {
    rt_buf_fini(&replicas->list.ids);
    replicas->is_running = false;
    replicas->done(replicas, err);
}

// FINDING SURPLUS COPIES

static bool is_useless(const struct bookie_replicas *replicas, struct rt_bytes data) {
    struct rt_arena arena = {0};
    struct proto_ledger_metadata metadata;
    struct rt_bytes own = rt_bytes_of(replicas->options->bookie_id);
    rt_err err = proto_ledger_metadata_decode(data, &arena, &metadata, NULL);
    bool useless = !err && metadata.state == PROTO_LEDGER_CLOSED;
    for (size_t i = 0; useless && i < metadata.segment_count; i++) {
        for (uint32_t j = 0; j < metadata.ensemble_size; j++)
            useless = useless && !rt_bytes_equal(metadata.segments[i].bookies[j], own);
    }
    rt_arena_fini(&arena);
    return useless;
}

// RELEASING THE LOCK

static struct rt_bytes lock_path(const struct bookie_replicas *replicas, char path[PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.400s/underreplication/locks/urL%010" PRId64,
             replicas->options->root, replicas->items[replicas->at].read.ledger);
    return rt_bytes_of(path);
}

static void unlocked(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_replicas *replicas = rt_container_of(op, struct bookie_replicas, op);
    (void)reply;
    if (replicas->metadata.is_over) return;
    if (err && err != RT_EREFUSED) {
        rt_timer_retry(&replicas->again, RT_RETRY_NORMAL);
        return;
    }
    if (replicas->err) return finish(replicas, replicas->err);
    replicas->at++;
    item_next(replicas);
}

static void owner_came(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_replicas *replicas = rt_container_of(op, struct bookie_replicas, op);
    char path[PATH_SIZE];
    struct meta_client *client = bookie_metadata_session_client(&replicas->metadata);
    bool is_ours =
        !err && client && reply->body.stat.ephemeral_owner == meta_client_session_id(client);
    if (!is_ours) return unlocked(op, err, reply);
    meta_client_delete(client, op, lock_path(replicas, path), -1, unlocked);
}

static void unlock(struct bookie_replicas *replicas) {
    char path[PATH_SIZE];
    struct meta_client *client = bookie_metadata_session_client(&replicas->metadata);
    // The lock has ended with its session.
    if (!client) return finish(replicas, RT_ERESET);
    meta_client_exists(client, &replicas->op, lock_path(replicas, path), NULL, owner_came);
}

static void unlock_again(struct rt_timer *timer) {
    unlock(rt_container_of(timer, struct bookie_replicas, again));
}

// LOCKING AND DELETING

static void removed(struct bookie_removal *removal, rt_err err) {
    struct bookie_replicas *replicas = rt_container_of(removal, struct bookie_replicas, removal);
    if (replicas->metadata.is_over) return;
    if (!err) replicas->deleted++;
    replicas->err = err;
    unlock(replicas);
}

static void read_again(struct bookie_metadata_read *read, rt_err err, const struct rt_bytes *data) {
    struct bookie_replica *item = rt_container_of(read, struct bookie_replica, read);
    struct bookie_replicas *replicas = item->replicas;
    replicas->err = err;
    if (replicas->metadata.is_over) return;
    if (err || !data || !is_useless(replicas, *data)) return unlock(replicas);
    replicas->removal.metadata = &replicas->metadata;
    replicas->removal.ledger = read->ledger;
    replicas->removal.done = removed;
    bookie_removal_start(&replicas->removal);
}

// Skips the ledger if the lock was refused. NODEEXISTS: a replicator has it. NONODE: the cluster
// has no lock directory, because it has never replicated anything.
static void locked(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_replicas *replicas = rt_container_of(op, struct bookie_replicas, op);
    struct bookie_metadata_read *read = &replicas->items[replicas->at].read;
    (void)reply;
    if (replicas->metadata.is_over) return;
    if (err == RT_EREFUSED) {
        replicas->at++;
        return item_next(replicas);
    }
    replicas->err = err;
    if (err) return unlock(replicas);
    read->done = read_again;
    bookie_metadata_session_read(&replicas->metadata, read);
}

static void item_next(struct bookie_replicas *replicas) {
    while (replicas->at < replicas->count && !replicas->items[replicas->at].is_useless)
        replicas->at++;
    if (replicas->at == replicas->count) return group_next(replicas);
    struct meta_client *client = bookie_metadata_session_client(&replicas->metadata);
    char path[PATH_SIZE];
    struct rt_buf text = {0};
    if (!client) return finish(replicas, RT_ERESET);
    rt_buf_print(&text, "bookieId: \"%s\"\n", replicas->options->bookie_id);
    meta_client_create(client, &replicas->op, lock_path(replicas, path), rt_buf_bytes(&text),
                       PROTO_ZK_MODE_EPHEMERAL, NULL, locked);
    rt_buf_fini(&text);
}

// READING METADATA

static void answered(struct bookie_metadata_read *read, rt_err err, const struct rt_bytes *data) {
    struct bookie_replica *item = rt_container_of(read, struct bookie_replica, read);
    struct bookie_replicas *replicas = item->replicas;
    if (replicas->metadata.is_over) return;
    item->is_useless = !err && data && is_useless(replicas, *data);
    if (err) replicas->err = err;
    if (--replicas->pending > 0) return;
    if (replicas->err) return finish(replicas, replicas->err);
    replicas->at = 0;
    item_next(replicas);
}

static void piece_start(struct bookie_replicas *replicas, int64_t from);

static void group_next(struct bookie_replicas *replicas) {
    const int64_t *ids = (const void *)replicas->list.ids.data;
    size_t count = replicas->list.ids.size / sizeof(*ids), left = count - replicas->next;
    if (left == 0) {
        int64_t last = ids[count - 1];
        rt_buf_fini(&replicas->list.ids);
        if (count < PIECE || last == INT64_MAX) return finish(replicas, RT_OK);
        return piece_start(replicas, last + 1);
    }
    replicas->count = left < BOOKIE_REPLICAS_TOGETHER ? (unsigned)left : BOOKIE_REPLICAS_TOGETHER;
    replicas->pending = replicas->count;
    for (unsigned i = 0; i < replicas->count; i++) {
        struct bookie_replica *item = &replicas->items[i];
        item->replicas = replicas;
        item->read.ledger = ids[replicas->next++];
        item->read.done = answered;
        bookie_metadata_session_read(&replicas->metadata, &item->read);
    }
}

static void synced(struct bookie_metadata_session *metadata, rt_err err) {
    struct bookie_replicas *replicas = rt_container_of(metadata, struct bookie_replicas, metadata);
    if (metadata->is_over) return;
    if (err) return finish(replicas, err);
    group_next(replicas);
}

static void listed(struct bookie_ledger_list_op *op, rt_err err) {
    struct bookie_replicas *replicas = rt_container_of(op, struct bookie_replicas, list);
    if (replicas->metadata.is_over) return;
    if (err || op->ids.size == 0) return finish(replicas, err);
    replicas->metadata.done = synced;
    bookie_metadata_session_sync(&replicas->metadata);
}

static void piece_start(struct bookie_replicas *replicas, int64_t from) {
    replicas->next = 0;
    replicas->list.from = from;
    replicas->list.count_max = PIECE;
    replicas->list.done = listed;
    bookie_ledger_list(replicas->options->store, &replicas->list);
}

// LIFE

void bookie_replicas_init(struct bookie_replicas *replicas) {
    replicas->metadata.options = replicas->options;
    rt_timer_init(&replicas->again, replicas->loop, unlock_again, "upkeep.unlock");
}

void bookie_replicas_start(struct bookie_replicas *replicas) {
    assert(!replicas->is_running && !replicas->metadata.is_over);
    replicas->is_running = true;
    replicas->deleted = 0;
    replicas->err = RT_OK;
    piece_start(replicas, 0);
}

void bookie_replicas_stop(struct bookie_replicas *replicas) {
    replicas->metadata.is_over = true;
    rt_timer_cancel(&replicas->again);
}

void bookie_replicas_fini(struct bookie_replicas *replicas) {
    rt_buf_fini(&replicas->list.ids);
}
