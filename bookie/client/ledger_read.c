// Reads ranges of entries: with one batch read if every bookie of the ensemble has every entry,
// otherwise entry by entry, several at once.
#include <assert.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"
#include "bookie/client/slow.h"
#include "bookie/client/zones.h"
#include "runtime/log.h"
#include "runtime/span_slab.h"

enum { READ_ENTRIES_MAX = 4096, READ_AHEAD = 16, BATCH_BYTES_MAX = 5 << 20, REFRESH_MS = 5000 };
enum { AVOIDANCE_TTL_S = 30 };  // then an avoided replica in this zone is asked first again
static_assert(READ_AHEAD == sizeof(((struct ledger_read *)0)->reads) / sizeof(void *), "a ring");

struct entry_request {
    struct bookies_op op;
    struct entry_read *read;
    unsigned slot;
};

// The read of one entry, or of a batch that begins with it. Freed after the last answer, which may
// come long after the range is complete.
struct entry_read {
    struct rt_list link;  // in the client's list while another replica may still be asked
    struct ledger *ledger;
    struct ledger_read *range;  // NULL: the result is not needed any more
    unsigned index;             // in the range
    bool is_batch;
    struct ledger_search search;
    uint64_t asked_ns;
    unsigned request_count, unanswered;
    struct entry_request requests[];  // one for each replica
};

static void range_continue(struct ledger_read *range);
static void range_begin(struct ledger_read *range);

// VERIFICATION

// A bookie in this process may have verified a CRC32C digest already, in the same memory
// (bookie/server/store/loads.h).
rt_err ledger_entry_verify(struct ledger *ledger, struct rt_bytes bookie, struct rt_slice body,
                           int64_t entry, struct proto_entry *out) {
    const struct rt_bytes bytes = rt_slice_bytes(body);
    const bool is_verified = ledger->keys.digest == PROTO_DIGEST_CRC32C &&
                             rt_slice_is_verified(body, rt_loop_now(ledger->client->loop));
    rt_err err = is_verified
                     ? proto_entry_decode(PROTO_DIGEST_CRC32C, bytes, ledger->id, entry, out)
                     : proto_entry_open(&ledger->keys, bytes, ledger->id, entry, out);
    if (!err) return RT_OK;
    rt_log_warn("ledger", "damaged entry read ledger=%lld entry=%lld bookie=%.*s",
                (long long)ledger->id, (long long)entry, (int)bookie.size,
                (const char *)bookie.data);
    bookies_blame(ledger->client->options.bookies, bookie);
    return err;
}

static struct rt_bytes bookie_of(const struct ledger *ledger, int64_t entry, unsigned slot) {
    return proto_ledger_segment_of(ledger_places(ledger).metadata, entry)->bookies[slot];
}

static void lac_take(struct ledger *ledger, int64_t lac) {
    if (lac > ledger->seen.last_entry) ledger->seen.last_entry = lac;
}

// Stores a verified entry in the results.
static void take_entry(struct entry_read *read, unsigned index, struct rt_slice body,
                       const struct proto_entry *entry) {
    struct ledger_read *range = read->range;
    lac_take(read->ledger, entry->lac);
    ledger_entry_size_note(read->ledger, entry->payload.size);
    if (!range || range->entries[index].entry >= 0) return;
    size_t offset = (size_t)(entry->payload.data - body.data);
    range->entries[index].entry = entry->entry;
    range->entries[index].length = entry->length;
    range->entries[index].payload = rt_slice_sub(body, offset, entry->payload.size);
    range->size += entry->payload.size;
}

// Takes the entries of a batch up to the first damaged one.
static rt_err take_batch(struct entry_read *read, struct rt_bytes bookie,
                         struct bookies_batch rest) {
    struct ledger_read *range = read->range;
    struct rt_slice body;
    struct proto_entry entry;
    unsigned count = 0;
    while (range && count < range->count_max && bookies_batch_next(&rest, &body)) {
        rt_err err = ledger_entry_verify(read->ledger, bookie, body, range->first + count, &entry);
        if (err) return count ? RT_OK : err;
        take_entry(read, count++, body, &entry);
        range->begun = count;
    }
    return count || !range ? RT_OK : RT_EPROTO;
}

// REQUESTS

static void ask_next(struct entry_read *read);

static void slot_avoid(struct ledger *ledger, unsigned slot) {
    ledger->avoided |= ledger_slot_bit(slot);
    ledger->avoided_ns = rt_loop_now(ledger->client->loop);
}

static void read_drop(struct entry_read *read) {
    if (read->unanswered) return;
    assert(!read->range);
    struct ledger *ledger = read->ledger;
    rt_list_remove(&read->link);
    rt_free(read);
    ledger_drop(ledger);
}

static void read_end(struct entry_read *read, rt_err err) {
    struct ledger_read *range = read->range;
    rt_list_remove(&read->link);
    read->range = NULL;
    if (!range) return;
    range->reads[read->index % READ_AHEAD] = NULL;
    if (err && read->is_batch) {
        range->begun = 0;  // read the range entry by entry instead
        read->ledger->avoids_batches = true;
    } else if (err && read->index < range->count_max) {
        range->err = err;
        range->count_max = read->index;  // the entries before it are still returned
    } else if (read->is_batch) {
        range->count_max = range->begun;
    }
    range_continue(range);
}

static rt_err answer_verify(struct entry_read *read, unsigned slot, enum bookies_result result,
                            const struct bookies_answer *answer) {
    struct proto_entry entry;
    struct rt_bytes bookie = bookie_of(read->ledger, read->search.entry, slot);
    if (result) return ledger_err_of(result);
    if (read->is_batch) return take_batch(read, bookie, answer->batch);
    rt_err err =
        ledger_entry_verify(read->ledger, bookie, answer->body, read->search.entry, &entry);
    if (!err) take_entry(read, read->index, answer->body, &entry);
    return err;
}

static void answered(struct bookies_op *op, enum bookies_result result,
                     const struct bookies_answer *answer) {
    struct entry_request *request = rt_container_of(op, struct entry_request, op);
    struct entry_read *read = request->read;
    read->unanswered--;
    if (read->search.state == LEDGER_SEARCHING) {
        rt_err err = answer_verify(read, request->slot, result, answer);
        enum ledger_search_state state = ledger_search_answered(&read->search, err);
        if (err && err != RT_ENOTFOUND) slot_avoid(read->ledger, request->slot);
        if (!err) read->ledger->avoided &= ~ledger_slot_bit(request->slot);
        if (read->range && bookies_op_was_cut_off(op)) read->range->was_cut_off = true;
        if (state == LEDGER_SEARCHING) {
            ask_next(read);
        } else {
            read_end(read, state == LEDGER_FOUND ? RT_OK : read->search.err);
        }
    }
    read_drop(read);
}

static void ask_next(struct entry_read *read) {
    struct ledger *ledger = read->ledger;
    unsigned slot;
    if (!ledger_search_next(&read->search, &slot)) return;
    struct entry_request *request = &read->requests[read->request_count++];
    request->read = read;
    request->slot = slot;
    read->asked_ns = rt_loop_now(ledger->client->loop);
    read->unanswered++;
    struct bookies_request ask = {.kind = PROTO_BK_READ,
                                  .ledger = ledger->id,
                                  .entry = read->search.entry,
                                  .is_bulk = ledger->entry_size >= BOOKIES_BULK_BYTES};
    if (read->is_batch) {
        size_t size_max = read->range ? read->range->size_max : 0;
        ask.kind = PROTO_BK_BATCH_READ;
        ask.count_max = read->range ? (int32_t)read->range->count_max : 1;
        ask.size_max = size_max && size_max < BATCH_BYTES_MAX ? (int64_t)size_max : BATCH_BYTES_MAX;
    }
    bookies_send(ledger->client->options.bookies, &request->op,
                 bookie_of(ledger, read->search.entry, slot), &ask, answered);
}

// A read without an answer for speculative_ms goes to another replica as well, and the slow one is
// asked last from now on.
void ledger_reads_tick(struct ledger_client *client) {
    uint64_t timeout_ns = client->options.speculative_ms * RT_NS_PER_MS;
    uint64_t now = rt_loop_now(client->loop);
    rt_list_each_safe (link, &client->reads) {
        struct entry_read *read = rt_container_of(link, struct entry_read, link);
        if (now - read->asked_ns < timeout_ns) continue;
        slot_avoid(read->ledger, read->requests[read->request_count - 1].slot);
        ask_next(read);
    }
}

static void search_begin(struct ledger *ledger, struct ledger_search *search, int64_t entry) {
    struct bookies *bookies = ledger->client->options.bookies;
    uint64_t near = 0, silent = 0;
    for (uint64_t rest = ledger_write_set(&ledger->shape, entry); rest; rest &= rest - 1) {
        unsigned slot = ledger_slot_lowest(rest);
        struct rt_bytes bookie = bookie_of(ledger, entry, slot);
        if (bookies_is_near(bookies, bookie)) near |= ledger_slot_bit(slot);
        if (bookies_is_silent(bookies, bookie)) silent |= ledger_slot_bit(slot);
    }
    if (rt_loop_now(ledger->client->loop) - ledger->avoided_ns > AVOIDANCE_TTL_S * RT_NS_PER_S)
        ledger->avoided &= ~near;
    ledger_search_init(search, &ledger->shape, entry, ledger->avoided | silent, false);
    search->near = near;
}

static void read_start(struct ledger_read *range, unsigned index, bool is_batch) {
    struct ledger *ledger = range->ledger;
    unsigned replicas = ledger->shape.write_quorum;
    struct entry_read *read =
        rt_alloc_zero(1, sizeof(*read) + replicas * sizeof(struct entry_request));
    read->ledger = ledger;
    read->range = range;
    read->index = index;
    read->is_batch = is_batch;
    range->reads[index % READ_AHEAD] = read;
    ledger_hold(ledger);
    rt_list_push_back(&ledger->client->reads, &read->link);
    search_begin(ledger, &read->search, range->first + index);
    ask_next(read);
}

// MOVED COPIES: auto-recovery copies entries to other bookies and records that only in the
// metadata. So before a read fails, the metadata are read again. The read is also repeated if it
// was sent over a dead connection, which a bookie leaves behind when its machine restarts.

enum { REPEATS_MAX = 4 };

struct refresh {
    struct ledger_read *range;
    struct ledger_store_op op;
    struct rt_arena arena;
    struct rt_timer limit;
};

// Not for a recovery, which has to read from the bookies that it has fenced.
static bool may_refresh(const struct ledger_read *range) {
    return !range->count && range->err && range->err != RT_ECANCELED && !range->ledger->recovery;
}

static void metadata_was_read(struct ledger_store_op *op, rt_err err) {
    struct refresh *refresh = rt_container_of(op, struct refresh, op);
    struct ledger_read *range = refresh->range;
    struct ledger *ledger = range->ledger;
    // Another read of this handle may already have updated the handle's metadata.
    bool has_moved = !err && op->version > range->version;
    if (!err) ledger_follow_places(ledger, op->metadata, op->version);
    rt_timer_cancel(&refresh->limit);
    rt_arena_fini(&refresh->arena);
    rt_free(refresh);
    bool may_succeed = has_moved || (range->was_cut_off && err != RT_ENOTFOUND);
    if (may_succeed && range->repeats++ < REPEATS_MAX) {
        ledger->avoided = 0;
        ledger->avoids_batches = false;
        range_begin(range);
    } else {
        // "No such entry" and "damaged" are final only if the metadata still name the bookies that
        // were asked, or if the ledger has been deleted.
        if (err == RT_ENOTFOUND) range->err = err;
        bool is_unsure = has_moved || (err && err != RT_ENOTFOUND);
        if (is_unsure && (range->err == RT_ENOTFOUND || range->err == RT_ECORRUPT))
            range->err = RT_EUNREACHABLE;
        range->done(range, range->err);
    }
    ledger_drop(ledger);
}

static void refresh_timed_out(struct rt_timer *timer) {
    ledger_store_cancel(&rt_container_of(timer, struct refresh, limit)->op);
}

static void refresh_start(struct ledger_read *range) {
    struct ledger *ledger = range->ledger;
    struct refresh *refresh = RT_NEW(struct refresh);
    refresh->range = range;
    ledger_hold(ledger);
    rt_timer_init(&refresh->limit, ledger->client->loop, refresh_timed_out, "ledger refresh");
    rt_timer_after(&refresh->limit, REFRESH_MS * RT_NS_PER_MS);
    ledger_store_read(ledger->client->options.store, &refresh->op, ledger->id, &refresh->arena,
                      NULL, metadata_was_read);
}

// RANGES

static void range_finish(struct ledger_read *range) {
    range->is_over = true;
    for (unsigned i = 0; i < READ_AHEAD; i++) {
        if (!range->reads[i]) continue;
        rt_list_remove(&range->reads[i]->link);
        range->reads[i]->range = NULL;
        range->reads[i]->search.state = LEDGER_LOST;
    }
    for (unsigned i = range->count; i < range->begun; i++)
        rt_slice_drop(&range->entries[i].payload);
    if (may_refresh(range)) return refresh_start(range);
    range->done(range, range->count ? RT_OK : range->err);
}

static void range_continue(struct ledger_read *range) {
    bool is_full = range->size_max && range->size >= range->size_max;
    if (range->is_over) return;
    while (range->count < range->begun && range->count < range->count_max &&
           range->entries[range->count].entry >= 0)
        range->count++;
    if (is_full && range->begun < range->count_max) range->count_max = range->begun;
    if (range->count == range->count_max) {
        range_finish(range);
        return;
    }
    unsigned ahead = BATCH_BYTES_MAX / (range->ledger->entry_size + 1) + 1;
    if (ahead > READ_AHEAD) ahead = READ_AHEAD;
    while (range->begun < range->count_max && range->begun < range->count + ahead)
        read_start(range, range->begun++, false);
}

static int64_t last_readable(const struct ledger_read *range) {
    const struct ledger *ledger = range->ledger;
    if (ledger->metadata->state == PROTO_LEDGER_CLOSED) return ledger->metadata->last_entry;
    if (!range->takes_unconfirmed) return ledger_last_confirmed(ledger);
    return INT64_MAX - 1;
}

static void finish_run(struct rt_task *task) {
    struct ledger_read *range = rt_container_of(task, struct ledger_read, finish);
    range->done(range, range->err);
}

// With ensemble size = write quorum every bookie has all entries of a segment, so one bookie can
// answer for the whole range.
static bool fits_batch(const struct ledger_read *range) {
    const struct ledger_shape *shape = &range->ledger->shape;
    return shape->ensemble_size == shape->write_quorum && range->count_max > 1 &&
           !range->ledger->avoids_batches;
}

static void cut_to_segment(struct ledger_read *range) {
    const struct proto_ledger_metadata *metadata = ledger_places(range->ledger).metadata;
    for (size_t i = 0; i < metadata->segment_count; i++) {
        int64_t ahead = metadata->segments[i].first_entry - range->first;
        if (ahead > 0 && ahead < range->count_max) range->count_max = (unsigned)ahead;
    }
}

static void mean_size_note(struct ledger *ledger) {
    const struct proto_ledger_metadata *metadata = ledger->metadata;
    if (ledger->entry_size || metadata->last_entry < 0 || metadata->length <= 0) return;
    uint64_t mean = (uint64_t)metadata->length / ((uint64_t)metadata->last_entry + 1);
    ledger_entry_size_note(ledger, mean < PROTO_BK_FRAME_LIMIT ? mean : PROTO_BK_FRAME_LIMIT);
}

// A failure says nothing about the entry. The metadata may name bookies by now.
void ledger_archive_answer(struct ledger_read *range) {
    range->begun = range->count;
    if (!range->count) range->err = RT_EUNREACHABLE;
    range_finish(range);
}

static void range_begin(struct ledger_read *range) {
    struct ledger_archive *archive = range->ledger->client->archive;
    const struct proto_ledger_metadata *metadata = range->ledger->metadata;
    bool is_archived = ledger_is_archived(metadata);
    rt_free(range->entries);
    range->entries = NULL;
    range->count = range->begun = 0;
    range->count_max = range->wanted;
    range->size = 0;
    range->err = RT_OK;
    range->is_over = range->was_cut_off = false;
    range->version = ledger_places(range->ledger).version;
    memset(range->reads, 0, sizeof(range->reads));
    int64_t last = last_readable(range);
    if (range->first < 0 || !range->count_max) range->err = RT_EINVAL;
    if (!range->err && range->first > last) range->err = RT_ENOTFOUND;
    if (!range->err && is_archived && !archive) range->err = RT_EUNREACHABLE;
    if (range->err) {
        rt_task_init(&range->finish, finish_run, "ledger read refused");
        rt_defer(range->ledger->client->loop, &range->finish);
        return;
    }
    if (range->count_max > READ_ENTRIES_MAX) range->count_max = READ_ENTRIES_MAX;
    if (last - range->first < range->count_max)
        range->count_max = (unsigned)(last - range->first + 1);
    mean_size_note(range->ledger);
    bool is_batch = fits_batch(range);
    if (is_batch) cut_to_segment(range);
    // The allocator would zero a large array by giving its pages back to the kernel.
    range->entries = rt_alloc(range->count_max * sizeof(*range->entries));
    for (unsigned i = 0; i < range->count_max; i++)
        range->entries[i] = (struct ledger_entry){.entry = -1};
    if (is_archived) {
        archive->read(archive, range, range->ledger->id, ledger_archive_note(metadata));
    } else if (is_batch) {
        read_start(range, 0, true);
    } else {
        range_continue(range);
    }
}

void ledger_read(struct ledger *ledger, struct ledger_read *range, ledger_read_done_fn *done) {
    range->ledger = ledger;
    range->done = done;
    range->entries = NULL;
    range->wanted = range->count_max;
    range->repeats = 0;
    range_begin(range);
}

void ledger_read_fini(struct ledger_read *range) {
    for (unsigned i = 0; i < range->count; i++) rt_slice_drop(&range->entries[i].payload);
    rt_free(range->entries);
    range->entries = NULL;
    range->count = 0;
}
