#include "broker/standby/changes.h"

#include <string.h>

#include "broker/storage/backup/fields.h"
#include "meta/client/records_mount.h"

static const uint64_t number_max = (UINT64_C(1) << 62) - 1;

static int64_t number_read(struct rt_reader *r) {
    return (int64_t)backup_read_up_to(r, number_max);
}

// CHANGES

void standby_change_write(struct rt_buf *out, const struct standby_change *change) {
    struct rt_writer w = rt_writer_into(out);
    if (change->kind == STANDBY_NODE) return backup_record_write(&w, &change->node);
    rt_write_u8(&w, (uint8_t)change->kind);
    if (change->kind == STANDBY_NODE_GONE) return broker_sized_write(&w, change->node.path);
    rt_write_varint(&w, (uint64_t)change->end.id);
    if (change->kind == STANDBY_LEDGER_GONE) return;
    rt_write_varint(&w, (uint64_t)(change->end.last_entry + 1));
    rt_write_varint(&w, (uint64_t)change->end.length);
    rt_write_u8(&w, change->is_closed);
    broker_sized_write(&w, change->node.data);
}

static struct standby_change change_of(enum standby_change_kind kind) {
    return (struct standby_change){.kind = kind, .node.kind = BACKUP_RECORD_NODE};
}

void standby_node_write(struct rt_buf *out, struct rt_bytes path, struct rt_bytes data,
                        const struct proto_zk_stat *stat, const struct proto_zk_acls *acl) {
    struct standby_change change = change_of(STANDBY_NODE);
    change.node.path = path;
    change.node.data = data;
    change.node.stat = *stat;
    if (acl) change.node.acl = *acl;
    standby_change_write(out, &change);
}

void standby_gone_write(struct rt_buf *out, struct rt_bytes path) {
    struct standby_change change = change_of(STANDBY_NODE_GONE);
    change.node.path = path;
    standby_change_write(out, &change);
}

void standby_end_write(struct rt_buf *out, struct ledger_cut_end end, bool is_closed) {
    struct standby_change change = change_of(STANDBY_LEDGER);
    change.end = end;
    change.is_closed = is_closed;
    standby_change_write(out, &change);
}

static_assert((int)STANDBY_NODE == (int)BACKUP_RECORD_NODE);

bool standby_change_read(struct rt_reader *r, struct rt_arena *arena,
                         struct standby_change *change) {
    if (!rt_reader_left(r)) return false;
    struct rt_reader behind_kind = *r;
    const uint8_t kind = rt_read_u8(&behind_kind);
    if (kind < STANDBY_NODE || kind > STANDBY_LEDGER_GONE) {
        rt_reader_fail(r);
        return false;
    }
    *change = change_of(kind);
    if (kind == STANDBY_NODE) return backup_record_read(r, arena, &change->node);
    *r = behind_kind;
    if (kind == STANDBY_NODE_GONE)
        change->node.path = broker_sized_read(r);
    else
        change->end.id = number_read(r);
    if (kind == STANDBY_LEDGER) {
        change->end.last_entry = number_read(r) - 1;
        change->end.length = number_read(r);
        change->is_closed = backup_read_up_to(r, 1);
        change->node.data = broker_sized_read(r);
    }
    return !rt_reader_failed(r);
}

// THE HEAD

void standby_head_write(struct rt_buf *out, const struct standby_head *head) {
    const struct standby_cut *cut = &head->cut;
    const int64_t numbers[] = {head->is_whole, head->age_ms,     cut->number,       cut->wall_ms,
                               cut->zxid,      cut->next_ledger, cut->holds_custody};
    struct rt_writer w = rt_writer_into(out);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        rt_write_varint(&w, (uint64_t)numbers[i]);
    broker_sized_write(&w, rt_bytes_of(cut->instance));
}

void standby_head_read(struct rt_reader *r, struct standby_head *head) {
    struct standby_cut *cut = &head->cut;
    *head = (struct standby_head){.is_whole = backup_read_up_to(r, 1)};
    head->age_ms = number_read(r);
    cut->number = number_read(r);
    cut->wall_ms = number_read(r);
    cut->zxid = number_read(r);
    cut->next_ledger = number_read(r);
    cut->holds_custody = backup_read_up_to(r, 1);
    const struct rt_bytes instance = broker_sized_read(r);
    if (instance.size >= sizeof(cut->instance) || !cut->number) return rt_reader_fail(r);
    if (instance.size) memcpy(cut->instance, instance.data, instance.size);
}

// PATHS

// Whether the path lies in a subtree that is not copied or, with `counts_parents`, above one.
static bool path_is_local(struct rt_bytes path, const char *ledgers_root, bool counts_parents) {
    const char *const local[] = {ledgers_root,   "/zookeeper",     BACKUP_RECORDS,
                                 "/loadbalance", "/bookies",       "/admin/ledger-instance",
                                 "/namespace",   "/admin/restore", "/pulsar/migration-coordinator"};
    for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++) {
        const struct rt_bytes root = rt_bytes_of(local[i]);
        if (meta_path_is_within(path, root)) return true;
        if (counts_parents && meta_path_is_within(root, path)) return true;
    }
    return path.size <= 1;
}

bool standby_path_is_copied(struct rt_bytes path, const char *ledgers_root) {
    return !path_is_local(path, ledgers_root, false);
}

bool standby_path_is_removable(struct rt_bytes path, const char *ledgers_root) {
    return !path_is_local(path, ledgers_root, true);
}

bool standby_path_is_ledger(struct rt_bytes path, const char *ledgers_root, int64_t *id) {
    const struct rt_bytes root = rt_bytes_of(ledgers_root);
    return meta_path_is_within(path, root) &&
           proto_ledger_path_parse(rt_bytes_skip(path, root.size), id);
}
