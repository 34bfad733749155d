#include "broker/storage/offload/read_ahead.h"

enum {
    READS_MIN = 4,         // a seek with one Fetch takes up to three
    GAP_BYTES = 32 << 10,  // that a stream may leave out between two reads
    WINDOW_MAX = 16 << 20,
    IDLE_MS = 30000,
    // A ledger uses up at least this much of a window, so that few ledgers are opened ahead of a
    // reader.
    LEDGER_BYTES_MIN = WINDOW_MAX / 4
};

static uint64_t smaller(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static void stream_release(struct offload_stream *stream) {
    offload_keeper_release(&stream->keeper, UINT64_MAX);
    rt_list_remove(&stream->link);
    stream->reach = 0;
}

// Stops the stream's read-ahead. The stream keeps its position.
static void stream_stop(struct offload_stream *stream) {
    stream_release(stream);
    stream->passed = stream->window = stream->reads = 0;
    stream->has_named_next = false;
}

void offload_streams_init(struct offload_streams *streams, struct offload_object *object) {
    *streams = (struct offload_streams){.object = object};
    for (unsigned i = 0; i < OFFLOAD_STREAMS; i++) {
        offload_keeper_init(&streams->items[i].keeper, object);
        rt_list_init(&streams->items[i].link);
    }
}

void offload_streams_fini(struct offload_streams *streams) {
    for (unsigned i = 0; i < OFFLOAD_STREAMS; i++) stream_stop(&streams->items[i]);
}

struct offload_place offload_streams_nearest_known_place(const struct offload_streams *streams,
                                                         struct offload_place place,
                                                         int64_t entry) {
    for (unsigned i = 0; i < OFFLOAD_STREAMS; i++) {
        struct offload_place end = streams->items[i].last.end;
        if (end.entry > place.entry && end.entry <= entry) place = end;
    }
    return place;
}

// Whether a read from `begin` continues the stream. It may begin among the entries of the last
// read, if the reader could not use all of them.
static bool read_continues_stream(const struct offload_stream *stream, struct offload_place begin) {
    const struct offload_extent *last = &stream->last;
    if (!last->end.offset || begin.entry < last->begin.entry) return false;
    return begin.entry <= last->end.entry || begin.offset <= last->end.offset + GAP_BYTES;
}

// Orders streams for eviction: single reads replace each other before any stream that reads ahead.
static bool is_less_useful(const struct offload_stream *stream,
                           const struct offload_stream *other) {
    if (!stream->window != !other->window) return !stream->window;
    if (!stream->last.end.offset != !other->last.end.offset) return !stream->last.end.offset;
    return stream->used_ns < other->used_ns;
}

static struct offload_stream *stream_at(struct offload_streams *streams,
                                        struct offload_place begin) {
    struct offload_stream *found = NULL, *spare = streams->items;
    for (unsigned i = 0; i < OFFLOAD_STREAMS; i++) {
        struct offload_stream *stream = &streams->items[i];
        if (read_continues_stream(stream, begin) && (!found || is_less_useful(found, stream)))
            found = stream;
        if (is_less_useful(stream, spare)) spare = stream;
    }
    if (found) return found;
    stream_stop(spare);
    spare->last = (struct offload_extent){begin, begin};
    return spare;
}

static void idle_streams_stop(struct offload_cache *cache, uint64_t now_ns) {
    while (!rt_list_is_empty(&cache->streams)) {
        struct offload_stream *oldest =
            rt_container_of(cache->streams.next, struct offload_stream, link);
        if (now_ns - oldest->used_ns < IDLE_MS * RT_NS_PER_MS) return;
        stream_stop(oldest);
    }
}

// Fills the read-ahead window. A stream with a small share makes small requests, but never smaller
// ones than the reader would make without read-ahead.
static void window_fill(struct offload_stream *stream, size_t wanted) {
    struct offload_object *object = stream->keeper.object;
    uint64_t at = stream->last.end.offset, end = smaller(at + stream->window, object->size);
    size_t size_min = wanted > OFFLOAD_REQUEST_MIN ? wanted : OFFLOAD_REQUEST_MIN;
    size_t size =
        smaller(stream->window > size_min ? stream->window : size_min, object->chunk_size);
    rt_list_remove(&stream->link);
    rt_list_push_back(&object->cache->streams, &stream->link);
    offload_keeper_release(&stream->keeper, at);
    if (stream->reach < at) stream->reach = at;
    while (stream->reach < end) {
        if (offload_keeper_extend(&stream->keeper, &stream->reach, size, false)) continue;
        size /= 2;
        if (size < size_min) return;
    }
}

size_t offload_streams_record_read(struct offload_streams *streams, struct offload_extent read,
                                   size_t wanted, bool has_waited) {
    uint64_t now_ns = rt_loop_now(rt_loop_current());
    idle_streams_stop(streams->object->cache, now_ns);
    struct offload_stream *stream = stream_at(streams, read.begin);
    if (read.end.entry <= stream->last.end.entry) return 0;
    stream->passed += read.end.offset - stream->last.end.offset;
    stream->last = read;
    stream->used_ns = now_ns;
    if (stream->reads < READS_MIN) stream->reads++;
    if (stream->reads < READS_MIN) {
        stream_release(stream);  // of an announced read
        return 0;
    }
    if (has_waited || !stream->window)
        stream->window = smaller(smaller(2 * stream->window + wanted, stream->passed), WINDOW_MAX);
    window_fill(stream, wanted);
    if (stream->has_named_next || read.end.offset + stream->window < streams->object->size)
        return 0;
    stream->has_named_next = true;
    return stream->window;
}

size_t offload_streams_enter(struct offload_streams *streams, struct offload_place first,
                             size_t window) {
    struct offload_stream *stream = stream_at(streams, first);
    uint64_t size = streams->object->size;
    stream->used_ns = rt_loop_now(rt_loop_current());
    stream->reads = READS_MIN;
    if (stream->window < window) stream->window = window;
    if (stream->passed < window) stream->passed = window;
    window_fill(stream, 0);
    return window - smaller(window, size > LEDGER_BYTES_MIN ? size : LEDGER_BYTES_MIN);
}

void offload_streams_expect(struct offload_streams *streams, struct offload_place begin,
                            size_t bytes) {
    struct offload_object *object = streams->object;
    uint64_t now_ns = rt_loop_now(rt_loop_current());
    uint64_t end = smaller(begin.offset + smaller(bytes, WINDOW_MAX), object->size);
    idle_streams_stop(object->cache, now_ns);
    struct offload_stream *stream = stream_at(streams, begin);
    stream->used_ns = now_ns;
    rt_list_remove(&stream->link);
    rt_list_push_back(&object->cache->streams, &stream->link);
    if (stream->reach < begin.offset) stream->reach = begin.offset;
    while (stream->reach < end) {
        size_t size = (size_t)(end - stream->reach);
        if (size < OFFLOAD_REQUEST_MIN && stream->reach > begin.offset) return;
        if (!offload_keeper_extend(&stream->keeper, &stream->reach, size, true)) return;
    }
}
