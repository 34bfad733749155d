// What the commands of `geminga region` share. All calls block.
#ifndef GEMINGA_CLI_REGION_REGION_H
#define GEMINGA_CLI_REGION_REGION_H

#include "broker/standby/token.h"
#include "cli/admin/admin_session.h"
#include "runtime/config/option_rows.h"

// A command has only the flags of its option table.
struct region_flags {
    struct admin_access access;
    char *to, *active, *key_file;
    uint64_t timeout_s;
    bool is_json, is_off, is_forced, aborts, discards, skips_wait;
};

#define REGION_AT(member) offsetof(struct region_flags, member)
#define REGION_TIMEOUT(preset, least, most, text) \
    DURATION_OPTION("timeout", REGION_AT(timeout_s), preset, RT_NS_PER_S, least, most, text)
#define REGION_KEY_FILE                                                                      \
    TEXT_OPTION("standbyKeyFile", REGION_AT(key_file), "",                                   \
                "File with the key of geminga.standbyKeyFile. It replaces a login, since a " \
                "standby has no users.")
#define REGION_JSON                                  \
    BOOL_OPTION("json", REGION_AT(is_json), "false", \
                "Print the cluster's status as JSON at the end, and all else to stderr.")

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
// Like region_run, for a command on the whole cluster, which takes no positional argument. In
// Geminga 0.4 it took a namespace.
int region_run_on_cluster(const struct cli_call *call, int (*action)(struct region_run *run));

extern const struct cli_command region_command_status;
extern const struct cli_command region_command_standby;
extern const struct cli_command region_command_switch;
extern const struct cli_command region_command_promote;
extern const struct cli_command region_command_export;

#endif
