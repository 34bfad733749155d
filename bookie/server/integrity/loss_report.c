#include "bookie/server/integrity/loss_report.h"

#include <inttypes.h>

#include "proto/bookkeeper/entry_groups.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/log.h"

// THE TEXT

static struct rt_bytes custom_metadata_value(const struct proto_ledger_metadata *metadata,
                                             const char *key) {
    for (size_t i = 0; i < metadata->custom_count; i++) {
        if (rt_bytes_equal(metadata->custom[i].key, rt_bytes_of(key)))
            return metadata->custom[i].value;
    }
    return (struct rt_bytes){0};
}

static void custom_metadata_print(const struct proto_ledger_metadata *metadata, const char *key,
                                  const char *label, struct rt_buf *out) {
    char text[RT_DAMAGE_TEXT_SIZE];
    rt_damage_text_set(text, sizeof(text), custom_metadata_value(metadata, key));
    if (text[0]) rt_buf_print(out, " %s=%s", label, text);
}

// Appends the ledger's labels (topic etc.) and a NUL.
static void ledger_labels_append(const struct proto_ledger_metadata *metadata,
                                 struct rt_buf *text) {
    custom_metadata_print(metadata, "pulsar/managed-ledger", "topic", text);
    custom_metadata_print(metadata, "pulsar/compactedTopic", "compacted_topic", text);
    custom_metadata_print(metadata, "pulsar/cursor", "subscription", text);
    custom_metadata_print(metadata, "pulsar/schemaId", "schema", text);
    custom_metadata_print(metadata, "component", "kind", text);
    rt_buf_append(text, RT_BYTES("", 1));
}

void bookie_loss_log_open_ledger_end(const struct bookie_ledger *ledger,
                                     const struct proto_ledger_metadata *metadata) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "ledger=%" PRId64 " first=%" PRId64, ledger->id, ledger->last_entry + 1);
    ledger_labels_append(metadata, &text);
    // Logged as info, because the log suppresses most of a series of similar warnings.
    rt_log_info("bookie", "this bookie lacks the later entries, if there were any %s",
                (const char *)text.data);
    rt_buf_fini(&text);
}

// `last` is RT_DAMAGE_UNKNOWN for entries that may never have existed.
static void lost_range_report(const struct bookie_loss_report *report, int64_t first,
                              int64_t last) {
    const struct rt_damage_entries entries = {report->ledger->id, first, last};
    bool is_certain = last != RT_DAMAGE_UNKNOWN;
    const char *what =
        is_certain ? "entries are lost" : "later entries, if there were any, are lost";
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s ledger=%" PRId64 " first=%" PRId64, what, entries.ledger, first);
    if (is_certain) rt_buf_print(&text, " last=%" PRId64, last);
    ledger_labels_append(report->metadata, &text);
    const char *values = (const char *)text.data + strlen(what) + 1;
    if (is_certain)
        rt_log_error("bookie", "entries are lost %s", values);
    else
        rt_log_error("bookie", "later entries, if there were any, are lost %s", values);
    rt_damage_report_entries(report->options->damage, RT_DAMAGE_LOST, entries,
                             "%s: this bookie had the only replica", what);
    report->options->events->lost(report->options->events, (const char *)text.data);
    rt_buf_fini(&text);
}

// THE COMPARISON

static bool is_own_entry(const struct bookie_loss_report *report, int64_t entry) {
    const struct proto_ledger_metadata *metadata = report->metadata;
    const struct rt_bytes *bookies = proto_ledger_segment_of(metadata, entry)->bookies;
    return rt_bytes_equal(bookies[entry % metadata->ensemble_size],
                          rt_bytes_of(report->options->bookie_id));
}

static bool is_open_on_this_bookie(const struct bookie_loss_report *report) {
    const struct proto_ledger_metadata *metadata = report->metadata;
    int64_t first = metadata->segments[metadata->segment_count - 1].first_entry;
    for (uint32_t i = 0; metadata->state != PROTO_LEDGER_CLOSED && i < metadata->ensemble_size;
         i++) {
        if (is_own_entry(report, first + i)) return true;
    }
    return false;
}

// Reports as lost the entries from `first` to `last` that this bookie should store. It has none of
// them.
static void own_entries_report_lost(const struct bookie_loss_report *report, int64_t first,
                                    int64_t last) {
    while (first <= last && !is_own_entry(report, first)) first++;
    while (first <= last && !is_own_entry(report, last)) last--;
    if (first <= last) lost_range_report(report, first, last);
}

// Reports the gaps in the ledger's entries. A recovery ends an open ledger at the first missing
// entry above `lac`, so the entries after that one are lost too.
static void gaps_report(struct bookie_loss_report *report, int64_t lac) {
    const struct proto_ledger_metadata *metadata = report->metadata;
    struct bookie_store *store = report->options->store;
    bool is_open = is_open_on_this_bookie(report);
    const struct rt_buf *groups = &report->entries.entries;
    int64_t complete = metadata->state == PROTO_LEDGER_CLOSED
                           ? metadata->last_entry
                           : metadata->segments[metadata->segment_count - 1].first_entry - 1;
    int64_t end =
        is_open && report->ledger->last_entry > complete ? report->ledger->last_entry : complete;
    int64_t next = 0;
    for (int64_t id; (id = proto_bk_entry_groups_next(groups, next)) >= 0 && id <= end;) {
        bool has_gap = id - next >= metadata->ensemble_size;
        if (is_open && has_gap && id - 1 > lac && id - 1 > complete) break;
        own_entries_report_lost(report, next, id - 1);
        next = id + 1;
    }
    own_entries_report_lost(report, next, end);
    report->is_end_logged = is_open && (bookie_store_flags(store) & BOOKIE_STORE_ENDS_KNOWN);
    if (report->is_end_logged)
        bookie_loss_log_open_ledger_end(report->ledger, metadata);
    else if (is_open)
        lost_range_report(report, end + 1, RT_DAMAGE_UNKNOWN);
    int64_t last = proto_bk_entry_groups_last(groups);
    if (last < report->ledger->last_entry) bookie_ledger_shorten(store, report->ledger, last);
}

// THE STEPS

static void report_finish(struct bookie_loss_report *report, rt_err err, int64_t lac) {
    if (!err) gaps_report(report, lac);
    rt_buf_fini(&report->entries.entries);
    report->done(report, err);
}

// Takes the LAC from the last entry. A read error is ignored here, because the upkeep finds and
// reports it.
static void on_last_entry_read(struct bookie_read_op *op, rt_err err) {
    struct proto_entry_ids ids;
    bool has_lac = !err && !proto_entry_ids_read(rt_slice_bytes(op->body), &ids);
    if (!err) rt_slice_drop(&op->body);
    report_finish(rt_container_of(op, struct bookie_loss_report, read), RT_OK,
                  has_lac ? ids.lac : INT64_MAX);
}

static void on_entries_read(struct bookie_entries_op *op, rt_err err) {
    struct bookie_loss_report *report = rt_container_of(op, struct bookie_loss_report, entries);
    int64_t last = proto_bk_entry_groups_last(&op->entries);
    if (err == RT_ETOOBIG || err == RT_ECORRUPT) {
        rt_log_warn("bookie",
                    "a ledger cannot be checked for lost entries ledger=%" PRId64 " err=%s",
                    report->ledger->id, rt_err_name(err));
        rt_buf_fini(&op->entries);
        return report->done(report, RT_OK);
    }
    if (err || last < 0 || !is_open_on_this_bookie(report)) return report_finish(report, err, -1);
    report->read = (struct bookie_read_op){
        .ledger = report->ledger, .entry = last, .done = on_last_entry_read};
    bookie_store_read(report->options->store, &report->read);
}

void bookie_loss_report_start(struct bookie_loss_report *report) {
    report->entries = (struct bookie_entries_op){.ledger = report->ledger, .done = on_entries_read};
    bookie_store_entries(report->options->store, &report->entries);
}
