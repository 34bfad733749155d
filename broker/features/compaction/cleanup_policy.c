#include "broker/features/compaction/cleanup_policy.h"

#include "broker/features/offsets/offsets.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"

// A run rewrites everything, so it waits until a limit is exceeded by 1/SLACK_DIVISOR.
enum { SLACK_DIVISOR = 4 };
enum { NEEDED_TOMBSTONE_MS = 60000 };  // between runs that only other clusters make futile

bool broker_cleanup_is_on(const struct broker_topic *topic) {
    return broker_topic_is_read_by_offset(topic) && broker_topic_log_configs(topic).compacts &&
           !managed_ledger_is_shadow(topic->log);
}

static int64_t now_ms_of(const struct broker_topic *topic) {
    return (int64_t)broker_stats_now_ms(topic->topics);
}

// Returns false for a time of 0 or a negative age, which both mean none.
static bool is_older(const struct broker_topic *topic, int64_t time_ms, int64_t age_ms) {
    return time_ms > 0 && age_ms >= 0 && now_ms_of(topic) - time_ms >= age_ms;
}

// THE DIRTY PART OF THE LOG

struct dirty_log {
    uint64_t done, end;  // it has the ordinals behind `done` up to `end`
    int64_t first_closed_ms;
};

// Returns the last cleaned ordinal. A compaction by Pulsar's rules does not count, as it drops
// tombstones.
static uint64_t last_cleaned(const struct broker_compaction *compaction) {
    const struct broker_ledger_list *spans = managed_ledger_spans(compaction->feature.topic->log);
    const struct broker_compacted *compacted = compaction->compacted;
    uint64_t done = broker_ledger_list_first(spans);
    if (!compaction->replaces_log || !compacted) return done;
    uint64_t copied = compacted->count ? broker_ordinal_upto(spans, compacted->last) : 0;
    if (compaction->kept > done) done = compaction->kept;
    return copied > done ? copied : done;
}

static struct dirty_log dirty_log_of(const struct broker_compaction *compaction,
                                     int64_t lag_min_ms) {
    const struct broker_topic *topic = compaction->feature.topic;
    const struct proto_ml_info *info = managed_ledger_info(topic->log);
    struct dirty_log dirty = {.done = last_cleaned(compaction)};
    dirty.end = dirty.done;
    const struct broker_directory *directory = managed_ledger_directory(topic->log);
    const struct proto_ml_position next =
        broker_position_of(managed_ledger_spans(topic->log), dirty.done + 1);
    for (size_t i = 0; i < directory->count && !managed_ledger_is_shadow(topic->log); i++) {
        const struct broker_page *page = &directory->pages[i];
        if (page->last_ledger < next.ledger) continue;
        uint64_t end = managed_page_end(topic->log, page);
        if (end > broker_topic_last_readable(topic) ||
            !is_older(topic, page->closed_ms, lag_min_ms))
            return dirty;
        if (!dirty.first_closed_ms) dirty.first_closed_ms = page->first_closed_ms;
        dirty.end = end;
    }
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *ledger = &info->ledgers[i];
        const struct broker_ledger_span *span =
            broker_ledger_list_find(managed_ledger_spans(topic->log), ledger->ledger);
        uint64_t end = span ? span->before + span->entries : 0;
        if (end <= dirty.end) continue;
        if (end > broker_topic_last_readable(topic) ||
            !is_older(topic, ledger->closed_ms, lag_min_ms))
            break;
        if (!dirty.first_closed_ms) dirty.first_closed_ms = ledger->closed_ms;
        dirty.end = end;
    }
    return dirty;
}

static int64_t clean_bytes_of(const struct broker_compaction *compaction) {
    return compaction->compacted && compaction->replaces_log
               ? ledger_length(compaction->compacted->ledger)
               : 0;
}

static int64_t excess_bytes_of(const struct broker_compaction *compaction, int64_t limit) {
    return limit >= 0 && clean_bytes_of(compaction) > limit ? clean_bytes_of(compaction) - limit
                                                            : 0;
}

// WHEN A RUN IS DUE

// A ledger is open for at most half of the maximum lag (broker/topic/log_rules.c).
static bool is_dirty_log_due(const struct broker_compaction *compaction,
                             const struct broker_log_configs *configs) {
    const struct broker_topic *topic = compaction->feature.topic;
    const struct dirty_log dirty = dirty_log_of(compaction, configs->compaction_lag_min_ms);
    const struct broker_retention retention = broker_topic_retention(topic);
    if (dirty.end == dirty.done) return false;
    int64_t bytes = (int64_t)(managed_ledger_bytes_behind(topic->log, dirty.done) -
                              managed_ledger_bytes_behind(topic->log, dirty.end));
    return (double)bytes >=
               configs->dirty_ratio_min * (double)(bytes + clean_bytes_of(compaction)) ||
           is_older(topic, dirty.first_closed_ms, configs->compaction_lag_max_ms / 2) ||
           is_older(topic, dirty.first_closed_ms, retention.ms) ||
           (retention.bytes >= 0 && bytes > retention.bytes);
}

static bool age_is_due(const struct broker_compaction *compaction, int64_t time_ms,
                       int64_t age_ms) {
    const struct broker_topic *topic = compaction->feature.topic;
    return is_older(topic, time_ms, age_ms) &&
           is_older(topic, compaction->summary.made_ms, age_ms / SLACK_DIVISOR);
}

static bool is_compacted_ledger_due(const struct broker_compaction *compaction,
                                    int64_t tombstone_ms) {
    const struct broker_cleanup_summary *summary = &compaction->summary;
    const struct broker_retention retention = broker_topic_retention(compaction->feature.topic);
    int64_t excess = excess_bytes_of(compaction, retention.bytes);
    bool pauses = compaction->has_needed_tombstone &&
                  !is_older(compaction->feature.topic, summary->made_ms, NEEDED_TOMBSTONE_MS);
    return (!pauses && age_is_due(compaction, summary->oldest_tombstone_ms, tombstone_ms)) ||
           age_is_due(compaction, summary->oldest_ms, retention.ms) ||
           (excess > retention.bytes / SLACK_DIVISOR &&
            excess - 2 * BROKER_CLEANUP_ENTRY_OVERHEAD > summary->first_entry_bytes);
}

// Returns -1 until all entries have their offsets.
static int64_t start_offset_of(struct broker_topic *topic) {
    struct broker_offset_bounds bounds;
    if (!broker_offsets_require(topic) || !broker_offsets_bounds(topic, &bounds)) return -1;
    return bounds.start;
}

bool broker_cleanup_is_due(const struct broker_compaction *compaction) {
    const struct broker_log_configs configs = broker_topic_log_configs(compaction->feature.topic);
    return (is_dirty_log_due(compaction, &configs) ||
            is_compacted_ledger_due(compaction, configs.tombstone_ms)) &&
           start_offset_of(compaction->feature.topic) >= 0;
}

rt_err broker_cleanup_plan(const struct broker_compaction *compaction,
                           struct broker_compaction_run *run) {
    struct broker_topic *topic = compaction->feature.topic;
    const struct broker_log_configs configs = broker_topic_log_configs(topic);
    const struct broker_retention retention = broker_topic_retention(topic);
    struct dirty_log dirty = dirty_log_of(compaction, configs.compaction_lag_min_ms);
    struct broker_offset_bounds bounds;
    if (start_offset_of(topic) < 0 || !broker_offsets_bounds(topic, &bounds)) return RT_EAGAIN;
    // A run that an operator has asked for takes the open ledger, too.
    if (!compaction->is_scheduled && !configs.compaction_lag_min_ms &&
        broker_topic_last_readable(topic) > dirty.end)
        dirty.end = broker_topic_last_readable(topic);
    // The cursor never moves back, so the run must reach it.
    if (dirty.end < broker_subscription_acks(compaction->cursor)->done) return RT_ENOTFOUND;
    if (dirty.end == dirty.done && !compaction->compacted) return RT_ENOTFOUND;
    run->stream.first = dirty.done + 1;
    run->stream.end = dirty.end;
    run->stream.counts_offsets = true;
    run->stream.first_offset = compaction->summary.end_offset;
    run->cleanup =
        (struct broker_cleanup){.now_ms = now_ms_of(topic),
                                .tombstone_ms = configs.tombstone_ms,
                                .retention_ms = retention.ms,
                                .excess_bytes = excess_bytes_of(compaction, retention.bytes),
                                .start_offset = compaction->replaces_log ? bounds.start : 0,
                                .end_offset = bounds.end,
                                .summary.made_ms = now_ms_of(topic)};
    run->is_cleanup = true;
    return RT_OK;
}

bool broker_cleanup_is_current(const struct broker_topic *topic,
                               const struct broker_cleanup *rules) {
    return broker_cleanup_is_on(topic) && broker_topic_retention(topic).ms == rules->retention_ms &&
           broker_topic_log_configs(topic).tombstone_ms == rules->tombstone_ms;
}

bool broker_cleanup_has_expired(const struct broker_compaction *compaction) {
    struct broker_topic *topic = compaction->feature.topic;
    const struct broker_retention retention = broker_topic_retention(topic);
    int64_t later_bytes = (int64_t)managed_ledger_bytes_behind(topic->log, compaction->kept);
    const struct broker_cleanup_summary *summary = &compaction->summary;
    return is_older(topic, summary->newest_ms ? summary->newest_ms : summary->made_ms,
                    retention.ms) ||
           (retention.bytes >= 0 && later_bytes >= retention.bytes) ||
           start_offset_of(topic) >= summary->end_offset;
}

// NUMBERS OF THE CURSOR

#define NUMBER(name, member) "geminga.cleanup" name, offsetof(struct broker_cleanup_summary, member)

static const struct {
    const char *name;
    size_t offset;
} stored[BROKER_CLEANUP_NUMBERS] = {
    {NUMBER("Time", made_ms)},
    {NUMBER("Oldest", oldest_ms)},
    {NUMBER("Newest", newest_ms)},
    {NUMBER("OldestTombstone", oldest_tombstone_ms)},
    {NUMBER("FirstBytes", first_entry_bytes)},
    {NUMBER("EndOffset", end_offset)},
};

bool broker_cleanup_number_read(const struct proto_ml_number *number,
                                struct broker_cleanup_summary *summary) {
    int64_t value = number->value > 0 ? number->value : 0;
    for (size_t i = 0; i < BROKER_CLEANUP_NUMBERS; i++) {
        if (!rt_bytes_equal(number->name, rt_bytes_of(stored[i].name))) continue;
        memcpy((char *)summary + stored[i].offset, &value, sizeof(value));
        return true;
    }
    return false;
}

void broker_cleanup_numbers_write(const struct broker_cleanup_summary *summary,
                                  struct proto_ml_number numbers[BROKER_CLEANUP_NUMBERS]) {
    for (size_t i = 0; i < BROKER_CLEANUP_NUMBERS; i++) {
        numbers[i].name = rt_bytes_of(stored[i].name);
        memcpy(&numbers[i].value, (const char *)summary + stored[i].offset, sizeof(int64_t));
    }
}
