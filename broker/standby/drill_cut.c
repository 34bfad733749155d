// The cut of a standby's backup. A point-in-time copy of the metadata equals the state after a
// kill. So its role and journal describe the last complete cut, whatever the follower was doing.
// The copy is then changed in memory as a promotion would change the metadata (takeover.c).
#include <stdint.h>

#include "bookie/client/ledger_copy.h"
#include "broker/standby/drill.h"
#include "broker/standby/follower.h"
#include "broker/storage/log/origin.h"

struct derivation {
    struct backup_cut *cut;
    struct standby_role role;
    struct standby_copies ends;  // of the ledgers that the journal names
    struct rt_arena arena;
};

static void change_apply(struct derivation *self, const struct standby_change *change,
                         bool applies) {
    const struct backup_record *node = &change->node;
    struct backup_tree *tree = &self->cut->tree;
    if (change->kind == STANDBY_LEDGER) {
        struct standby_copy *copy = standby_copy_find(&self->ends, change->end.id);
        if (!copy) copy = standby_copy_add(&self->ends, change->end.id);
        copy->complete = change->end;
    } else if (applies && change->kind == STANDBY_NODE) {
        backup_tree_put(tree, node->path, node->data, &node->stat, &node->acl);
    } else if (applies && change->kind == STANDBY_NODE_GONE) {
        struct backup_node *gone = backup_tree_find(tree, rt_arena_text(&self->arena, node->path));
        if (gone) gone->exists = false;
    }
}

static rt_err parts_apply(struct derivation *self, int64_t first, int64_t next, bool applies) {
    struct rt_buf bytes = {0};
    struct standby_change change;
    rt_err err = standby_journal_parts(&self->cut->tree, first, next, &bytes, &self->cut->why);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&bytes));
    while (!err && standby_change_read(&r, &self->arena, &change)) {
        change_apply(self, &change, applies);
        rt_arena_clear(&self->arena);
    }
    if (!err && !rt_reader_done(&r))
        err = rt_why_set(&self->cut->why, RT_ECORRUPT,
                         "the records in " STANDBY_JOURNAL_PATH " are damaged");
    rt_buf_fini(&bytes);
    return err;
}

// Drops a copied ledger that is not in the cut, since it belongs to the next cut. Damaged metadata
// are left for the backup's plan to report.
static void ledger_fit_to_cut(struct derivation *self, struct backup_node *node, int64_t id) {
    const struct standby_copy *copy = standby_copy_find(&self->ends, id);
    struct proto_ledger_metadata metadata;
    struct rt_why why = {{0}};
    if (proto_ledger_metadata_decode(rt_buf_bytes(&node->data), &self->arena, &metadata, &why))
        return;
    if (metadata.state == PROTO_LEDGER_CLOSED)
        node->exists = id < self->role.complete.next_ledger;
    else if (copy)
        rt_buf_append(&self->cut->ends, RT_BYTES(&copy->complete, sizeof(copy->complete)));
    else
        node->exists = !managed_custom_value(&metadata, LEDGER_COPY_KEY).size;
}

static void ledgers_fit_to_cut(struct derivation *self) {
    for (struct backup_node *node = self->cut->tree.nodes; node; node = node->hh.next) {
        int64_t id;
        if (node->exists &&
            standby_path_is_ledger(rt_bytes_of(node->path), self->cut->ledgers_root, &id))
            ledger_fit_to_cut(self, node, id);
        rt_arena_clear(&self->arena);
    }
}

rt_err standby_drill_derive_cut(struct backup_cut *cut) {
    const struct backup_node *node = backup_tree_find(&cut->tree, STANDBY_ROLE_PATH);
    struct derivation self = {.cut = cut};
    const struct standby_role *role = &self.role;
    if (!node || standby_role_decode(rt_buf_bytes(&node->data), &self.role) ||
        role->state != STANDBY_FOLLOWING || !role->complete.number)
        return rt_why_set(&cut->why, RT_EREFUSED, "this cluster is a standby no more");
    standby_copies_init(&self.ends);
    rt_err err = parts_apply(&self, role->journal_first, role->journal_last, false);
    if (!err) err = parts_apply(&self, role->journal_last, role->journal_next, true);
    if (!err) ledgers_fit_to_cut(&self);
    standby_copies_fini(&self.ends);
    rt_arena_fini(&self.arena);
    cut->wall_ms = (uint64_t)role->complete.wall_ms;
    cut->next_ledger = role->complete.next_ledger;
    cut->zxid = meta_client_last_zxid(cut->tree.client);
    if (cut->zxid < role->complete.zxid) cut->zxid = role->complete.zxid;
    cut->pause_zxid = INT64_MAX;
    return err;
}
