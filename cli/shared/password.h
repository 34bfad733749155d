// Passwords of commands. They come from a file, standard input or the terminal, and never from the
// command line, which other users of the machine can see. The calls block.
#ifndef GEMINGA_CLI_SHARED_PASSWORD_H
#define GEMINGA_CLI_SHARED_PASSWORD_H

#include "runtime/arena.h"

// Returns the first line of `file`; "-" is standard input. With `file` "" the terminal asks for the
// password of `user`, without echo. The password is UTF-8 and not empty.
rt_err cli_password_read(const char *file, const char *user, struct rt_arena *arena,
                         const char **password, struct rt_why *why);
// Like cli_password_read, for a new password, which the terminal asks for twice. If `file` is ""
// and standard input is not a terminal, the password is read from standard input.
rt_err cli_password_read_new(const char *file, const char *user, struct rt_arena *arena,
                             const char **password, struct rt_why *why);
// For commands that also have --username and --password: replaces these two text options as far as
// --user and --password-file are given. Returns false after an error.
bool cli_login_replace(const char *user, const char *file, char **username, char **password,
                       struct rt_why *why);

#endif
