// A promotion: the changes that turn the last complete cut into a cluster that can serve.
//
// Each open ledger copy is closed at the cut's end, since a recovery would find later entries.
// After a handover, nothing has happened since the cut. Without one the former primary may have
// kept running, so ids and offsets jump ahead and the recovery record is written, as in a restore.

#include "broker/records/recovery.h"
#include "broker/standby/export.h"
#include "broker/standby/follower.h"
#include "broker/storage/backup/jump.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/custody_record.h"

// A topic's record that is larger than this is compressed.
enum { PLAIN_RECORD_BYTES = 512 << 10 };
// The former primary is assumed to have made at most this many metadata changes a second since the
// cut.
enum { ZXIDS_PER_S = 256 };
// An adoption of the object store uses the time as its epoch, and the partner's clock may be ahead.
enum { CLOCKS_APART_MS = 3600000 };

// Returns how many promotions at this cut to allow for. A partner that missed a handover may have
// been promoted at the same cut. This promotion must then exceed the partner's jump of ids and its
// adoption epoch.
static int promotions_at_cut(const struct standby_role *role) {
    return role->handover_cut == role->complete.number ? 2 : 1;
}

static void node_change_add(struct standby_follower *self, const char *path, struct rt_bytes data,
                            int32_t creates) {
    const struct backup_node *old = backup_tree_find(&self->tree, path);
    struct proto_zk_stat stat = old ? old->stat : standby_stat_build(self);
    if (creates) stat.cversion = (int32_t)(2 * (uint32_t)creates - (uint32_t)stat.children);
    standby_node_write(&self->changes, rt_bytes_of(path), data, &stat, old ? old->acl : NULL);
}

// Closes the open copies at the cut's ends, and deletes copies from the next, incomplete cut.
static void ledgers_close_at_cut(struct standby_follower *self, struct rt_buf *ends,
                                 struct rt_arena *arena) {
    for (const struct standby_copy *copy = self->copies.table; copy; copy = copy->hh.next) {
        const int64_t id = copy->complete.id;
        if (copy->is_in_complete_cut && !copy->is_closed)
            standby_end_write(ends, copy->complete, true);
        else if (!copy->is_own && (!copy->is_closed || id >= self->pair->role.complete.next_ledger))
            standby_gone_write(&self->changes, rt_bytes_of(standby_ledger_path(self, id, arena)));
        rt_arena_clear(arena);
    }
    rt_buf_append(&self->changes, rt_buf_bytes(ends));
}

static void counter_set(struct standby_follower *self, int64_t next, struct rt_arena *arena) {
    const char *root = self->pair->access.root;
    const struct backup_counter counter = backup_counter_of((uint64_t)next, arena);
    if (counter.parent)
        node_change_add(self, rt_arena_print(arena, "%s%s", root, counter.parent), RT_BYTES("", 0),
                        0);
    node_change_add(self, rt_arena_print(arena, "%s%s", root, counter.path), RT_BYTES("", 0),
                    counter.creates);
}

// Takes over the custody of the object store (custody.h). If the primary was a copy or in doubt,
// this cluster inherits that state. If the primary had no custody record at the cut, it may have
// claimed a store since, and only an adoption outranks that claim.
static void offload_custody_claim(struct standby_follower *self) {
    const struct standby_pair *pair = self->pair;
    const struct backup_node *node = backup_tree_find(&self->tree, OFFLOAD_CUSTODY_PATH);
    json_t *record = node ? offload_custody_decode(rt_buf_bytes(&node->data)) : NULL;
    struct rt_buf text = {0};
    if (!node && pair->role.is_forced) record = json_object();
    if (record && pair->role.complete.holds_custody) {
        offload_custody_record_move(record, pair->home, pair->role.complete.instance);
        for (int i = 0; pair->role.is_forced && i < promotions_at_cut(&pair->role); i++)
            offload_custody_record_adoption(record, pair->home,
                                            standby_wall_ms(pair) + (int64_t)i * CLOCKS_APART_MS);
        rt_json_print(record, &text);
        node_change_add(self, OFFLOAD_CUSTODY_PATH, rt_buf_bytes(&text), 0);
    }
    rt_buf_fini(&text);
    json_decref(record);
}

// THE JUMP

// A record that cannot be decoded stays as it is, and its topic says so when it is loaded.
static void topic_counters_raise(struct standby_follower *self, const struct backup_node *node,
                                 int64_t seconds, struct rt_arena *arena) {
    struct broker_log_record record;
    struct rt_buf data = {0};
    if (broker_record_decode(rt_buf_bytes(&node->data), arena, &record)) return;
    backup_jump_topic(rt_bytes_of(node->path), &record.info, seconds, arena);
    broker_record_encode(&record, &(struct broker_record_codec){0}, &data);
    if (data.size > PLAIN_RECORD_BYTES)
        broker_record_encode(&record, &(struct broker_record_codec){.compression = PROTO_ML_ZSTD},
                             &data);
    node_change_add(self, node->path, rt_buf_bytes(&data), 0);
    rt_buf_fini(&data);
}

// Gives the record a high zxid, so that later zxids exceed those that the former primary has used
// since the cut. Owners' epochs are zxids, and Kafka's clients ignore a leader with a lower epoch.
static void recovery_change_add(struct standby_follower *self, int64_t seconds) {
    const struct backup_node *node = backup_tree_find(&self->tree, BROKER_RECOVERY_PATH);
    struct broker_recovery earlier = {0};
    struct rt_buf data = {0};
    if (node) RT_IGNORE(broker_recovery_decode(rt_buf_bytes(&node->data), &earlier));
    broker_recovery_encode(backup_jump_recovery(earlier, seconds, standby_wall_ms(self->pair),
                                                self->pair->role.complete.next_ledger),
                           &data);
    struct proto_zk_stat stat = node ? node->stat : standby_stat_build(self);
    stat.mzxid = self->pair->role.complete.zxid + seconds * ZXIDS_PER_S;
    standby_node_write(&self->changes, RT_BYTES_LITERAL(BROKER_RECOVERY_PATH), rt_buf_bytes(&data),
                       &stat, node ? node->acl : NULL);
    rt_buf_fini(&data);
}

static int64_t jump_seconds(const struct standby_pair *pair) {
    const struct standby_role *role = &pair->role;
    const int64_t seconds =
        backup_jump_seconds((uint64_t)role->complete.local_ms, (uint64_t)standby_wall_ms(pair));
    if (standby_has_bug(pair, STANDBY_BUG_REUSES_IDS)) return 0;
    return promotions_at_cut(role) * seconds;
}

// Returns the next ledger id. Deleting the old fork parts is safe for the new ones, since deletions
// are applied before puts.
static int64_t counters_raise(struct standby_follower *self, struct rt_buf *ends,
                              struct rt_arena *arena) {
    const struct standby_cut *cut = &self->pair->role.complete;
    const int64_t seconds = jump_seconds(self->pair);
    for (const struct backup_node *node = self->tree.nodes; node; node = node->hh.next) {
        const struct rt_bytes path = rt_bytes_of(node->path);
        if (node->exists && broker_record_is_topic(path))
            topic_counters_raise(self, node, seconds, arena);
        if (node->exists && rt_bytes_starts_with(path, RT_BYTES_LITERAL(STANDBY_FORK_PATH "/")))
            standby_gone_write(&self->changes, path);
        rt_arena_clear(arena);
    }
    recovery_change_add(self, seconds);
    standby_fork_fronts_write(&self->tree, ends);
    standby_parts_write(self, &self->changes, STANDBY_FORK_PATH, 0, rt_buf_bytes(ends));
    return (int64_t)backup_jump_ledger((uint64_t)cut->next_ledger, seconds);
}

// THE STEPS

static void serving_begin(struct standby_follower *self) {
    struct standby_role *role = &self->pair->role;
    if (role->state == STANDBY_PROMOTING) role->state = STANDBY_PRIMARY;
    standby_problem_set(self->pair, "");
    standby_role_store(self->pair, NULL);
    self->is_canceled = true;
    standby_follower_continue_or_end(self, RT_OK);
}

static void journal_delete(struct standby_follower *self) {
    rt_buf_clear(&self->changes);
    standby_apply(self, serving_begin);
}

static void journal_mark_empty(struct standby_follower *self) {
    struct standby_role *role = &self->pair->role;
    role->journal_first = role->journal_last = role->journal_next;
    standby_follower_store(self, journal_delete);
}

static void changes_apply(struct standby_follower *self) {
    standby_apply(self, journal_mark_empty);
}

static void changes_commit(struct standby_follower *self) {
    struct standby_role *role = &self->pair->role;
    standby_journal_extend(self);
    role->is_prepared = true;
    if (role->is_forced) {
        role->fork_ms = role->complete.wall_ms;
        role->fork_zxid = role->complete.zxid;
        role->fork_ledger = self->next_ledger;
    }
    standby_follower_store(self, changes_apply);
}

static void changes_build(struct standby_follower *self) {
    const struct standby_role *role = &self->pair->role;
    struct rt_arena arena = {0};
    struct rt_buf ends = {0};
    rt_buf_clear(&self->changes);
    ledgers_close_at_cut(self, &ends, &arena);
    self->next_ledger =
        role->is_forced ? counters_raise(self, &ends, &arena) : role->complete.next_ledger;
    counter_set(self, self->next_ledger, &arena);
    offload_custody_claim(self);
    rt_buf_fini(&ends);
    rt_arena_fini(&arena);
    standby_tree_forget(self);
    self->restates_ends = true;
    standby_journal_write(self, changes_commit);
}

void standby_takeover_begin(struct standby_follower *self) {
    self->pair->role.is_prepared ? journal_mark_empty(self)
                                 : standby_tree_list(self, changes_build);
}
