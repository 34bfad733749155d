#include "broker/features/offsets/paged.h"

#include "broker/features/offsets/record.h"
#include "broker/storage/log/pages/rows.h"

void broker_offsets_forget_trimmed(struct broker_offsets *self) {
    uint64_t first = broker_ledger_list_first(broker_offsets_spans(self));
    broker_segments_trim(&self->segments, first);
    struct broker_segment *oldest = self->segments.items;
    if (!self->segments.count || !oldest->is_summary || oldest->begin.ordinal >= first) return;
    const struct broker_page *page = managed_ledger_page(self->feature.topic->log, oldest->ledger);
    if (!page) return;
    oldest->begin = (struct broker_offset_point){first, page->offsets.first};
    oldest->timestamp_bound = page->offsets.timestamp_bound;
}

// Returns NULL if the page has its own segments, or none.
static const struct broker_segment *summary_of(const struct broker_offsets *self,
                                               const struct broker_page *page) {
    const struct broker_offset_point last = {managed_page_end(self->feature.topic->log, page) - 1,
                                             -1};
    size_t i = broker_segments_find(&self->segments, last);
    if (i == self->segments.count) return NULL;
    const struct broker_segment *segment = &self->segments.items[i];
    return segment->is_summary && segment->ledger == page->last_ledger ? segment : NULL;
}

const struct broker_segment *broker_offsets_next_summary_to_refine(struct broker_offsets *self) {
    const struct broker_directory *directory = managed_ledger_directory(self->feature.topic->log);
    if (!directory->count) return NULL;
    broker_offsets_forget_trimmed(self);
    for (size_t i = 0; self->has_counted_pages && i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        const struct broker_segment *summary =
            page->offsets.has_counted ? summary_of(self, page) : NULL;
        if (summary) return summary;
    }
    self->has_counted_pages = false;
    // Trimming needs to know which ledger has the log start.
    const struct broker_segments *segments = &self->segments;
    size_t i = broker_segments_find(segments, (struct broker_offset_point){0, self->deleted_below});
    const struct broker_segment *at = i < segments->count ? &segments->items[i] : NULL;
    return at && at->is_summary && at->begin.offset < self->deleted_below ? at : NULL;
}

// REFINING

struct refining {
    struct managed_page_fetch fetch;
    struct rt_task task;
    struct broker_offsets *offsets;
    int64_t ledger;
    broker_refined_fn *done;
    void *context;
};

static rt_err summary_replace(struct broker_offsets *self, const struct broker_segment *summary,
                              const struct proto_ml_ledger *rows, size_t count) {
    struct broker_segments fine = {.end = summary->begin};
    bool is_valid = true;
    for (size_t i = 0; i < count && is_valid; i++) {
        const struct broker_ledger_span *span =
            broker_ledger_list_find(broker_offsets_spans(self), rows[i].ledger);
        // A shadow topic keeps the ordinals of a ledger that its source has thinned out.
        if (span && span->before > fine.end.ordinal)
            broker_segments_extend(&fine,
                                   (struct broker_segment){.ledger = rows[i].ledger - 1,
                                                           .end = {span->before, fine.end.offset},
                                                           .timestamp_bound = -1,
                                                           .is_counted = true},
                                   true);
        is_valid = span && broker_segments_decode(&fine, span, broker_offsets_row_text(&rows[i]));
    }
    const struct broker_offset_point begin = broker_segments_begin(&fine);
    is_valid &= begin.ordinal == summary->begin.ordinal && begin.offset == summary->begin.offset &&
                fine.end.ordinal == summary->end.ordinal;
    if (is_valid) {
        broker_segments_end_at(&fine, summary->end.offset);
        broker_segments_replace(&self->segments, (size_t)(summary - self->segments.items), &fine);
    }
    broker_segments_fini(&fine);
    return is_valid ? RT_OK : RT_ECORRUPT;
}

static void on_page_fetched(struct managed_page_fetch *fetch, rt_err err) {
    const struct refining self = *rt_container_of(fetch, struct refining, fetch);
    struct broker_topic *topic = self.offsets->feature.topic;
    rt_free(rt_container_of(fetch, struct refining, fetch));
    broker_offsets_forget_trimmed(self.offsets);
    const struct broker_page *page = managed_ledger_page(topic->log, self.ledger);
    const struct broker_segment *summary = page ? summary_of(self.offsets, page) : NULL;
    const struct proto_ml_ledger *rows = summary ? managed_page_rows(topic->log, page) : NULL;
    if (!err && rows) err = summary_replace(self.offsets, summary, rows, page->count);
    self.done(self.context, err);
    broker_topic_drop(topic);
}

static void page_load(struct rt_task *task) {
    struct refining *self = rt_container_of(task, struct refining, task);
    struct managed_ledger *log = self->offsets->feature.topic->log;
    const struct broker_page *page = managed_ledger_page(log, self->ledger);
    if (!page || managed_page_rows(log, page)) return on_page_fetched(&self->fetch, RT_OK);
    managed_page_fetch(log, &self->fetch, page, on_page_fetched);
}

void broker_offsets_refine_summary(struct broker_offsets *self,
                                   const struct broker_segment *summary, broker_refined_fn *done,
                                   void *context) {
    struct refining *refining = RT_NEW(struct refining);
    *refining = (struct refining){
        .offsets = self, .ledger = summary->ledger, .done = done, .context = context};
    broker_topic_hold(self->feature.topic);
    rt_task_init(&refining->task, page_load, "broker.offsets_refine");
    rt_defer(self->feature.topic->loop, &refining->task);
}
