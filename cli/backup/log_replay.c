// Replays a compacted topic from a backup: first its compacted ledger, then the later entries of
// its log.
#include "broker/features/compaction/messages.h"
#include "broker/names/internal_clients.h"
#include "broker/topic/entry.h"
#include "cli/backup/opened_backup.h"

struct replay {
    struct opened_backup *backup;
    struct proto_ml_position compacted_upto;
    opened_entry_fn *take;
    void *context;
};

static rt_err ledger_replay(const struct replay *self, int64_t id, int64_t entries_min,
                            bool is_compacted) {
    struct backup_ledger ledger;
    rt_err err = opened_backup_ledger(self->backup, id, entries_min, &ledger);
    for (size_t i = 0; !err && i < ledger.piece_count; i++) {
        struct backup_piece_reader reader;
        struct rt_arena arena = {0};
        struct rt_bytes entry;
        err = opened_backup_piece(self->backup, &ledger, i, &arena, &reader);
        while (!err && backup_piece_next(&reader, &entry)) {
            struct proto_ml_position position;
            if (is_compacted && broker_compacted_decode(entry, &position, &entry))
                err = rt_why_set(&self->backup->why, RT_ECORRUPT,
                                 "a compacted ledger in the backup cannot be decoded");
            else if (is_compacted || id > self->compacted_upto.ledger ||
                     reader.entry - 1 > self->compacted_upto.entry)
                err = self->take(self->context, entry);
        }
        rt_arena_fini(&arena);
    }
    return err;
}

rt_err opened_backup_replay(struct opened_backup *backup, const char *path, opened_entry_fn *take,
                            void *context) {
    struct replay self = {backup, {-1, -1}, take, context};
    struct rt_arena arena = {0};
    const struct opened_node *node = opened_backup_node(backup, path);
    const struct opened_node *compaction =
        opened_backup_node(backup, rt_arena_print(&arena, "%s/" BROKER_COMPACTION_CURSOR, path));
    struct proto_ml_info info = {0};
    struct proto_ml_cursor cursor = {0};
    struct proto_ml_acks state = {0};
    rt_err err = node ? opened_backup_topic(backup, node, &arena, &info) : RT_OK;
    if (!err && compaction) err = opened_backup_cursor(backup, compaction, &arena, &cursor, &state);
    if (!err && opened_backup_compacted(&state) >= 0) {
        self.compacted_upto = state.mark_delete;
        err = ledger_replay(&self, opened_backup_compacted(&state), 0, true);
    }
    for (size_t i = 0; !err && i < info.ledger_count; i++) {
        if (info.ledgers[i].ledger >= self.compacted_upto.ledger)
            err = ledger_replay(&self, info.ledgers[i].ledger, info.ledgers[i].entries, false);
    }
    rt_arena_fini(&arena);
    return err;
}
