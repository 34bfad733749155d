// Pulsar's frames on the proxy's connections. A frame keeps its length in front, so that a
// connection can change to unparsed bytes between two frames (RT_FRAMES_MEASURED).
#ifndef GEMINGA_BROKER_PROXY_FRAMES_H
#define GEMINGA_BROKER_PROXY_FRAMES_H

#include "proto/pulsar/pulsar.h"
#include "runtime/stream.h"

// The most bytes that a tunnel takes from one side at once. frame_size_max must not be smaller.
enum { PROXY_PIECE_MAX = 256 << 10 };

// For rt_measure_fn: returns the size of the next frame, or of the next piece if `is_raw`.
size_t proxy_frame_measure(struct rt_bytes have, bool is_raw);
// Fails with RT_EUNSUPPORTED if the command is unknown. The command borrows from `frame` and the
// arena.
rt_err proxy_frame_decode(struct rt_bytes frame, struct rt_arena *arena,
                          struct proto_pulsar_command *command);
// Replaces the content of `frame`, from which the command must not borrow.
void proxy_frame_encode(const struct proto_pulsar_command *command, struct rt_buf *frame);
void proxy_command_send(struct rt_conn *conn, const struct proto_pulsar_command *command);

#endif
