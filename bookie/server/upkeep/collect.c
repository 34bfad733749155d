// A collection runs LIST and SYNC for a batch of local ledgers, RANGE until all of them were
// compared with the metadata, and SYNC, ASK, ROOT, PIN, DELETE until all missing ones were handled.
// Then it continues with the next batch.
#include "bookie/server/upkeep/collect.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/log.h"

enum { PIECE = 16384 };  // local ledgers in a batch

static void piece_start(struct bookie_collector *collector, int64_t from);
static void suspects_next(struct bookie_collector *collector);

static void finish(struct bookie_collector *collector, rt_err err) {
    bookie_core_set_suspects(collector->options->core, NULL, 0);
    rt_buf_fini(&collector->list.ids);
    rt_buf_fini(&collector->missing);
    rt_buf_fini(err ? &collector->spared : &collector->spared_before);
    if (!err) collector->spared_before = collector->spared;
    collector->spared = (struct rt_buf){0};
    collector->is_running = false;
    collector->done(collector, err);
}

static const int64_t *ids_of(const struct bookie_collector *collector, size_t *count) {
    *count = collector->list.ids.size / sizeof(int64_t);
    return (const void *)collector->list.ids.data;
}

// DELETING LEDGERS

static void suspect_over(struct bookie_collector *collector, rt_err err) {
    if (err && !collector->err) collector->err = err;
    if (--collector->pending > 0 || collector->metadata.is_over) return;
    if (collector->err)
        finish(collector, collector->err);
    else
        suspects_next(collector);
}

static void removed(struct bookie_removal *removal, rt_err err) {
    struct bookie_suspect *suspect = rt_container_of(removal, struct bookie_suspect, removal);
    if (!err) suspect->collector->deleted++;
    suspect_over(suspect->collector, err);
}

struct spared {
    int64_t ledger;
    struct bookie_pins pins;  // when it was first found missing
};

static bool any_lasts(const struct bookie_pins *first, const struct bookie_pins *now) {
    for (unsigned i = 0; i < BOOKIE_PINS; i++)
        if (first->zxids[i] && first->zxids[i] == now->zxids[i]) return true;
    return false;
}

// Called with ascending ids.
static bool spares(struct bookie_collector *collector, int64_t ledger) {
    const struct spared *before = (const void *)collector->spared_before.data;
    size_t count = collector->spared_before.size / sizeof(*before), *at = &collector->spared_next;
    struct spared now = {ledger, collector->metadata.pins};
    while (*at < count && before[*at].ledger < ledger) ++*at;
    if (*at < count && before[*at].ledger == ledger) now = before[*at];
    if (collector->ignores_pin || !any_lasts(&now.pins, &collector->metadata.pins)) return false;
    rt_buf_append(&collector->spared, RT_BYTES(&now, sizeof(now)));
    return true;
}

static void pin_found(struct bookie_metadata_session *metadata, rt_err err) {
    struct bookie_collector *collector =
        rt_container_of(metadata, struct bookie_collector, metadata);
    if (collector->metadata.is_over) return;
    if (err) return finish(collector, err);
    for (unsigned i = 0; i < collector->suspect_count; i++) {
        struct bookie_suspect *suspect = &collector->suspects[i];
        suspect->is_absent = suspect->is_absent && !spares(collector, suspect->read.ledger);
        collector->pending += suspect->is_absent;
    }
    if (collector->pending == 0) return suspects_next(collector);
    for (unsigned i = 0; i < collector->suspect_count; i++) {
        struct bookie_suspect *suspect = &collector->suspects[i];
        if (!suspect->is_absent) continue;
        suspect->removal.metadata = metadata;
        suspect->removal.ledger = suspect->read.ledger;
        suspect->removal.done = removed;
        bookie_removal_start(&suspect->removal);
    }
}

static void root_checked(struct bookie_metadata_session *metadata, rt_err err) {
    if (metadata->is_over) return;
    if (err) return finish(rt_container_of(metadata, struct bookie_collector, metadata), err);
    metadata->done = pin_found;
    bookie_metadata_session_find_pins(metadata);
}

// READING THE METADATA OF MISSING LEDGERS

static void answered(struct bookie_metadata_read *read, rt_err err, const struct rt_bytes *data) {
    struct bookie_suspect *suspect = rt_container_of(read, struct bookie_suspect, read);
    struct bookie_collector *collector = suspect->collector;
    suspect->is_absent = !err && !data;
    if (err && !collector->err) collector->err = err;
    if (--collector->pending > 0 || collector->metadata.is_over) return;
    if (collector->err) return finish(collector, collector->err);
    unsigned absent = 0;
    for (unsigned i = 0; i < collector->suspect_count; i++)
        absent += collector->suspects[i].is_absent;
    if (absent == 0) return suspects_next(collector);
    collector->metadata.done = root_checked;
    bookie_metadata_session_check_root(&collector->metadata);
}

static void suspects_synced(struct bookie_metadata_session *metadata, rt_err err) {
    struct bookie_collector *collector =
        rt_container_of(metadata, struct bookie_collector, metadata);
    const int64_t *missing = (const void *)collector->missing.data;
    if (metadata->is_over) return;
    if (err) return finish(collector, err);
    collector->pending = collector->suspect_count;
    for (unsigned i = 0; i < collector->suspect_count; i++) {
        struct bookie_suspect *suspect = &collector->suspects[i];
        suspect->collector = collector;
        suspect->read.ledger = missing[collector->missing_next++];
        suspect->read.done = answered;
        bookie_metadata_session_read(metadata, &suspect->read);
    }
}

static void suspects_next(struct bookie_collector *collector) {
    const int64_t *missing = (const void *)collector->missing.data;
    size_t left = collector->missing.size / sizeof(*missing) - collector->missing_next;
    if (left == 0) {
        size_t count;
        bookie_core_set_suspects(collector->options->core, NULL, 0);
        const int64_t *ids = ids_of(collector, &count);
        int64_t last = ids[count - 1];
        rt_buf_fini(&collector->list.ids);
        if (count < PIECE || last == INT64_MAX) return finish(collector, RT_OK);
        return piece_start(collector, last + 1);
    }
    collector->suspect_count = left < BOOKIE_SUSPECTS ? (unsigned)left : BOOKIE_SUSPECTS;
    bookie_core_set_suspects(collector->options->core, missing + collector->missing_next,
                             collector->suspect_count);
    collector->metadata.done = suspects_synced;
    bookie_metadata_session_sync(&collector->metadata);
}

// COMPARING LOCAL LEDGERS WITH THE METADATA

static void range_next(struct bookie_collector *collector) {
    size_t count;
    const int64_t *ids = ids_of(collector, &count);
    if (collector->next == count) return suspects_next(collector);
    bookie_metadata_session_list(&collector->metadata, ids[collector->next] / BOOKIE_RANGE);
}

static void range_listed(struct bookie_metadata_session *metadata, rt_err err) {
    struct bookie_collector *collector =
        rt_container_of(metadata, struct bookie_collector, metadata);
    if (collector->metadata.is_over) return;
    if (err) return finish(collector, err);
    size_t count;
    const int64_t *ids = ids_of(collector, &count);
    for (; collector->next < count; collector->next++) {
        int64_t id = ids[collector->next];
        if (id / BOOKIE_RANGE != metadata->range) break;
        if (bookie_metadata_session_knows(metadata, id))
            collector->ledgers++;
        else
            rt_buf_append(&collector->missing, RT_BYTES(&id, sizeof(id)));
    }
    range_next(collector);
}

static void synced(struct bookie_metadata_session *metadata, rt_err err) {
    struct bookie_collector *collector =
        rt_container_of(metadata, struct bookie_collector, metadata);
    if (collector->metadata.is_over) return;
    if (err) return finish(collector, err);
    metadata->done = range_listed;
    range_next(collector);
}

static void listed(struct bookie_ledger_list_op *op, rt_err err) {
    struct bookie_collector *collector = rt_container_of(op, struct bookie_collector, list);
    if (collector->metadata.is_over) return;
    if (err || op->ids.size == 0) return finish(collector, err);
    collector->metadata.done = synced;
    bookie_metadata_session_sync(&collector->metadata);
}

static void piece_start(struct bookie_collector *collector, int64_t from) {
    collector->next = collector->missing_next = 0;
    rt_buf_clear(&collector->missing);
    collector->list.from = from;
    collector->list.count_max = PIECE;
    collector->list.done = listed;
    bookie_ledger_list(collector->options->store, &collector->list);
}

void bookie_collector_start(struct bookie_collector *collector) {
    assert(!collector->is_running && !collector->metadata.is_over);
    collector->is_running = true;
    collector->ledgers = collector->deleted = 0;
    collector->spared_next = 0;
    collector->err = RT_OK;
    collector->metadata.options = collector->options;
    piece_start(collector, 0);
}

void bookie_collector_fini(struct bookie_collector *collector) {
    rt_buf_fini(&collector->spared_before);
    rt_buf_fini(&collector->spared);
    rt_buf_fini(&collector->list.ids);
    rt_buf_fini(&collector->missing);
}
