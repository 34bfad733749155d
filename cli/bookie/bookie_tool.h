// Common code of the `geminga bookie` commands: flags, the bookie's configuration, a metadata
// session, error messages.
//
// A command is a value in the file of its subject and is listed in the table of bookie_tool.c. The
// metadata session, machine and disk locks that it needs are opened before its run and closed
// afterwards.
#ifndef GEMINGA_CLI_BOOKIE_BOOKIE_TOOL_H
#define GEMINGA_CLI_BOOKIE_BOOKIE_TOOL_H

#include "bookie/server/node/bk_config.h"
#include "bookie/server/protocol/shard_rule.h"
#include "cli/shared/command.h"
#include "cli/zk/zk_session.h"
#include "runtime/config/option_rows.h"

// All flags of all commands. Each command has an option table with the flags that it supports.
struct bookie_flags {
    char *config, *metadata_uri, *journal_dirs, *ledger_dirs, *index_dirs;
    uint64_t timeout_ms;
    bool json;
    char *url;
    char *bookie, *file;
    bool metadata, local, raw, entries, status, major, minor, suspend, resume, wait, cancel;
    int64_t racks_min;
};

#define BOOKIE_AT(member) offsetof(struct bookie_flags, member)
#define BOOKIE_FLAG_JSON \
    BOOL_OPTION("json", BOOKIE_AT(json), "false", "Print JSON, one object per line.")
#define BOOKIE_FLAG_CONFIG                       \
    TEXT_OPTION("config", BOOKIE_AT(config), "", \
                "bookkeeper.conf with the values of keys that are not given as flags.")
// Flags that say where the metadata is.
#define BOOKIE_FLAGS_METADATA                                                                  \
    BOOKIE_FLAG_CONFIG,                                                                        \
        TEXT_OPTION("metadataServiceUri", BOOKIE_AT(metadata_uri), "",                         \
                    "Metadata service and path of the ledgers, such as "                       \
                    "zk+hierarchical://localhost:2181/ledgers. Without it and --config, the "  \
                    "servers of the context are used."),                                       \
        DURATION_OPTION("timeout", BOOKIE_AT(timeout_ms), "10000", RT_NS_PER_MS, 100, 3600000, \
                        "Longest time to wait for a reply.")
// Flags that say where the files of a bookie are.
#define BOOKIE_FLAGS_DISKS                                             \
    TEXT_OPTION("journalDirectories", BOOKIE_AT(journal_dirs), "",     \
                "Journal directories of the bookie, with commas."),    \
        TEXT_OPTION("ledgerDirectories", BOOKIE_AT(ledger_dirs), "",   \
                    "Ledger directories of the bookie, with commas."), \
        TEXT_OPTION(                                                   \
            "indexDirectories", BOOKIE_AT(index_dirs), "",             \
            "Index directory of the bookie. Without it this is the first ledger directory.")

#define BOOKIE_FLAGS_LOCAL BOOKIE_FLAG_CONFIG, BOOKIE_FLAGS_DISKS

enum bookie_use {
    BOOKIE_USES_METADATA = 1 << 0,
    BOOKIE_USES_DISKS = 1 << 1,   // locks the directories, so the bookie must be stopped
    BOOKIE_USES_MACHINE = 1 << 2  // implied by both others
};

struct bookie_tool {
    const struct bookie_command *command;
    unsigned uses;  // of the command; --local uses the disks instead of the metadata
    struct bookie_flags flags;
    const char **arguments;  // arguments that are not flags; their number was checked
    size_t argument_count;
    struct bookie_config config;
    // For a command that uses the disks: the bookie's shards, and the directories of the selected
    // one.
    struct bookie_shard_rule rule;
    const char *damaged_cookie;  // a directory; NULL: none
    unsigned shard_index;
    struct bookie_config shard;
    struct rt_machine *machine;
    struct zk_session_options session_options;
    struct zk_session session;
    struct zk_answer answer;  // result of the last metadata call
    struct rt_arena arena;    // lives until the command ends
    struct rt_dir_lock *locks[BOOKIE_DIRS_MAX + BOOKIE_JOURNALS_MAX + 1];
    unsigned lock_count;
};

struct bookie_command {
    struct cli_command cli;  // its run is bookie_tool_main
    unsigned uses;           // of enum bookie_use
    size_t arguments_min, arguments_max;
    // Checks the arguments before anything is opened; may be NULL. Returns CLI_OK, or an exit
    // status after printing what is wrong.
    int (*check)(struct bookie_tool *tool);
    int (*run)(struct bookie_tool *tool);
};

extern const struct cli_command *const bookie_commands[];
extern const size_t bookie_command_count;

int bookie_tool_main(const struct cli_call *call);

// Prints one line to stderr and returns CLI_FAILED.
int bookie_tool_fail(const struct bookie_tool *tool, const char *format, ...) RT_PRINTF(2, 3);
int bookie_tool_misused(const struct bookie_tool *tool, const char *fault);  // returns CLI_USAGE
// Prints the error of the last metadata call.
int bookie_tool_metadata_error(const struct bookie_tool *tool, const char *about);
// Parses an id. Returns false after printing an error.
bool bookie_tool_parse_id(const struct bookie_tool *tool, const char *text, int64_t *id);

// Sets `shard` and `shard_index`. Returns false if the bookie has no such shard.
bool bookie_tool_select_shard(struct bookie_tool *tool, unsigned index);
// Opens the store of the selected shard. Returns false after printing an error.
struct bookie_view;
bool bookie_tool_open_view(struct bookie_tool *tool, struct bookie_view *view);

#endif
