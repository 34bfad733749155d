// Decimal numbers in text records and paths.
#ifndef GEMINGA_PROTO_DECIMAL_H
#define GEMINGA_PROTO_DECIMAL_H

#include "runtime/bytes.h"

// Parses the whole text as digits with an optional minus. False: not a number, or out of range.
bool proto_decimal_read(struct rt_bytes text, int64_t *value);
// Takes the text before the separator and skips the separator. Takes the rest if there is none.
struct rt_bytes proto_text_take(struct rt_bytes *text, char separator);

#endif
