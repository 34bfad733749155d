// `geminga meta import` and `export`: arguments and output. meta/server/move does the work.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/servers/meta_commands.h"
#include "cli/servers/meta_waits.h"
#include "cli/servers/open_ports.h"
#include "cli/shared/machine.h"
#include "cli/shared/unknown_word.h"
#include "meta/server/move/export.h"
#include "meta/server/move/import.h"
#include "meta/server/node/zoo_config.h"
#include "runtime/escape.h"
#include "runtime/host.h"

enum { PATH_SIZE = 4096, ZOOKEEPER_BUFFER_SIZE = 0xfffff };
// Polled because another process holds the lock.
enum { LOCK_POLL_MS = 20 };
// Polled because ZooKeeper, another process, appends to the files.
enum { FOLLOW_POLL_MS = 100 };

struct move {
    const char *command;  // "meta import" or "meta export"
    struct rt_arena arena;
    struct rt_machine *machine;
    struct rt_why why;
    struct meta_zk_dirs *from, *to;
    size_t from_count, to_count;
    const char *config_file, *data_dir, *scratch, *zookeeper, *servers, *zxid_min;
    bool checks, follows, finishes, ignores_digest, ignores_missing_logs;
};

// Prints the text with escapes, since paths and names of znodes come from users.
static void notice_print(const struct move *move, const char *text) {
    struct rt_buf line = {0};
    rt_escape_text(&line, rt_bytes_of(text), false);
    fprintf(stderr, "geminga %s: %.*s\n", move->command, (int)line.size, (const char *)line.data);
    rt_buf_fini(&line);
}

static bool misuse_report(const struct move *move, const char *text) {
    notice_print(move, text);
    return false;
}

// ARGUMENTS

struct flag {
    const char *name;
    bool *is_given;             // a flag without a value
    const char **value;         // a flag that is given once
    struct meta_zk_dirs *dirs;  // a flag that is repeated
    size_t *count;
};

// Makes a path absolute, since a server later checks the directories again from its own working
// directory.
static const char *absolute_path(struct move *move, struct rt_bytes path) {
    char working[PATH_SIZE];
    const char *text = rt_arena_text(&move->arena, path);
    if (text[0] == '/' || !rt_host_working_dir(working, sizeof(working))) return text;
    return rt_arena_print(&move->arena, "%s/%s", working, text);
}

// Splits "DATADIR" or "DATADIR,DATALOGDIR".
static struct meta_zk_dirs dirs_parse(struct move *move, const char *value) {
    size_t size = strcspn(value, ",");
    const char *data = absolute_path(move, RT_BYTES(value, size));
    bool has_logs = value[size] && value[size + 1];
    return (struct meta_zk_dirs){data, has_logs ? absolute_path(move, rt_bytes_of(value + size + 1))
                                                : data};
}

static bool flag_parse(struct move *move, const struct cli_call *call, int *at,
                       const struct flag *flag) {
    if (flag->is_given) {
        bool matches = strcmp(call->argv[*at], flag->name) == 0;
        *flag->is_given |= matches;
        return matches;
    }
    const char *value = meta_flag_value(call, at, flag->name);
    if (!value || !*value) return false;
    if (flag->value)
        *flag->value = value;
    else
        flag->dirs[(*flag->count)++] = dirs_parse(move, value);
    return true;
}

static bool argument_refuse(struct move *move, const char *argument, const struct flag *flags,
                            size_t count) {
    const char **names = rt_arena_zero(&move->arena, count, sizeof(*names));
    const char *name = rt_arena_text(&move->arena, RT_BYTES(argument, strcspn(argument, "=")));
    for (size_t i = 0; i < count; i++) {
        names[i] = flags[i].name;
        if (strcmp(name, names[i]) != 0) continue;
        const char *fault = flags[i].is_given ? "takes no value" : "needs a value";
        return misuse_report(move, rt_arena_print(&move->arena, "%s %s", name, fault));
    }
    cli_refuse_word(move->command, "flag", name, names, count);
    return false;
}

static bool flags_parse(struct move *move, const struct cli_call *call, const struct flag *flags,
                        size_t count) {
    for (int at = 0; at < call->argc; at++) {
        const char *argument = call->argv[at];
        size_t i = 0;
        while (i < count && !flag_parse(move, call, &at, &flags[i])) i++;
        if (i == count) return argument_refuse(move, argument, flags, count);
    }
    return true;
}

// Parses a decimal number, or a hexadecimal one after 0x. Returns 0 for NULL, and -1 for anything
// but a positive number.
static int64_t number_parse(const char *text) {
    if (!text) return 0;
    char *end;
    long long number = strtoll(text, &end, strncmp(text, "0x", 2) == 0 ? 16 : 10);
    return *end || number <= 0 ? -1 : number;
}

static bool numbers_check(const struct move *move) {
    int64_t servers = number_parse(move->servers);
    if (servers < 0 || servers > UINT8_MAX)
        return misuse_report(move, "--servers is the number of voting servers, from 1 to 255");
    return number_parse(move->zxid_min) >= 0 ||
           misuse_report(move, "--min-zxid is a zxid, such as 0x300000a2f");
}

static void move_init(struct move *move, const char *command, const struct cli_call *call) {
    *move = (struct move){.command = command};
    move->from = rt_arena_zero(&move->arena, (size_t)call->argc + 1, sizeof(*move->from));
    move->to = rt_arena_zero(&move->arena, (size_t)call->argc + 1, sizeof(*move->to));
}

// Opens the machine for `run`, which returns the exit status, and prints why it has failed.
static int move_run(struct move *move, const struct cli_call *call,
                    int (*run)(struct move *move, const struct cli_call *call)) {
    const struct rt_real_options options = {.loop_count = 1, .worker_count = 1};
    int status = CLI_FAILED;
    if (!rt_real_open(&options, &move->machine, &move->why)) {
        rt_real_start(move->machine);
        status = run(move, call);
        rt_real_close(move->machine);
    }
    if (status == CLI_FAILED) notice_print(move, move->why.text);
    return status;
}

static void totals_print(const struct meta_store_totals *totals, size_t sessions) {
    printf(" nodes=%" PRIu64 " ephemerals=%" PRIu64 " sessions=%zu bytes=%" PRIu64
           " digest=%016" PRIx64 "\n",
           totals->nodes, totals->ephemerals, sessions, totals->data_bytes, totals->digest);
}

static void source_print(const char *source) {
    struct rt_buf text = {0};
    rt_escape_text(&text, rt_bytes_of(source), false);
    printf("source: %.*s\n", (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
}

// A ZOOKEEPER THAT STILL RUNS

struct addresses {
    const char *items[2 * RAFT_MEMBERS_MAX + 2];
    size_t count;
};

static void address_add(struct move *move, struct addresses *addresses, const char *host,
                        int64_t port) {
    if (port <= 0) return;
    if (!host[0] || strcmp(host, "0.0.0.0") == 0) host = "127.0.0.1";
    if (strcmp(host, "::") == 0 || strcmp(host, "[::]") == 0) host = "::1";
    bool is_v6 = strchr(host, ':') && host[0] != '[';
    addresses->items[addresses->count++] = rt_arena_print(
        &move->arena, "%s%s%s:%d", is_v6 ? "[" : "", host, is_v6 ? "]" : "", (int)port);
}

// Collects the ports that reveal a running ZooKeeper. Its servers listen on their election ports;
// Geminga's do not.
static void addresses_derive(struct move *move, const struct meta_zoo_config *config,
                             struct addresses *addresses) {
    const struct meta_zoo_values *values = &config->values;
    address_add(move, addresses, values->client_address, values->client_port);
    address_add(move, addresses, values->secure_client_address, values->secure_client_port);
    for (unsigned i = 0; i < config->member_count; i++) {
        struct meta_server_line line;
        if (!meta_server_line_parse(rt_bytes_of(config->members[i].address), &line, NULL))
            address_add(move, addresses, line.host, line.election_port);
    }
}

static rt_err addresses_split(struct move *move, struct addresses *addresses) {
    char *rest = NULL, *text = rt_arena_text(&move->arena, rt_bytes_of(move->zookeeper));
    for (char *address; (address = strtok_r(text, ",", &rest)) != NULL; text = NULL) {
        bool is_full = addresses->count == sizeof(addresses->items) / sizeof(addresses->items[0]);
        const char *colon = strrchr(address, ':');
        int64_t port = colon ? number_parse(colon + 1) : -1;
        if (is_full || port < 0 || port > UINT16_MAX)
            return rt_why_set(&move->why, RT_EINVAL, "--zookeeper is HOST:PORT,... or none");
        addresses->items[addresses->count++] = address;
    }
    return RT_OK;
}

static rt_err zookeeper_stopped_check(struct move *move, const struct meta_zoo_config *config) {
    struct addresses addresses = {0};
    rt_err results[sizeof(addresses.items) / sizeof(addresses.items[0])];
    if (!move->zookeeper)
        addresses_derive(move, config, &addresses);
    else if (strcmp(move->zookeeper, "none") != 0 && addresses_split(move, &addresses))
        return RT_EINVAL;
    meta_ports_probe_now(move->machine, addresses.items, addresses.count, results);
    for (size_t i = 0; i < addresses.count; i++) {
        if (!results[i])
            return rt_why_set(&move->why, RT_EBUSY,
                              "a server still listens on %s: stop all servers of ZooKeeper first. "
                              "If it is none of them, list theirs with --zookeeper",
                              addresses.items[i]);
        if (results[i] != RT_EREFUSED)
            return rt_why_set(&move->why, RT_EBUSY,
                              "cannot tell whether ZooKeeper runs on %s: %s. If it has stopped, "
                              "list the other servers with --zookeeper, or none",
                              addresses.items[i], rt_err_text(results[i]));
    }
    return RT_OK;
}

// IMPORT

static rt_err import_open(struct move *move, const struct meta_import_options *options,
                          struct meta_import **import) {
    rt_err err = meta_import_open_now(move->machine, options, import, &move->why);
    if (err == RT_ELOCKED && !move->finishes)
        return rt_why_prefix(&move->why, err, "another import runs, which --finish would end");
    if (err == RT_ELOCKED) notice_print(move, "ending the process that follows");
    while (err == RT_ELOCKED) {
        err = meta_import_interrupt_now(move->machine, options->data_dir, &move->why);
        cli_pause_now(move->machine, LOCK_POLL_MS);
        if (!err) err = meta_import_open_now(move->machine, options, import, &move->why);
    }
    return err;
}

static rt_err zookeeper_logs_follow(struct move *move, struct meta_import *import) {
    int64_t zxid = 0;
    rt_err err = meta_import_follow_now(import, &zxid, &move->why);
    if (!err) printf("geminga meta import is following zxid=0x%" PRIx64 "\n", (uint64_t)zxid);
    fflush(stdout);
    while (!err) {
        cli_pause_now(move->machine, FOLLOW_POLL_MS);
        err = meta_import_follow_now(import, &zxid, &move->why);
    }
    return err == RT_ECANCELED ? RT_OK : err;
}

static rt_err import_finish(struct move *move, struct meta_import *import) {
    struct meta_import_result result;
    rt_err err = meta_import_finish_now(import, &result, &move->why);
    if (err) return err;
    source_print(result.source);
    printf("transactions replayed by this command: %" PRIu64 "\n", result.replayed);
    printf("ZooKeeper's digest of the tree: %s\n", result.is_verified ? "equal" : "not verified");
    if (result.highest_ledger >= 0) printf("highest ledger: %" PRId64 "\n", result.highest_ledger);
    printf("%s zxid=0x%" PRIx64, move->checks ? "checked" : "imported", (uint64_t)result.zxid);
    totals_print(&result.totals, result.sessions);
    return RT_OK;
}

static const char *rehearsal_dir_name(struct move *move) {
    const char *parent = move->scratch;
    uint64_t number;
    if (!parent) parent = rt_machine_environment(move->machine, "TMPDIR");
    rt_machine_entropy(move->machine, &number, sizeof(number));
    return rt_arena_print(&move->arena, "%s/geminga-import-%016" PRIx64,
                          parent && *parent ? parent : "/tmp", number);
}

static struct meta_import_options import_options(struct move *move,
                                                 const struct meta_zoo_config *config) {
    const struct meta_zoo_values *values = &config->values;
    if (!move->from_count) {
        const char *logs = values->data_log_dir[0] ? values->data_log_dir : values->data_dir;
        move->from[move->from_count++] =
            (struct meta_zk_dirs){absolute_path(move, rt_bytes_of(values->data_dir)),
                                  absolute_path(move, rt_bytes_of(logs))};
    }
    return (struct meta_import_options){.data_dir = values->data_dir,
                                        .node_id = config->node_id,
                                        .members = config->members,
                                        .member_count = config->member_count,
                                        .sources = move->from,
                                        .source_count = move->from_count,
                                        .servers = (unsigned)number_parse(move->servers),
                                        .zxid_min = number_parse(move->zxid_min),
                                        .ignores_digest = move->ignores_digest,
                                        .ignores_missing_logs = move->ignores_missing_logs,
                                        .rehearsal_dir =
                                            move->checks ? rehearsal_dir_name(move) : NULL};
}

// Probes the ports before opening the import, so a running `--follow` is not interrupted while
// ZooKeeper is up.
static rt_err import_perform(struct move *move, const struct meta_zoo_config *config) {
    const struct meta_import_options options = import_options(move, config);
    struct meta_import *import = NULL;
    bool is_standalone = meta_import_is_standalone_now(move->machine, move->from[0].data_dir);
    if (is_standalone && move->follows)
        return rt_why_set(&move->why, RT_EINVAL,
                          "the RocksDB of a Pulsar standalone cannot be followed: stop Pulsar and "
                          "import without --follow");
    bool must_be_stopped = !move->checks && !move->follows && !is_standalone;
    rt_err err = must_be_stopped ? zookeeper_stopped_check(move, config) : RT_OK;
    if (!err) err = import_open(move, &options, &import);
    if (err) return err;
    err = move->follows ? zookeeper_logs_follow(move, import) : import_finish(move, import);
    meta_import_close_now(import);
    return err;
}

static int import_configure_and_run(struct move *move, const struct cli_call *call) {
    const char *const keys[] = {"--dataDir", move->data_dir, "--clientPort", "0"};
    const struct rt_config_source source = {
        .file = move->config_file,
        .environment = move->config_file ? call->environment : NULL,
        .argc = move->config_file ? 0 : (int)(sizeof(keys) / sizeof(keys[0])),
        .argv = keys};
    struct rt_config_report report = {0};
    struct meta_zoo_config *config = rt_arena_zero(&move->arena, 1, sizeof(*config));
    int status = CLI_USAGE;
    // Checks the server's file now, so that a refusal does not come to light only after ZooKeeper
    // was stopped.
    struct rt_why why = {{0}};
    if (meta_zoo_config_load(move->machine, &source, config, &report))
        cli_print_report(move->command, &report);
    else if (move->config_file && cli_meta_addresses_check(config, &why))
        fprintf(stderr, "geminga %s: %s\n", move->command, why.text);
    else
        status = import_perform(move, config) ? CLI_FAILED : CLI_OK;
    meta_zoo_config_fini(config);
    rt_config_report_fini(&report);
    return status;
}

static bool import_flags_check(const struct move *move) {
    if (!move->config_file == !move->data_dir)
        return misuse_report(
            move, "give either --config with the zoo.cfg of the new server, or --data-dir");
    if (move->checks + move->follows + move->finishes > 1)
        return misuse_report(move, "give only one of --check, --follow and --finish");
    if (move->follows && move->from_count > 1)
        return misuse_report(move, "--follow reads one server; give the others with --finish");
    if (move->scratch && !move->checks) return misuse_report(move, "--scratch belongs to --check");
    return numbers_check(move);
}

static int run_import(const struct cli_call *call) {
    struct move move;
    move_init(&move, "meta import", call);
    const struct flag flags[] = {
        {"--config", .value = &move.config_file},
        {"--data-dir", .value = &move.data_dir},
        {"--from", .dirs = move.from, .count = &move.from_count},
        {"--check", .is_given = &move.checks},
        {"--follow", .is_given = &move.follows},
        {"--finish", .is_given = &move.finishes},
        {"--scratch", .value = &move.scratch},
        {"--zookeeper", .value = &move.zookeeper},
        {"--servers", .value = &move.servers},
        {"--min-zxid", .value = &move.zxid_min},
        {"--ignore-digest", .is_given = &move.ignores_digest},
        {"--without-logs", .is_given = &move.ignores_missing_logs},
    };
    bool is_valid = flags_parse(&move, call, flags, sizeof(flags) / sizeof(flags[0])) &&
                    import_flags_check(&move);
    int status = is_valid ? move_run(&move, call, import_configure_and_run) : CLI_USAGE;
    rt_arena_fini(&move.arena);
    return status;
}

const struct cli_command cli_command_meta_import = {
    .name = "import",
    .summary = "Take over tree and sessions from the files of ZooKeeper or a Pulsar standalone.",
    .usage = "--config ZOO.CFG [--from DIR]... [--check | --follow | --finish] [FLAGS]",
    .about =
        "Writes the dataDir of one new server, which may be ZooKeeper's own. Stop all servers of\n"
        "ZooKeeper, import, then start the new servers on the old addresses before the sessions\n"
        "expire. The other members get the data from this one. ZooKeeper's files are only read.\n"
        "Repeat a command that was interrupted.\n"
        "\n"
        "  --config ZOO.CFG     the configuration of the new server\n"
        "  --data-dir DIR       instead of --config: the dataDir of a single server\n"
        "  --from DIR[,LOGDIR]  dataDir and dataLogDir of a ZooKeeper server; once for each "
        "server,\n"
        "                       at least for a majority (default: those of ZOO.CFG). Or the "
        "folder\n"
        "                       data/metadata of a Pulsar standalone\n"
        "  --check              rehearse, also while ZooKeeper runs; changes nothing\n"
        "  --scratch DIR        where --check keeps its copy (default: $TMPDIR or /tmp)\n"
        "  --follow             copy while ZooKeeper runs, and go on until --finish\n"
        "  --finish             end --follow, read the rest and write the dataDir\n"
        "  --zookeeper LIST     HOST:PORT,... on which nothing may listen any more, or none\n"
        "                       (default: the client ports and election ports of ZOO.CFG)\n"
        "  --servers N          the number of ZooKeeper's voting servers (default: from its "
        "files)\n"
        "  --min-zxid ZXID      refuse files that end before this zxid, which 'srvr' has shown\n"
        "  --ignore-digest      accept a copy that has not the digest in ZooKeeper's files\n"
        "  --without-logs       accept a snapshot without any transaction log",
    .run = run_import,
};

// EXPORT

static void export_warnings_print(struct move *move, const struct meta_export_result *result) {
    if (result->doomed_sessions)
        notice_print(move, rt_arena_print(&move->arena,
                                          "warning: %zu sessions began without "
                                          "geminga.zooKeeperPasswords; ZooKeeper will expire them",
                                          result->doomed_sessions));
    if (result->data_size_max > ZOOKEEPER_BUFFER_SIZE)
        notice_print(move, rt_arena_print(&move->arena,
                                          "warning: a znode has %zu bytes; ZooKeeper starts only "
                                          "with a larger jute.maxbuffer",
                                          result->data_size_max));
}

static int export_write(struct move *move, const struct cli_call *call) {
    (void)call;
    const char **sources = rt_arena_zero(&move->arena, move->from_count, sizeof(*sources));
    for (size_t i = 0; i < move->from_count; i++) sources[i] = move->from[i].data_dir;
    const struct meta_export_options options = {.sources = sources,
                                                .source_count = move->from_count,
                                                .targets = move->to,
                                                .target_count = move->to_count,
                                                .servers = (unsigned)number_parse(move->servers)};
    struct meta_export_result result;
    if (meta_export_now(move->machine, &options, &result, &move->why)) return CLI_FAILED;
    export_warnings_print(move, &result);
    source_print(result.source);
    printf("exported zxid=0x%" PRIx64, (uint64_t)result.zxid);
    totals_print(&result.totals, result.sessions);
    return CLI_OK;
}

static bool has_duplicates(const struct meta_zk_dirs *dirs, size_t count) {
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < i; j++) {
            if (strcmp(dirs[i].data_dir, dirs[j].data_dir) == 0) return true;
        }
    }
    return false;
}

static bool export_flags_check(const struct move *move) {
    if (!move->from_count || !move->to_count) return misuse_report(move, "give --from and --to");
    if (has_duplicates(move->from, move->from_count) || has_duplicates(move->to, move->to_count))
        return misuse_report(move, "a directory is given twice");
    for (size_t i = 0; i < move->to_count; i++) {
        const char *name = strstr(move->to[i].data_dir, "/" META_ZK_FOLDER);
        if (name && strlen(name) <= strlen("/" META_ZK_FOLDER "/"))
            return misuse_report(move, "--to is ZooKeeper's dataDir, without " META_ZK_FOLDER);
    }
    return numbers_check(move);
}

static int run_export(const struct cli_call *call) {
    struct move move;
    move_init(&move, "meta export", call);
    const struct flag flags[] = {
        {"--from", .dirs = move.from, .count = &move.from_count},
        {"--to", .dirs = move.to, .count = &move.to_count},
        {"--servers", .value = &move.servers},
    };
    bool is_valid = flags_parse(&move, call, flags, sizeof(flags) / sizeof(flags[0])) &&
                    export_flags_check(&move);
    int status = is_valid ? move_run(&move, call, export_write) : CLI_USAGE;
    rt_arena_fini(&move.arena);
    return status;
}

const struct cli_command cli_command_meta_export = {
    .name = "export",
    .summary = "Write tree and sessions of a stopped cluster as a snapshot for ZooKeeper.",
    .usage = "--from DIR... --to DIR... [--servers N]",
    .about =
        "Stop all members, export, then start ZooKeeper on the old addresses before the sessions\n"
        "expire. All its servers need the same folder version-2. Sessions survive if they were\n"
        "imported, or began with geminga.zooKeeperPasswords=true. The members do not start again\n"
        "until their file EXPORTED is removed. Repeat a command that was interrupted.\n"
        "\n"
        "  --from DIR         the dataDir of a member; once for each, at least for a majority\n"
        "  --to DIR[,LOGDIR]  dataDir and dataLogDir of a ZooKeeper server without data; may be\n"
        "                     repeated\n"
        "  --servers N        the number of voting members (default: from their log)",
    .run = run_export,
};
