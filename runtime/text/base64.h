// Base64 of keys, credentials and payloads. Pure.
#ifndef GEMINGA_RUNTIME_TEXT_BASE64_H
#define GEMINGA_RUNTIME_TEXT_BASE64_H

#include "runtime/bytes.h"

// Appends the decoded bytes. White space is skipped, padding may be missing, and the alphabet for
// URLs is accepted, too. Fails with RT_EINVAL for invalid text, and appends nothing then.
rt_err rt_base64_decode(struct rt_bytes text, struct rt_buf *out);
// has_lines: in lines of 64 characters, as in PEM files.
void rt_base64_encode(struct rt_bytes bytes, bool has_lines, struct rt_buf *out);
// With the alphabet for URLs, without padding.
void rt_base64_encode_url(struct rt_bytes bytes, struct rt_buf *out);

#endif
