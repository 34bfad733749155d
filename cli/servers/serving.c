#include "cli/servers/serving.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/mqtt_front/config.h"
#include "broker/node/listener_table.h"
#include "broker/proxy/config.h"
#include "cli/shared/log_options.h"
#include "cli/shared/unknown_word.h"
#include "runtime/host.h"
#include "runtime/latch.h"
#include "runtime/log.h"
#include "runtime/mem.h"
#include "runtime/real/real.h"
#include "runtime/tls/tls_expiry.h"

enum { FAILURE_DEADLINE_S = 10 };

struct serving {
    struct rt_config_source source;
    struct cli_log_config log;
    bool is_rehearsal, lists_ports;
};

static bool is_log_flag(const char *argument) {
    return strncmp(argument, "--log-", 6) == 0 || strncmp(argument, "--logLevel", 10) == 0 ||
           strncmp(argument, "--logF", 6) == 0;
}

// Sorts the arguments into the configuration file, log flags, and keys of the server, which stay in
// the source.
static void arguments_split(const struct cli_call *call, struct rt_config_source *source,
                            const char **keys, struct rt_config_source *log,
                            const char **log_flags) {
    for (int i = 0; i < call->argc; i++) {
        const char *argument = call->argv[i];
        bool is_last = i + 1 == call->argc;
        if (strcmp(argument, "--config") == 0 && !is_last) {
            source->file = call->argv[++i];
        } else if (strncmp(argument, "--config=", 9) == 0) {
            source->file = argument + 9;
        } else if (is_log_flag(argument)) {
            log_flags[log->argc++] = argument;
            if (!strchr(argument, '=') && !is_last) log_flags[log->argc++] = call->argv[++i];
        } else if (argument[0] != '-' && !source->file && (i == 0 || call->argv[i - 1][0] != '-')) {
            source->file = argument;
        } else {
            keys[source->argc++] = argument;
        }
    }
}

// Refuses a misspelled --config or log flag. The server's option table lacks them, so it cannot
// suggest them.
static bool mistyped_flag_refuse(const struct cli_call *call, const struct rt_config_source *keys) {
    static const char *const names[] = {"--config", "--log-level", "--log-format", "--log-file"};
    enum { NAME_COUNT = sizeof(names) / sizeof(names[0]) };
    for (int i = 0; i < keys->argc; i++) {
        char flag[64];
        snprintf(flag, sizeof(flag), "%.*s", (int)strcspn(keys->argv[i], "="), keys->argv[i]);
        const char *nearest = flag[0] == '-' ? rt_nearest_name(flag, names, NAME_COUNT) : NULL;
        if (!nearest || strcmp(nearest, flag) == 0) continue;
        if (rt_config_flag_width(call->command->options, flag, "true") == 2) continue;  // a key
        cli_refuse_word(call->command->name, "flag", flag, names, NAME_COUNT);
        return true;
    }
    return false;
}

int cli_serve_from_file(const struct cli_call *call,
                        int (*serve)(const struct rt_config_source *source)) {
    const char **keys = rt_alloc_zero((size_t)call->argc + 1, sizeof(keys[0]));
    const char **log_flags = rt_alloc_zero((size_t)call->argc + 1, sizeof(log_flags[0]));
    struct serving serving = {.source = {.environment = call->environment, .argv = keys},
                              .is_rehearsal = call->is_rehearsal,
                              .lists_ports = call->lists_ports};
    struct rt_config_source log = {.environment = call->environment, .argv = log_flags};
    struct rt_config_report report = {0};
    arguments_split(call, &serving.source, keys, &log, log_flags);
    rt_err err = rt_config_load(&cli_log_options, &serving.log, &log, &report, NULL, NULL);
    if (err) cli_print_report(call->command->name, &report);
    bool is_wrong = err || mistyped_flag_refuse(call, &serving.source);
    if (!call->is_rehearsal) rt_tls_expiry_collect();
    int status = is_wrong ? CLI_USAGE : serve(&serving.source);
    // After a failure, objects may still be open and threads running. quick_exit ends them without
    // running exit handlers.
    if (status != CLI_OK && !call->is_rehearsal) quick_exit(status);
    rt_config_report_fini(&report);
    rt_config_fini(&cli_log_options, &serving.log);
    rt_free(log_flags);
    rt_free(keys);
    return status;
}

static void tls_watch_start(struct rt_task *task) {
    (void)task;
    rt_tls_expiry_watch(rt_loop_current());
}

static void tls_watch_stop(struct rt_task *task) {
    (void)task;
    rt_tls_expiry_unwatch();
}

void cli_serve_until(struct rt_latch *stopped, struct rt_machine *machine) {
    struct rt_task watch, unwatch;
    rt_task_init(&watch, tls_watch_start, "server.watch");
    rt_task_init(&unwatch, tls_watch_stop, "server.unwatch");
    rt_real_call(machine->loops[0], &watch);
    rt_latch_wait(stopped);
    rt_real_call(machine->loops[0], &unwatch);
}

rt_err cli_log_open(const struct rt_config_source *source, struct rt_log **log,
                    struct rt_why *why) {
    const struct serving *serving = rt_container_of(source, struct serving, source);
    bool has_file = serving->log.file[0] && !serving->is_rehearsal;
    const struct rt_log_options options = {.level = (enum rt_log_level)serving->log.level,
                                           .format = (enum rt_log_format)serving->log.format,
                                           .path = has_file ? serving->log.file : NULL};
    return rt_log_open(&options, log, why);
}

bool cli_should_list_ports(const struct rt_config_source *source) {
    return rt_container_of(source, struct serving, source)->lists_ports;
}

bool cli_is_rehearsal(const struct rt_config_source *source) {
    return rt_container_of(source, struct serving, source)->is_rehearsal;
}

void cli_failure_deadline_start(void) {
    rt_process_exit_after(FAILURE_DEADLINE_S, CLI_FAILED,
                          "geminga: stopped after a failure, before everything was closed\n");
}

void cli_log_report(const struct rt_config_report *report) {
    const char *text = (const char *)report->text.data;
    for (size_t left = report->text.size; left > 0;) {
        const char *end = memchr(text, '\n', left);
        size_t size = end ? (size_t)(end - text) : left;
        enum rt_log_level level = RT_LOG_WARN;
        if (memmem(text, size, ": note: ", 8)) level = RT_LOG_INFO;
        if (memmem(text, size, ": error: ", 9)) level = RT_LOG_ERROR;
        rt_log_write(level, "config", "%.*s", (int)size, text);
        size += end ? 1 : 0;
        text += size;
        left -= size;
    }
}

rt_err cli_ports_check(const struct cli_port *ports, size_t count, struct rt_why *why) {
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < i; j++) {
            if (ports[i].port > 0 && ports[i].port == ports[j].port)
                return rt_why_set(why, RT_EINVAL, "%s and %s are both %u", ports[j].name,
                                  ports[i].name, (unsigned)ports[i].port);
        }
    }
    return RT_OK;
}

const struct rt_option_table *cli_keys_open(const struct rt_option_table *table,
                                            struct rt_option_table *storage) {
    if (table == &broker_options)
        broker_node_keys_open(storage);
    else if (table == &proxy_options)
        proxy_keys_open(storage);
    else if (table == &mqtt_host_options)
        mqtt_host_keys_open(storage);
    else
        return table;
    return storage;
}

void cli_keys_close(struct rt_option_table *storage) {
    if (storage->more == proxy_options.more) return proxy_keys_close(storage);
    broker_node_keys_close(storage);
}
