#include "meta/server/move/zk_snapshot.h"

#include <string.h>

#include "runtime/codec.h"
#include "runtime/compression/gunzip.h"

enum { PIECE_SIZE = 256 << 10, ITEM_SIZE_MAX = 64 << 20 };

// Bytes that were read or decompressed; `unused` is their tail that is not consumed yet.
struct queue {
    struct rt_buf buf;
    struct rt_bytes unused;
};

struct reading {
    struct rt_file *file;
    uint64_t offset;
    struct rt_gunzip *gunzip;  // NULL: the file is not gzip
    bool is_snappy;
    struct queue packed, plain;
};

// Moves the unused bytes to the start of the buffer, and reserves `size` bytes after them.
static uint8_t *queue_reserve(struct queue *queue, size_t size) {
    if (queue->unused.size) memmove(queue->buf.data, queue->unused.data, queue->unused.size);
    queue->buf.size = queue->unused.size;
    rt_buf_reserve(&queue->buf, size + 1);
    queue->unused = rt_buf_bytes(&queue->buf);
    return queue->buf.data + queue->buf.size;
}

static void queue_extend(struct queue *queue, size_t size) {
    queue->buf.size += size;
    queue->unused = rt_buf_bytes(&queue->buf);
}

// The functions below return RT_EAGAIN at the end of the file.

static rt_err file_block_read(struct reading *reading, struct queue *queue) {
    size_t size = 0;
    uint8_t *memory = queue_reserve(queue, PIECE_SIZE);
    rt_err err = rt_file_read_now(reading->file, reading->offset, memory, PIECE_SIZE, &size);
    if (err) return err;
    reading->offset += size;
    queue_extend(queue, size);
    return size ? RT_OK : RT_EAGAIN;
}

static rt_err gzip_decompress(struct reading *reading) {
    struct queue *plain = &reading->plain;
    queue_reserve(plain, PIECE_SIZE);
    rt_err err =
        rt_gunzip_expand(reading->gunzip, &reading->packed.unused, &plain->buf, PIECE_SIZE);
    queue_extend(plain, 0);
    return err;
}

static rt_err snappy_decompress(struct reading *reading) {
    struct rt_bytes block;
    size_t size;
    rt_err err = proto_zk_snappy_block_decode(&reading->packed.unused, &block, &size);
    if (err) return err;
    err = rt_codec_expand(RT_CODEC_SNAPPY, block, queue_reserve(&reading->plain, size), size);
    if (!err) queue_extend(&reading->plain, size);
    return err;
}

static rt_err snappy_header_read(struct reading *reading) {
    struct queue *packed = &reading->packed;
    rt_err err = file_block_read(reading, packed);
    if (err) return err;
    if (!proto_zk_snappy_header_is_valid(packed->unused)) return RT_ECORRUPT;
    packed->unused = rt_bytes_skip(packed->unused, PROTO_ZK_SNAPPY_HEADER_SIZE);
    return RT_OK;
}

static rt_err uncompressed_queue_fill(struct reading *reading) {
    if (!reading->gunzip && !reading->is_snappy) return file_block_read(reading, &reading->plain);
    while (true) {
        rt_err err = reading->gunzip ? gzip_decompress(reading) : snappy_decompress(reading);
        if (err != RT_EAGAIN) return err;
        err = file_block_read(reading, &reading->packed);
        if (err) return err;
    }
}

static rt_err item_read(struct reading *reading, struct proto_zk_snapshot *snapshot,
                        struct rt_arena *arena, struct proto_zk_item *item) {
    while (true) {
        rt_arena_clear(arena);
        rt_err err = proto_zk_snapshot_decode(snapshot, &reading->plain.unused, arena, item);
        if (err != RT_EAGAIN) return err;
        err = reading->plain.unused.size > ITEM_SIZE_MAX ? RT_ECORRUPT
                                                         : uncompressed_queue_fill(reading);
        if (err) return err;
    }
}

static rt_err reading_fail(rt_err err, struct rt_why *why) {
    if (err == RT_EAGAIN) return rt_why_set(why, RT_ECORRUPT, "it is damaged or incomplete");
    return rt_why_set(why, err, "%s", err == RT_ECORRUPT ? "it is damaged" : rt_err_text(err));
}

// The tree has its own checksum, so a missing or damaged digest after it is no error.
static rt_err items_read(struct reading *reading, struct meta_zk_items *items, struct rt_why *why) {
    struct proto_zk_snapshot snapshot = PROTO_ZK_SNAPSHOT_START;
    struct proto_zk_item item = {0};
    struct rt_arena arena = {0};
    rt_err err = RT_OK;
    while (!err && item.kind != PROTO_ZK_ITEM_DIGEST) {
        err = item_read(reading, &snapshot, &arena, &item);
        if (snapshot.next == PROTO_ZK_ITEM_DIGEST && (err == RT_EAGAIN || err == RT_ECORRUPT)) {
            err = RT_OK;
            break;
        }
        err = err ? reading_fail(err, why) : items->each(items, &item, why);
    }
    rt_arena_fini(&arena);
    return err;
}

rt_err meta_zk_snapshot_read_now(struct rt_machine *machine, const char *path,
                                 struct meta_zk_items *items, struct rt_why *why) {
    const char *ending = strrchr(path, '.');
    struct reading reading = {.is_snappy = ending && strcmp(ending, ".snappy") == 0};
    rt_err err = rt_file_open_now(machine, path, RT_FILE_READ, &reading.file, why);
    if (err) return err;
    if (ending && strcmp(ending, ".gz") == 0) reading.gunzip = rt_gunzip_new();
    if (reading.is_snappy) err = snappy_header_read(&reading);
    err = err ? reading_fail(err, why) : items_read(&reading, items, why);
    rt_gunzip_free(reading.gunzip);
    rt_buf_fini(&reading.packed.buf);
    rt_buf_fini(&reading.plain.buf);
    rt_file_close_now(reading.file);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}
