// Opens the store and the journals of a shard, and replays the journals from the marks of the
// store.
#include <inttypes.h>
#include <string.h>

#include "bookie/server/journal/view.h"
#include "bookie/server/node/salvage.h"
#include "bookie/server/node/shard.h"
#include "bookie/server/node/shard_config.h"
#include "runtime/digest/crc32c.h"
#include "runtime/log.h"
#include "runtime/planted.h"

#define MIB ((size_t)1 << 20)

static const char *journal_path(struct bookie_shard *shard, unsigned index) {
    return bookie_shard_journal_path(&shard->config, index, &shard->arena);
}

// EVENTS OF STORE, JOURNALS AND CORE

static void store_flushed(struct bookie_store_events *events, const struct bookie_mark *marks,
                          unsigned count) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    for (unsigned i = 0; i < count && i < shard->journal_count; i++) {
        if (shard->journals[i]) bookie_journal_release(shard->journals[i], marks[i]);
    }
}

// The store has room again, so the core can continue with parked adds.
static void store_drained(struct bookie_store_events *events) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    if (shard->core) bookie_core_on_drained(shard->core);
}

// A flush during the replay covers only the records that were replayed so far.
static struct bookie_mark store_journal_end(struct bookie_store_events *events, unsigned index) {
    const struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    if (shard->is_replaying || !shard->journals[index]) return shard->replay_marks[index];
    struct bookie_mark end = bookie_journal_end(shard->journals[index]);
    if (rt_planted(shard->options.planted_bugs & (unsigned)BOOKIE_BUG_EARLY_RELEASE))
        bookie_journal_release(shard->journals[index], end);
    return end;
}

static void store_failed(struct bookie_store_events *events, rt_err err, const char *what) {
    bookie_shard_fail(rt_container_of(events, struct bookie_shard, store_events), err, what);
}

// On a full disk the bookie starts to serve without waiting for the flush, so that entries can be
// read. The replayed entries are in memory.
static void store_starved(struct bookie_store_events *events, bool starved) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    shard->store_is_starved = starved;
    bookie_shard_report_starved(shard);
    if (starved && shard->is_flushing_replay) bookie_shard_report_ready(shard, INT64_MAX);
}

static void store_damaged(struct bookie_store_events *events, const struct bookie_damage *damage) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    if (shard->upkeep) bookie_upkeep_on_damage(shard->upkeep, damage);
}

static void store_advanced(struct bookie_store_events *events,
                           const struct bookie_store_watermark *watermark) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    if (shard->store_watermark) bookie_watermark_set_store(shard->store_watermark, watermark);
}

static rt_err store_journal_check(struct bookie_store_events *events, unsigned index,
                                  struct bookie_mark from, struct rt_why *why) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, store_events);
    const char *path = journal_path(shard, index);
    rt_err err = rt_dir_create_now(shard->machine, path, why);
    if (err) return err;
    err = bookie_journal_check_now(shard->machine, path, from, shard->watermarks.journals[index],
                                   why);
    return err ? rt_why_prefix(why, err, "the journal in %s", path) : RT_OK;
}

static struct bookie_shard_journal *journal_of(struct bookie_journal_events *events) {
    return rt_container_of(events, struct bookie_shard_journal, events);
}

static void journal_synced(struct bookie_journal_events *events, struct bookie_mark end) {
    struct bookie_shard *shard = journal_of(events)->shard;
    shard->watermarks.journals[journal_of(events) - shard->journal_events] = end;
    bookie_watermark_set_journals(shard->journal_watermark, shard->watermarks.journals);
}

static rt_err journal_drops_tail(struct bookie_journal_events *events, struct rt_why *why) {
    return bookie_store_set_unsure_now(journal_of(events)->shard->store, why);
}

static void journal_starved(struct bookie_journal_events *events, bool starved) {
    struct bookie_shard *shard = journal_of(events)->shard;
    if (starved)
        shard->journals_starved++;
    else
        shard->journals_starved--;
    bookie_shard_report_starved(shard);
}

static void journal_failed(struct bookie_journal_events *events, rt_err err, const char *what) {
    struct bookie_shard *shard = journal_of(events)->shard;
    if (shard->core) bookie_core_on_failed(shard->core);
    bookie_shard_fail(shard, err, what);
}

static void journal_drained(struct bookie_journal_events *events) {
    struct bookie_shard *shard = journal_of(events)->shard;
    if (shard->core) bookie_core_on_drained(shard->core);
}

static void core_congested(struct bookie_core_events *events) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, core_events);
    bookie_backend_set_congested(&shard->backend, true);
}

static void core_relieved(struct bookie_core_events *events) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, core_events);
    bookie_backend_set_congested(&shard->backend, false);
}

// OPENING

// An earlier start may have created the folder and ended before its name was durable.
static rt_err folder_make(struct bookie_shard *shard, const char *parent, const char *folder,
                          bool has_files, struct rt_why *why) {
    const char *path = has_files ? rt_arena_print(&shard->arena, "%s/current", folder) : folder;
    rt_err err = rt_dir_create_now(shard->machine, path, why);
    if (err) return err;
    err = rt_dir_sync_now(shard->machine, folder);
    if (!err) err = rt_dir_sync_now(shard->machine, parent);
    return err ? rt_why_set(why, err, "cannot sync %s: %s", folder, rt_err_text(err)) : RT_OK;
}

// The journal makes its own folder durable.
static rt_err folders_make(struct bookie_shard *shard, struct rt_why *why) {
    const struct bookie_config *whole = shard->options.config, *own = &shard->config;
    if (shard->options.index == 0) return RT_OK;
    rt_err err = folder_make(shard, whole->index_dir, own->index_dir, false, why);
    for (unsigned i = 0; i < own->ledger_dir_count && !err; i++) {
        unsigned dir = bookie_shard_ledger_dir(whole, shard->options.index, i);
        err = folder_make(shard, whole->ledger_dirs[dir], own->ledger_dirs[i], true, why);
    }
    return err;
}

static rt_err store_open(struct bookie_shard *shard, struct rt_why *why) {
    const struct bookie_config *config = &shard->config;
    const struct bookie_values *values = &config->values;
    shard->store_events = (struct bookie_store_events){.journal_end = store_journal_end,
                                                       .flushed = store_flushed,
                                                       .drained = store_drained,
                                                       .failed = store_failed,
                                                       .starved = store_starved,
                                                       .damaged = store_damaged,
                                                       .advanced = store_advanced,
                                                       .journal_check = store_journal_check};
    // Ledgers may expect entries on the disks that the bookie had before.
    unsigned new_flags = shard->options.is_added ? 0 : BOOKIE_STORE_AT_RISK;
    const struct bookie_watermarks *watermarks = &shard->watermarks;
    struct bookie_store_options options = {
        .ledger_dirs = config->ledger_dirs,
        .ledger_dir_count = config->ledger_dir_count,
        .index_dir = config->index_dir,
        .journal_count = config->journal_count,
        .write_cache_bytes = values->write_cache_mb * MIB,
        .read_cache_bytes = values->read_cache_mb * MIB,
        .index_cache_bytes = values->index_cache_mb * MIB,
        .file_bytes_max = values->file_bytes_max,
        .extent_bytes = values->extent_bytes,
        .compress = values->compress,
        .flush_ms = values->flush_ms,
        .new_flags = new_flags,
        .disk_sharers = shard->options.count,
        .planted_no_sync = shard->options.planted_bugs & BOOKIE_BUG_NO_DIRECT_SYNC,
        .watermark = watermarks->has_store ? &watermarks->store : NULL,
        .events = &shard->store_events};
    return bookie_salvage_store_open_now(shard, &options, why);
}

// Each journal of each shard of each bookie has its own owner id.
static uint64_t journal_owner(const struct bookie_shard *shard, unsigned index) {
    uint32_t name = rt_crc32c(0, rt_bytes_of(shard->options.bookie_id));
    return ((uint64_t)name << 32) | (shard->options.index << 16) | (index + 1);
}

// Files for early releases of BookKeeper have 200 ms.
static uint64_t group_wait_ns(const struct bookie_values *values) {
    enum { LONGEST_MS = 10 };
    uint64_t wait_ms = values->journal_never_waits ? 0 : values->journal_group_wait_ms;
    return (wait_ms < LONGEST_MS ? wait_ms : LONGEST_MS) * RT_NS_PER_MS;
}

static rt_err journal_open(struct bookie_shard *shard, unsigned index, struct rt_why *why) {
    const struct bookie_config *config = &shard->config;
    const struct bookie_values *values = &config->values;
    shard->journal_events[index] = (struct bookie_shard_journal){{.failed = journal_failed,
                                                                  .drained = journal_drained,
                                                                  .starved = journal_starved,
                                                                  .synced = journal_synced,
                                                                  .drops_tail = journal_drops_tail},
                                                                 shard};
    struct bookie_journal_options options = {
        .directory = journal_path(shard, index),
        .owner = journal_owner(shard, index),
        .segment_bytes = values->journal_segment_mb * MIB,
        .queue_bytes_max = values->journal_memory_mb * MIB,
        .shared_bytes_max = values->write_cache_mb * MIB / shard->journal_count,
        .spare_max = (unsigned)values->journal_backups,
        .group_wait_ns = group_wait_ns(values),
        .sync = values->journal_sync,
        .planted_no_sync = shard->options.planted_bugs & BOOKIE_BUG_NO_SYNC,
        .watermark = shard->watermarks.journals[index],
        .events = &shard->journal_events[index].events};
    return bookie_salvage_journal_open_now(shard, index, &options, why);
}

struct replay {
    struct bookie_journal_replay each;
    struct bookie_shard *shard;
    unsigned journal;
    uint64_t count, skipped;  // skipped: number of the record that a planted bug skips; 0: none
};

static rt_err record_replay(struct bookie_journal_replay *each, struct rt_bytes record,
                            struct bookie_mark at, struct rt_why *why) {
    struct replay *replay = rt_container_of(each, struct replay, each);
    struct bookie_shard *shard = replay->shard;
    if (++replay->count == replay->skipped) return RT_OK;
    // A rebuilt index lacks the ledgers that had no flushed entries.
    rt_err err = bookie_store_flags(shard->store) & (unsigned)BOOKIE_STORE_UNCHECKED
                     ? bookie_core_salvage_now(shard->core, replay->journal, record, why)
                     : bookie_core_replay_now(shard->core, replay->journal, record, why);
    shard->replayed++;
    shard->replay_marks[replay->journal] = at;
    return err;
}

static rt_err record_count(struct bookie_journal_replay *each, struct rt_bytes record,
                           struct bookie_mark at, struct rt_why *why) {
    (void)record, (void)at, (void)why;
    rt_container_of(each, struct replay, each)->count++;
    return RT_OK;
}

static rt_err journal_replay(struct bookie_shard *shard, unsigned index, struct rt_why *why) {
    struct replay counting = {.each = {record_count}};
    rt_err err = RT_OK;
    if (rt_planted(shard->options.planted_bugs & (unsigned)BOOKIE_BUG_SHORT_REPLAY))
        err = bookie_journal_replay_now(shard->journals[index], &counting.each, why);
    struct replay replay = {
        .each = {record_replay}, .shard = shard, .journal = index, .skipped = counting.count};
    return err ? err : bookie_journal_replay_now(shard->journals[index], &replay.each, why);
}

static rt_err journals_open(struct bookie_shard *shard, struct rt_why *why) {
    rt_err err = RT_OK;
    shard->journal_count = shard->config.journal_count;
    shard->is_replaying = true;
    shard->journal_watermark =
        bookie_watermark_open_journals_now(shard->loop, shard->config.index_dir);
    for (unsigned i = 0; i < shard->journal_count; i++)
        shard->replay_marks[i] = bookie_store_mark(shard->store, i);
    for (unsigned i = 0; i < shard->journal_count && !err; i++) err = journal_open(shard, i, why);
    for (unsigned i = 0; i < shard->journal_count && !err; i++) err = journal_replay(shard, i, why);
    shard->is_replaying = false;
    if (!err)
        shard->store_watermark =
            bookie_watermark_open_store_now(shard->loop, shard->config.journal_dirs[0]);
    return err;
}

// Adds from other loops are on their way when the core becomes congested, and have to wait there.
static size_t parked_bytes_max(const struct bookie_shard *shard) {
    size_t link_bytes = BOOKIE_LINK_BYTES_MAX + MIB + (size_t)shard->config.values.frame_size_max;
    return shard->options.count > 1 ? 64 * MIB + shard->machine->loop_count * link_bytes : 0;
}

static void core_open(struct bookie_shard *shard) {
    const struct bookie_values *values = &shard->config.values;
    shard->core_events =
        (struct bookie_core_events){.congested = core_congested, .relieved = core_relieved};
    const struct bookie_core_options options = {
        .store = shard->store,
        .journals = shard->journals,
        .journal_count = shard->config.journal_count,
        .journal_writes = values->journal_write,
        .direct_bytes = values->journal_sync ? values->direct_bytes : 0,
        .batch_read_bytes_max = (int64_t)values->batch_read_bytes_max,
        .frame_size_max = (size_t)values->frame_size_max,
        .adds_in_progress_max = (unsigned)values->adds_in_progress_max,
        .reads_in_progress_max = (unsigned)values->reads_in_progress_max,
        .parked_bytes_max = parked_bytes_max(shard),
        .planted_early_fence = shard->options.planted_bugs & (unsigned)BOOKIE_BUG_EARLY_FENCE,
        .events = &shard->core_events};
    shard->core = bookie_core_new(shard->machine, shard->loop, &options);
    bookie_backend_init(&shard->backend, shard->loop, shard->core);
}

// THE HIGHEST LEDGER ID, which the bookie needs before it adds shards

enum { LIST_COUNT = 1 << 16 };

static void ledgers_listed(struct bookie_ledger_list_op *op, rt_err err) {
    struct bookie_shard *shard = rt_container_of(op, struct bookie_shard, list);
    size_t count = op->ids.size / sizeof(int64_t);
    int64_t last = count ? ((const int64_t *)(const void *)op->ids.data)[count - 1] : op->from - 1;
    rt_buf_fini(&op->ids);
    if (shard->is_stopped) return;
    if (err) return bookie_shard_fail(shard, err, "the ledgers in the index cannot be listed");
    if (count < LIST_COUNT || last == INT64_MAX) return bookie_shard_report_ready(shard, last);
    op->from = last + 1;
    bookie_ledger_list(shard->store, op);
}

static void last_ledger_find(struct bookie_shard *shard) {
    shard->list = (struct bookie_ledger_list_op){.count_max = LIST_COUNT, .done = ledgers_listed};
    bookie_ledger_list(shard->store, &shard->list);
}

// THE CHECK FOR LOST ENTRIES. Adds that are not journaled are lost if the process dies before the
// next flush; fences and LACs are always journaled. The store has the flag BOOKIE_STORE_AT_RISK
// while such adds are accepted, and a clean stop removes it. A new store has the flag too: the
// bookie may have had other disks before, even if its cookie was deleted with them.

static unsigned risk_of(const struct bookie_shard *shard) {
    return shard->config.values.journal_write ? 0 : BOOKIE_STORE_AT_RISK;
}

static bool is_check_mild(const struct bookie_shard *shard) {
    return !(bookie_store_flags(shard->store) & (unsigned)BOOKIE_STORE_UNCHECKED);
}

static void replayed_flushed(struct bookie_flush_op *op, rt_err err) {
    struct bookie_shard *shard = rt_container_of(op, struct bookie_shard, flush);
    if (err) return bookie_shard_fail(shard, err, "the replayed entries cannot be flushed");
    if (shard->is_stopped) return;
    // The results of the loss check are durable now, so the next start does not repeat it.
    unsigned kept = BOOKIE_STORE_IN_DOUBT | BOOKIE_STORE_LOST_FILES;
    // Unsure ledgers are only in memory, so a mild check is repeated until the doubt has ended.
    if (is_check_mild(shard) && (bookie_store_flags(shard->store) & BOOKIE_STORE_IN_DOUBT))
        kept |= BOOKIE_STORE_UNSURE;
    unsigned flags = (bookie_store_flags(shard->store) & kept) | risk_of(shard);
    if (bookie_watermark_is_durable(shard->journal_watermark) &&
        bookie_watermark_is_durable(shard->store_watermark))
        flags |= BOOKIE_SHARD_HAS_WATERMARKS;
    bookie_store_set_flags(shard->store, flags);
    if (shard->options.finds_last_ledger && !shard->is_ready) return last_ledger_find(shard);
    bookie_shard_report_ready(shard, INT64_MAX);
}

static void replayed_flush(struct bookie_shard *shard) {
    shard->is_flushing_replay = true;
    shard->flush.done = replayed_flushed;
    bookie_store_flush(shard->store, &shard->flush);
    if (shard->store_is_starved) bookie_shard_report_ready(shard, INT64_MAX);
}

static void loss_checked(struct bookie_loss_check_events *events, rt_err err, const char *why) {
    struct bookie_shard *shard = rt_container_of(events, struct bookie_shard, loss_check_events);
    shard->loss_check = NULL;
    if (shard->is_stopped) return bookie_shard_continue_close(shard);
    if (err) return bookie_shard_fail(shard, err, why);
    // The check is not repeated, so its reports are saved first, if the disk allows it.
    rt_loop_may_block(shard->loop);
    rt_damage_log_save_now(shard->options.damage);
    unsigned doubt = events->ledgers > 0 ? BOOKIE_STORE_IN_DOUBT : 0;
    bookie_store_set_flags(shard->store, bookie_store_flags(shard->store) | doubt);
    replayed_flush(shard);
}

static void loss_found(struct bookie_loss_check_events *events, const char *what) {
    bookie_shard_report_data_loss(rt_container_of(events, struct bookie_shard, loss_check_events),
                                  what);
}

static rt_err loss_check_start(struct bookie_shard *shard, struct rt_why *why) {
    const struct bookie_config *config = &shard->config;
    shard->loss_check_events.done = loss_checked;
    shard->loss_check_events.lost = loss_found;
    const struct bookie_loss_check_options options = {
        .servers = config->servers,
        .security = config->security,
        .root = config->root,
        .bookie_id = shard->options.bookie_id,
        .session_timeout_ms = config->values.zk_timeout_ms,
        .store = shard->store,
        .rule = shard->options.rule,
        .shard = shard->options.index,
        .is_first_start = shard->options.is_first_start,
        .is_mild = is_check_mild(shard),
        .is_behind = shard->options.is_behind,
        .damage = shard->options.damage,
        .events = &shard->loss_check_events};
    return bookie_loss_check_start(shard->loop, &options, &shard->loss_check, why);
}

static rt_err losses_look(struct bookie_shard *shard, struct rt_why *why) {
    unsigned flags = bookie_store_flags(shard->store), risk = risk_of(shard);
    bool was_cut_off = flags & (unsigned)BOOKIE_STORE_AT_RISK;
    bool is_planted = rt_planted(shard->options.planted_bugs & (unsigned)BOOKIE_BUG_NO_DOUBT);
    // Damage is checked whatever the configuration says.
    bool checks = (flags & (unsigned)BOOKIE_STORE_UNCHECKED) ||
                  (was_cut_off && shard->config.values.integrity_check && !is_planted);
    unsigned wanted = flags | risk | (checks ? BOOKIE_STORE_UNCHECKED : 0);
    rt_err err = wanted == flags ? RT_OK : bookie_store_set_flags_now(shard->store, wanted);
    if (err) return rt_why_set(why, err, "flags of the index: %s", rt_err_text(err));
    if (checks) return loss_check_start(shard, why);
    if (was_cut_off && !is_planted && !shard->options.is_first_start)
        rt_log_warn("bookie",
                    "entries may have been lost, and reads answer that they never existed, "
                    "because dataIntegrityChecking is off");
    if (flags & (unsigned)BOOKIE_STORE_UNSURE) return loss_check_start(shard, why);
    replayed_flush(shard);
    return RT_OK;
}

void bookie_shard_storage_open(struct bookie_shard *shard) {
    struct rt_why why = {{0}};
    uint64_t since = rt_loop_clock(shard->loop);
    rt_loop_may_block(shard->loop);
    rt_err err = folders_make(shard, &why);
    bookie_watermarks_read_now(shard->machine, shard->config.index_dir,
                               shard->config.journal_dirs[0], &shard->watermarks);
    if (!err) err = store_open(shard, &why);
    if (!err && shard->options.is_behind) err = bookie_store_set_unsure_now(shard->store, &why);
    if (!err) err = bookie_salvage_watermarks_check_now(shard, &why);
    if (!err) {
        core_open(shard);
        err = journals_open(shard, &why);
    }
    if (err) return bookie_shard_fail(shard, err, why.text);
    rt_log_info("bookie", "storage opened records_replayed=%" PRIu64 " ms=%" PRIu64 " shard=%u",
                shard->replayed, (rt_loop_clock(shard->loop) - since) / RT_NS_PER_MS,
                shard->options.index);
    err = losses_look(shard, &why);
    if (err) bookie_shard_fail(shard, err, why.text);
}
