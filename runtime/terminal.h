// The output of a program on a terminal, where names, payloads and the answers of servers must not
// act as commands. Output to a file or a pipe is never changed. For `main` and the tools of cli/.
#ifndef GEMINGA_RUNTIME_TERMINAL_H
#define GEMINGA_RUNTIME_TERMINAL_H

#include <stdio.h>

#include "runtime/bytes.h"

// From now on stdout and stderr, as far as they are terminals, have the escapes of rt_escape_text
// for all but line feeds and tabs. Called once, before any output and any other thread.
void rt_terminal_guard(void);

// Prints text that belongs on one line, such as a name: a terminal gets escapes for its line feeds
// and tabs, too. `out` is stdout or stderr.
void rt_terminal_print_inline(FILE *out, struct rt_bytes text);

// Appends to `text` what is printed to stderr from now on, until a call with NULL. No other thread
// may print meanwhile.
void rt_terminal_capture_errors(struct rt_buf *text);

// Erases the current line of stderr, if that is a terminal.
void rt_terminal_erase_line(void);

// Asks for a line at the terminal of the process, without echo. An interrupt leaves the terminal as
// it was, if all other threads block signals. Fails with RT_ENOTFOUND if the process has no
// terminal.
rt_err rt_terminal_ask_secret(const char *prompt, struct rt_buf *line, struct rt_why *why);

#endif
