// Reads the JSON header of a frame in place. Every request has one, and jansson would allocate for
// each value. Private to proto/rocketmq. A function that returns false has found invalid JSON or a
// value of another type.
#ifndef GEMINGA_PROTO_ROCKETMQ_JSON_READER_H
#define GEMINGA_PROTO_ROCKETMQ_JSON_READER_H

#include "runtime/arena.h"

struct rocketmq_json_reader {
    struct rt_bytes rest;
    struct rt_arena *arena;  // receives the strings
};

// Skips white space. Returns the next byte, or -1 at the end.
int rocketmq_json_peek(struct rocketmq_json_reader *reader);
// A NUL follows the text. Half of a surrogate pair becomes the replacement character.
bool rocketmq_json_read_string(struct rocketmq_json_reader *reader, struct rt_bytes *text);
// Skips a value of any type without checking its structure.
bool rocketmq_json_skip_value(struct rocketmq_json_reader *reader);
// `member` is called in front of each value, and has to read or skip it.
typedef bool rocketmq_json_member_fn(struct rocketmq_json_reader *reader, struct rt_bytes name);
bool rocketmq_json_read_object(struct rocketmq_json_reader *reader,
                               rocketmq_json_member_fn *member);

#endif
