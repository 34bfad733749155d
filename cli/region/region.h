// What the commands of `geminga region` share. All calls block.
#ifndef GEMINGA_CLI_REGION_REGION_H
#define GEMINGA_CLI_REGION_REGION_H

#include "cli/admin/admin_session.h"

// A command has only the flags of its option table.
struct region_flags {
    struct admin_access access;
    char *to, *active;
    uint64_t timeout_s;
    bool is_json, is_off, is_forced, aborts;
};

#define REGION_TEXT(label, member, text)                                                          \
    {                                                                                             \
        .name = (label), .type = RT_OPTION_TEXT, .offset = offsetof(struct region_flags, member), \
        .fallback = "", .help = (text)                                                            \
    }
#define REGION_SWITCH(label, member, text)                                                        \
    {                                                                                             \
        .name = (label), .type = RT_OPTION_BOOL, .offset = offsetof(struct region_flags, member), \
        .fallback = "false", .help = (text)                                                       \
    }
#define REGION_TABLE(rows) \
    { .name = "region", .options = (rows), .count = sizeof(rows) / sizeof((rows)[0]) }

struct region_run {
    struct admin_session session;
    struct region_flags flags;
    const char **words;  // the arguments that are not flags; NULL follows
    size_t word_count;
    struct rt_arena arena;
};

// Loads the flags, checks the number of words, opens the session, and returns the exit status of
// `action`.
int region_run(const struct cli_call *call, size_t words_min, size_t words_max,
               int (*action)(struct region_run *run));

extern const struct cli_command region_command_status;

#endif
