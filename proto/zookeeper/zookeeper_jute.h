// The types of jute, ZooKeeper's encoding, which its protocol and its files share. zookeeper.h
// describes them. Private to proto/zookeeper.
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_JUTE_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_JUTE_H

#include <assert.h>

#include "proto/zookeeper/zookeeper.h"

// READING. Without an arena, vectors are checked but not stored. This is used to measure a multi.

static inline int32_t read_int(struct rt_reader *r) {
    return (int32_t)rt_read_be32(r);
}

static inline int64_t read_long(struct rt_reader *r) {
    return (int64_t)rt_read_be64(r);
}

static inline struct rt_bytes read_bytes(struct rt_reader *r) {
    int32_t size = read_int(r);
    if (size < -1) rt_reader_fail(r);
    return size < 0 ? RT_BYTES(NULL, 0) : rt_read_bytes(r, (size_t)size);
}

// Rejects a count whose items, of at least `item_size` bytes each, cannot fit. So no allocation is
// much larger than the frame.
static inline size_t read_count(struct rt_reader *r, size_t item_size, bool *is_null) {
    int32_t count = read_int(r);
    *is_null = count == -1 && !rt_reader_failed(r);
    if (*is_null) return 0;
    if (count < 0 || (size_t)count > rt_reader_left(r) / item_size) rt_reader_fail(r);
    return rt_reader_failed(r) ? 0 : (size_t)count;
}

static inline void *vector_memory(struct rt_arena *arena, size_t count, size_t item_size) {
    return arena && count > 0 ? rt_arena_zero(arena, count, item_size) : NULL;
}

static inline struct proto_zk_strings read_strings(struct rt_reader *r, struct rt_arena *arena) {
    struct proto_zk_strings strings = {.count = 0};
    size_t count = read_count(r, sizeof(int32_t), &strings.is_null);
    struct rt_bytes *items = vector_memory(arena, count, sizeof(*items));
    for (size_t i = 0; i < count && !rt_reader_failed(r); i++) {
        struct rt_bytes item = read_bytes(r);
        if (items) items[i] = item;
    }
    strings.items = items;
    strings.count = items ? count : 0;
    return strings;
}

static inline struct proto_zk_id read_id(struct rt_reader *r) {
    struct proto_zk_id id;
    id.scheme = read_bytes(r);
    id.id = read_bytes(r);
    return id;
}

static inline struct proto_zk_acls read_acls(struct rt_reader *r, struct rt_arena *arena) {
    struct proto_zk_acls acls = {.count = 0};
    size_t count = read_count(r, 3 * sizeof(int32_t), &acls.is_null);
    struct proto_zk_acl *items = vector_memory(arena, count, sizeof(*items));
    for (size_t i = 0; i < count && !rt_reader_failed(r); i++) {
        struct proto_zk_acl item;
        item.perms = read_int(r);
        item.id = read_id(r);
        if (items) items[i] = item;
    }
    acls.items = items;
    acls.count = items ? count : 0;
    return acls;
}

// WRITING

static inline void write_int(struct rt_writer *w, int32_t value) {
    rt_write_be32(w, (uint32_t)value);
}

static inline void write_long(struct rt_writer *w, int64_t value) {
    rt_write_be64(w, (uint64_t)value);
}

static inline void write_bool(struct rt_writer *w, bool value) {
    rt_write_u8(w, value ? 1 : 0);
}

static inline void write_bytes(struct rt_writer *w, struct rt_bytes bytes) {
    proto_zk_data_size_encode(bytes, w);
    rt_write_bytes(w, bytes);
}

static inline void write_count(struct rt_writer *w, size_t count, bool is_null) {
    assert(count <= INT32_MAX && !(is_null && count > 0));
    write_int(w, is_null ? -1 : (int32_t)count);
}

static inline void write_strings(struct rt_writer *w, const struct proto_zk_strings *strings) {
    write_count(w, strings->count, strings->is_null);
    for (size_t i = 0; i < strings->count; i++) write_bytes(w, strings->items[i]);
}

static inline void write_id(struct rt_writer *w, const struct proto_zk_id *id) {
    write_bytes(w, id->scheme);
    write_bytes(w, id->id);
}

static inline void write_acls(struct rt_writer *w, const struct proto_zk_acls *acls) {
    write_count(w, acls->count, acls->is_null);
    for (size_t i = 0; i < acls->count; i++) {
        write_int(w, acls->items[i].perms);
        write_id(w, &acls->items[i].id);
    }
}

#endif
