// The text form of Protocol Buffers. BookKeeper uses it for records that operators read: cookies,
// older ledger metadata and the records of auto-recovery.
//
// The encoder writes the same format as BookKeeper: one field on a line, nested messages indented
// by two spaces, and unprintable or non-ASCII bytes in strings as octal escapes. The decoder also
// accepts comments, both kinds of quotes, strings in several pieces, hexadecimal and octal numbers,
// messages with and without a colon and in both kinds of brackets, lists in [ ], and fields
// separated by commas or semicolons. Unknown fields are skipped.
#ifndef GEMINGA_PROTO_PROTOBUF_PROTOBUF_TEXT_H
#define GEMINGA_PROTO_PROTOBUF_PROTOBUF_TEXT_H

#include "proto/protobuf/protobuf.h"

void proto_pb_text_encode(const struct proto_pb_message *message, const void *record,
                          struct rt_buf *out);

// Sets absent members to zero. Strings and lists are allocated in the arena. Fails with RT_EPROTO,
// and `why` then names the line.
rt_err proto_pb_text_decode(const struct proto_pb_message *message, struct rt_bytes text,
                            struct rt_arena *arena, void *record, struct rt_why *why);

#endif
