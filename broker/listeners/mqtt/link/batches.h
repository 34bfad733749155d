// Each direction of a link is a stream of batches of events. Calls carry it in pieces, whose
// boundaries are unrelated to those of the batches, so an event may be larger than a call. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_LINK_BATCHES_H
#define GEMINGA_BROKER_LISTENERS_MQTT_LINK_BATCHES_H

#include "runtime/bytes.h"

struct mqtt_batch_output {  // zeroed at first
    struct rt_buf buf;
    size_t taken, sealed;  // offsets in `buf`; the open batch begins at `sealed`
};

// Returns a writer at the end of the open batch, and opens one if there is none.
struct rt_writer mqtt_batch_writer(struct mqtt_batch_output *out);
size_t mqtt_batch_size(const struct mqtt_batch_output *out);  // of the open batch
void mqtt_batch_seal(struct mqtt_batch_output *out);          // harmless without an open batch
// The next piece of the sealed batches, which is valid until the next call.
struct rt_bytes mqtt_batches_peek(const struct mqtt_batch_output *out, size_t size_max);
void mqtt_batches_take(struct mqtt_batch_output *out, size_t size);
void mqtt_batches_clear(struct mqtt_batch_output *out);  // also frees the memory

static inline size_t mqtt_batches_queued(const struct mqtt_batch_output *out) {
    return out->buf.size - out->taken;
}

// Returns false if the batch is invalid.
typedef bool mqtt_batch_fn(void *context, struct rt_bytes batch);
// Handles each batch that the piece completes, and keeps the rest in `partial`. Returns false at
// the first invalid batch.
bool mqtt_batches_receive(struct rt_buf *partial, struct rt_bytes piece, mqtt_batch_fn *handle,
                          void *context);

#endif
