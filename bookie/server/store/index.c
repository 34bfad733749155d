#include "bookie/server/store/index.h"

#include <assert.h>
#include <string.h>

#include "runtime/arena.h"
#include "runtime/mem.h"

enum { VERSION = 1, VERSION_DIRECT = 2, FLAG_FENCED = 1, FLAG_LIMBO = 2 };

#define KIB ((size_t)1 << 10)
#define MIB ((size_t)1 << 20)

// The extents column has no prefix configured: a prefix iterator would stop at the end of a ledger,
// but lookups also move to neighbouring keys.
static const struct rt_kv_column columns[BOOKIE_COLUMNS] = {
    [BOOKIE_COLUMN_DEFAULT] = {.name = "default", .write_buffer_bytes = 1 * MIB},
    [BOOKIE_COLUMN_LEDGERS] = {.name = "ledgers",
                               .write_buffer_bytes = 4 * MIB,
                               .block_bytes = 8 * KIB,
                               .compress = true},
    [BOOKIE_COLUMN_EXTENTS] = {.name = "extents",
                               .write_buffer_bytes = 8 * MIB,
                               .block_bytes = 8 * KIB,
                               .compress = true},
    [BOOKIE_COLUMN_FILES] = {.name = "files", .write_buffer_bytes = 1 * MIB},
    [BOOKIE_COLUMN_COMMITS] = {.name = "commits", .write_buffer_bytes = 256 * KIB},
};

static rt_err file_read_through_now(struct rt_machine *machine, const char *path) {
    enum { PIECE = 1 << 20 };
    struct rt_file *file = NULL;
    rt_err err = RT_EIO;
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = rt_file_open_now(machine, path, RT_FILE_READ, &file, NULL);
    if (err) return err;
    uint8_t *piece = rt_alloc(PIECE);
    size_t got = PIECE;
    for (uint64_t at = 0; !err && got == PIECE; at += PIECE) {
        err = RT_EIO;
        for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
            err = rt_file_read_now(file, at, piece, PIECE, &got);
    }
    rt_free(piece);
    rt_file_close_now(file);
    return err;
}

static bool is_unreadable_now(struct rt_machine *machine, const char *directory) {
    struct rt_dir_listing listing;
    struct rt_arena arena = {0};
    rt_err err = RT_EIO;
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = rt_dir_list_now(machine, directory, &listing, NULL);
    if (err) return err == RT_EIO;
    for (size_t i = 0; i < listing.count && err != RT_EIO; i++) {
        if (listing.entries[i].is_dir) continue;
        err = file_read_through_now(
            machine, rt_arena_print(&arena, "%s/%s", directory, listing.entries[i].name));
    }
    rt_arena_fini(&arena);
    rt_dir_listing_fini(&listing);
    return err == RT_EIO;
}

rt_err bookie_index_open_now(struct rt_machine *machine, const char *path, size_t cache_bytes,
                             struct rt_kv **kv, struct rt_why *why) {
    const struct rt_kv_options options = {.columns = columns,
                                          .column_count = BOOKIE_COLUMNS,
                                          .cache_bytes = cache_bytes,
                                          .create_if_missing = true};
    rt_err err = rt_kv_open_now(machine, path, &options, kv, why);
    // Opening also writes, and the key-value store does not tell which call has failed.
    if (err == RT_EIO) return is_unreadable_now(machine, path) ? RT_ECORRUPT : RT_EFAILED;
    // RocksDB says so if its manifest has lost columns, or the directory has lost CURRENT.
    return err == RT_EINVAL ? RT_ECORRUPT : err;
}

static rt_err reader_end(const struct rt_reader *r) {
    return rt_reader_done(r) ? RT_OK : RT_ECORRUPT;
}

// STATE

static struct rt_bytes state_key(void) {
    return RT_BYTES_LITERAL("state");
}

bool bookie_state_lists(const struct bookie_state *state, uint64_t direct_file) {
    for (unsigned i = 0; i < state->direct_count; i++) {
        if (state->direct_files[i] == direct_file) return true;
    }
    return false;
}

void bookie_state_write(const struct bookie_state *state, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, state->direct_count > 0 ? VERSION_DIRECT : VERSION);
    rt_write_be64(&w, state->owner);
    rt_write_be64(&w, state->next_file);
    rt_write_be64(&w, state->generation);
    rt_write_u8(&w, (uint8_t)state->mark_count);
    for (unsigned i = 0; i < state->mark_count; i++) {
        rt_write_be64(&w, state->marks[i].segment);
        rt_write_be64(&w, state->marks[i].offset);
    }
    if (state->direct_count > 0) rt_write_u8(&w, (uint8_t)state->direct_count);
    for (unsigned i = 0; i < state->direct_count; i++) rt_write_be64(&w, state->direct_files[i]);
}

void bookie_index_put_state(struct rt_kv_batch *batch, const struct bookie_state *state) {
    struct rt_buf value = {0};
    bookie_state_write(state, &value);
    rt_kv_put(batch, BOOKIE_COLUMN_DEFAULT, state_key(), rt_buf_bytes(&value));
    rt_buf_fini(&value);
}

rt_err bookie_state_read(struct rt_bytes value, struct bookie_state *state) {
    struct rt_reader r = rt_reader_over(value);
    *state = (struct bookie_state){0};
    uint8_t version = rt_read_u8(&r);
    if (version > VERSION_DIRECT) return RT_EUNSUPPORTED;
    if (version < VERSION) return RT_ECORRUPT;
    state->owner = rt_read_be64(&r);
    state->next_file = rt_read_be64(&r);
    state->generation = rt_read_be64(&r);
    state->mark_count = rt_read_u8(&r);
    if (state->mark_count > BOOKIE_JOURNALS_MAX) return RT_ECORRUPT;
    for (unsigned i = 0; i < state->mark_count; i++) {
        state->marks[i].segment = rt_read_be64(&r);
        state->marks[i].offset = rt_read_be64(&r);
    }
    if (version == VERSION_DIRECT) state->direct_count = rt_read_u8(&r);
    if (state->direct_count > BOOKIE_DIRECT_FILES_MAX) return RT_ECORRUPT;
    for (unsigned i = 0; i < state->direct_count; i++) state->direct_files[i] = rt_read_be64(&r);
    return reader_end(&r);
}

rt_err bookie_index_state_now(struct rt_kv *kv, struct bookie_state *state) {
    struct rt_buf value = {0};
    *state = (struct bookie_state){0};
    rt_err err = rt_kv_get_now(kv, NULL, BOOKIE_COLUMN_DEFAULT, state_key(), &value);
    if (!err) err = bookie_state_read(rt_buf_bytes(&value), state);
    rt_buf_fini(&value);
    return err;
}

// FLAGS. Unknown flags of a later version are kept, if they are in the lowest 8 bits.

static struct rt_bytes flags_key(void) {
    return RT_BYTES_LITERAL("flags");
}

void bookie_index_put_flags(struct rt_kv_batch *batch, unsigned flags) {
    const uint8_t value[] = {VERSION, (uint8_t)flags};
    rt_kv_put(batch, BOOKIE_COLUMN_DEFAULT, flags_key(), RT_BYTES(value, sizeof(value)));
}

rt_err bookie_index_flags_now(struct rt_kv *kv, unsigned *flags) {
    struct rt_buf value = {0};
    *flags = 0;
    rt_err err = rt_kv_get_now(kv, NULL, BOOKIE_COLUMN_DEFAULT, flags_key(), &value);
    if (!err && (value.size != 2 || value.data[0] != VERSION)) err = RT_ECORRUPT;
    if (!err) *flags = value.data[1];
    rt_buf_fini(&value);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

// COMMITS

static struct rt_bytes number_key(uint64_t number, uint8_t key[static 8]) {
    struct rt_writer w = rt_writer_over(key, 8);
    rt_write_be64(&w, number);
    return RT_BYTES(key, 8);
}

void bookie_index_put_commit(struct rt_kv_batch *batch, uint64_t number) {
    const uint8_t value[] = {VERSION};
    uint8_t key[8];
    assert(number > 0);
    rt_kv_put(batch, BOOKIE_COLUMN_COMMITS, number_key(number, key), RT_BYTES(value, 1));
    if (number == 1)
        rt_kv_put(batch, BOOKIE_COLUMN_COMMITS, number_key(0, key), RT_BYTES(value, 1));
    else
        rt_kv_delete(batch, BOOKIE_COLUMN_COMMITS, number_key(number - 1, key));
}

// An index of an earlier release has no such keys, and the number 0.
static rt_err commit_read(struct rt_kv *kv, uint64_t *commit, struct rt_why *why) {
    struct rt_kv_iter *iter = rt_kv_iter_new(kv, NULL, BOOKIE_COLUMN_COMMITS);
    unsigned count = 0;
    bool has_first = false;
    *commit = 0;
    for (rt_kv_iter_first(iter); rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct rt_reader r = rt_reader_over(rt_kv_iter_key(iter));
        *commit = rt_read_be64(&r);
        has_first |= *commit == 0;
        count++;
    }
    rt_err err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    if (err) return rt_why_set(why, err, "the index cannot be read: %s", rt_err_text(err));
    if (count == 0 || (count == 2 && has_first)) return RT_OK;
    return rt_why_set(why, RT_ECORRUPT, "the index has lost changes before its change %llu",
                      (unsigned long long)*commit);
}

static rt_err column_read(struct rt_kv *kv, unsigned column, uint64_t records_max,
                          struct rt_why *why) {
    struct rt_kv_iter *iter = rt_kv_iter_new(kv, NULL, column);
    rt_kv_iter_first(iter);
    for (uint64_t i = 0; i < records_max && rt_kv_iter_valid(iter); i++) rt_kv_iter_next(iter);
    rt_err err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    if (!err) return RT_OK;
    return rt_why_set(why, err, "the column '%s' of the index cannot be read: %s",
                      columns[column].name, rt_err_text(err));
}

rt_err bookie_index_check_now(struct rt_kv *kv, const struct bookie_store_watermark *watermark,
                              uint64_t records_max, struct bookie_state *state, uint64_t *commit,
                              struct rt_why *why) {
    rt_err err = commit_read(kv, commit, why);
    for (unsigned i = 0; i < BOOKIE_COLUMNS && !err; i++)
        err = column_read(kv, i, records_max, why);
    if (err) return err;
    err = bookie_index_state_now(kv, state);
    if (err == RT_ENOTFOUND && (watermark || *commit))
        return rt_why_set(why, RT_ECORRUPT, "the index is missing or empty");
    if (err == RT_EUNSUPPORTED)
        return rt_why_set(why, err,
                          "the index was written by a later version of geminga, in a format that "
                          "this one does not read");
    if (err) return rt_why_set(why, err, "state of the index: %s", rt_err_text(err));
    if (!watermark || watermark->owner != state->owner || watermark->commit <= *commit)
        return RT_OK;
    if (watermark->commit == UINT64_MAX)
        return rt_why_set(why, RT_ECORRUPT, "the bookie has found its index damaged");
    return rt_why_set(why, RT_ECORRUPT,
                      "the index ends with its change %llu, but %llu were durable",
                      (unsigned long long)*commit, (unsigned long long)watermark->commit);
}

uint64_t bookie_watermark_end(const struct bookie_store_watermark *watermark, uint64_t owner,
                              uint64_t file) {
    uint64_t end = 0;
    if (!watermark || watermark->owner != owner) return 0;
    for (unsigned i = 0; i <= BOOKIE_DIRECT_FILES_MAX; i++) {
        if (watermark->ends[i].file == file && watermark->ends[i].end > end)
            end = watermark->ends[i].end;
    }
    return end;
}

// LEDGERS

static uint64_t id_turned(int64_t id) {
    return (uint64_t)id ^ UINT64_C(1) << 63;
}

void bookie_ledger_key(int64_t id, uint8_t key[static BOOKIE_LEDGER_KEY]) {
    struct rt_writer w = rt_writer_over(key, BOOKIE_LEDGER_KEY);
    rt_write_be64(&w, id_turned(id));
}

rt_err bookie_ledger_key_read(struct rt_bytes key, int64_t *id) {
    struct rt_reader r = rt_reader_over(key);
    *id = (int64_t)(rt_read_be64(&r) ^ UINT64_C(1) << 63);
    return reader_end(&r);
}

void bookie_ledger_record_write(const struct bookie_ledger *ledger, int64_t last_entry,
                                struct rt_buf *out) {
    assert(ledger->exists && ledger->key_size <= BOOKIE_KEY_MAX);
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w,
                (uint8_t)((ledger->fenced ? FLAG_FENCED : 0) | (ledger->limbo ? FLAG_LIMBO : 0)));
    rt_write_u8(&w, ledger->key_size);
    rt_write_bytes(&w, RT_BYTES(ledger->key, ledger->key_size));
    rt_write_be64(&w, (uint64_t)last_entry);
    rt_write_be32(&w, ledger->span_max);
    rt_write_bytes(&w, rt_buf_bytes(&ledger->explicit_lac));
}

rt_err bookie_ledger_record_read(struct rt_bytes value, struct bookie_ledger *ledger) {
    struct rt_reader r = rt_reader_over(value);
    if (rt_read_u8(&r) != VERSION) return RT_ECORRUPT;
    uint8_t flags = rt_read_u8(&r);
    if (flags & ~(FLAG_FENCED | FLAG_LIMBO)) return RT_ECORRUPT;
    uint8_t key_size = rt_read_u8(&r);
    if (key_size > BOOKIE_KEY_MAX) return RT_ECORRUPT;
    struct rt_bytes key = rt_read_bytes(&r, key_size);
    int64_t last_entry = (int64_t)rt_read_be64(&r);
    uint32_t span_max = rt_read_be32(&r);
    struct rt_bytes explicit_lac = rt_read_rest(&r);
    if (rt_reader_failed(&r) || last_entry < -1 || span_max > BOOKIE_EXTENT_SPAN_MAX)
        return RT_ECORRUPT;
    ledger->exists = true;
    ledger->fenced = flags & FLAG_FENCED;
    ledger->limbo = flags & FLAG_LIMBO;
    ledger->key_size = key_size;
    if (key_size > 0) memcpy(ledger->key, key.data, key_size);
    ledger->last_entry = ledger->stored_last = last_entry;
    ledger->span_max = span_max;
    rt_buf_append(&ledger->explicit_lac, explicit_lac);
    return RT_OK;
}

// FILES

void bookie_index_put_file(struct rt_kv_batch *batch, const struct bookie_file_record *file) {
    uint8_t key[8], value[21];
    struct rt_writer w = rt_writer_over(value, sizeof(value));
    rt_write_u8(&w, VERSION);
    rt_write_be32(&w, file->dir);
    rt_write_be64(&w, file->size);
    rt_write_be64(&w, file->live_bytes);
    assert(!rt_writer_failed(&w) && w.at == w.end);
    rt_kv_put(batch, BOOKIE_COLUMN_FILES, number_key(file->id, key),
              RT_BYTES(value, sizeof(value)));
}

void bookie_index_delete_file(struct rt_kv_batch *batch, uint64_t id) {
    uint8_t key[8];
    rt_kv_delete(batch, BOOKIE_COLUMN_FILES, number_key(id, key));
}

rt_err bookie_file_record_read(struct rt_bytes key, struct rt_bytes value,
                               struct bookie_file_record *file) {
    struct rt_reader k = rt_reader_over(key), r = rt_reader_over(value);
    file->id = rt_read_be64(&k);
    if (!rt_reader_done(&k) || rt_read_u8(&r) != VERSION) return RT_ECORRUPT;
    file->dir = rt_read_be32(&r);
    file->size = rt_read_be64(&r);
    file->live_bytes = rt_read_be64(&r);
    return reader_end(&r);
}

// EXTENTS

struct bookie_location bookie_location_of(const struct bookie_extent_head *head, uint64_t file,
                                          uint64_t offset) {
    return (struct bookie_location){.ledger = head->ledger,
                                    .first = head->first,
                                    .last = head->last,
                                    .generation = head->generation,
                                    .count = head->count,
                                    .plain_size = head->plain_size,
                                    .stored_size = head->stored_size,
                                    .file = file,
                                    .offset = offset};
}

static struct rt_bytes extent_key(int64_t ledger, int64_t first, uint64_t generation,
                                  uint8_t key[static BOOKIE_EXTENT_KEY]) {
    struct rt_writer w = rt_writer_over(key, BOOKIE_EXTENT_KEY);
    rt_write_be64(&w, id_turned(ledger));
    rt_write_be64(&w, (uint64_t)first);
    rt_write_be64(&w, generation);
    return RT_BYTES(key, BOOKIE_EXTENT_KEY);
}

void bookie_index_put_extent(struct rt_kv_batch *batch, const struct bookie_location *location) {
    uint8_t key[BOOKIE_EXTENT_KEY], value[64];
    struct rt_writer w = rt_writer_over(value, sizeof(value));
    rt_write_u8(&w, VERSION);
    rt_write_varint(&w, (uint64_t)(location->last - location->first));
    rt_write_varint(&w, location->count);
    rt_write_varint(&w, location->file);
    rt_write_varint(&w, location->offset);
    rt_write_varint(&w, location->plain_size);
    rt_write_varint(&w, location->stored_size);
    assert(!rt_writer_failed(&w));
    rt_kv_put(batch, BOOKIE_COLUMN_EXTENTS,
              extent_key(location->ledger, location->first, location->generation, key),
              RT_BYTES(value, (size_t)(w.at - value)));
}

void bookie_index_delete_extent(struct rt_kv_batch *batch, const struct bookie_location *location) {
    uint8_t key[BOOKIE_EXTENT_KEY];
    rt_kv_delete(batch, BOOKIE_COLUMN_EXTENTS,
                 extent_key(location->ledger, location->first, location->generation, key));
}

// The end of the range is longer than any key, so it also works for the highest ledger id.
void bookie_index_delete_ledger(struct rt_kv_batch *batch, int64_t id) {
    uint8_t first[BOOKIE_LEDGER_KEY], end[BOOKIE_EXTENT_KEY + 1];
    bookie_ledger_key(id, first);
    rt_kv_delete(batch, BOOKIE_COLUMN_LEDGERS, RT_BYTES(first, sizeof(first)));
    memcpy(end, first, sizeof(first));
    memset(end + sizeof(first), 0xff, sizeof(end) - sizeof(first));
    rt_kv_delete_range(batch, BOOKIE_COLUMN_EXTENTS, RT_BYTES(first, sizeof(first)),
                       RT_BYTES(end, sizeof(end)));
}

static bool location_is_sound(const struct bookie_location *location, uint64_t span) {
    if (location->first < 0 || span > (uint64_t)(INT64_MAX - location->first)) return false;
    if (location->count == 0 || location->count > span + 1) return false;
    return location->plain_size <= BOOKIE_EXTENT_PLAIN_MAX &&
           location->stored_size <= location->plain_size && location->offset <= (UINT64_C(1) << 62);
}

static uint32_t read_varint32(struct rt_reader *r) {
    uint64_t value = rt_read_varint(r);
    if (value > UINT32_MAX) rt_reader_fail(r);
    return (uint32_t)value;
}

rt_err bookie_location_read(struct rt_bytes key, struct rt_bytes value,
                            struct bookie_location *location) {
    struct rt_reader k = rt_reader_over(key), r = rt_reader_over(value);
    location->ledger = (int64_t)(rt_read_be64(&k) ^ UINT64_C(1) << 63);
    location->first = (int64_t)rt_read_be64(&k);
    location->generation = rt_read_be64(&k);
    if (!rt_reader_done(&k) || rt_read_u8(&r) != VERSION) return RT_ECORRUPT;
    uint32_t span = read_varint32(&r);
    location->count = read_varint32(&r);
    location->file = rt_read_varint(&r);
    location->offset = rt_read_varint(&r);
    location->plain_size = read_varint32(&r);
    location->stored_size = read_varint32(&r);
    if (!rt_reader_done(&r) || !location_is_sound(location, span)) return RT_ECORRUPT;
    location->last = location->first + span;
    return RT_OK;
}

rt_err bookie_index_extent_now(struct rt_kv *kv, int64_t ledger, int64_t first, uint64_t generation,
                               struct bookie_location *location) {
    uint8_t memory[BOOKIE_EXTENT_KEY];
    struct rt_bytes key = extent_key(ledger, first, generation, memory);
    struct rt_buf value = {0};
    rt_err err = rt_kv_get_now(kv, NULL, BOOKIE_COLUMN_EXTENTS, key, &value);
    if (!err) err = bookie_location_read(key, rt_buf_bytes(&value), location);
    rt_buf_fini(&value);
    return err;
}

// LOOKUPS

void bookie_finder_init(struct bookie_finder *finder, struct rt_kv *kv,
                        const struct rt_kv_snapshot *snapshot, int64_t ledger, uint32_t span_max) {
    *finder = (struct bookie_finder){.iter = rt_kv_iter_new(kv, snapshot, BOOKIE_COLUMN_EXTENTS),
                                     .ledger = ledger,
                                     .span_max = span_max};
}

void bookie_finder_fini(struct bookie_finder *finder) {
    rt_kv_iter_free(finder->iter);
    finder->iter = NULL;
}

// RT_ENOTFOUND if the iterator is at an extent of another ledger.
static rt_err finder_read(const struct bookie_finder *finder, struct bookie_location *location) {
    if (!rt_kv_iter_valid(finder->iter)) {
        rt_err err = rt_kv_iter_err(finder->iter);
        return err ? err : RT_ENOTFOUND;
    }
    rt_err err = bookie_location_read(rt_kv_iter_key(finder->iter), rt_kv_iter_value(finder->iter),
                                      location);
    if (err) return err;
    return location->ledger == finder->ledger ? RT_OK : RT_ENOTFOUND;
}

// Adds the extent at the iterator to the window.
static void window_add(struct bookie_finder *finder) {
    struct bookie_location location;
    finder->end = finder_read(finder, &location);
    if (finder->end) return;
    struct bookie_location *slot = &finder->window[finder->count % BOOKIE_FINDER_WINDOW];
    if (finder->count++ >= BOOKIE_FINDER_WINDOW) finder->known_above = slot->first;
    *slot = location;
}

// Returns the extent `at`, or NULL if the iterator has ended before it.
static const struct bookie_location *window_peek(struct bookie_finder *finder) {
    if (finder->at == finder->count && !finder->end) {
        rt_kv_iter_next(finder->iter);
        window_add(finder);
    }
    return finder->at < finder->count ? &finder->window[finder->at % BOOKIE_FINDER_WINDOW] : NULL;
}

// Goes to the first extent that begins at `first` or later, if it is in the window or a few steps
// behind it. Returns false if a seek is needed.
static bool window_reach(struct bookie_finder *finder, int64_t first) {
    enum { STEPS_MAX = 6 };  // they cost about as much as a seek
    if (!finder->count || first <= finder->known_above) return false;
    const struct bookie_location *at = &finder->window[(finder->count - 1) % BOOKIE_FINDER_WINDOW];
    if ((first - at->last) / STEPS_MAX > at->last - at->first) return false;
    const size_t limit = finder->count + STEPS_MAX;
    finder->at = finder->count > BOOKIE_FINDER_WINDOW ? finder->count - BOOKIE_FINDER_WINDOW : 0;
    for (; finder->at < limit && (at = window_peek(finder)); finder->at++) {
        if (at->first >= first) return true;
    }
    return false;
}

static void window_seek(struct bookie_finder *finder, int64_t first) {
    uint8_t key[BOOKIE_EXTENT_KEY];
    rt_kv_iter_seek(finder->iter, extent_key(finder->ledger, first, 0, key));
    finder->count = finder->at = 0;
    finder->known_above = first - 1;
    window_add(finder);
}

// It moves forward, because each step back costs the key-value store as much as a search.
rt_err bookie_finder_near(struct bookie_finder *finder, int64_t from, int64_t to, bool begins,
                          struct bookie_location *location) {
    int64_t first = from > (int64_t)finder->span_max ? from - (int64_t)finder->span_max : 0;
    if (begins && !window_reach(finder, first)) window_seek(finder, first);
    const struct bookie_location *next = window_peek(finder);
    if (!next) return finder->end;
    finder->at++;
    *location = *next;
    return location->first <= to ? RT_OK : RT_ENOTFOUND;
}

rt_err bookie_finder_find(struct bookie_finder *finder, int64_t entry, uint64_t before,
                          struct bookie_location *found) {
    struct bookie_location at;
    bool has_found = false;
    rt_err err = bookie_finder_near(finder, entry, entry, true, &at);
    for (; !err; err = bookie_finder_near(finder, entry, entry, false, &at)) {
        if (at.last < entry || at.generation >= before) continue;
        if (has_found && found->generation > at.generation) continue;
        *found = at;
        has_found = true;
    }
    if (err != RT_ENOTFOUND) return err;
    return has_found ? RT_OK : RT_ENOTFOUND;
}

rt_err bookie_finder_is_covered(struct bookie_finder *finder,
                                const struct bookie_location *location, bool *is_covered) {
    struct bookie_location at;
    *is_covered = false;
    rt_err err = bookie_finder_near(finder, location->first, location->last, true, &at);
    for (; !err; err = bookie_finder_near(finder, location->first, location->last, false, &at)) {
        if (at.last < location->first || at.generation <= location->generation) continue;
        *is_covered = true;
        return RT_OK;
    }
    return err == RT_ENOTFOUND ? RT_OK : err;
}

rt_err bookie_finder_each(struct bookie_finder *finder, bool *has_begun,
                          struct bookie_location *location) {
    bool begins = !*has_begun;
    *has_begun = true;
    return bookie_finder_near(finder, 0, INT64_MAX, begins, location);
}
