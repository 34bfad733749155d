#include "broker/http/search/chunks.h"

#include <assert.h>
#include <string.h>

#include "broker/http/search/found.h"
#include "runtime/codec.h"

enum { PASSED_ENTRIES_MAX = 10000, PASSED_BYTES_MAX = 64 << 20 };
enum { METADATA_TOTAL_SIZE = 28 };  // the field with the size of all chunks together

static void chunks_end(struct search_chunks *self, const char *fault) {
    self->is_done = true;
    self->fault = fault;
}

static bool payload_expand(struct search_chunks *self) {
    const struct broker_entry_messages *last = self->last;
    self->payload = rt_buf_bytes(&self->joined);
    if (!last->compression) return true;
    rt_buf_reserve(&self->plain, (size_t)last->plain_size + 1);
    self->payload = RT_BYTES(self->plain.data, last->plain_size);
    return last->compression < RT_CODEC_COUNT &&
           !rt_codec_expand((enum rt_codec)last->compression, rt_buf_bytes(&self->joined),
                            self->plain.data, last->plain_size);
}

static void chunk_prepend(struct search_chunks *self, struct rt_bytes chunk) {
    static const char misfit[] = "its chunks do not fit together";
    if (chunk.size > self->unfilled) return chunks_end(self, misfit);
    self->unfilled -= chunk.size;
    if (chunk.size) memcpy(self->joined.data + self->unfilled, chunk.data, chunk.size);
    if (!--self->missing) chunks_end(self, !self->unfilled && payload_expand(self) ? NULL : misfit);
}

void search_chunks_begin(struct search_chunks *self, const struct broker_entry_messages *last) {
    assert(last->is_last_chunk && !self->last);
    uint64_t size = search_field_find(last->parts.metadata, METADATA_TOTAL_SIZE).value;
    self->last = last;
    self->missing = search_field_find(last->parts.metadata, PROTO_METADATA_NUM_CHUNKS).value;
    if (size > last->plain_max || last->plain_size > last->plain_max)
        return chunks_end(self, "it is larger than geminga.maxExpandedMessageSize");
    rt_buf_reserve(&self->joined, (size_t)size + 1);
    self->unfilled = self->joined.size = (size_t)size;
    chunk_prepend(self, last->parts.payload);
}

// Returns whether the entry is the chunk that is needed next. This skips chunks that were sent
// twice.
static bool is_next_chunk(const struct search_chunks *self, struct rt_bytes metadata) {
    struct proto_pb_item uuid = search_field_find(metadata, PROTO_METADATA_UUID);
    return uuid.number && rt_bytes_equal(uuid.bytes, self->last->chunked) &&
           search_field_find(metadata, PROTO_METADATA_CHUNK_ID).value == self->missing - 1;
}

void search_chunks_offer(struct search_chunks *self, struct rt_bytes entry) {
    struct proto_pulsar_entry parts;
    assert(!self->is_done);
    self->passed_bytes += entry.size;
    if (!proto_pulsar_entry_decode(entry, &parts) && is_next_chunk(self, parts.metadata)) {
        self->passed_bytes -= parts.payload.size;
        chunk_prepend(self, parts.payload);
    }
    bool is_far =
        ++self->passed_entries > PASSED_ENTRIES_MAX || self->passed_bytes > PASSED_BYTES_MAX;
    if (is_far && !self->is_done) chunks_end(self, "its chunks lie too far apart");
}

void search_chunks_give_up(struct search_chunks *self) {
    chunks_end(self, "some of its chunks are not stored");
}

void search_chunks_fini(struct search_chunks *self) {
    rt_buf_fini(&self->joined);
    rt_buf_fini(&self->plain);
    *self = (struct search_chunks){0};
}
