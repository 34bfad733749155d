// The subcommands of `geminga`: one table (main.c), one file for each.
#ifndef GEMINGA_CLI_SHARED_COMMAND_H
#define GEMINGA_CLI_SHARED_COMMAND_H

#include "runtime/config/config.h"

// The arguments of main(). argc and argv contain only those after the subcommand.
struct cli_call {
    int argc;
    const char *const *argv;
    const char *const *environment;
    const struct cli_command *command;  // the subcommand that was called
    const struct cli_alias *aliases;    // of that one, or else of its parent
    // For `geminga config check`: a server makes the checks of its start, prints what they found,
    // and returns before it opens a port, its log or its data. It frees nothing then.
    bool is_rehearsal;
    bool lists_ports;  // A rehearsal prints the ports that need no login.
};

enum { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2 };  // exit statuses

// A short flag of Pulsar's tools, which may have several letters, or a further name of a long flag.
struct cli_alias {
    const char *name, *flag;  // "-m", "--messages"
};

struct cli_command {
    const char *name;
    const char *summary;                    // one line, for the list of commands
    const char *usage;                      // arguments, shown after the name
    const char *about;                      // a paragraph for the help text
    const struct rt_option_table *options;  // NULL: none
    const struct cli_alias *aliases;        // ended by {0}, also for its subcommands; NULL: none
    bool has_log_flags;                     // accepts the flags of cli_serve_from_file()
    int (*run)(const struct cli_call *call);
    // For a command whose arguments have help of their own: prints that help and sets the exit
    // status, or returns false if the arguments name nothing with help. May be NULL.
    bool (*explain)(const struct cli_call *call, int *status);
    // Subcommands of this command, chosen by the first argument; NULL: none. If the first argument
    // names none of them, the command itself runs; without `run` that is an error.
    const struct cli_command *const *parts;
    const size_t *part_count;
};

extern const struct cli_command cli_command_version;
extern const struct cli_command cli_command_standalone;
extern const struct cli_command cli_command_doctor;
extern const struct cli_command cli_command_config;
extern const struct cli_command cli_command_migrate;
extern const struct cli_command cli_command_meta;
extern const struct cli_command cli_command_bookie;
extern const struct cli_command cli_command_broker;
extern const struct cli_command cli_command_proxy;
extern const struct cli_command cli_command_mqtt_front;
extern const struct cli_command cli_command_autorecovery;
extern const struct cli_command cli_command_keeper;
extern const struct cli_command cli_command_init;
extern const struct cli_command cli_command_zk;
extern const struct cli_command cli_command_admin;
extern const struct cli_command cli_command_users;
extern const struct cli_command cli_command_apply;
extern const struct cli_command cli_command_status;
extern const struct cli_command cli_command_region;
extern const struct cli_command cli_command_backup;
extern const struct cli_command cli_command_restore;
extern const struct cli_command cli_command_tokens;
extern const struct cli_command cli_command_context;
extern const struct cli_command cli_command_produce;
extern const struct cli_command cli_command_consume;
extern const struct cli_command cli_command_read;
extern const struct cli_command cli_command_perf;
extern const struct cli_command cli_command_perf_produce;  // parts of perf
extern const struct cli_command cli_command_perf_consume;
extern const struct cli_command cli_command_perf_read;
extern const struct cli_command cli_command_perf_canary;
extern const struct cli_command cli_command_perf_mqtt;
extern const struct cli_command cli_command_perf_amqp;

const char *cli_version(void);  // "0.1.0 (git description)"

// Whether an argument is this flag, alone or with =VALUE.
bool cli_has_flag(const struct cli_call *call, const char *flag);
// Whether `given` is the option's name: dry-run, dryRun and DRY_RUN are one. It may go on with
// =VALUE.
bool cli_is_spelling(const char *given, const char *name);
// Returns the value of a variable; "" if it is not set.
const char *cli_variable(const char *const *environment, const char *name);
// The `take` of a struct rt_config_extra, for a file whose other keys are checked elsewhere.
bool cli_accept_any_key(struct rt_config_extra *extra, const char *key, const char *value,
                        struct rt_why *why);

// Prints each line of a report to stderr, after "geminga COMMAND: ".
void cli_print_report(const char *command, const struct rt_config_report *report);

#endif
