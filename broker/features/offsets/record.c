#include "broker/features/offsets/record.h"

#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/jumps.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"
#include "runtime/log.h"

// The property of the topic with its frontier, and that of a ledger with its segments.
#define KEY RT_BYTES_LITERAL(BROKER_OFFSETS_MARK)
#define JUMPS_KEY RT_BYTES_LITERAL(BROKER_OFFSET_JUMPS_KEY)

static struct rt_bytes value_of(const struct proto_ml_property *properties, size_t count,
                                struct rt_bytes key) {
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(properties[i].key, key)) return properties[i].value;
    }
    return (struct rt_bytes){0};
}

static struct rt_bytes frontier_text_of(const struct proto_ml_info *info) {
    return value_of(info->properties, info->property_count, KEY);
}

static void saved_frontier_apply(struct broker_offsets *self,
                                 const struct broker_offset_frontier *frontier, uint64_t ordinal) {
    self->deleted_below = frontier->deleted_below;
    self->saved_ledger = frontier->may_be_trimmed ? -1 : frontier->position.ledger;
    self->trimmable = frontier->may_be_trimmed || !ordinal ? ordinal : ordinal - 1;
}

// READING

bool broker_offsets_are_recorded(const struct broker_topic *topic) {
    return frontier_text_of(managed_ledger_stored(topic->log)).size;
}

struct rt_bytes broker_offsets_row_text(const struct proto_ml_ledger *row) {
    return value_of(row->properties, row->property_count, KEY);
}

static void summaries_read(struct broker_offsets *self) {
    const struct managed_ledger *log = self->feature.topic->log;
    const struct broker_directory *directory = managed_ledger_directory(log);
    struct broker_segments *segments = &self->segments;
    if (!directory->count) return;
    // Sums the entry counts to avoid looking up each page's spans. That fails if thinning has left
    // gaps.
    uint64_t end = managed_page_before(log, &directory->pages[0]), sum = end;
    for (size_t i = 0; i < directory->count; i++) sum += directory->pages[i].entries;
    bool adds_up = sum == managed_page_end(log, &directory->pages[directory->count - 1]);
    for (size_t i = 0; i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        const struct broker_offset_point begin = {adds_up ? end : managed_page_before(log, page),
                                                  page->offsets.first};
        end = adds_up ? end + page->entries : managed_page_end(log, page);
        if (!page->offsets.are_known) continue;
        if (begin.ordinal != segments->end.ordinal || begin.offset != segments->end.offset)
            segments->count = 0;
        segments->end = begin;
        const struct broker_segment summary = {.ledger = page->last_ledger,
                                               .end = {end, page->offsets.end},
                                               .timestamp_bound = page->offsets.timestamp_bound,
                                               .is_counted = page->offsets.has_counted,
                                               .is_summary = true};
        broker_segments_extend(segments, summary, true);
        self->has_counted_pages |= page->offsets.has_counted;
    }
}

// Segments that are missing or invalid are found again by a scan (survey.h).
static void segments_read(struct broker_offsets *self, const struct proto_ml_info *info,
                          struct broker_offset_point end) {
    struct broker_segments *segments = &self->segments;
    summaries_read(self);
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *ledger = &info->ledgers[i];
        const struct broker_ledger_span *span =
            broker_ledger_list_find(broker_offsets_spans(self), ledger->ledger);
        struct rt_bytes text = broker_offsets_row_text(ledger);
        if (span && !broker_segments_decode(segments, span, text)) segments->count = 0;
    }
    if (segments->end.ordinal != end.ordinal || segments->end.offset != end.offset)
        segments->count = 0;
    segments->end = end;
}

void broker_offsets_record_read(struct broker_offsets *self) {
    const struct broker_topic *topic = self->feature.topic;
    const struct proto_ml_info *info = managed_ledger_stored(topic->log);
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    struct broker_offset_frontier frontier;
    bool is_shadow = managed_ledger_is_shadow(topic->log);
    if (!broker_offset_frontier_decode(frontier_text_of(info), &frontier)) {
        if (!is_shadow)
            rt_log_error("broker", "the property geminga.offsets is damaged topic=%s", topic->full);
        return;
    }
    bool is_missing = !frontier.may_be_trimmed && !broker_ordinal_of(spans, frontier.position);
    if (is_missing && is_shadow) return;  // it has not heard of that entry yet
    uint64_t ordinal = broker_ordinal_upto(spans, frontier.position);
    segments_read(self, info, (struct broker_offset_point){ordinal, frontier.offset});
    saved_frontier_apply(self, &frontier, ordinal);
    broker_jumps_read(self, value_of(info->properties, info->property_count, JUMPS_KEY));
    if (!is_shadow) broker_chunk_ranges_read(self, frontier_text_of(info));
    self->has_origin = true;
    if (!is_missing) return;
    // Leaves a gap: a broker without offsets has trimmed the log, perhaps including later stamps.
    broker_segments_end_at(&self->segments, frontier.offset + BROKER_OFFSETS_WIDE_GAP);
    self->is_unrecorded = true;
}

// WRITING

bool broker_offsets_end_is_closed(const struct broker_offsets *self) {
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    const struct proto_ml_info *info = managed_ledger_info(self->feature.topic->log);
    uint64_t ordinal = self->segments.end.ordinal;
    if (ordinal != broker_ledger_list_last(spans)) return false;
    if (ordinal == broker_ledger_list_first(spans) || !info->ledger_count) return true;
    const struct proto_ml_ledger *last = &info->ledgers[info->ledger_count - 1];
    return last->ledger != broker_position_of(spans, ordinal).ledger || last->entries > 0;
}

// Returns a copy of the properties that has this value.
static struct proto_ml_property *value_set(struct rt_arena *arena,
                                           const struct proto_ml_property *properties,
                                           size_t *count, struct rt_bytes key,
                                           struct rt_bytes value) {
    struct proto_ml_property *changed = rt_arena_zero(arena, *count + 1, sizeof(*changed));
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++) {
        if (!rt_bytes_equal(properties[i].key, key)) changed[kept++] = properties[i];
    }
    changed[kept] = (struct proto_ml_property){key, rt_arena_copy(arena, value)};
    *count = kept + 1;
    return changed;
}

static void segments_write(const struct broker_offsets *self, struct proto_ml_ledger *rows,
                           size_t count, struct rt_arena *arena) {
    struct rt_buf text = {0};
    for (size_t i = 0; i < count; i++) {
        struct proto_ml_ledger *ledger = &rows[i];
        const struct broker_ledger_span *span =
            broker_ledger_list_find(broker_offsets_spans(self), ledger->ledger);
        rt_buf_clear(&text);
        if (span) broker_segments_encode(&self->segments, span, &text);
        if (!text.size) continue;
        ledger->properties =
            value_set(arena, ledger->properties, &ledger->property_count, KEY, rt_buf_bytes(&text));
    }
    rt_buf_fini(&text);
}

static bool record_edit(struct managed_op *op, struct managed_draft *draft) {
    struct broker_offsets_save *save = rt_container_of(op, struct broker_offsets_save, op);
    const struct broker_offsets *self = save->offsets;
    const struct broker_ledger_list *spans = broker_offsets_spans(self);
    struct broker_offset_frontier *frontier = &save->frontier;
    struct proto_ml_info *next = &draft->next;
    struct rt_buf text = {0};
    // Takes the log start from the record, since the previous save may not have completed yet.
    if (!broker_offset_frontier_decode(frontier_text_of(next), frontier) ||
        frontier->deleted_below < save->deleted_below)
        frontier->deleted_below = save->deleted_below;
    save->ordinal = self->segments.end.ordinal;
    struct proto_ml_position position = broker_position_of(spans, save->ordinal);
    // Clears the flag only if the frontier moves: a trim that it has permitted may still be queued.
    if (broker_position_compare(position, frontier->position)) frontier->may_be_trimmed = false;
    frontier->position = position;
    frontier->offset = self->segments.end.offset;
    frontier->may_be_trimmed |=
        save->releases_all || frontier->position.entry < 0 || broker_offsets_end_is_closed(self);
    broker_offset_frontier_encode(frontier, &text);
    broker_chunk_ranges_write(save->offsets, &text);
    next->properties =
        value_set(draft->arena, next->properties, &next->property_count, KEY, rt_buf_bytes(&text));
    rt_buf_clear(&text);
    broker_jumps_write(self, &text);
    if (text.size)
        next->properties = value_set(draft->arena, next->properties, &next->property_count,
                                     JUMPS_KEY, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    segments_write(self, draft->ledgers, next->ledger_count, draft->arena);
    return true;
}

static void on_record_written(struct managed_op *op, rt_err err) {
    struct broker_offsets_save *save = rt_container_of(op, struct broker_offsets_save, op);
    struct broker_topic *topic = save->offsets->feature.topic;
    if (!err) saved_frontier_apply(save->offsets, &save->frontier, save->ordinal);
    save->done(save, err);
    broker_topic_drop(topic);
}

void broker_offsets_save_start(struct broker_offsets *self, struct broker_offsets_save *save) {
    save->offsets = self;
    save->op = (struct managed_op){0};
    broker_topic_hold(self->feature.topic);
    managed_ledger_change(self->feature.topic->log, &save->op, record_edit, on_record_written);
}

// PAGES that were made before their entries were counted

struct page_save {
    struct managed_op op;
    struct broker_offsets *offsets;
    int64_t ledger;
    void (*done)(void *offsets, rt_err err);
};

static bool page_edit(struct managed_op *op, struct managed_draft *draft) {
    const struct page_save *save = rt_container_of(op, struct page_save, op);
    const struct broker_page *page = managed_ledger_page(draft->owner, save->ledger);
    struct proto_ml_ledger *rows = page ? managed_draft_page_rows(draft, page) : NULL;
    if (!rows) return false;
    segments_write(save->offsets, rows, page->count, draft->arena);
    managed_draft_page_replace(draft, page, rows);
    return true;
}

static void on_page_written(struct managed_op *op, rt_err err) {
    struct page_save *save = rt_container_of(op, struct page_save, op);
    struct broker_topic *topic = save->offsets->feature.topic;
    if (!err) save->offsets->noted_from = save->ledger;
    save->done(save->offsets, err);
    rt_free(save);
    broker_topic_drop(topic);
}

bool broker_offsets_page_save(struct broker_offsets *self,
                              void (*done)(void *offsets, rt_err err)) {
    struct broker_topic *topic = self->feature.topic;
    const struct broker_directory *directory = managed_ledger_directory(topic->log);
    for (size_t i = directory->count; i--;) {
        const struct broker_page *page = &directory->pages[i];
        if (page->offsets.are_known || page->last_ledger >= self->noted_from) continue;
        if (managed_page_before(topic->log, page) < broker_segments_begin(&self->segments).ordinal)
            return false;
        struct page_save *save = RT_NEW(struct page_save);
        *save = (struct page_save){.offsets = self, .ledger = page->last_ledger, .done = done};
        broker_topic_hold(topic);
        managed_ledger_change(topic->log, &save->op, page_edit, on_page_written);
        return true;
    }
    return false;
}
