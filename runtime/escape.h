// Text of users, made harmless for a terminal or a shell. Pure.
#ifndef GEMINGA_RUNTIME_ESCAPE_H
#define GEMINGA_RUNTIME_ESCAPE_H

#include "runtime/bytes.h"

// Appends the text with escapes for what a terminal would obey instead of show: control characters
// and those that reverse the direction of writing. They are the escapes of JSON (\n, \u001b), so
// JSON stays valid; a byte that is not UTF-8 becomes \xff. has_lines: line feeds and tabs stay.
void rt_escape_text(struct rt_buf *out, struct rt_bytes text, bool has_lines);

// Appends the text as one shell word on one line, quoted if needed. If it has characters that
// rt_escape_text would escape, the fish shell cannot parse it.
void rt_escape_shell_word(struct rt_buf *out, struct rt_bytes text);

#endif
