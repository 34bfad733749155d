#include "bookie/server/node/salvage.h"

#include <inttypes.h>

#include "bookie/server/journal/view.h"
#include "bookie/server/node/shard_config.h"
#include "bookie/server/store/salvage.h"
#include "runtime/log.h"

static bool is_damage(rt_err err) {
    return err == RT_ECORRUPT || err == RT_EIO;
}

static bool is_data_loss_refused(const struct bookie_shard *shard) {
    return shard->config.refuses_loss && !shard->config.salvages;
}

static rt_err start_refuse_for_damage(const struct bookie_shard *shard, const char *damage,
                                      struct rt_why *why) {
    rt_damage_report(shard->options.damage, RT_DAMAGE_FOUND, "%s", damage);
    return rt_why_set(why, RT_ECORRUPT,
                      "%.330s. Restore a backup, or run this command once with --salvage, which "
                      "saves all that is intact and names what is lost",
                      damage);
}

static void damage_report(const struct bookie_shard *shard, const char *damage) {
    rt_log_error("bookie", "stored data is damaged, saving all that verifies shard=%u: %s",
                 shard->options.index, damage);
    rt_damage_report(shard->options.damage, RT_DAMAGE_FOUND, "%s", damage);
    rt_damage_log_save_now(shard->options.damage);
}

// THE STORE

static rt_err store_salvage(struct bookie_shard *shard, const struct bookie_store_options *options,
                            struct rt_why *why) {
    const struct bookie_config *config = &shard->config;
    struct bookie_salvage salvage = {.verifies = config->salvages,
                                     .refuses_loss = is_data_loss_refused(shard),
                                     .was_at_risk = !config->values.journal_write};
    rt_err err = RT_OK;
    for (unsigned i = 0; i < config->journal_count && !err; i++)
        err = bookie_journal_begin_now(shard->machine,
                                       bookie_shard_journal_path(config, i, &shard->arena),
                                       &salvage.journal_begins[i], why);
    if (!err) err = bookie_store_salvage_now(shard->machine, options, &salvage, why);
    if (!err) err = bookie_watermark_remove_store_now(shard->machine, config->journal_dirs[0], why);
    if (err) return err;
    rt_log_info("bookie",
                "the index was %s shard=%u extents_added=%" PRIu64 " extents_dropped=%" PRIu64
                " damaged_places=%" PRIu64,
                salvage.is_rebuilt ? "rebuilt" : "compared with the ledger files",
                shard->options.index, salvage.extents, salvage.dropped, salvage.damages);
    if (salvage.is_rebuilt)
        rt_damage_report(shard->options.damage, RT_DAMAGE_REPAIRED, "the index in %s was rebuilt",
                         config->index_dir);
    return RT_OK;
}

rt_err bookie_salvage_store_open_now(struct bookie_shard *shard,
                                     struct bookie_store_options *options, struct rt_why *why) {
    rt_err err = RT_EIO;
    struct rt_why damage = {{0}};
    if (!shard->config.salvages) {
        for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
            err = bookie_store_open_now(shard->machine, shard->loop, options, &shard->store, why);
        if (!is_damage(err)) return err;
        damage = *why;
        if (!is_data_loss_refused(shard)) damage_report(shard, damage.text);
    }
    err = store_salvage(shard, options, why);
    if (err == RT_EREFUSED) return start_refuse_for_damage(shard, damage.text, why);
    if (err) return rt_why_prefix(why, err, "saving the damaged store");
    if (is_data_loss_refused(shard)) damage_report(shard, damage.text);
    // Opens the store without the watermark and journal checks: data outside the new index fails
    // verification anyway, whatever the state of the journals.
    options->watermark = NULL;
    options->events->journal_check = NULL;
    return bookie_store_open_now(shard->machine, shard->loop, options, &shard->store, why);
}

// A JOURNAL

struct journal_salvage {
    struct bookie_journal_view view;
    struct bookie_shard *shard;
    unsigned index;
    uint64_t owner;
};

// Fails if the segment belongs to another journal: that is an operator's mistake, not damage to
// salvage.
static rt_err segment_owner_check(struct bookie_journal_view *view,
                                  const struct bookie_journal_segment_facts *facts,
                                  struct rt_why *why) {
    const struct journal_salvage *salvage = rt_container_of(view, struct journal_salvage, view);
    if (!facts->is_valid || facts->owner == salvage->owner) return RT_OK;
    return rt_why_set(why, RT_ECORRUPT, "%s belongs to another journal: its owner is %016" PRIx64,
                      facts->path, facts->owner);
}

static rt_err journal_record_salvage(struct bookie_journal_view *view, struct rt_bytes record,
                                     struct bookie_mark at, struct rt_why *why) {
    struct journal_salvage *salvage = rt_container_of(view, struct journal_salvage, view);
    (void)at;
    salvage->shard->replayed++;
    return bookie_core_salvage_now(salvage->shard->core, salvage->index, record, why);
}

static rt_err store_mark_at_risk(struct bookie_store *store, struct rt_why *why) {
    unsigned flags = bookie_store_flags(store) | BOOKIE_STORE_AT_RISK | BOOKIE_STORE_UNCHECKED;
    rt_err err = bookie_store_set_flags_now(store, flags & ~(unsigned)BOOKIE_STORE_ENDS_KNOWN);
    return err ? rt_why_set(why, err, "flags of the index: %s", rt_err_text(err)) : RT_OK;
}

// Returns whether the journal passes a read-only check. Opening a journal also writes, and a failed
// write says nothing about the journal's records.
static bool is_journal_intact(const struct bookie_shard *shard,
                              const struct bookie_journal_options *options,
                              struct bookie_mark from) {
    struct rt_why why = {{0}};
    rt_err err = RT_EIO;
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = bookie_journal_check_now(shard->machine, options->directory, from, options->watermark,
                                       &why);
    return !err;
}

// Opens the journal, and salvages it if it is damaged. The index keeps its old journal mark until
// the first flush from the new journal, so an earlier restart repeats the salvage.
rt_err bookie_salvage_journal_open_now(struct bookie_shard *shard, unsigned index,
                                       struct bookie_journal_options *options, struct rt_why *why) {
    struct bookie_journal **journal = &shard->journals[index];
    const struct bookie_mark from = bookie_store_mark(shard->store, index);
    rt_err err = RT_EIO;
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = bookie_journal_open_now(shard->machine, shard->loop, options, from, journal, why);
    if (!is_damage(err) || (err == RT_EIO && is_journal_intact(shard, options, from))) return err;
    const struct rt_why damage = *why;
    struct journal_salvage salvage = {
        {.segment = segment_owner_check}, shard, index, options->owner};
    err = bookie_journal_salvage_now(shard->machine, options->directory, from, &salvage.view, why);
    if (err) return err;
    if (is_data_loss_refused(shard)) return start_refuse_for_damage(shard, damage.text, why);
    damage_report(shard, damage.text);
    salvage.view.record = journal_record_salvage;
    err = store_mark_at_risk(shard->store, why);
    if (!err)
        err = bookie_journal_salvage_now(shard->machine, options->directory, from, &salvage.view,
                                         why);
    if (!err) err = bookie_store_flush_now(shard->store, why);
    if (err) return rt_why_prefix(why, err, "saving the damaged journal");
    options->begins_anew = true;
    return bookie_journal_open_now(shard->machine, shard->loop, options, from, journal, why);
}

// THE WATERMARKS

rt_err bookie_salvage_watermarks_check_now(struct bookie_shard *shard, struct rt_why *why) {
    unsigned flags = bookie_store_flags(shard->store);
    if (!(flags & (unsigned)BOOKIE_SHARD_HAS_WATERMARKS)) return RT_OK;
    if (!shard->watermarks.lost)
        return shard->watermarks.has_bad_slot ? bookie_store_set_unsure_now(shard->store, why)
                                              : RT_OK;
    // A missing watermark is expected here: a salvage removes it after requesting the loss check.
    if (flags & (unsigned)BOOKIE_STORE_UNCHECKED) return RT_OK;
    damage_report(shard, rt_arena_print(&shard->arena,
                                        "the file %s of shard %u is missing or damaged, so a "
                                        "loss of the latest entries cannot be ruled out",
                                        shard->watermarks.lost, shard->options.index));
    return is_data_loss_refused(shard) ? RT_OK : store_mark_at_risk(shard->store, why);
}
