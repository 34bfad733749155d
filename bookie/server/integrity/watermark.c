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

enum {
    PATH_SIZE = 1024,
    SECTOR = 512,
    SLOTS = 2,
    CRC_SIZE = 4,
    SEQUENCE_AT = SECTOR - 8,
    VERSION = 1
};

struct bookie_watermark_writer {
    struct rt_loop *loop;
    struct rt_file *file;  // NULL: it could not be opened
    uint8_t latest[SECTOR], written[SECTOR];
    uint64_t sequence;
    unsigned slot;       // gets the next write; the other one is durable
    unsigned syncs_due;  // until both slots have the latest value
    bool is_changed, is_writing, is_syncing, has_failed;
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

// What a file contains.
struct slots {
    uint8_t newest[SECTOR];
    uint64_t sequence;
    unsigned newest_slot, valid_count;
};

static uint64_t offset_of(unsigned slot) {
    return (uint64_t)slot * RT_FILE_ALIGN;
}

static void slots_read_now(struct rt_file *file, struct slots *slots) {
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        uint8_t sector[SECTOR];
        size_t size = 0;
        rt_err err = RT_EIO;
        for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
            err = rt_file_read_now(file, offset_of(slot), sector, SECTOR, &size);
        if (err || size < SECTOR) continue;
        struct rt_reader r = rt_reader_over(RT_BYTES(sector, SECTOR));
        if (rt_read_be32(&r) != crc_of(sector) || rt_read_be32(&r) != VERSION) continue;
        r = rt_reader_over(RT_BYTES(sector + SEQUENCE_AT, SECTOR - SEQUENCE_AT));
        uint64_t sequence = rt_read_be64(&r);
        if (slots->valid_count++ > 0 && sequence <= slots->sequence) continue;
        memcpy(slots->newest, sector, SECTOR);
        slots->sequence = sequence;
        slots->newest_slot = slot;
    }
}

// Returns a reader of the watermark's values, which are zero if the file is lost.
static struct rt_reader watermark_read_now(struct rt_machine *machine, const char *directory,
                                           const char *name, struct slots *slots,
                                           struct bookie_watermarks *watermarks) {
    char path[PATH_SIZE];
    struct rt_file *file = NULL;
    rt_err err = RT_EIO;
    *slots = (struct slots){0};
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = rt_file_open_now(machine, path_in(directory, name, path), RT_FILE_READ, &file, NULL);
    if (!err) {
        slots_read_now(file, slots);
        rt_file_close_now(file);
    }
    if (slots->valid_count == 0) watermarks->lost = name;
    if (slots->valid_count == 1) watermarks->has_bad_slot = true;
    struct rt_reader r = rt_reader_over(RT_BYTES(slots->newest, SEQUENCE_AT));
    rt_read_bytes(&r, CRC_SIZE + sizeof(uint32_t));
    return r;
}

void bookie_watermarks_read_now(struct rt_machine *machine, const char *index_dir,
                                const char *journal_dir, struct bookie_watermarks *watermarks) {
    struct slots slots;
    *watermarks = (struct bookie_watermarks){0};
    struct rt_reader r = watermark_read_now(machine, index_dir, JOURNAL_NAME, &slots, watermarks);
    for (unsigned i = 0; i < BOOKIE_JOURNALS_MAX; i++) {
        watermarks->journals[i].segment = rt_read_be64(&r);
        watermarks->journals[i].offset = rt_read_be64(&r);
    }
    r = watermark_read_now(machine, journal_dir, STORE_NAME, &slots, watermarks);
    watermarks->store.owner = rt_read_be64(&r);
    watermarks->has_store = watermarks->store.owner != 0;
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

static void on_slot_written(struct rt_file_op *op, rt_err err) {
    struct bookie_watermark_writer *writer =
        rt_container_of(op, struct bookie_watermark_writer, op);
    writer->is_writing = false;
    writer->has_failed = err != RT_OK;
    if (err) failure_log(rt_file_path(writer->file), err);
    if (writer->is_syncing) writer->slot ^= 1;
    write_schedule(writer);
}

static struct rt_bytes sector_stamp_and_checksum(struct bookie_watermark_writer *writer) {
    memcpy(writer->written, writer->latest, SECTOR);
    struct rt_writer w = rt_writer_over(writer->written + SEQUENCE_AT, SECTOR - SEQUENCE_AT);
    rt_write_be64(&w, writer->sequence);
    w = rt_writer_over(writer->written, CRC_SIZE);
    rt_write_be32(&w, crc_of(writer->written));
    return RT_BYTES(writer->written, SECTOR);
}

static void slot_write_start(struct rt_timer *timer) {
    struct bookie_watermark_writer *writer =
        rt_container_of(timer, struct bookie_watermark_writer, timer);
    uint64_t now_ns = rt_loop_now(writer->loop);
    bool syncs = writer->closed || now_ns >= writer->synced_ns + SYNC_INTERVAL_NS;
    if (writer->is_changed) writer->syncs_due = SLOTS;
    writer->syncs_due -= syncs;
    writer->is_changed = false;
    writer->is_syncing = syncs;
    writer->is_writing = true;
    writer->written_ns = now_ns;
    if (syncs) writer->synced_ns = now_ns;
    writer->sequence++;
    writer->part = sector_stamp_and_checksum(writer);
    rt_file_write(&writer->op, writer->file, offset_of(writer->slot), &writer->part, 1, syncs,
                  on_slot_written);
}

static void writer_free(struct bookie_watermark_writer *writer) {
    rt_defer(writer->loop, writer->closed);
    rt_free(writer);
}

static void on_file_closed(struct rt_file_op *op, rt_err err) {
    (void)err;
    writer_free(rt_container_of(op, struct bookie_watermark_writer, op));
}

static void write_schedule(struct bookie_watermark_writer *writer) {
    bool has_work = !writer->has_failed && (writer->is_changed || writer->syncs_due > 0);
    if (writer->is_writing) return;
    rt_timer_cancel(&writer->timer);
    if (has_work && writer->closed)
        slot_write_start(&writer->timer);
    else if (has_work)
        rt_timer_at(&writer->timer, writer->is_changed ? writer->written_ns + WRITE_INTERVAL_NS
                                                       : writer->synced_ns + SYNC_INTERVAL_NS);
    else if (writer->closed && writer->file)
        rt_file_close(&writer->op, writer->file, on_file_closed);
    else if (writer->closed)
        writer_free(writer);
}

// The caller appends the values, then calls watermark_encode_end().
static struct rt_writer watermark_encode_begin(struct bookie_watermark_writer *writer) {
    struct rt_writer w = rt_writer_over(writer->latest + CRC_SIZE, SEQUENCE_AT - CRC_SIZE);
    rt_write_be32(&w, VERSION);
    return w;
}

static void watermark_encode_end(struct bookie_watermark_writer *writer,
                                 const struct rt_writer *w) {
    assert(!rt_writer_failed(w) && !writer->closed);
    if (writer->is_changed) return;
    writer->is_changed = true;
    write_schedule(writer);
}

void bookie_watermark_set_journals(struct bookie_watermark_writer *writer,
                                   const struct bookie_mark marks[static BOOKIE_JOURNALS_MAX]) {
    struct rt_writer w = watermark_encode_begin(writer);
    for (unsigned i = 0; i < BOOKIE_JOURNALS_MAX; i++) {
        rt_write_be64(&w, marks[i].segment);
        rt_write_be64(&w, marks[i].offset);
    }
    watermark_encode_end(writer, &w);
}

void bookie_watermark_set_store(struct bookie_watermark_writer *writer,
                                const struct bookie_store_watermark *watermark) {
    struct rt_writer w = watermark_encode_begin(writer);
    rt_write_be64(&w, watermark->owner);
    rt_write_be64(&w, watermark->commit);
    for (unsigned i = 0; i <= BOOKIE_DIRECT_FILES_MAX; i++) {
        rt_write_be64(&w, watermark->ends[i].file);
        rt_write_be64(&w, watermark->ends[i].end);
    }
    watermark_encode_end(writer, &w);
}

// OPENING AND CLOSING

static rt_err slot_write_now(struct bookie_watermark_writer *writer, unsigned slot) {
    rt_err err =
        rt_file_write_now(writer->file, offset_of(slot), sector_stamp_and_checksum(writer));
    return err ? err : rt_file_sync_now(writer->file);
}

// Prepares the file's slots for writing. Rewrites the newest slot before the other one, because a
// killed process may not have synced it.
static rt_err slots_prepare_now(struct bookie_watermark_writer *writer, const char *directory) {
    struct slots slots = {0};
    slots_read_now(writer->file, &slots);
    memcpy(writer->latest, slots.newest, SECTOR);
    (void)watermark_encode_begin(writer);
    writer->sequence = slots.sequence;
    writer->slot = slots.newest_slot ^ 1;
    rt_err err = slot_write_now(writer, slots.newest_slot);
    if (err || slots.valid_count == SLOTS) return err;
    err = slot_write_now(writer, writer->slot);
    return err ? err : rt_dir_sync_now(rt_loop_machine(writer->loop), directory);
}

// The file has a thread of its own, so that its writes do not queue behind those of a flush.
static struct bookie_watermark_writer *writer_open_now(struct rt_loop *loop, const char *directory,
                                                       const char *name) {
    const unsigned flags =
        RT_FILE_READ | RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING | RT_FILE_OWN_THREAD;
    struct bookie_watermark_writer *writer = RT_NEW(struct bookie_watermark_writer);
    struct rt_machine *machine = rt_loop_machine(loop);
    char path[PATH_SIZE];
    writer->loop = loop;
    writer->synced_ns = rt_loop_now(loop);
    rt_timer_init(&writer->timer, loop, slot_write_start, "bookie.watermark");
    rt_err err =
        rt_file_open_now(machine, path_in(directory, name, path), flags, &writer->file, NULL);
    if (err) writer->file = NULL;
    if (!err) err = slots_prepare_now(writer, directory);
    writer->has_failed = err != RT_OK;
    if (err) failure_log(path, err);
    return writer;
}

struct bookie_watermark_writer *bookie_watermark_open_journals_now(struct rt_loop *loop,
                                                                   const char *index_dir) {
    return writer_open_now(loop, index_dir, JOURNAL_NAME);
}

struct bookie_watermark_writer *bookie_watermark_open_store_now(struct rt_loop *loop,
                                                                const char *journal_dir) {
    return writer_open_now(loop, journal_dir, STORE_NAME);
}

bool bookie_watermark_is_durable(const struct bookie_watermark_writer *writer) {
    return !writer->has_failed;
}

void bookie_watermark_close(struct bookie_watermark_writer *writer, struct rt_task *closed) {
    writer->closed = closed;
    write_schedule(writer);
}
