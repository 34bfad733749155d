// A segment in memory, and the marks that lead to its entries.
#include <string.h>

#include "meta/server/log/log_internal.h"
#include "runtime/array.h"

enum { MARK_DISTANCE = 32 << 10 };  // a read skips at most this much data

struct meta_log_segment *meta_log_segment_at(struct rt_list *link) {
    return rt_container_of(link, struct meta_log_segment, link);
}

struct meta_log_segment *meta_log_segment_new(struct meta_log *log, uint64_t number,
                                              uint64_t salt) {
    struct meta_log_segment *segment = RT_NEW(struct meta_log_segment);
    struct meta_segment_id *id = &segment->header.id;
    *id = (struct meta_segment_id){log->cluster, log->node, number, salt};
    segment->seed = meta_segment_seed(id);
    char name[META_SEGMENT_NAME_SIZE];
    meta_segment_name(id, name);
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s/%s", log->directory, name);
    rt_buf_append(&path, RT_BYTES("", 1));
    segment->path = (char *)path.data;
    segment->encoded_end = META_SEGMENT_PAGE;
    rt_list_init(&segment->link);
    if (number > log->number_last) log->number_last = number;
    return segment;
}

void meta_log_segment_free(struct meta_log_segment *segment) {
    assert(!segment->file);
    rt_free(segment->marks);
    rt_free(segment->path);
    rt_free(segment);
}

// MARKS

void meta_log_segment_mark(struct meta_log_segment *segment, uint64_t index, uint64_t offset) {
    size_t count = segment->mark_count;
    if (count && offset - segment->marks[count - 1].offset < MARK_DISTANCE) return;
    segment->marks =
        rt_array_grow(segment->marks, count, &segment->mark_capacity, sizeof(*segment->marks));
    segment->marks[segment->mark_count++] = (struct meta_log_mark){index, offset};
}

uint64_t meta_log_segment_mark_before(const struct meta_log_segment *segment, uint64_t index) {
    size_t low = 0, high = segment->mark_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (segment->marks[middle].index <= index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low ? segment->marks[low - 1].offset : META_SEGMENT_PAGE;
}
