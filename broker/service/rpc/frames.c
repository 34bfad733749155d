#include "broker/service/rpc/frames.h"

#include <assert.h>

enum {
    PREFIX_SIZE = sizeof(uint32_t),
    IDLE_CAPACITY_MAX = 64 << 10,
};

struct rt_writer broker_frames_writer(struct broker_frames *out) {
    struct rt_writer w = rt_writer_into(&out->buf);
    if (out->buf.size == out->sealed) rt_write_be32(&w, 0);
    return w;
}

size_t broker_frames_open_size(const struct broker_frames *out) {
    return out->buf.size == out->sealed ? 0 : out->buf.size - out->sealed - PREFIX_SIZE;
}

void broker_frames_seal(struct broker_frames *out) {
    if (out->buf.size == out->sealed) return;
    struct rt_writer prefix = rt_writer_over(out->buf.data + out->sealed, PREFIX_SIZE);
    rt_write_be32(&prefix, (uint32_t)broker_frames_open_size(out));
    out->sealed = out->buf.size;
}

struct rt_bytes broker_frames_peek(const struct broker_frames *out, size_t size_max) {
    size_t size = out->sealed - out->taken;
    if (!size) return RT_BYTES(NULL, 0);
    return RT_BYTES(out->buf.data + out->taken, size < size_max ? size : size_max);
}

// Compacts the buffer only when less remains than was consumed, which keeps the cost linear.
void broker_frames_consume(struct broker_frames *out, size_t size) {
    assert(size <= out->sealed - out->taken);
    out->taken += size;
    size_t rest = broker_frames_queued(out);
    if (!rest && out->buf.capacity > IDLE_CAPACITY_MAX) return broker_frames_clear(out);
    if (rest >= out->taken) return;
    memcpy(out->buf.data, out->buf.data + out->taken, rest);
    out->buf.size = rest;
    out->sealed -= out->taken;
    out->taken = 0;
}

void broker_frames_clear(struct broker_frames *out) {
    rt_buf_fini(&out->buf);
    *out = (struct broker_frames){0};
}

bool broker_frames_receive(struct rt_buf *partial, struct rt_bytes fragment, size_t size_max,
                           broker_frame_fn *handle, void *context) {
    if (partial->size) rt_buf_append(partial, fragment);
    struct rt_bytes rest = partial->size ? rt_buf_bytes(partial) : fragment;
    for (;;) {
        struct rt_reader r = rt_reader_over(rest);
        uint32_t size = rt_read_be32(&r);
        if (size > size_max) return false;
        struct rt_bytes frame = rt_read_bytes(&r, size);
        if (rt_reader_failed(&r)) break;
        if (!handle(context, frame)) return false;
        rest = rt_read_rest(&r);
    }
    if (rest.size == partial->size) return true;
    struct rt_buf next = {0};
    rt_buf_append(&next, rest);
    rt_buf_fini(partial);
    *partial = next;
    return true;
}
