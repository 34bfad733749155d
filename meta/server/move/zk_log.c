#include "meta/server/move/zk_log.h"

#include <inttypes.h>

enum { WINDOW_SIZE = 64 << 10 };

// Returns the bytes from `offset` on: at least `size`, unless the file ends before.
static rt_err bytes_at(struct meta_zk_log *log, uint64_t offset, size_t size,
                       struct rt_bytes *bytes) {
    rt_err err = RT_OK;
    if (offset < log->window_offset || offset + size > log->window_offset + log->window.size) {
        size_t wanted = size > WINDOW_SIZE ? size : WINDOW_SIZE;
        rt_buf_clear(&log->window);
        rt_buf_reserve(&log->window, wanted);
        log->window_offset = offset;
        err = rt_file_read_now(log->file, offset, log->window.data, wanted, &log->window.size);
        if (err) rt_buf_clear(&log->window);
    }
    *bytes = rt_bytes_skip(rt_buf_bytes(&log->window), (size_t)(offset - log->window_offset));
    return err;
}

static size_t leading_zeroes(struct rt_bytes bytes) {
    static const uint8_t zeroes[64];
    size_t count = 0;
    while (count + sizeof(zeroes) <= bytes.size &&
           memcmp(bytes.data + count, zeroes, sizeof(zeroes)) == 0)
        count += sizeof(zeroes);
    while (count < bytes.size && !bytes.data[count]) count++;
    return count;
}

static rt_err fail_at(const struct meta_zk_log *log, rt_err err, const char *what,
                      struct rt_why *why) {
    return rt_why_set(why, err, "%s, byte %" PRIu64 ": %s", rt_file_path(log->file), log->offset,
                      what);
}

// A server that was killed while it began the file leaves a short header, or zeroes.
rt_err meta_zk_log_open_now(struct meta_zk_log *log, struct rt_machine *machine, const char *path,
                            struct rt_why *why) {
    struct rt_bytes header;
    *log = (struct meta_zk_log){.offset = PROTO_ZK_LOG_HEADER_SIZE};
    rt_err err = rt_file_open_now(machine, path, RT_FILE_READ, &log->file, why);
    if (err) {
        log->file = NULL;
        return err;
    }
    err = bytes_at(log, 0, PROTO_ZK_LOG_HEADER_SIZE, &header);
    if (err) return fail_at(log, err, rt_err_text(err), why);
    bool is_unwritten = header.size < PROTO_ZK_LOG_HEADER_SIZE ||
                        leading_zeroes(header) >= PROTO_ZK_LOG_HEADER_SIZE;
    if (is_unwritten || proto_zk_log_header_is_valid(header)) return RT_OK;
    return rt_why_set(why, RT_ECORRUPT, "%s is not a transaction log of ZooKeeper", path);
}

void meta_zk_log_close_now(struct meta_zk_log *log) {
    if (log->file) rt_file_close_now(log->file);
    rt_buf_fini(&log->window);
    rt_arena_fini(&log->arena);
}

// RECORDS

// A large size may be garbage, so the record is read only if its last byte was written.
static rt_err record_at(struct meta_zk_log *log, uint64_t offset, struct rt_bytes *body) {
    struct rt_bytes bytes;
    rt_err err = bytes_at(log, offset, PROTO_ZK_RECORD_HEAD_SIZE, &bytes);
    size_t size = proto_zk_record_size(bytes), got = 0;
    if (!err && size > WINDOW_SIZE) {
        uint8_t last = 0;
        err = rt_file_read_now(log->file, offset + size - 1, &last, 1, &got);
        if (!err && last != PROTO_ZK_RECORD_END) return RT_EAGAIN;
    }
    if (!err) err = bytes_at(log, offset, size, &bytes);
    return err ? err : proto_zk_record_decode(bytes, body);
}

// A read that overlaps ZooKeeper's write may see the end of a record without its start. A second
// read sees all of it.
static rt_err record_next(struct meta_zk_log *log, struct rt_bytes *body) {
    rt_err err = record_at(log, log->offset, body);
    if (err != RT_ECORRUPT) return err;
    rt_buf_clear(&log->window);
    return record_at(log, log->offset, body);
}

rt_err meta_zk_log_next_now(struct meta_zk_log *log, struct proto_zk_txn *txn, struct rt_why *why) {
    struct rt_bytes body;
    rt_err err = record_next(log, &body);
    if (err == RT_EAGAIN) return err;
    if (err == RT_ECORRUPT) return fail_at(log, err, "the record has a wrong checksum", why);
    if (err) return fail_at(log, err, rt_err_text(err), why);
    rt_arena_clear(&log->arena);
    err = proto_zk_txn_decode(body, &log->arena, txn);
    if (err == RT_EUNSUPPORTED) return fail_at(log, err, "unknown type of transaction", why);
    if (err) return fail_at(log, err, "the record is not a valid transaction", why);
    log->offset += PROTO_ZK_RECORD_HEAD_SIZE + body.size + 1;
    return RT_OK;
}

// Searches for a valid record that begins after log->offset. Returns RT_EAGAIN if there is none.
static rt_err later_record_find(struct meta_zk_log *log) {
    for (uint64_t offset = log->offset + 1;; offset++) {
        struct rt_bytes bytes;
        rt_err err = bytes_at(log, offset, PROTO_ZK_RECORD_HEAD_SIZE, &bytes);
        if (err) return err;
        if (bytes.size < PROTO_ZK_RECORD_HEAD_SIZE) return RT_EAGAIN;
        size_t zeroes = leading_zeroes(bytes);
        if (zeroes >= PROTO_ZK_RECORD_HEAD_SIZE) {
            offset += zeroes - PROTO_ZK_RECORD_HEAD_SIZE;
            continue;
        }
        err = record_at(log, offset, &bytes);
        if (err != RT_EAGAIN && err != RT_ECORRUPT) return err;
    }
}

rt_err meta_zk_log_verify_end_now(struct meta_zk_log *log, struct rt_why *why) {
    struct rt_bytes body;
    rt_err err = later_record_find(log);
    if (err == RT_EAGAIN) return RT_OK;
    rt_buf_clear(&log->window);
    if (!err) err = record_next(log, &body);  // ZooKeeper may have appended both in the meantime
    if (err == RT_EAGAIN || err == RT_ECORRUPT)
        return fail_at(log, RT_ECORRUPT, "the record is damaged, and valid ones follow it", why);
    return err ? fail_at(log, err, rt_err_text(err), why) : RT_OK;
}

// THE END OF A SERVER'S FILES

static rt_err log_end_find(struct rt_machine *machine, const struct meta_zk_file *file,
                           struct meta_zk_end *end, struct rt_why *why) {
    struct meta_zk_log log;
    struct proto_zk_txn txn = {0};
    rt_err err = meta_zk_log_open_now(&log, machine, file->path, why);
    while (!err && !(err = meta_zk_log_next_now(&log, &txn, why))) {
        if (txn.zxid > end->zxid) end->zxid = txn.zxid;
        end->log = file->zxid;
        end->offset = log.offset;
    }
    if (err == RT_EAGAIN) err = meta_zk_log_verify_end_now(&log, why);
    meta_zk_log_close_now(&log);
    return err;
}

rt_err meta_zk_end_find_now(const struct meta_zk_files *files, struct meta_zk_end *end,
                            struct rt_why *why) {
    rt_err err = RT_OK;
    *end = (struct meta_zk_end){.zxid = meta_zk_newest_zxid(&files->snapshots), .log = -1};
    for (size_t i = files->logs.count; !err && end->log < 0 && i-- > 0;)
        err = log_end_find(files->machine, &files->logs.items[i], end, why);
    return err;
}

rt_err meta_zk_end_compare_now(const struct meta_zk_files *files, const struct meta_zk_end *end,
                               int64_t *later, struct rt_why *why) {
    int64_t snapshot = meta_zk_newest_zxid(&files->snapshots);
    rt_err err = RT_OK;
    *later = snapshot > end->zxid ? snapshot : 0;
    for (size_t i = 0; !err && !*later && i < files->logs.count; i++) {
        const struct meta_zk_file *file = &files->logs.items[i];
        struct meta_zk_log log;
        struct proto_zk_txn txn = {0};
        if (file->zxid < end->log) continue;
        err = meta_zk_log_open_now(&log, files->machine, file->path, why);
        if (file->zxid == end->log) log.offset = end->offset;
        while (!err && txn.zxid <= end->zxid) err = meta_zk_log_next_now(&log, &txn, why);
        if (!err) *later = txn.zxid;
        if (err == RT_EAGAIN) err = RT_OK;
        meta_zk_log_close_now(&log);
    }
    return err;
}
