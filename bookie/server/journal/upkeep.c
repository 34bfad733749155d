// A worker creates segments in advance and removes or renames released ones, so that the loop never
// waits for this. One job at a time.
//
// The next segment is created as soon as the previous one becomes the tail. If that fails it is
// tried again every second. If records already wait for the segment, they continue to wait while
// the disk is full; any other error fails the journal.
//
// Under load a flush releases more segments than spare_max, and as many are needed again before the
// next one. Removing and creating them each time would slow down the syncs. So surplus spares are
// removed only when they were not needed for a while, and in small steps, because the syncs wait
// while a file system discards freed blocks. A start removes a spare that was shortened.
#include <string.h>

#include "bookie/server/journal/journal_internal.h"
#include "runtime/log.h"

static const uint64_t retry_ns = RT_NS_PER_S;
static const uint64_t surplus_first_ns = 30 * RT_NS_PER_S, surplus_next_ns = 50 * RT_NS_PER_MS;

enum { SURPLUS_STEP_BYTES = 2 << 20 };

// ON THE WORKER

static void retired_put_away_now(struct bookie_journal *journal) {
    struct journal_upkeep *upkeep = &journal->upkeep;
    rt_list_each (link, &upkeep->retired) {
        char *spare = bookie_journal_segment_put_away_now(journal, bookie_journal_segment_at(link));
        if (spare) upkeep->put_away[upkeep->put_away_count++] = spare;
    }
}

static void prepare_now(struct bookie_journal *journal) {
    struct journal_upkeep *upkeep = &journal->upkeep;
    if (!upkeep->spare && upkeep->put_away_count)
        upkeep->spare = upkeep->put_away[--upkeep->put_away_count];
    struct journal_segment *segment = upkeep->prepare;
    upkeep->err = bookie_journal_segment_make_now(journal, segment, &upkeep->spare, &upkeep->why);
    if (!upkeep->err)
        upkeep->err = bookie_journal_segment_commit_now(journal, segment, &upkeep->why);
}

static void surplus_shorten_now(struct bookie_journal *journal) {
    uint64_t *size = &journal->surplus_size;
    *size = *size > SURPLUS_STEP_BYTES ? *size - SURPLUS_STEP_BYTES : 0;
    if (*size && rt_path_truncate_now(journal->machine, journal->surplus, *size)) *size = 0;
    // An error is harmless: the next start removes surplus files.
    if (!*size) RT_IGNORE(rt_path_remove_now(journal->machine, journal->surplus));
}

static void job_run(struct rt_work *work) {
    struct journal_upkeep *upkeep = rt_container_of(work, struct journal_upkeep, work);
    struct bookie_journal *journal = rt_container_of(upkeep, struct bookie_journal, upkeep);
    if (upkeep->closes) rt_file_close_now(upkeep->closes);
    if (upkeep->shortens_surplus) surplus_shorten_now(journal);
    retired_put_away_now(journal);
    upkeep->err = RT_OK;
    if (upkeep->prepare) prepare_now(journal);
}

// ON THE LOOP

static bool has_surplus(const struct bookie_journal *journal) {
    return journal->surplus || journal->spare_count > journal->spare_max;
}

static void spare_names_move(struct bookie_journal *journal) {
    struct journal_upkeep *upkeep = &journal->upkeep;
    for (unsigned i = 0; i < upkeep->put_away_count; i++)
        journal->spares[journal->spare_count++] = upkeep->put_away[i];
    upkeep->put_away_count = 0;
    assert(journal->spare_count <= JOURNAL_SPARE_MAX);
    if (!has_surplus(journal) || journal->failed)
        rt_timer_cancel(&journal->surplus_timer);
    else if (!rt_timer_is_armed(&journal->surplus_timer))
        rt_timer_after(&journal->surplus_timer, surplus_first_ns);
}

static void starved_report(struct bookie_journal *journal, bool is_starved) {
    if (journal->is_starved == is_starved) return;
    journal->is_starved = is_starved;
    if (is_starved)
        rt_log_warn("journal", "no disk space for a new segment, adds wait directory=%s",
                    journal->directory);
    if (journal->events->starved) journal->events->starved(journal->events, is_starved);
}

static void prepared(struct bookie_journal *journal, struct journal_segment *segment) {
    struct journal_upkeep *upkeep = &journal->upkeep;
    if (!upkeep->err) {
        journal->next = segment;
        starved_report(journal, false);
        return;
    }
    bookie_journal_segment_free(segment);
    bool may_wait = upkeep->err == RT_ENOSPACE && !journal->is_closing;
    if (upkeep->is_awaited && !may_wait) {
        bookie_journal_fail(journal, upkeep->err, upkeep->why.text);
        return;
    }
    if (upkeep->is_awaited)
        starved_report(journal, true);
    else
        rt_log_warn("journal", "cannot create the next segment in advance reason=\"%s\"",
                    upkeep->why.text);
    if (!journal->is_closing) rt_timer_after(&journal->retry_timer, retry_ns);
}

static void job_done(struct rt_work *work) {
    struct journal_upkeep *upkeep = rt_container_of(work, struct journal_upkeep, work);
    struct bookie_journal *journal = rt_container_of(upkeep, struct bookie_journal, upkeep);
    struct journal_segment *segment = upkeep->prepare;
    upkeep->is_busy = false;
    upkeep->closes = NULL;
    if (upkeep->shortens_surplus && !journal->surplus_size) {
        rt_free(journal->surplus);
        journal->surplus = NULL;
    }
    if (upkeep->shortens_surplus) journal->is_surplus_due = false;
    upkeep->prepare = NULL;
    while (!rt_list_is_empty(&upkeep->retired))
        bookie_journal_segment_free(bookie_journal_segment_at(rt_list_pop_front(&upkeep->retired)));
    spare_names_move(journal);
    if (segment) prepared(journal, segment);
    rt_flush_later(journal->loop, &journal->flush);
    bookie_journal_upkeep_start(journal);
    bookie_journal_maybe_close(journal);
}

// A failed creation is retried when the timer fires, but immediately once records wait for the
// segment.
static bool wants_next(const struct bookie_journal *journal) {
    if (journal->next) return false;
    if (bookie_journal_is_waiting(journal) && (!journal->is_starved || journal->is_closing))
        return true;
    return !journal->is_closing && !rt_timer_is_armed(&journal->retry_timer);
}

static struct journal_segment *next_new(struct bookie_journal *journal) {
    struct bookie_mark follows = {.segment = journal->tail->header.number};
    struct journal_segment *segment = bookie_journal_segment_next(journal, follows);
    segment->size = journal->segment_bytes;
    return segment;
}

void bookie_journal_upkeep_start(struct bookie_journal *journal) {
    struct journal_upkeep *upkeep = &journal->upkeep;
    if (upkeep->is_busy || journal->failed || journal->is_ended) return;
    upkeep->closes = journal->old_file;
    journal->old_file = NULL;
    upkeep->shortens_surplus = journal->is_surplus_due;
    rt_list_splice(&upkeep->retired, &journal->retired);
    if (wants_next(journal)) {
        upkeep->prepare = next_new(journal);
        upkeep->is_awaited = bookie_journal_is_waiting(journal);
        if (journal->spare_count) upkeep->spare = journal->spares[--journal->spare_count];
    }
    if (!upkeep->closes && !upkeep->shortens_surplus && !upkeep->prepare &&
        rt_list_is_empty(&upkeep->retired))
        return;
    upkeep->is_busy = true;
    rt_work_submit(&upkeep->work, journal->loop, job_run, job_done, "journal.upkeep");
}

void bookie_journal_retry_fire(struct rt_timer *timer) {
    bookie_journal_upkeep_start(rt_container_of(timer, struct bookie_journal, retry_timer));
}

void bookie_journal_surplus_fire(struct rt_timer *timer) {
    struct bookie_journal *journal = rt_container_of(timer, struct bookie_journal, surplus_timer);
    if (!has_surplus(journal)) return;
    rt_timer_after(timer, surplus_next_ns);
    if (!journal->surplus) {
        journal->surplus = journal->spares[--journal->spare_count];
        journal->surplus_size = journal->segment_bytes;
    }
    journal->is_surplus_due = true;
    bookie_journal_upkeep_start(journal);
}

// Includes released segments that will become spares.
static unsigned spares_expected(const struct bookie_journal *journal) {
    unsigned count = journal->spare_count;
    const struct rt_list *lists[] = {&journal->retired, &journal->upkeep.retired};
    for (unsigned i = 0; i < 2; i++) {
        rt_list_each (link, lists[i]) {
            if (bookie_journal_segment_at(link)->is_kept) count++;
        }
    }
    return count;
}

void bookie_journal_segment_retire(struct bookie_journal *journal,
                                   struct journal_segment *segment) {
    bool is_usable = segment->size == journal->segment_bytes;
    segment->is_kept = is_usable && spares_expected(journal) < JOURNAL_SPARE_MAX;
    rt_list_remove(&segment->link);
    rt_list_push_back(&journal->retired, &segment->link);
    journal->segment_count--;
}
