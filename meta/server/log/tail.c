// The tail segment, to which new entries go: starts the next one, and releases earlier segments.
#include "meta/server/log/log_internal.h"

static struct meta_log_segment *prepared_segment_add(struct meta_log *log) {
    uint64_t salt;
    rt_machine_entropy(log->machine, &salt, sizeof(salt));
    struct meta_log_segment *segment = meta_log_segment_new(log, log->number_last + 1, salt);
    bool is_small = log->saves_space && log->segment_bytes > META_LOG_SMALL_SEGMENT_BYTES;
    segment->size = is_small ? META_LOG_SMALL_SEGMENT_BYTES : log->segment_bytes;
    rt_list_push_back(&log->prepared, &segment->link);
    return segment;
}

void meta_log_segment_next(struct meta_log *log, enum meta_segment_kind kind,
                           struct raft_position base) {
    if (rt_list_is_empty(&log->prepared)) prepared_segment_add(log);
    struct meta_log_segment *segment = meta_log_segment_at(rt_list_pop_front(&log->prepared));
    bool follows = kind == META_SEGMENT_CONTINUES;
    struct meta_segment_header *header = &segment->header;
    header->kind = kind;
    header->base = base;
    header->chain = follows ? log->chain : header->id.salt;
    if (!raft_position_covers(base, log->claimed)) header->claimed = log->claimed;
    segment->last = base.index;
    rt_list_push_back(&log->segments, &segment->link);
    log->tail = segment;
    log->last = base;
    log->chain = header->chain;
    meta_log_batch_begin(log, segment, true);
    if (rt_list_is_empty(&log->prepared)) prepared_segment_add(log);
}

// RELEASING SEGMENTS

static void segment_retire(struct meta_log *log, struct meta_log_segment *segment) {
    rt_list_remove(&segment->link);
    rt_list_push_back(&log->retired, &segment->link);
}

static void segments_cut_back(struct meta_log *log, struct meta_log_segment *from) {
    uint64_t last = from->header.kind == META_SEGMENT_RESETS ? 0 : from->header.base.index;
    rt_list_each_safe (link, &log->segments) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        if (segment == from) return;
        if (segment->last > last) segment->last = last;
        if (segment->last <= segment->header.base.index) segment_retire(log, segment);
    }
}

void meta_log_segment_begun(struct meta_log *log, struct meta_log_segment *segment) {
    if (segment->header.kind == META_SEGMENT_RESETS) log->base = segment->header.base;
    segments_cut_back(log, segment);
    meta_log_segments_release(log);
}

// Segments are released in order, never the one being written. The log then begins at the base of
// the oldest remaining segment.
void meta_log_segments_release(struct meta_log *log) {
    rt_list_each_safe (link, &log->segments) {
        struct meta_log_segment *segment = meta_log_segment_at(link);
        bool is_over = segment->header.id.number < log->written->header.id.number;
        if (!is_over || segment->last > log->released) break;
        segment_retire(log, segment);
    }
    if (rt_list_is_empty(&log->segments)) return;
    log->base = meta_log_segment_at(log->segments.next)->header.base;
    meta_log_term_release(log, log->base.index);
}
