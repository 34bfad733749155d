#include "bookie/server/upkeep/compact.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/log.h"

enum {
    TENTHS = 10,  // thousandths in a percent
    // Polled because a retirement advances only when the store is asked, and may need several
    // flushes.
    RETIREMENT_POLL_MS = 100,
    RETIREMENT_WAITS_MAX = 600,
    UNREADABLE_MAX = 8  // files that cannot be read; then this run ends
};

// The highest whole percentage below the threshold: 200 thousandths give 19.
static unsigned percent_below(unsigned thousandths) {
    unsigned percent = (thousandths + TENTHS - 1) / TENTHS;
    return percent > 0 ? percent - 1 : 0;
}

static unsigned percent_of(const struct bookie_compactor *compactor) {
    switch (compactor->kind) {
    case BOOKIE_RUN_EMPTY: break;
    case BOOKIE_RUN_MINOR: return percent_below(compactor->options->minor_live);
    case BOOKIE_RUN_MAJOR: return percent_below(compactor->options->major_live);
    }
    return 0;
}

static void finish(struct bookie_compactor *compactor) {
    static const char *const names[] = {"empty", "minor", "major"};
    if (compactor->run_files > 0)
        rt_log_info("upkeep", "compacted kind=%s files=%" PRIu64 " freed_bytes=%" PRIu64,
                    names[compactor->kind], compactor->run_files, compactor->run_freed_bytes);
    compactor->is_running = false;
    compactor->done(compactor);
}

static void file_next(struct bookie_compactor *compactor);

// The run continues after errors that concern only one file: it no longer exists, is missing on
// disk, has unreadable sectors, or there is no space for its live extents.
static void compacted(struct bookie_compact_op *op, rt_err err) {
    struct bookie_compactor *compactor = rt_container_of(op, struct bookie_compactor, op);
    if (!err) {
        uint64_t freed =
            op->freed_bytes > op->copied_bytes ? op->freed_bytes - op->copied_bytes : 0;
        compactor->freed_bytes += freed;
        if (op->copied_bytes == 0) compactor->freed_dead_bytes += freed;
        compactor->run_files++;
        compactor->run_freed_bytes += freed;
    } else if (err != RT_ENOTFOUND && err != RT_ECORRUPT && err != RT_ENOSPACE) {
        compactor->stops |= err != RT_EIO || ++compactor->unreadable == UNREADABLE_MAX;
        if (err != RT_ECLOSED)
            rt_log_error("upkeep", "compaction failed file=%016" PRIx64 " err=%s", op->file,
                         rt_err_name(err));
    }
    file_next(compactor);
}

static void pass_start(struct bookie_compactor *compactor) {
    struct bookie_store *store = compactor->options->store;
    compactor->next = 0;
    compactor->count =
        bookie_store_compactable(store, percent_of(compactor), compactor->files, BOOKIE_RUN_FILES);
    compactor->is_last_pass =
        compactor->retirement_waits > 0 || !bookie_store_retirement_advance(store);
    file_next(compactor);
}

static void retirement_check(struct rt_timer *timer) {
    struct bookie_compactor *compactor =
        rt_container_of(timer, struct bookie_compactor, retirement);
    if (++compactor->retirement_waits < RETIREMENT_WAITS_MAX &&
        bookie_store_retirement_advance(compactor->options->store))
        return rt_timer_after(timer, RETIREMENT_POLL_MS * RT_NS_PER_MS);
    pass_start(compactor);
}

// A second pass takes the files that the first one has retired.
static void file_next(struct bookie_compactor *compactor) {
    bool has_files = compactor->next < compactor->count;
    if (compactor->stops || (!has_files && compactor->is_last_pass)) return finish(compactor);
    if (!has_files) return rt_timer_after(&compactor->retirement, 0);
    compactor->op = (struct bookie_compact_op){
        .bytes_per_s = compactor->options->compaction_bytes_per_s, .done = compacted};
    bookie_store_compact(compactor->options->store, &compactor->op,
                         compactor->files[compactor->next++]);
}

void bookie_compactor_start(struct bookie_compactor *compactor, enum bookie_run_kind kind) {
    assert(!compactor->is_running);
    if (!compactor->files)
        compactor->files = rt_alloc(BOOKIE_RUN_FILES * sizeof(*compactor->files));
    compactor->kind = kind;
    compactor->is_running = true;
    compactor->stops = false;
    compactor->run_files = compactor->run_freed_bytes = compactor->unreadable = 0;
    compactor->retirement_waits = 0;
    rt_timer_init(&compactor->retirement, compactor->loop, retirement_check, "upkeep.retirement");
    pass_start(compactor);
}

void bookie_compactor_stop(struct bookie_compactor *compactor) {
    compactor->stops = true;
    if (!compactor->is_running || !rt_timer_is_armed(&compactor->retirement)) return;
    rt_timer_cancel(&compactor->retirement);
    finish(compactor);
}

void bookie_compactor_fini(struct bookie_compactor *compactor) {
    rt_free(compactor->files);
}
