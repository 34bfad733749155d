// Splits a line of `geminga zk` into words, and the words of a command into flags and arguments.
#ifndef GEMINGA_CLI_ZK_ZK_WORDS_H
#define GEMINGA_CLI_ZK_ZK_WORDS_H

#include "runtime/arena.h"

enum { ZK_WORDS_MAX = 16 };

struct zk_words {
    const char *items[ZK_WORDS_MAX];
    unsigned count;
};

// Words are separated by blanks; quotes of both kinds and backslashes protect blanks. A word that
// begins with # starts a comment. Returns NULL, or an error message.
const char *zk_words_split(const char *line, struct rt_arena *arena, struct zk_words *words);

// Flags and arguments of a command. Flags come first, because the arguments may be any text.
struct zk_arguments {
    // By letter: the flag's value, "" if it takes none; NULL: flag not given.
    const char *values[26];
    const char *items[ZK_WORDS_MAX];
    unsigned count;
};

// `flags` lists the allowed letters, followed by a colon if the flag takes a value: "sv:". Returns
// NULL, or an error message.
const char *zk_arguments_parse(const struct zk_words *words, const char *flags,
                               struct rt_arena *arena, struct zk_arguments *arguments);
bool zk_has_flag(const struct zk_arguments *arguments, char letter);
const char *zk_flag(const struct zk_arguments *arguments, char letter);  // NULL: flag not given

// Returns the first word after the command that looks like a long flag, or NULL. Words behind "--"
// are arguments.
const char *zk_long_flag_find(const char *const *words, size_t count);

// Decimal; the whole text must be a number.
bool zk_number_parse(const char *text, int64_t *number);

#endif
