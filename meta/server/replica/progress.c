// Reveals a member whose data directory was put back to an older copy. Its own files agree with
// each other, so only its peers can know.
//
// Each member tells the others the last entry that it has applied, and they remember it. A log
// never loses an applied entry. On each new connection, before any message of Raft, a member tells
// its peer what it remembers of it. A peer whose log does not reach that entry is in doubt, like
// one that was emptied (doubt.c).
//
// The file PEERS keeps these entries over restarts. No acknowledgement waits for it. If it is
// older, damaged or cannot be written, it proves less, but never anything wrong.
//
//   FILE (big-endian)  version 1 (u8), cluster (u64), count (u8), for each peer its id and the
//                      entry's index and term (u64 each), CRC32C of all that (u32)
#include "meta/server/log/manifest.h"
#include "meta/server/replica/replica_internal.h"
#include "runtime/digest/crc32c.h"

enum { VERSION = 1, FILE_SIZE_MAX = 14 + 24 * RAFT_MEMBERS_MAX, SEND_MS = 200, SYNC_MS = 2000 };
enum { CURRENT_MS = 10 * SEND_MS, TIMEOUT_MS = 10000 };

struct peer_progress {
    uint64_t id;
    struct raft_position applied;  // the latest that it has ever told
    struct raft_position current;  // what it told last, which counts until `current_ns`
    uint64_t current_ns;
};

struct replica_progress {
    struct meta_replica *replica;
    struct peer_progress peers[RAFT_MEMBERS_MAX];
    unsigned count;
    uint64_t send_ns, sync_ns;

    struct rt_file *file;  // opened for the first write
    struct rt_file_op op;
    uint8_t bytes[FILE_SIZE_MAX];
    struct rt_bytes part;
    bool is_changed, is_unsynced, is_writing;
    struct rt_task *closed;
};

struct replica_progress *replica_progress_new(struct meta_replica *replica) {
    struct replica_progress *progress = RT_NEW(struct replica_progress);
    progress->replica = replica;
    return progress;
}

void replica_progress_close(struct replica_progress *progress, struct rt_task *closed) {
    progress->closed = closed;
    if (progress->is_writing) return;
    if (progress->file) rt_file_close_now(progress->file);
    rt_defer(progress->replica->loop, closed);
    rt_free(progress);
}

// THE FILE

void replica_progress_read_now(struct meta_replica *replica) {
    struct replica_progress *progress = replica->progress;
    struct rt_buf bytes = {0};
    char *path = meta_path(replica->data_dir, META_PEERS_NAME);
    rt_err err = meta_file_read_now(replica->machine, path, FILE_SIZE_MAX, &bytes);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&bytes));
    bool is_own = rt_read_u8(&r) == VERSION && rt_read_be64(&r) == replica->identity.cluster;
    unsigned count = rt_read_u8(&r);
    for (unsigned i = 0; i < count && i < RAFT_MEMBERS_MAX; i++) {
        progress->peers[i].id = rt_read_be64(&r);
        progress->peers[i].applied.index = rt_read_be64(&r);
        progress->peers[i].applied.term = rt_read_be64(&r);
    }
    if (!err && is_own && count <= RAFT_MEMBERS_MAX && !rt_reader_failed(&r)) {
        uint32_t crc = rt_crc32c(0, RT_BYTES(bytes.data, bytes.size - rt_reader_left(&r)));
        if (rt_read_be32(&r) == crc) progress->count = count;
    }
    rt_free(path);
    rt_buf_fini(&bytes);
}

static void file_encode(struct replica_progress *progress) {
    struct rt_writer w = rt_writer_over(progress->bytes, sizeof(progress->bytes));
    rt_write_u8(&w, VERSION);
    rt_write_be64(&w, progress->replica->identity.cluster);
    rt_write_u8(&w, (uint8_t)progress->count);
    for (unsigned i = 0; i < progress->count; i++) {
        rt_write_be64(&w, progress->peers[i].id);
        rt_write_be64(&w, progress->peers[i].applied.index);
        rt_write_be64(&w, progress->peers[i].applied.term);
    }
    rt_write_be32(&w, rt_crc32c(0, RT_BYTES(progress->bytes, w.written)));
    progress->part = RT_BYTES(progress->bytes, w.written);
}

static bool file_open_now(struct meta_replica *replica) {
    struct rt_why why = {{0}};
    struct rt_file *file;
    char *path = meta_path(replica->data_dir, META_PEERS_NAME);
    rt_err err = rt_file_open_now(replica->machine, path,
                                  RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING, &file, &why);
    rt_free(path);
    if (err) return false;
    replica->progress->file = file;
    RT_IGNORE(rt_dir_sync_now(replica->machine, replica->data_dir));  // see the top of the file
    return true;
}

static void on_progress_file_written(struct rt_file_op *op, rt_err err) {
    struct replica_progress *progress = rt_container_of(op, struct replica_progress, op);
    progress->is_writing = false;
    if (err) {  // written again with the next sync, by a handle that has not failed
        rt_file_close_now(progress->file);
        progress->file = NULL;
        progress->is_unsynced = true;
    }
    if (progress->closed) replica_progress_close(progress, progress->closed);
}

static void file_write(struct replica_progress *progress, uint64_t now) {
    bool syncs = now >= progress->sync_ns;
    if (progress->is_writing || !(progress->is_changed || (progress->is_unsynced && syncs))) return;
    if (!progress->file && !file_open_now(progress->replica)) return;
    if (syncs) progress->sync_ns = now + SYNC_MS * RT_NS_PER_MS;
    progress->is_changed = false;
    progress->is_unsynced = !syncs;
    progress->is_writing = true;
    file_encode(progress);
    rt_file_write(&progress->op, progress->file, 0, &progress->part, 1, syncs,
                  on_progress_file_written);
}

// WHAT THIS MEMBER REMEMBERS

static struct peer_progress *peer_find(struct replica_progress *progress, uint64_t id) {
    for (unsigned i = 0; i < progress->count; i++) {
        if (progress->peers[i].id == id) return &progress->peers[i];
    }
    return NULL;
}

void replica_progress_record(struct meta_replica *replica, uint64_t id,
                             struct raft_position applied) {
    struct replica_progress *progress = replica->progress;
    if (!replica->raft || !raft_config_is_member(raft_config(replica->raft), id)) return;
    struct peer_progress *peer = peer_find(progress, id);
    if (!peer && progress->count == RAFT_MEMBERS_MAX) return;
    if (!peer) {
        peer = &progress->peers[progress->count++];
        *peer = (struct peer_progress){.id = id};
        progress->is_changed = true;
    }
    peer->current = applied;
    peer->current_ns = rt_loop_now(replica->loop) + CURRENT_MS * RT_NS_PER_MS;
    if (raft_position_covers(peer->applied, applied)) return;
    peer->applied = applied;
    progress->is_changed = true;
}

// Forgets the progress of removed members, since their ids may be given to new servers.
static void removed_members_forget(struct replica_progress *progress,
                                   const struct raft_config *config) {
    for (unsigned i = progress->count; i-- > 0;) {
        if (raft_config_is_member(config, progress->peers[i].id)) continue;
        progress->peers[i] = progress->peers[--progress->count];
        progress->is_changed = true;
    }
}

// ELECTIONS. A log that lacks a committed entry can win only if a member has lost that entry
// unnoticed. So elections respect what running voters have applied. If such a voter cannot lead,
// stopping it ends the wait for it.

static bool is_behind_an_applied_entry(const struct meta_replica *replica,
                                       struct raft_position last) {
    const struct replica_progress *progress = replica->progress;
    for (unsigned i = 0; i < progress->count; i++) {
        const struct peer_progress *peer = &progress->peers[i];
        if (rt_loop_now(replica->loop) < peer->current_ns &&
            raft_config_is_voter(raft_config(replica->raft), peer->id) &&
            !raft_position_covers(last, peer->current))
            return true;
    }
    return false;
}

// Whether to drop an election message because a log lacks an entry that a peer has applied. If this
// member has the entry, it returns false, and the Raft core refuses the vote.
bool replica_progress_vetoes(const struct meta_replica *replica,
                             const struct raft_message *message) {
    bool asks = message->kind == RAFT_PRE_VOTE || message->kind == RAFT_VOTE;
    bool replies = message->kind == RAFT_PRE_VOTE_REPLY || message->kind == RAFT_VOTE_REPLY;
    if (!(asks || replies) || !is_behind_an_applied_entry(replica, replica_last_stored(replica)))
        return false;
    return asks ? is_behind_an_applied_entry(replica, message->vote.last)
                : message->vote_reply.granted;
}

// Whether this member lacks applied entries and has had no leader for TIMEOUT_MS. One that merely
// lags finds its leader sooner.
static bool is_stalled(const struct meta_replica *replica, uint64_t now) {
    uint64_t since = replica->leaderless_ns;
    return replica->raft && since && now >= since + TIMEOUT_MS * RT_NS_PER_MS &&
           is_behind_an_applied_entry(replica, replica_last_stored(replica));
}

// FRAMES

struct raft_position replica_last_stored(const struct meta_replica *replica) {
    struct raft_position last =
        replica_later_of(meta_log_claim(replica->log), replica->found_snapshot.at);
    if (replica->raft) {
        struct raft_status status;
        const struct raft_config *unused;
        raft_status(replica->raft, &status);
        (void)raft_snapshot_facts(replica->raft, status.last, &last, &unused);
    }
    return replica_later_of(last, replica->doubt.last);
}

static void progress_send(struct meta_replica *replica, uint64_t to, struct raft_position seen) {
    if (!replica->log || !meta_peers_is_connected(replica->peers, to)) return;
    const struct meta_position applied = meta_store_totals(replica->store).applied;
    const struct meta_peer_progress own = {.applied = {applied.index, applied.term},
                                           .last = replica_last_stored(replica),
                                           .seen = seen};
    rt_buf_clear(&replica->frame);
    struct rt_writer w = rt_writer_into(&replica->frame);
    meta_peer_progress_encode(&own, &w);
    meta_peers_send(replica->peers, to, rt_buf_bytes(&replica->frame));
}

void replica_progress_greet(struct meta_replica *replica, uint64_t id) {
    const struct peer_progress *peer = peer_find(replica->progress, id);
    progress_send(replica, id, peer ? peer->applied : (struct raft_position){0});
}

void replica_progress_tick(struct meta_replica *replica) {
    struct replica_progress *progress = replica->progress;
    const struct raft_config *config = replica->raft ? raft_config(replica->raft) : NULL;
    const struct raft_position none = {0};
    uint64_t now = rt_loop_now(replica->loop);
    if (config) removed_members_forget(progress, config);
    replica->awaits_longer_log = is_stalled(replica, now);
    file_write(progress, now);
    if (now < progress->send_ns) return;
    progress->send_ns = now + SEND_MS * RT_NS_PER_MS;
    for (unsigned i = 0; config && i < config->count; i++)
        progress_send(replica, config->members[i].id, none);
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        uint64_t id = replica->members[i].id;
        if (!config || !raft_config_is_member(config, id)) progress_send(replica, id, none);
    }
}
