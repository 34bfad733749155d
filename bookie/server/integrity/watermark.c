#include "bookie/server/integrity/watermark.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "runtime/digest/crc32c.h"
#include "runtime/log.h"
#include "runtime/mem.h"

#define WRITE_INTERVAL_NS RT_NS_PER_MS
#define SYNC_INTERVAL_NS RT_NS_PER_S
#define JOURNAL_NAME "JOURNAL.watermark"
#define STORE_NAME "STORE.watermark"

enum { PATH_SIZE = 1024, SECTOR = 512, CRC_SIZE = 4, VERSION = 1 };

struct bookie_watermark_writer {
    struct rt_loop *loop;
    struct rt_file *file;  // NULL: it could not be opened
    uint8_t latest[SECTOR], written[SECTOR];
    bool is_changed, is_unsynced, is_writing, has_failed;
    uint64_t written_ns, synced_ns;
    struct rt_timer timer;
    struct rt_file_op op;
    struct rt_bytes part;
    struct rt_task *closed;
};

static const char *path_in(const char *directory, const char *name, char path[static PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.1000s/%.20s", directory, name);
    return path;
}

static uint32_t crc_of(const uint8_t sector[static SECTOR]) {
    return rt_crc32c(0, RT_BYTES(sector + CRC_SIZE, SECTOR - CRC_SIZE));
}

// READING

// On success `r` reads the numbers. Sets `missing` to `name` if there is no such file.
static bool sector_read_now(struct rt_machine *machine, const char *directory, const char *name,
                            uint8_t sector[static SECTOR], struct rt_reader *r,
                            const char **missing) {
    char path[PATH_SIZE];
    struct rt_file *file;
    size_t size = 0;
    rt_err err = RT_EIO;
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++) {
        err = rt_file_open_now(machine, path_in(directory, name, path), RT_FILE_READ, &file, NULL);
        if (err) continue;
        err = rt_file_read_now(file, 0, sector, SECTOR, &size);
        rt_file_close_now(file);
    }
    *r = rt_reader_over(RT_BYTES(sector, size));
    if (!err && size == SECTOR && rt_read_be32(r) == crc_of(sector))
        return rt_read_be32(r) == VERSION;
    if (err == RT_ENOTFOUND) *missing = name;
    if (err != RT_ENOTFOUND && (err || size))
        rt_log_info("bookie", "a watermark cannot be used, and is written anew path=%s", path);
    return false;
}

void bookie_watermarks_read_now(struct rt_machine *machine, const char *index_dir,
                                const char *journal_dir, struct bookie_watermarks *watermarks) {
    uint8_t sector[SECTOR];
    struct rt_reader r;
    *watermarks = (struct bookie_watermarks){0};
    bool has_journals =
        sector_read_now(machine, index_dir, JOURNAL_NAME, sector, &r, &watermarks->missing);
    for (unsigned i = 0; has_journals && i < BOOKIE_JOURNALS_MAX; i++) {
        watermarks->journals[i].segment = rt_read_be64(&r);
        watermarks->journals[i].offset = rt_read_be64(&r);
    }
    watermarks->has_store =
        sector_read_now(machine, journal_dir, STORE_NAME, sector, &r, &watermarks->missing);
    if (!watermarks->has_store) return;
    watermarks->store.owner = rt_read_be64(&r);
    watermarks->store.commit = rt_read_be64(&r);
    for (unsigned i = 0; i <= BOOKIE_DIRECT_FILES_MAX; i++) {
        watermarks->store.ends[i].file = rt_read_be64(&r);
        watermarks->store.ends[i].end = rt_read_be64(&r);
    }
}

rt_err bookie_watermark_remove_store_now(struct rt_machine *machine, const char *journal_dir,
                                         struct rt_why *why) {
    char path[PATH_SIZE];
    rt_err err = rt_path_remove_now(machine, path_in(journal_dir, STORE_NAME, path));
    if (err == RT_ENOTFOUND) return RT_OK;
    if (!err) err = rt_dir_sync_now(machine, journal_dir);
    return err ? rt_why_set(why, err, "removing %s: %s", path, rt_err_text(err)) : RT_OK;
}

// WRITING

static void write_schedule(struct bookie_watermark_writer *writer);

static void failure_log(const char *path, rt_err err) {
    rt_log_warn("bookie",
                "a watermark cannot be written, so damage at the end of a file may pass for a torn "
                "write path=%s err=%s",
                path, rt_err_name(err));
}

static void on_written(struct rt_file_op *op, rt_err err) {
    struct bookie_watermark_writer *writer =
        rt_container_of(op, struct bookie_watermark_writer, op);
    writer->is_writing = false;
    writer->has_failed = err != RT_OK;
    if (err) failure_log(rt_file_path(writer->file), err);
    write_schedule(writer);
}

static void write_start(struct rt_timer *timer) {
    struct bookie_watermark_writer *writer =
        rt_container_of(timer, struct bookie_watermark_writer, timer);
    uint64_t now_ns = rt_loop_now(writer->loop);
    bool syncs = writer->closed || now_ns >= writer->synced_ns + SYNC_INTERVAL_NS;
    memcpy(writer->written, writer->latest, SECTOR);
    struct rt_writer w = rt_writer_over(writer->written, CRC_SIZE);
    rt_write_be32(&w, crc_of(writer->written));
    writer->is_changed = false;
    writer->is_unsynced = !syncs;
    writer->is_writing = true;
    writer->written_ns = now_ns;
    if (syncs) writer->synced_ns = now_ns;
    writer->part = RT_BYTES(writer->written, SECTOR);
    rt_file_write(&writer->op, writer->file, 0, &writer->part, 1, syncs, on_written);
}

static void writer_free(struct bookie_watermark_writer *writer) {
    rt_defer(writer->loop, writer->closed);
    rt_free(writer);
}

static void on_closed(struct rt_file_op *op, rt_err err) {
    (void)err;
    writer_free(rt_container_of(op, struct bookie_watermark_writer, op));
}

static void write_schedule(struct bookie_watermark_writer *writer) {
    bool has_work = !writer->has_failed && (writer->is_changed || writer->is_unsynced);
    if (writer->is_writing) return;
    rt_timer_cancel(&writer->timer);
    if (has_work && writer->closed)
        write_start(&writer->timer);
    else if (has_work)
        rt_timer_at(&writer->timer, writer->is_changed ? writer->written_ns + WRITE_INTERVAL_NS
                                                       : writer->synced_ns + SYNC_INTERVAL_NS);
    else if (writer->closed && writer->file)
        rt_file_close(&writer->op, writer->file, on_closed);
    else if (writer->closed)
        writer_free(writer);
}

// The caller appends the numbers, and calls value_end().
static struct rt_writer value_begin(struct bookie_watermark_writer *writer) {
    struct rt_writer w = rt_writer_over(writer->latest + CRC_SIZE, SECTOR - CRC_SIZE);
    rt_write_be32(&w, VERSION);
    return w;
}

static void value_end(struct bookie_watermark_writer *writer, const struct rt_writer *w) {
    assert(!rt_writer_failed(w) && !writer->closed);
    if (writer->is_changed) return;
    writer->is_changed = true;
    write_schedule(writer);
}

void bookie_watermark_set_journals(struct bookie_watermark_writer *writer,
                                   const struct bookie_mark marks[static BOOKIE_JOURNALS_MAX]) {
    struct rt_writer w = value_begin(writer);
    for (unsigned i = 0; i < BOOKIE_JOURNALS_MAX; i++) {
        rt_write_be64(&w, marks[i].segment);
        rt_write_be64(&w, marks[i].offset);
    }
    value_end(writer, &w);
}

void bookie_watermark_set_store(struct bookie_watermark_writer *writer,
                                const struct bookie_store_watermark *watermark) {
    struct rt_writer w = value_begin(writer);
    rt_write_be64(&w, watermark->owner);
    rt_write_be64(&w, watermark->commit);
    for (unsigned i = 0; i <= BOOKIE_DIRECT_FILES_MAX; i++) {
        rt_write_be64(&w, watermark->ends[i].file);
        rt_write_be64(&w, watermark->ends[i].end);
    }
    value_end(writer, &w);
}

// OPENING AND CLOSING

// The file has a thread of its own, so that its writes do not queue behind those of a flush.
static struct bookie_watermark_writer *open_now(struct rt_loop *loop, const char *directory,
                                                const char *name) {
    const unsigned flags = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING | RT_FILE_OWN_THREAD;
    struct bookie_watermark_writer *writer = RT_NEW(struct bookie_watermark_writer);
    struct rt_machine *machine = rt_loop_machine(loop);
    char path[PATH_SIZE];
    uint64_t size = 0;
    writer->loop = loop;
    writer->synced_ns = rt_loop_now(loop);
    rt_timer_init(&writer->timer, loop, write_start, "bookie.watermark");
    rt_err err =
        rt_file_open_now(machine, path_in(directory, name, path), flags, &writer->file, NULL);
    if (err) writer->file = NULL;
    if (!err) err = rt_file_size_now(writer->file, &size);
    if (!err && size == 0) err = rt_dir_sync_now(machine, directory);
    writer->has_failed = err != RT_OK;
    if (err) failure_log(path, err);
    return writer;
}

struct bookie_watermark_writer *bookie_watermark_open_journals_now(struct rt_loop *loop,
                                                                   const char *index_dir) {
    return open_now(loop, index_dir, JOURNAL_NAME);
}

struct bookie_watermark_writer *bookie_watermark_open_store_now(struct rt_loop *loop,
                                                                const char *journal_dir) {
    return open_now(loop, journal_dir, STORE_NAME);
}

bool bookie_watermark_is_kept(const struct bookie_watermark_writer *writer) {
    return !writer->has_failed;
}

void bookie_watermark_close(struct bookie_watermark_writer *writer, struct rt_task *closed) {
    writer->closed = closed;
    write_schedule(writer);
}
