#include "broker/storage/backup/snapshot.h"

#include <assert.h>

#include "broker/storage/backup/fields.h"
#include "runtime/digest/sha256.h"

#define MAGIC RT_BYTES_LITERAL("GBKS")
enum {
    VERSION = 1,
    CHECK_SIZE = 8,
    HEADER_SIZE = 4 + 1 + BACKUP_SALT_SIZE + CHECK_SIZE + 4,
    CHUNK_BYTES = 1 << 20,       // a chunk ends with the record that reaches this size
    CHUNK_BYTES_MAX = 80 << 20,  // so the largest node fits
    ACL_ENTRY_SIZE_MIN = 3
};

// KEYS

static void keys_derive(const struct backup_key *key, struct rt_bytes salt, const char *instance,
                        uint64_t id, uint8_t check[RT_SHA256_SIZE], struct rt_seal *seal) {
    struct rt_buf subject = {0};
    struct rt_writer w = rt_writer_into(&subject);
    const struct backup_key checking = backup_key_derive(key, "check", salt);
    memcpy(check, checking.bytes, RT_SHA256_SIZE);
    rt_write_bytes(&w, salt);
    rt_write_be64(&w, id);
    rt_write_bytes(&w, rt_bytes_of(instance));
    const struct backup_key sealing = backup_key_derive(key, "seal", rt_buf_bytes(&subject));
    memcpy(seal->key, sealing.bytes, sizeof(seal->key));
    rt_buf_fini(&subject);
}

static void nonce_set(struct rt_seal *seal, uint64_t number, bool is_last) {
    struct rt_writer w = rt_writer_over(seal->nonce, sizeof(seal->nonce));
    rt_write_be64(&w, number);
    rt_write_be32(&w, is_last);
}

// RECORDS

void backup_record_write(struct rt_writer *w, const struct backup_record *record) {
    const struct proto_zk_stat *stat = &record->stat;
    rt_write_u8(w, (uint8_t)record->kind);
    if (record->kind == BACKUP_RECORD_LEDGER) {
        rt_write_signed_varint(w, record->ledger);
        return broker_sized_write(w, record->data);
    }
    const int64_t numbers[] = {
        stat->czxid,   stat->mzxid,    stat->pzxid,    stat->ctime_ms, stat->mtime_ms,
        stat->version, stat->cversion, stat->aversion, stat->children, (int64_t)record->acl.count};
    broker_sized_write(w, record->path);
    broker_sized_write(w, record->data);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        rt_write_signed_varint(w, numbers[i]);
    for (size_t i = 0; i < record->acl.count; i++) {
        rt_write_signed_varint(w, record->acl.items[i].perms);
        broker_sized_write(w, record->acl.items[i].id.scheme);
        broker_sized_write(w, record->acl.items[i].id.id);
    }
}

struct proto_zk_acls backup_acl_copy(const struct proto_zk_acls *acl, struct rt_arena *arena) {
    struct proto_zk_acl *items = rt_arena_zero(arena, acl->count + 1, sizeof(*items));
    for (size_t i = 0; i < acl->count; i++) {
        const struct proto_zk_id *id = &acl->items[i].id;
        items[i] = (struct proto_zk_acl){
            acl->items[i].perms, {rt_arena_copy(arena, id->scheme), rt_arena_copy(arena, id->id)}};
    }
    return (struct proto_zk_acls){.items = items, .count = acl->count};
}

static void acl_read(struct rt_reader *r, struct rt_arena *arena, struct proto_zk_acls *acl) {
    uint64_t count = (uint64_t)rt_read_signed_varint(r);
    if (count > rt_reader_left(r) / ACL_ENTRY_SIZE_MIN) return rt_reader_fail(r);
    struct proto_zk_acl *items = count ? rt_arena_zero(arena, count, sizeof(*items)) : NULL;
    for (size_t i = 0; i < count; i++) {
        items[i].perms = (int32_t)rt_read_signed_varint(r);
        items[i].id.scheme = broker_sized_read(r);
        items[i].id.id = broker_sized_read(r);
    }
    *acl = (struct proto_zk_acls){.items = items, .count = count};
}

bool backup_record_read(struct rt_reader *r, struct rt_arena *arena, struct backup_record *record) {
    struct proto_zk_stat *stat = &record->stat;
    uint8_t kind = rt_read_u8(r);
    if (kind != BACKUP_RECORD_NODE && kind != BACKUP_RECORD_LEDGER) return false;
    *record = (struct backup_record){.kind = kind};
    if (kind == BACKUP_RECORD_LEDGER) {
        record->ledger = rt_read_signed_varint(r);
        record->data = broker_sized_read(r);
        return !rt_reader_failed(r) && record->ledger >= 0;
    }
    int64_t *const longs[] = {&stat->czxid, &stat->mzxid, &stat->pzxid, &stat->ctime_ms,
                              &stat->mtime_ms};
    int32_t *const ints[] = {&stat->version, &stat->cversion, &stat->aversion, &stat->children};
    record->path = broker_sized_read(r);
    record->data = broker_sized_read(r);
    for (size_t i = 0; i < sizeof(longs) / sizeof(longs[0]); i++)
        *longs[i] = rt_read_signed_varint(r);
    for (size_t i = 0; i < sizeof(ints) / sizeof(ints[0]); i++)
        *ints[i] = (int32_t)rt_read_signed_varint(r);
    acl_read(r, arena, &record->acl);
    return !rt_reader_failed(r);
}

// WRITING

void backup_snapshot_begin(struct backup_snapshot_writer *writer, const struct backup_key *key,
                           const uint8_t salt[BACKUP_SALT_SIZE], const char *instance,
                           uint64_t id) {
    uint8_t check[RT_SHA256_SIZE];
    *writer = (struct backup_snapshot_writer){0};
    keys_derive(key, RT_BYTES(salt, BACKUP_SALT_SIZE), instance, id, check, &writer->seal);
    struct rt_writer w = rt_writer_into(&writer->out);
    rt_write_bytes(&w, MAGIC);
    rt_write_u8(&w, VERSION);
    rt_write_bytes(&w, RT_BYTES(salt, BACKUP_SALT_SIZE));
    rt_write_bytes(&w, RT_BYTES(check, CHECK_SIZE));
    backup_checksum_append(&writer->out, 0);
}

static void chunk_write(struct backup_snapshot_writer *writer, bool is_last) {
    struct rt_buf packed = {0};
    struct rt_writer w = rt_writer_into(&writer->out);
    assert(writer->chunk.size <= CHUNK_BYTES_MAX);
    backup_compress(rt_buf_bytes(&writer->chunk), &packed);
    nonce_set(&writer->seal, writer->number++, is_last);
    rt_write_varint(&w, packed.size + RT_SEAL_TAG_SIZE);
    rt_seal(&writer->seal, rt_buf_bytes(&packed), &writer->out);
    rt_buf_clear(&writer->chunk);
    rt_buf_fini(&packed);
}

void backup_snapshot_add(struct backup_snapshot_writer *writer,
                         const struct backup_record *record) {
    struct rt_writer w = rt_writer_into(&writer->chunk);
    backup_record_write(&w, record);
    if (writer->chunk.size >= CHUNK_BYTES) chunk_write(writer, false);
}

void backup_snapshot_end(struct backup_snapshot_writer *writer) {
    chunk_write(writer, true);
}

void backup_snapshot_writer_fini(struct backup_snapshot_writer *writer) {
    rt_buf_fini(&writer->out);
    rt_buf_fini(&writer->chunk);
}

// READING

static rt_err damage_error(struct rt_why *why) {
    return rt_why_set(why, RT_ECORRUPT, "the snapshot of the metadata is damaged");
}

rt_err backup_snapshot_open(struct backup_snapshot_reader *reader, struct rt_bytes bytes,
                            const struct backup_key *key, const char *instance, uint64_t id,
                            struct rt_why *why) {
    uint8_t check[RT_SHA256_SIZE];
    *reader = (struct backup_snapshot_reader){.chunks = rt_reader_over(bytes)};
    reader->records = rt_reader_over(RT_BYTES(NULL, 0));
    struct rt_bytes header = rt_read_bytes(&reader->chunks, HEADER_SIZE);
    if (!rt_bytes_starts_with(header, MAGIC) || !backup_checksum_strip(&header))
        return damage_error(why);
    struct rt_reader r = rt_reader_over(rt_bytes_skip(header, MAGIC.size));
    if (rt_read_u8(&r) > VERSION)
        return rt_why_set(why, RT_EUNSUPPORTED, "the snapshot's format needs a later release");
    keys_derive(key, rt_read_bytes(&r, BACKUP_SALT_SIZE), instance, id, check, &reader->seal);
    if (!rt_bytes_equal(rt_read_rest(&r), RT_BYTES(check, CHECK_SIZE)))
        return rt_why_set(why, RT_EACCESS, "the backup was made with another key");
    return rt_reader_left(&reader->chunks) ? RT_OK : damage_error(why);
}

static rt_err chunk_read(struct backup_snapshot_reader *reader) {
    struct rt_bytes sealed = broker_sized_read(&reader->chunks);
    nonce_set(&reader->seal, reader->number++, !rt_reader_left(&reader->chunks));
    rt_buf_clear(&reader->packed);
    rt_err err = rt_unseal(&reader->seal, sealed, &reader->packed);
    if (!err)
        err = backup_decompress(rt_buf_bytes(&reader->packed), CHUNK_BYTES_MAX, &reader->chunk);
    if (!err) reader->records = rt_reader_over(rt_buf_bytes(&reader->chunk));
    return err;
}

rt_err backup_snapshot_next(struct backup_snapshot_reader *reader, struct backup_record *record,
                            struct rt_why *why) {
    while (!rt_reader_left(&reader->records)) {
        if (!rt_reader_left(&reader->chunks)) return RT_ENOTFOUND;
        if (chunk_read(reader)) return damage_error(why);
    }
    rt_arena_clear(&reader->arena);
    return backup_record_read(&reader->records, &reader->arena, record) ? RT_OK : damage_error(why);
}

void backup_snapshot_reader_fini(struct backup_snapshot_reader *reader) {
    rt_buf_fini(&reader->packed);
    rt_buf_fini(&reader->chunk);
    rt_arena_fini(&reader->arena);
}
