// `geminga zk`: a ZooKeeper shell; runs one command, or commands from stdin line by line.
#include <stdio.h>
#include <string.h>

#include "cli/shared/client_conf.h"
#include "cli/shared/client_conf_file.h"
#include "cli/shared/command.h"
#include "cli/zk/zk_commands.h"
#include "meta/client/security.h"
#include "runtime/latch.h"
#include "runtime/real/real.h"

struct zk_config {
    char *server;
    uint64_t timeout_ms;
    char *auth;
    char *tls_ca_file, *tls_cert_file, *tls_key_file;
    bool json;
};

static const struct rt_option options[] = {
    {.name = "server",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct zk_config, server),
     .fallback = "127.0.0.1:2181",
     .help = "Addresses of the servers and optional root path: host:port[,host:port..][/chroot]. "
             "Without it, those of the context are used."},
    {.name = "timeout",
     .type = RT_OPTION_DURATION,
     .offset = offsetof(struct zk_config, timeout_ms),
     .fallback = "30s",
     .min = 100,
     .max = 3600 * 1000,
     .unit_ns = RT_NS_PER_MS,
     .help = "Session timeout, and longest time to wait for a reply."},
    {.name = "json",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct zk_config, json),
     .fallback = "false",
     .help = "Print each result, error and event as a JSON object."},
    {.name = "auth",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct zk_config, auth),
     .fallback = "",
     .help = "Credentials of the session as SCHEME:CREDENTIALS, such as digest:user:password."},
    {.name = "tlsCaFile",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct zk_config, tls_ca_file),
     .fallback = "",
     .help = "Connect with TLS. File with the CA certificates that servers are checked against."},
    {.name = "tlsCertFile",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct zk_config, tls_cert_file),
     .fallback = "",
     .help = "File with the client certificate, for servers that require one."},
    {.name = "tlsKeyFile",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct zk_config, tls_key_file),
     .fallback = "",
     .help = "File with the private key of the client certificate."},
};
static const struct rt_option_table table = {
    .name = "zk", .options = options, .count = sizeof(options) / sizeof(options[0])};

// LINES

enum { LINE_SIZE_MAX = 2 << 20 };

// Returns false at the end of input. A line longer than any valid request is dropped.
static bool line_read(struct rt_buf *line) {
    rt_buf_clear(line);
    int c = 0;
    while ((c = getc(stdin)) != EOF && c != '\n') {
        uint8_t byte = (uint8_t)c;
        if (line->size <= LINE_SIZE_MAX) rt_buf_append(line, RT_BYTES(&byte, 1));
    }
    if (c == EOF && line->size == 0) return false;
    if (line->size > LINE_SIZE_MAX) {
        fprintf(stderr, "geminga zk: a line is too long\n");
        rt_buf_clear(line);
    }
    rt_buf_append(line, RT_BYTES("", 1));
    return true;
}

static void print_commands(void) {
    struct rt_buf help = {0};
    zk_commands_help(&help);
    fwrite(help.data, 1, help.size, stdout);
    printf("  help\n  quit\n");
    fflush(stdout);
    rt_buf_fini(&help);
}

// Returns false when no further line should be run.
static bool line_run(struct zk_shell *shell, const char *line) {
    struct zk_words words;
    const char *fault = zk_words_split(line, &shell->arena, &words);
    int status = CLI_OK;
    bool quits = false;
    if (fault) {
        fprintf(stderr, "geminga zk: %s\n", fault);
        status = CLI_USAGE;
    } else if (words.count > 0 && strcmp(words.items[0], "help") == 0) {
        print_commands();
    } else if (words.count > 0) {
        quits = strcmp(words.items[0], "quit") == 0 || strcmp(words.items[0], "exit") == 0;
        if (!quits) status = zk_command_run(shell, &words);
    }
    if (status != CLI_OK) shell->failed = true;
    rt_arena_clear(&shell->arena);
    return !quits && !shell->session.timed_out && !shell->session.expired &&
           !shell->session.auth_failed;
}

static int lines_run(struct zk_shell *shell) {
    struct rt_buf line = {0};
    while (line_read(&line) && line_run(shell, (const char *)line.data)) continue;
    rt_buf_fini(&line);
    return shell->failed ? CLI_FAILED : CLI_OK;
}

// ONE COMMAND

struct interrupt {
    struct rt_signals signals;
    struct rt_latch *stopped;
};

static void on_stop(struct rt_signals *signals, int signal_number) {
    (void)signal_number;  // all signals end the watch
    rt_latch_open(rt_container_of(signals, struct interrupt, signals)->stopped);
}

// After a single `watch` command, prints events until the process is interrupted.
static void wait_for_interrupt(struct zk_shell *shell) {
    struct interrupt interrupt = {.signals = {.on_stop = on_stop}, .stopped = rt_latch_new()};
    rt_signals_start(&interrupt.signals, shell->session.loop);
    rt_latch_wait(interrupt.stopped);
    rt_signals_stop(&interrupt.signals);
    rt_latch_free(interrupt.stopped);
}

static int command_run(struct zk_shell *shell, const char *const *arguments, int count) {
    struct zk_words words = {.count = 0};
    if (count > ZK_WORDS_MAX) {
        fprintf(stderr, "geminga zk: too many arguments\n");
        return CLI_USAGE;
    }
    for (int i = 0; i < count; i++) words.items[words.count++] = arguments[i];
    int status = zk_command_run(shell, &words);
    if (shell->watched) wait_for_interrupt(shell);
    return status;
}

// ARGUMENTS

// Returns the index of the first argument after the shell's own flags. The option table lacks the
// command's flags.
static int command_word_index(const struct cli_call *call) {
    int at = 0;
    while (at < call->argc && strncmp(call->argv[at], "--", 2) == 0) {
        if (call->argv[at][2] == '\0') return at + 1;
        bool is_alone = strchr(call->argv[at], '=') || strcmp(call->argv[at], "--json") == 0;
        at += is_alone ? 1 : 2;
    }
    return at < call->argc ? at : call->argc;
}

// A misplaced flag would be taken for data, and the command would go to the default server. Its
// value is not shown, since it may be a password.
static bool flags_precede_command_check(const struct cli_call *call, int at) {
    const char *flag = zk_long_flag_find(call->argv + at, (size_t)(call->argc - at));
    if (!flag) return true;
    fprintf(stderr,
            "geminga zk: %.*s comes after the command; put it before '%s'. If it is data, put -- "
            "before the path\n",
            (int)strcspn(flag, "="), flag, call->argv[at]);
    return false;
}

static int run_in_session(const struct zk_config *config, const struct meta_security *security,
                          const struct cli_call *call, int at) {
    struct rt_tls tls = {.ca_file = config->tls_ca_file,
                         .cert_file = config->tls_cert_file[0] ? config->tls_cert_file : NULL,
                         .key_file = config->tls_key_file[0] ? config->tls_key_file : NULL,
                         .verify_peer = true};
    struct zk_session_options session = {.servers = config->server,
                                         .timeout_ms = config->timeout_ms,
                                         .auth = config->auth,
                                         .security = security,
                                         .tls = config->tls_ca_file[0] ? &tls : NULL};
    struct zk_shell shell = {.json = config->json};
    struct rt_why why = {{0}};
    bool is_watch = at < call->argc && strcmp(call->argv[at], "watch") == 0;
    if (at < call->argc && !zk_command_check(call->argv[at])) return CLI_USAGE;
    if (is_watch) rt_signals_block();
    rt_err err = zk_session_open(&shell.session, &session, &why);
    if (err) {
        fprintf(stderr, "geminga zk: %s\n", why.text);
        return err == RT_EUNREACHABLE ? CLI_FAILED : CLI_USAGE;
    }
    int status =
        at < call->argc ? command_run(&shell, call->argv + at, call->argc - at) : lines_run(&shell);
    zk_session_close(&shell.session);
    zk_answer_fini(&shell.answer);
    rt_arena_fini(&shell.arena);
    return status;
}

static int run_with_security(const struct zk_config *config, const struct cli_call *call, int at) {
    struct meta_security *security = NULL;
    struct rt_why why = {{0}};
    if (meta_security_from_environment_now(call->environment, NULL, &security, &why)) {
        fprintf(stderr, "geminga zk: %s\n", why.text);
        return CLI_USAGE;
    }
    int status = run_in_session(config, security, call, at);
    meta_security_free(security);
    return status;
}

static bool is_server_given(const struct cli_call *call, int flag_count) {
    for (int i = 0; i < flag_count; i++) {
        if (strncmp(call->argv[i], "--server", strlen("--server")) == 0) return true;
    }
    return client_conf_variable(call->environment, "GEMINGA_SERVER") ||
           client_conf_variable(call->environment, "GEMINGA_server");
}

static int run_zk(const struct cli_call *call) {
    struct zk_config config;
    struct rt_config_report report = {.errors = 0};
    int at = command_word_index(call);
    if (!flags_precede_command_check(call, at)) return CLI_USAGE;
    struct rt_config_source source = {
        .environment = call->environment, .argc = at, .argv = call->argv};
    rt_err err = rt_config_load(&table, &config, &source, &report, NULL, NULL);
    cli_print_report("zk", &report);
    rt_config_report_fini(&report);
    int status = err ? CLI_USAGE : CLI_OK;
    if (!status && !is_server_given(call, at))
        status = client_conf_metadata_servers("zk", call->environment, &config.server);
    if (!status) status = run_with_security(&config, call, at);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_zk = {
    .name = "zk",
    .summary = "Read and change the data of a ZooKeeper-compatible service.",
    .usage = "[FLAGS] [COMMAND ...]",
    .about =
        "Without a command, commands are read from stdin, one per line. The commands are:\n"
        "  ls [-s] [-R] PATH, get [-s] PATH, stat PATH, set [-s] [-v VERSION] PATH DATA,\n"
        "  create [-s] [-e | -c | -t TTL_MS] PATH [DATA [ACL]], rm [-v VERSION] PATH,\n"
        "  deleteall PATH, getAcl [-s] PATH, setAcl [-s] [-v VERSION] PATH ACL, sync PATH,\n"
        "  watch [-R] PATH (prints events until it is interrupted), whoami.",
    .options = &table,
    .run = run_zk,
};
