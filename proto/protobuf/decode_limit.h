// Decoding with a limit of memory, for what clients send: an item of a list takes a few bytes on
// the wire, and up to fifty times as much once it is decoded.
#ifndef GEMINGA_PROTO_PROTOBUF_DECODE_LIMIT_H
#define GEMINGA_PROTO_PROTOBUF_DECODE_LIMIT_H

#include "proto/protobuf/protobuf.h"

struct proto_pulsar_command;

// Like proto_pb_decode and proto_pulsar_command_decode, but fail with RT_ETOOBIG once the arena
// exceeds `arena_max` bytes. It may reach twice that size.
rt_err proto_pb_decode_within(const struct proto_pb_message *message, struct rt_bytes bytes,
                              struct rt_arena *arena, size_t arena_max, void *record);
rt_err proto_pulsar_command_decode_within(struct rt_bytes bytes, struct rt_arena *arena,
                                          size_t arena_max, struct proto_pulsar_command *command);

#endif
