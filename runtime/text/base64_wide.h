// Base64 with AVX2, for base64.c. Each function converts a prefix of its input, and returns the
// number of groups in it: a group is 3 bytes, or 4 digits. Without AVX2 the prefix is empty.
#ifndef GEMINGA_RUNTIME_TEXT_BASE64_WIDE_H
#define GEMINGA_RUNTIME_TEXT_BASE64_WIDE_H

#include "runtime/bytes.h"

size_t rt_base64_encode_wide(struct rt_bytes bytes, uint8_t *out);
// The prefix has only digits, of either alphabet: no white space and no padding.
size_t rt_base64_decode_wide(struct rt_bytes text, uint8_t *out);

#endif
