// The one reader of text files that users give: configuration, passwords, tokens, PEM, JSON. A text
// is UTF-8, unless its byte order mark says UTF-16. The result is UTF-8 without a mark, with "\n"
// in the place of "\r\n", and with a NUL behind it that `size` does not count. Binary keys must
// not pass through it.
//
// Callable from any thread. The reads block and replace the content of `text`. `why` names the
// path. RT_ETOOBIG: the file has more than `size_max` bytes.
#ifndef GEMINGA_RUNTIME_TEXT_FILE_H
#define GEMINGA_RUNTIME_TEXT_FILE_H

#include "runtime/bytes.h"

struct rt_machine;

// Converts bytes that the caller has read, in place. Fails with RT_EINVAL if they do not convert,
// or contain a NUL; `text` is unchanged then.
rt_err rt_text_decode(struct rt_buf *text, struct rt_why *why);
// Like rt_text_decode, for a file with a payload in each line. Unless it is marked as UTF-16, NULs
// and bytes that are not UTF-8 stay as they are.
rt_err rt_text_decode_payloads(struct rt_buf *lines, struct rt_why *why);

// Whether the bytes begin with a byte order mark. For files that may also be binary, as DER is.
bool rt_text_is_marked(struct rt_bytes bytes);

// For servers: reads a regular file of the machine, which may be simulated.
rt_err rt_text_file_read_now(struct rt_machine *machine, const char *path, size_t size_max,
                             struct rt_buf *text, struct rt_why *why);
// For commands: reads a file or a pipe of the host. The path "-" is standard input.
rt_err rt_text_file_read(const char *path, size_t size_max, struct rt_buf *text,
                         struct rt_why *why);
// Whether such a path can be read again, which a pipe cannot.
bool rt_text_file_is_regular(const char *path);

#endif
