#include "broker/http/search/walk.h"

#include <assert.h>

#include "broker/storage/log/absence.h"
#include "broker/storage/log/thinning.h"

enum { WINDOW_FIRST = 16, WINDOW_MAX = 512, READ_BYTES_MAX = 1 << 20 };

uint64_t search_walk_left(const struct search_walk *walk) {
    return walk->high > walk->low ? walk->high - walk->low : 0;
}

const struct managed_entry *search_walk_peek(const struct search_walk *walk) {
    if (!walk->unseen) return NULL;
    unsigned at = walk->is_backward ? walk->unseen - 1 : walk->read.count - walk->unseen;
    return &walk->read.entries[at];
}

static void entries_advance(struct search_walk *walk, uint64_t count) {
    assert(count <= search_walk_left(walk));
    if (walk->is_backward)
        walk->high -= count;
    else
        walk->low += count;
}

void search_walk_pop(struct search_walk *walk) {
    assert(walk->unseen);
    walk->unseen--;
    entries_advance(walk, 1);
}

// Accepts the entries that were read. Storage reads only forwards and may stop early, before the
// entry that a backward walk needs next. The read is then repeated with a smaller window.
static void entries_accept(struct search_walk *walk) {
    const struct managed_read *read = &walk->read;
    for (unsigned i = 0; i < read->count; i++) walk->read_bytes += read->entries[i].payload.size;
    if (walk->is_backward && read->first + read->count < walk->high) {
        walk->window = read->count < walk->window / 2 ? read->count : walk->window / 2;
        return;
    }
    walk->unseen = read->count;
    if (walk->read_bytes < READ_BYTES_MAX / 2 && walk->window <= WINDOW_MAX / 2) walk->window *= 2;
}

// Skips the entries from the start of the read up to `last`, which are trimmed, lost or damaged.
static void absent_entries_skip(struct search_walk *walk, uint64_t last) {
    uint64_t first = walk->read.first, end = last < walk->high ? last + 1 : walk->high;
    uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(walk->topic->log));
    if (first <= trimmed) {
        walk->low = trimmed + 1;
    } else if (walk->is_backward && end < walk->high) {
        walk->window = (unsigned)(walk->high - end);
    } else if (managed_ledger_thinned_upto(walk->topic->log, first)) {
        entries_advance(walk, end - first);
    } else {
        walk->lost_first = first;
        walk->lost_count = end - first;
        entries_advance(walk, walk->lost_count);
    }
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct search_walk *walk = rt_container_of(read, struct search_walk, read);
    const char *failure = NULL;
    if (walk->topic->state != BROKER_TOPIC_READY)
        failure = "the topic is being closed";
    else if (!err)
        entries_accept(walk);
    else if (err == RT_ENOTFOUND && !walk->compacted && read->gone >= read->first)
        absent_entries_skip(walk, read->gone);
    else if (err == RT_ECORRUPT && walk->window > 1)
        walk->window = 1;
    else if (err == RT_ECORRUPT && !walk->compacted)
        absent_entries_skip(walk, read->first);
    else
        failure = read->withheld ? managed_absence_text(read->withheld) : rt_err_text(err);
    walk->done(walk, failure);
}

// Returns how many entries to read. A backward read stays in one ledger, so that it does not fail
// because an older one is unavailable.
static uint64_t next_read_entry_count(const struct search_walk *walk) {
    uint64_t left = search_walk_left(walk), count = left < walk->window ? left : walk->window;
    if (!walk->is_backward || walk->compacted) return count;
    int64_t last = broker_position_of(managed_ledger_spans(walk->topic->log), walk->high - 1).entry;
    return last >= 0 && (uint64_t)last < count ? (uint64_t)last + 1 : count;
}

void search_walk_read(struct search_walk *walk) {
    assert(search_walk_left(walk) && !walk->unseen);
    if (!walk->window) walk->window = WINDOW_FIRST;
    uint64_t count = next_read_entry_count(walk),
             first = walk->is_backward ? walk->high - count : walk->low;
    managed_read_fini(&walk->read);
    walk->read_bytes = walk->lost_count = 0;
    walk->read = (struct managed_read){
        .first = first, .count_max = (unsigned)count, .size_max = READ_BYTES_MAX};
    if (walk->compacted)
        broker_compacted_read_at(walk->compacted, &walk->read, (int64_t)first, on_entries_read);
    else
        managed_ledger_read(walk->topic->log, &walk->read, on_entries_read);
}

void search_walk_fini(struct search_walk *walk) {
    managed_read_fini(&walk->read);
    walk->unseen = 0;
}
