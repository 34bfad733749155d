// Reads the entries of a fenced cluster's ledgers, by the route `tail`, and notes the gaps.
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/names/topic.h"
#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/piece.h"
#include "cli/region/export.h"
#include "cli/shared/pulsar_run.h"

// After UNREADABLE_MAX unreadable entries in a row, the rest of a ledger is given up.
enum { UNREADABLE_MAX = 10000, GAPS_SHOWN = 20 };

struct progress {
    int64_t end;  // the number of the ledger's entries
    unsigned unreadable;
    bool is_refused;
};

// GAPS AND REQUESTS

void export_gap_report(struct export *self, const char *format, ...) {
    char text[BROKER_NAME_MAX + 2 * RT_WHY_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    self->has_gap = true;
    if (json_object_get(self->gaps, text)) return;
    json_object_set_new_nocheck(self->gaps, text, json_null());
    if (json_object_size(self->gaps) <= GAPS_SHOWN)
        pulsar_complain("region export", "not exported: %s", text);
}

// Only status 500 concerns a single ledger. Any other failure would recur for each, so it fails the
// export.
const char *export_request_send(struct export *self, const char *route, struct rt_bytes body) {
    self->call.route = route;
    self->call.body = body;
    if (pair_call_send_retrying(self->run, &self->call)) return NULL;
    if (self->call.status != 500) {
        pair_call_complain(self->run, &self->call);
        self->has_failed = true;
    }
    return self->call.why;
}

// LEDGERS

void export_entry_gap_report(const struct export_reading *reading, const char *reason) {
    export_gap_report(reading->export, "%s, entry %" PRId64 ":%" PRId64 ": %s", reading->name,
                      reading->ledger, reading->entry, reason);
}

// Processes the entries of one answer. Returns why the ledger must be given up, or NULL.
static const char *entries_reply_process(struct export_reading *self, struct progress *progress) {
    const struct rt_bytes body = rt_buf_bytes(&self->export->call.answer.response.body);
    struct rt_reader r = rt_reader_over(body);
    struct backup_piece piece = {.first_entry = self->entry};
    struct backup_piece_reader entries;
    struct rt_bytes entry;
    struct rt_why why;
    progress->end = (int64_t)backup_read_up_to(&r, INT64_MAX);
    piece.entries = (uint32_t)backup_read_up_to(&r, UINT32_MAX);
    if (rt_reader_failed(&r)) return "the answer is damaged";
    const struct rt_bytes rest = rt_bytes_skip(body, body.size - rt_reader_left(&r));
    piece.size = (uint32_t)rest.size;
    if (self->entry >= progress->end) return NULL;
    if (!piece.entries) {
        if (++progress->unreadable == UNREADABLE_MAX) return "too many entries are unreadable";
        rt_why_write(&why, "%.*s", (int)rest.size, (const char *)rest.data);
        export_entry_gap_report(self, why.text);
        self->entry++;
        return NULL;
    }
    if (backup_piece_open(rest, self->ledger, &piece, &entries)) return "the answer is damaged";
    for (progress->unreadable = 0; backup_piece_next(&entries, &entry); self->entry++) {
        progress->is_refused = !self->process(self, entry);
        if (progress->is_refused) break;
    }
    return NULL;
}

int64_t export_ledger_read(struct export_reading *self, int64_t ledger, int64_t first) {
    struct progress progress = {.end = INT64_MAX};
    const char *problem = NULL;
    struct rt_buf request = {0};
    self->ledger = ledger;
    self->entry = first;
    while (self->entry < progress.end && !progress.is_refused && !problem &&
           !self->export->has_failed) {
        rt_buf_clear(&request);
        struct rt_writer w = rt_writer_into(&request);
        rt_write_varint(&w, (uint64_t)ledger);
        rt_write_varint(&w, (uint64_t)self->entry);
        broker_sized_write(&w, rt_bytes_of(self->managed));
        problem = export_request_send(self->export, "tail", rt_buf_bytes(&request));
        if (!problem) problem = entries_reply_process(self, &progress);
    }
    rt_buf_fini(&request);
    if (problem && !self->export->has_failed)
        export_gap_report(self->export, "%s, ledger %" PRId64 " from entry %" PRId64 " on: %s",
                          self->name, ledger, self->entry, problem);
    return progress.is_refused ? self->entry : -1;
}

static int span_compare(const void *a, const void *b) {
    const int64_t x = ((const struct export_span *)a)->ledger;
    const int64_t y = ((const struct export_span *)b)->ledger;
    return (x > y) - (x < y);
}

struct export_span *export_spans_of(const json_t *ledgers) {
    const size_t count = json_array_size(ledgers);
    struct export_span *spans = rt_alloc_zero(count + 1, sizeof(*spans));
    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(ledgers, i), *bounds = json_array_get(row, 3);
        spans[i] = (struct export_span){.ledger = json_integer_value(json_array_get(row, 0)),
                                        .fork = json_integer_value(json_array_get(row, 1)),
                                        .lacks_front = json_is_true(json_array_get(row, 2)),
                                        .is_compacted = bounds != NULL,
                                        .front = json_integer_value(json_array_get(bounds, 0)),
                                        .newest = json_integer_value(json_array_get(bounds, 1))};
    }
    qsort(spans, count, sizeof(*spans), span_compare);
    return spans;
}
