// Common code of the servers that are started with a configuration file.
#ifndef GEMINGA_CLI_SERVERS_SERVING_H
#define GEMINGA_CLI_SERVERS_SERVING_H

#include "cli/shared/command.h"
#include "runtime/log.h"

// Calls `serve` with the configuration source. The file is given by --config FILE, --config=FILE or
// the first argument that is not a flag; the other arguments are keys. Returns the result of
// `serve`. If `serve` fails, the process exits at once, except under `geminga config check`.
int cli_serve_from_file(const struct cli_call *call,
                        int (*serve)(const struct rt_config_source *source));
// Opens the log according to --log-level, --log-format and --log-file. `source` is the argument of
// `serve`.
rt_err cli_log_open(const struct rt_config_source *source, struct rt_log **log, struct rt_why *why);

// Whether `geminga config check` runs the server. `source` is the argument of `serve`.
bool cli_is_rehearsal(const struct rt_config_source *source);
bool cli_should_list_ports(const struct rt_config_source *source);

// Waits for the latch on the main thread, and meanwhile watches for the expiry of the certificates.
struct rt_latch;
void cli_serve_until(struct rt_latch *stopped, struct rt_machine *machine);

// Called when a server begins to stop after a failure. The failed part may never close, and other
// parts may wait for it, so the process ends after 10 s at the latest. All acknowledged writes are
// durable, as after a crash.
void cli_failure_deadline_start(void);

// Logs each line of a report with its severity.
void cli_log_report(const struct rt_config_report *report);

struct cli_port {
    const char *name;
    int64_t port;  // 0 or less: a free one, or none
};
// Refuses two open ports with one number.
rt_err cli_ports_check(const struct cli_port *ports, size_t count, struct rt_why *why);

// Returns a table with all of a server's keys. That is `table` itself, or for the broker and the
// proxy a merged table in `storage`. Zero `storage` first, and pass it to cli_keys_close
// afterwards.
const struct rt_option_table *cli_keys_open(const struct rt_option_table *table,
                                            struct rt_option_table *storage);
void cli_keys_close(struct rt_option_table *storage);

#endif
