// Finds the transactions that were committing during a backup. A coordinator stores COMMITTING
// before it writes the first commit marker. Its cursor passes a transaction's records only after
// the last marker.
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/coordinators/transactions/table.h"
#include "broker/features/transactions/buffer.h"
#include "broker/features/transactions/restored_commits.h"
#include "broker/storage/log/origin.h"
#include "cli/backup/opened_backup.h"

#define LOGS_PREFIX BROKER_TOPICS_ROOT "/pulsar/system/persistent/__transaction_log_"

// The log of one coordinator.
struct replay {
    struct opened_backup *backup;
    struct proto_ml_position done;  // of its cursor
    struct txn_table table;
    uint64_t coordinator;
};

static rt_err entry_apply(struct replay *self, struct rt_bytes entry, struct rt_arena *arena) {
    struct txn_record *records;
    size_t count;
    if (txn_entry_decode(entry, arena, &records, &count))
        return rt_why_set(&self->backup->why, RT_ECORRUPT, "an entry cannot be decoded");
    for (size_t i = 0; i < count; i++) {
        struct txn *txn = txn_table_apply(&self->table, &records[i], (struct txn_place){0});
        self->coordinator = records[i].most;
        if (txn && (txn->status == TXN_COMMITTED || txn->status == TXN_ABORTED))
            txn_table_end(&self->table, txn, 0);
    }
    return RT_OK;
}

static rt_err ledger_replay(struct replay *self, const struct proto_ml_ledger *row) {
    const int64_t done = row->ledger == self->done.ledger ? self->done.entry : -1;
    struct backup_ledger ledger;
    rt_err err = opened_backup_ledger(self->backup, row->ledger, row->entries, &ledger);
    for (size_t i = 0; !err && i < ledger.piece_count; i++) {
        struct backup_piece_reader reader;
        struct rt_arena arena = {0};
        struct rt_bytes entry;
        if (ledger.pieces[i].first_entry + ledger.pieces[i].entries - 1 <= done) continue;
        err = opened_backup_piece(self->backup, &ledger, i, &arena, &reader);
        while (!err && backup_piece_next(&reader, &entry)) {
            if (reader.entry - 1 > done) err = entry_apply(self, entry, &arena);
        }
        rt_arena_fini(&arena);
    }
    return err;
}

static rt_err log_replay(struct opened_backup *backup, const struct opened_node *log) {
    struct replay self = {.backup = backup};
    struct rt_arena arena = {0};
    const struct opened_node *node = opened_backup_node(
        backup, rt_arena_print(&arena, "%s/transaction.subscription", log->path));
    struct proto_ml_info info = {0};
    struct proto_ml_cursor cursor = {0};
    struct proto_ml_acks state = {.mark_delete = {-1, -1}};
    txn_table_init(&self.table);
    rt_err err = opened_backup_topic(backup, log, &arena, &info);
    if (!err && node) err = opened_backup_cursor(backup, node, &arena, &cursor, &state);
    self.done = state.mark_delete;
    for (size_t i = 0; !err && i < info.ledger_count; i++) {
        if (info.ledgers[i].ledger >= self.done.ledger)
            err = ledger_replay(&self, &info.ledgers[i]);
    }
    for (const struct txn *txn = self.table.items; txn; txn = txn->hh.next) {
        const struct broker_txn_id id = {.most = self.coordinator, .least = txn->sequence};
        if (txn->status == TXN_COMMITTING)
            rt_buf_append(&backup->commits, RT_BYTES(&id, sizeof(id)));
    }
    txn_table_fini(&self.table);
    rt_arena_fini(&arena);
    return err;
}

static rt_err commits_read(struct opened_backup *backup) {
    size_t count;
    const struct opened_node *node = opened_backup_nodes(backup, LOGS_PREFIX, &count);
    rt_buf_clear(&backup->commits);
    for (; count--; node++) {
        const rt_err err =
            strchr(node->path + strlen(LOGS_PREFIX), '/') ? RT_OK : log_replay(backup, node);
        if (!err) continue;
        const struct rt_why cause = backup->why;
        return rt_why_set(&backup->why, err,
                          "the outcome of its transactions is not known; repeat the command, or "
                          "choose another backup with --at. In a transaction log %s",
                          cause.text);
    }
    backup->has_commits = true;
    return RT_OK;
}

rt_err opened_backup_commits_add(struct opened_backup *backup, struct proto_ml_info *info,
                                 struct rt_arena *arena) {
    if (!*backup_property(info, BROKER_TXN_START_KEY, arena)) return RT_OK;
    const rt_err err = backup->has_commits ? RT_OK : commits_read(backup);
    if (err || !backup->commits.size) return err;
    const struct broker_txn_id *ids = (const void *)backup->commits.data;
    const struct rt_bytes key = RT_BYTES_LITERAL(BROKER_TXN_COMMITS_KEY);
    struct proto_ml_property *all = rt_arena_zero(arena, info->property_count + 1, sizeof(*all));
    struct rt_buf list = {0};
    size_t count = 0;
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, key))
            rt_buf_append(&list, info->properties[i].value);  // of an earlier restore
        else
            all[count++] = info->properties[i];
    }
    for (size_t i = 0; i < backup->commits.size / sizeof(*ids); i++)
        broker_txn_restored_commit_write(ids[i], info->ledgers[info->ledger_count - 1].ledger,
                                         &list);
    all[count++] = (struct proto_ml_property){key, rt_arena_copy(arena, rt_buf_bytes(&list))};
    rt_buf_fini(&list);
    info->properties = all;
    info->property_count = count;
    return RT_OK;
}
