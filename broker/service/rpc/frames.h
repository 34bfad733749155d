// The bytes of a stream (stream.h) as a sequence of frames, each with its size in 4 bytes in front.
// A fragment may end anywhere, so a frame may be larger than a call. Pure.
#ifndef GEMINGA_BROKER_SERVICE_RPC_FRAMES_H
#define GEMINGA_BROKER_SERVICE_RPC_FRAMES_H

#include "runtime/bytes.h"

struct broker_frames {  // that wait to be sent; zeroed at first
    struct rt_buf buf;
    size_t taken, sealed;  // offsets in `buf`; the open frame begins at `sealed`
};

// Returns a writer at the end of the open frame, and opens one if there is none.
struct rt_writer broker_frames_writer(struct broker_frames *out);
size_t broker_frames_open_size(const struct broker_frames *out);
void broker_frames_seal(struct broker_frames *out);  // harmless without an open frame
// The next fragment of the sealed frames, which is valid until the next call.
struct rt_bytes broker_frames_peek(const struct broker_frames *out, size_t size_max);
void broker_frames_consume(struct broker_frames *out, size_t size);
void broker_frames_clear(struct broker_frames *out);  // also frees the memory

static inline size_t broker_frames_queued(const struct broker_frames *out) {
    return out->buf.size - out->taken;
}

// Borrows the frame, which comes without its size. Returns false if the frame is invalid.
typedef bool broker_frame_fn(void *context, struct rt_bytes frame);
// Handles each frame that the fragment completes, and keeps the rest in `partial`. Returns false at
// the first frame that is invalid or larger than `size_max`.
bool broker_frames_receive(struct rt_buf *partial, struct rt_bytes fragment, size_t size_max,
                           broker_frame_fn *handle, void *context);

#endif
