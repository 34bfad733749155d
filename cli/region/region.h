// What the commands of `geminga region` share. All calls block.
#ifndef GEMINGA_CLI_REGION_REGION_H
#define GEMINGA_CLI_REGION_REGION_H

#include "broker/standby/token.h"
#include "cli/admin/admin_session.h"

// A command has only the flags of its option table.
struct region_flags {
    struct admin_access access;
    char *to, *active, *key_file;
    uint64_t timeout_s;
    bool is_json, is_off, is_forced, aborts, discards, skips_wait;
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
#define REGION_TIMEOUT(preset, least, most, text)        \
    {.name = "timeout",                                  \
     .type = RT_OPTION_DURATION,                         \
     .offset = offsetof(struct region_flags, timeout_s), \
     .fallback = (preset),                               \
     .min = (least),                                     \
     .max = (most),                                      \
     .unit_ns = UINT64_C(1000000000),                    \
     .help = (text)}
#define REGION_KEY_FILE                                                                      \
    REGION_TEXT("standbyKeyFile", key_file,                                                  \
                "File with the key of geminga.standbyKeyFile. It replaces a login, since a " \
                "standby has no users.")
#define REGION_JSON                \
    REGION_SWITCH("json", is_json, \
                  "Print the cluster's status as JSON at the end, and all else to stderr.")
#define REGION_TABLE(rows) \
    { .name = "region", .options = (rows), .count = sizeof(rows) / sizeof((rows)[0]) }

struct region_run {
    struct admin_session session;
    struct region_flags flags;
    const char **words;  // the arguments that are not flags; NULL follows
    size_t word_count;
    struct rt_arena arena;
    struct standby_tokens tokens;  // after pair_key_load
    uint64_t failed_calls;         // of pair_call_send
};

// Loads the flags, checks the number of words, opens the session, and returns the exit status of
// `action`.
int region_run(const struct cli_call *call, size_t words_min, size_t words_max,
               int (*action)(struct region_run *run));
// Like region_run, for a command that acts on a whole cluster, and so takes no word. In 0.4 it took
// a namespace.
int region_run_on_cluster(const struct cli_call *call, int (*action)(struct region_run *run));

extern const struct cli_command region_command_status;
extern const struct cli_command region_command_standby;
extern const struct cli_command region_command_switch;
extern const struct cli_command region_command_promote;
extern const struct cli_command region_command_export;

#endif
