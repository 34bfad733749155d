// Internal statistics of a topic: its ledgers and cursors.
#include <inttypes.h>

#include "broker/http/call/fields.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/features/compaction/compaction.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"

enum { RANGES_MAX = 10000 };  // in the text of one cursor; more are replaced by "..."

static bool is_offloaded(const struct proto_ml_ledger *ledger) {
    return ledger->has_offload && ledger->offload.complete;
}

static json_t *ledger_json(const struct proto_ml_ledger *ledger, uint64_t entries, uint64_t bytes) {
    json_t *out = json_object();
    json_object_set_new(out, "ledgerId", json_integer(ledger->ledger));
    json_object_set_new(out, "entries", json_integer((json_int_t)entries));
    json_object_set_new(out, "size", json_integer((json_int_t)bytes));
    field_bool(out, "offloaded", is_offloaded(ledger));
    field_bool(out, "underReplicated", false);
    return out;
}

// Adds only the summaries of the pages, because they may hold a million ledgers.
static void pages_add(json_t *out, const struct managed_ledger *log) {
    const struct broker_directory *directory = managed_ledger_directory(log);
    if (!directory->count) return;
    json_t *pages = json_array();
    for (size_t i = 0; i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        json_t *item = json_object();
        field_int(item, "firstLedgerId", (uint64_t)page->first_ledger);
        field_int(item, "lastLedgerId", (uint64_t)page->last_ledger);
        field_int(item, "ledgers", page->count);
        field_int(item, "entries", page->entries);
        field_int(item, "size", page->bytes);
        field_int(item, "offloadedSize", page->offloaded_bytes);
        json_array_append_new(pages, item);
    }
    json_object_set_new(out, "ledgerPages", pages);
}

static void log_fill(json_t *out, const struct managed_ledger *log, struct rt_arena *arena) {
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    const struct proto_ml_info *info = managed_ledger_stored(log);
    struct managed_stats stats;
    json_t *ledgers = json_array();
    managed_ledger_stats(log, &stats);
    const struct broker_directory *directory = managed_ledger_directory(log);
    uint64_t entries = 0;
    for (size_t i = 0; i < directory->count; i++) entries += directory->pages[i].entries;
    for (size_t i = 0; i < info->ledger_count; i++) entries += managed_ledger_size(log, i).entries;
    field_int(out, "entriesAddedCounter", broker_ledger_list_last(spans));
    field_int(out, "numberOfEntries", entries);
    field_int(out, "totalSize", managed_ledger_bytes_behind(log, 0));
    field_int(out, "currentLedgerEntries", stats.open_entries);
    field_int(out, "currentLedgerSize", stats.open_bytes);
    field_text(out, "lastLedgerCreatedTimestamp",
               rt_bytes_of(stats.open_since_ms ? field_time(arena, stats.open_since_ms) : ""));
    if (stats.failed_ms)
        field_text(out, "lastLedgerCreationFailureTimestamp",
                   rt_bytes_of(field_time(arena, stats.failed_ms)));
    else
        json_object_set_new(out, "lastLedgerCreationFailureTimestamp", json_null());
    field_int(out, "pendingAddEntriesCount", stats.pending_adds);
    field_position(out, "lastConfirmedEntry", broker_ledger_list_end(spans));
    field_text(out, "state", rt_bytes_of(stats.state));
    for (size_t i = 0; i < info->ledger_count; i++) {
        // Omits ledgers after the open one, which are about to be removed (managed_rollover.c).
        if (stats.open_ledger >= 0 && info->ledgers[i].ledger > stats.open_ledger) break;
        struct managed_size size = managed_ledger_size(log, i);
        // Pulsar shows the open ledger without entries.
        bool is_open = info->ledgers[i].ledger == stats.open_ledger;
        json_array_append_new(ledgers, ledger_json(&info->ledgers[i], is_open ? 0 : size.entries,
                                                   is_open ? 0 : size.bytes));
    }
    json_object_set_new(out, "ledgers", ledgers);
    pages_add(out, log);
}

// Prints the acknowledged ranges as "[(1:3..1:7],(2:0..2:1]]", where the first position of each is
// excluded. Returns the number of ranges.
static uint64_t ranges_print(const struct broker_ledger_list *spans, const struct broker_acks *acks,
                             struct rt_buf *out) {
    uint64_t count = 0, last = broker_ledger_list_last(spans);
    uint64_t at = acks->behind ? broker_acks_next_acked(acks, acks->done + 1) : 0;
    rt_buf_print(out, "[");
    while (at && at <= last) {
        uint64_t end = broker_acks_next_open(acks, at);
        struct proto_ml_position low = broker_position_of(spans, at - 1);
        struct proto_ml_position high = broker_position_of(spans, end - 1);
        if (count < RANGES_MAX)
            rt_buf_print(out, "%s(%" PRId64 ":%" PRId64 "..%" PRId64 ":%" PRId64 "]",
                         count ? "," : "", low.ledger, low.entry, high.ledger, high.entry);
        count++;
        at = broker_acks_next_acked(acks, end);
    }
    rt_buf_print(out, count > RANGES_MAX ? ",...]" : "]");
    return count;
}

static json_t *cursor_properties_json(const struct managed_cursor *cursor) {
    size_t count = 0;
    const struct proto_ml_number *numbers =
        cursor ? managed_cursor_position_properties(cursor, &count) : NULL;
    json_t *out = json_object();
    for (size_t i = 0; i < count; i++)
        json_object_setn_new(out, (const char *)numbers[i].name.data, numbers[i].name.size,
                             json_integer(numbers[i].value));
    return out;
}

static json_t *cursor_json(const struct broker_subscription *subscription, struct rt_arena *arena) {
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    struct managed_cursor_stats stats = {.ledger = -1};
    struct rt_buf ranges = {0};
    json_t *out = json_object();
    if (subscription->cursor) managed_cursor_stats(subscription->cursor, &stats);
    uint64_t holes = ranges_print(spans, acks, &ranges);
    field_position(out, "markDeletePosition", broker_position_of(spans, acks->done));
    field_position(out, "readPosition", broker_position_of(spans, subscription->next));
    field_bool(out, "waitingReadOp", subscription->consumer_count && !subscription->is_reading);
    field_int(out, "pendingReadOps", subscription->is_reading);
    field_int(out, "messagesConsumedCounter", acks->done + acks->behind);
    json_object_set_new(out, "cursorLedger", json_integer(stats.ledger));
    json_object_set_new(out, "cursorLedgerLastEntry", json_integer((json_int_t)stats.entries - 1));
    field_text(out, "individuallyDeletedMessages", rt_buf_bytes(&ranges));
    if (stats.switched_ms)
        field_text(out, "lastLedgerSwitchTimestamp",
                   rt_bytes_of(field_time(arena, stats.switched_ms)));
    bool is_open = stats.ledger >= 0 || !subscription->cursor;
    field_text(out, "state", rt_bytes_of(is_open ? "Open" : "NoLedger"));
    field_bool(out, "active", subscription->consumer_count > 0);
    field_int(out, "numberOfEntriesSinceFirstNotAckedMessage",
              broker_ledger_list_last(spans) - acks->done);
    field_int(out, "totalNonContiguousDeletedMessagesRange", holes);
    field_bool(out, "subscriptionHavePendingRead", subscription->is_reading);
    field_bool(out, "subscriptionHavePendingReplayRead",
               subscription->is_reading && subscription->reads == BROKER_READS_AGAIN);
    json_object_set_new(out, "properties", cursor_properties_json(subscription->cursor));
    rt_buf_fini(&ranges);
    return out;
}

json_t *topic_log_json(const struct managed_ledger *log, struct rt_arena *arena) {
    json_t *out = json_object(), *internals = json_object();
    log_fill(internals, log, arena);
    field_text(out, "managedLedgerName", rt_bytes_of(managed_ledger_name(log)));
    json_object_set_new(out, "managedLedgerInternalStats", internals);
    return out;
}

json_t *topic_internals_json(const struct broker_topic *topic, struct rt_arena *arena) {
    json_t *out = json_object(), *cursors = json_object();
    uint64_t waiting = 0;
    const struct broker_subscription *item = topic->subscriptions;
    log_fill(out, topic->log, arena);
    for (; item; item = item->hh.next) {
        json_object_set_new(cursors, item->name, cursor_json(item, arena));
        waiting += item->consumer_count && !item->is_reading;
    }
    for (item = topic->cursors; item; item = item->hh.next) {  // of replicators
        if (item->cursor) json_object_set_new(cursors, item->name, cursor_json(item, arena));
    }
    field_int(out, "waitingCursorsCount", waiting);
    json_object_set_new(out, "cursors", cursors);
    json_object_set_new(out, "schemaLedgers", json_array());
    const struct broker_compaction_stats compaction = broker_compaction_stats(topic);
    bool has_ledger = compaction.ledger >= 0;
    json_object_set_new(out, "compactedLedger",
                        json_pack("{s:I, s:I, s:I, s:b, s:b}", "ledgerId",
                                  (json_int_t)compaction.ledger, "entries",
                                  has_ledger ? (json_int_t)compaction.ledger_entries : -1, "size",
                                  has_ledger ? (json_int_t)compaction.ledger_bytes : -1,
                                  "offloaded", 0, "underReplicated", 0));
    return out;
}

static json_t *position_json(struct proto_ml_position position) {
    return json_pack("{s:I, s:I}", "ledgerId", (json_int_t)position.ledger, "entryId",
                     (json_int_t)position.entry);
}

// Adds the stored position of each cursor of a table.
static void cursor_positions_add(json_t *cursors, const struct broker_subscription *item) {
    for (; item; item = item->hh.next) {
        const struct broker_ledger_list *spans = managed_ledger_spans(item->topic->log);
        struct managed_cursor_stats stats;
        if (!item->cursor) continue;
        managed_cursor_stats(item->cursor, &stats);
        json_t *mark =
            position_json(broker_position_of(spans, broker_subscription_acks(item)->done));
        json_object_set_new(cursors, item->name,
                            json_pack("{s:I, s:o}", "cursorsLedgerId", (json_int_t)stats.ledger,
                                      "markDelete", mark));
    }
}

json_t *topic_info_json(const struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_stored(topic->log);
    json_t *out = json_object(), *ledgers = json_array(), *cursors = json_object();
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *ledger = &info->ledgers[i];
        json_array_append_new(
            ledgers, json_pack("{s:I, s:I, s:I, s:I, s:b}", "ledgerId", (json_int_t)ledger->ledger,
                               "entries", (json_int_t)ledger->entries, "size",
                               (json_int_t)ledger->size, "timestamp", (json_int_t)ledger->closed_ms,
                               "isOffloaded", is_offloaded(ledger)));
    }
    json_object_set_new(out, "ledgers", ledgers);
    pages_add(out, topic->log);
    if (info->has_terminated)
        json_object_set_new(out, "terminatedPosition", position_json(info->terminated));
    cursor_positions_add(cursors, topic->subscriptions);
    cursor_positions_add(cursors, topic->cursors);
    json_object_set_new(out, "cursors", cursors);
    return out;
}
