// Texts of HTTP requests to object stores: encoded paths and parameters, and times. Pure.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_TEXT_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_TEXT_H

#include "runtime/bytes.h"

// Percent-encodes all bytes but letters, digits and "-._~", as signatures need it. has_slashes: the
// text is a path, whose slashes stay.
void text_url_encode(struct rt_buf *out, const char *text, bool has_slashes);
void text_print_hex(struct rt_buf *out, struct rt_bytes bytes);

// Whether the text can stand in the name of a host without changing what follows it: letters,
// digits, '-' and those of `others`.
bool text_fits_host(const char *text, const char *others);

// Both ignore the case of letters.
bool text_equal(const char *a, const char *b);
bool text_starts_with(const char *text, const char *prefix);

// Both return milliseconds since 1970, 0 if the text is no time.
uint64_t text_parse_iso_time(const char *text);   // "2026-12-24T08:05:00.000Z"
uint64_t text_parse_http_time(const char *text);  // "Thu, 24 Dec 2026 08:05:00 GMT"
void text_print_http_time(struct rt_buf *out, uint64_t ms);

#endif
