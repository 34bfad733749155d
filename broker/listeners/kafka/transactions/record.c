// RECORD (big-endian)  SIZE  FIELD
//                         1  version: 1
//                         1  status
//                        10  producer id and epoch
//                        10  the former ones
//                         4  time-out
//                        16  when the transaction began, and when the record was made
//                        16  coordinator and number of the transaction
//                    varint  number of members
// Each member has a varint with the number of bytes that it shares with the one before it, a varint
// with the number of its other bytes, and these.
#include "broker/listeners/kafka/transactions/record.h"

#include <stdlib.h>

#include "broker/service/rpc/remote_wire.h"
#include "runtime/sort.h"

#define GROUP_PREFIX RT_BYTES_LITERAL("group:")

enum { RECORD_VERSION = 1 };

// MEMBERS

static struct rt_bytes bytes_join(struct rt_bytes head, struct rt_bytes tail,
                                  struct rt_arena *arena) {
    size_t size = head.size + tail.size;
    uint8_t *joined = rt_arena_alloc(arena, size);
    memcpy(joined, head.data, head.size);
    if (tail.size) memcpy(joined + head.size, tail.data, tail.size);
    return RT_BYTES(joined, size);
}

struct rt_bytes kafka_txn_group_member(struct rt_bytes group, struct rt_arena *arena) {
    return bytes_join(GROUP_PREFIX, group, arena);
}

bool kafka_txn_member_is_group(struct rt_bytes member, struct rt_bytes *group) {
    if (group) *group = rt_bytes_skip(member, GROUP_PREFIX.size);
    return rt_bytes_starts_with(member, GROUP_PREFIX);
}

void kafka_txn_members_sort(struct kafka_txn_members *members) {
    members->count =
        rt_sort_unique(members->items, members->count, sizeof(*members->items), rt_order_bytes);
}

bool kafka_txn_members_include(struct kafka_txn_members all, struct kafka_txn_members some) {
    if (some.count > all.count) return false;
    for (size_t i = 0; i < some.count; i++) {
        if (!bsearch(&some.items[i], all.items, all.count, sizeof(*all.items), rt_order_bytes))
            return false;
    }
    return true;
}

bool kafka_txn_members_unite(struct kafka_txn_members *all, struct kafka_txn_members more,
                             struct rt_arena *arena) {
    struct rt_bytes *items = rt_arena_zero(arena, all->count + more.count + 1, sizeof(*items));
    size_t count = 0, bytes = 0;
    for (size_t i = 0, k = 0; i < all->count || k < more.count; count++) {
        int order = i == all->count ? 1 : -1;
        if (i < all->count && k < more.count)
            order = rt_bytes_compare(all->items[i], more.items[k]);
        items[count] = order <= 0 ? all->items[i] : more.items[k];
        bytes += items[count].size;
        i += order <= 0;
        k += order >= 0;
    }
    *all = (struct kafka_txn_members){items, count};
    return count <= KAFKA_TXN_MEMBERS_MAX && bytes <= KAFKA_TXN_MEMBER_BYTES_MAX;
}

// THE RECORD

static void members_write(struct rt_writer *w, struct kafka_txn_members members) {
    struct rt_bytes last = RT_BYTES_LITERAL("");
    rt_write_varint(w, members.count);
    for (size_t i = 0; i < members.count; i++) {
        const struct rt_bytes name = members.items[i];
        size_t shared = 0;
        while (shared < last.size && shared < name.size && last.data[shared] == name.data[shared])
            shared++;
        rt_write_varint(w, shared);
        broker_sized_write(w, rt_bytes_skip(name, shared));
        last = name;
    }
}

static bool members_read(struct rt_reader *r, struct rt_arena *arena,
                         struct kafka_txn_members *members) {
    struct rt_bytes last = RT_BYTES_LITERAL("");
    size_t bytes = 0;
    *members = (struct kafka_txn_members){.count = rt_read_varint(r)};
    if (members->count > KAFKA_TXN_MEMBERS_MAX) return false;
    if (members->count) members->items = rt_arena_zero(arena, members->count, sizeof(last));
    for (size_t i = 0; i < members->count; i++) {
        uint64_t shared = rt_read_varint(r);
        struct rt_bytes rest = broker_sized_read(r);
        bytes += shared + rest.size;
        if (shared > last.size || bytes > KAFKA_TXN_MEMBER_BYTES_MAX) return false;
        members->items[i] = bytes_join(RT_BYTES(last.data, shared), rest, arena);
        if (rt_bytes_compare(last, members->items[i]) >= 0) return false;
        last = members->items[i];
    }
    return true;
}

void kafka_txn_record_encode(const struct kafka_txn_record *record, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, RECORD_VERSION);
    rt_write_u8(&w, (uint8_t)record->status);
    rt_write_be64(&w, (uint64_t)record->producer.id);
    rt_write_be16(&w, (uint16_t)record->producer.epoch);
    rt_write_be64(&w, (uint64_t)record->former.id);
    rt_write_be16(&w, (uint16_t)record->former.epoch);
    rt_write_be32(&w, (uint32_t)record->timeout_ms);
    rt_write_be64(&w, record->began_ms);
    rt_write_be64(&w, record->changed_ms);
    rt_write_be64(&w, record->txn.most);
    rt_write_be64(&w, record->txn.least);
    members_write(&w, record->members);
}

rt_err kafka_txn_record_decode(struct rt_bytes bytes, struct rt_arena *arena,
                               struct kafka_txn_record *record) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != RECORD_VERSION) return RT_ECORRUPT;
    uint8_t status = rt_read_u8(&r);
    if (status > KAFKA_STATUS_ABORTED) return RT_ECORRUPT;
    record->status = (enum kafka_txn_status)status;
    record->producer.id = (int64_t)rt_read_be64(&r);
    record->producer.epoch = (int16_t)rt_read_be16(&r);
    record->former.id = (int64_t)rt_read_be64(&r);
    record->former.epoch = (int16_t)rt_read_be16(&r);
    record->timeout_ms = (int32_t)rt_read_be32(&r);
    record->began_ms = rt_read_be64(&r);
    record->changed_ms = rt_read_be64(&r);
    record->txn.most = rt_read_be64(&r);
    record->txn.least = rt_read_be64(&r);
    return members_read(&r, arena, &record->members) && rt_reader_done(&r) ? RT_OK : RT_ECORRUPT;
}
