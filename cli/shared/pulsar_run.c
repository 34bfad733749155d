#include "cli/shared/pulsar_run.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/shared/client_conf.h"
#include "cli/shared/client_conf_file.h"
#include "cli/shared/machine.h"
#include "runtime/host.h"
#include "runtime/terminal.h"
#include "runtime/text_file.h"
#include "runtime/tls/tls_failure.h"

enum { TROUBLE_S = 2, TROUBLE_INTERVAL_S = 10 };
// Polled because the client library retries by itself, and has no callback for a failed attempt.
enum { TROUBLE_POLL_MS = 100 };

void pulsar_complain(const char *command, const char *format, ...) {
    char text[5 << 10];  // more than a broker gives as a reason
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    struct rt_buf line = {0};
    rt_buf_print(&line, "geminga %s: %s", command, text);
    while (line.data[line.size - 1] == '\n') line.size--;  // as the answers of servers end
    rt_terminal_print_inline(stderr, rt_buf_bytes(&line));
    fputc('\n', stderr);
    rt_buf_fini(&line);
}

// FLAGS

// Replaces a short flag or alias by its long flag. An alias that is itself a long flag may have its
// value after `=`.
static const char *flag_to_long_form(const char *argument, const struct cli_call *call,
                                     struct rt_arena *arena) {
    const size_t size = strncmp(argument, "--", 2) == 0 ? strcspn(argument, "=") : strlen(argument);
    const struct rt_bytes name = RT_BYTES(argument, size);
    if (rt_bytes_equal(name, RT_BYTES_LITERAL("--url")) &&
        !rt_config_option(call->command->options, "serviceUrl") &&
        rt_config_option(call->command->options, "adminUrl"))
        return rt_arena_print(arena, "--admin-url%s", argument + size);
    for (const struct cli_alias *alias = call->aliases; alias && alias->name; alias++) {
        if (rt_bytes_equal(name, rt_bytes_of(alias->name)))
            return rt_arena_print(arena, "%s%s", alias->flag, argument + size);
    }
    return argument;
}

// CLIENT.CONF. Its key brokerServiceUrl is the option serviceUrl here.

struct conf {
    struct rt_config_extra extra;
    struct rt_buf path, service_url;
};

static bool conf_key_accept(struct rt_config_extra *extra, const char *key, const char *value,
                            struct rt_why *why) {
    struct conf *conf = rt_container_of(extra, struct conf, extra);
    (void)why;
    if (strcmp(key, "brokerServiceUrl") == 0 && value[0] && !conf->service_url.size)
        rt_buf_print(&conf->service_url, "%s%c", value, 0);
    return true;
}

// Whether one of the flags and variables is given. NULL ends `names`.
static bool is_given(const struct cli_call *call, const char *const *arguments,
                     const char *const *names) {
    for (; *names; names++) {
        if (client_conf_variable(call->environment, *names)) return true;
        for (int i = 0; i < call->argc && **names == '-'; i++) {
            if (rt_bytes_equal(RT_BYTES(arguments[i], strcspn(arguments[i], "=")),
                               rt_bytes_of(*names)))
                return true;
        }
    }
    return false;
}

static rt_err option_set(const struct cli_call *call, void *config, const char *name,
                         const char *value) {
    return rt_config_set(rt_config_option(call->command->options, name), config, value, NULL);
}

// Credentials in flags or variables replace those of the file as a whole.
static rt_err conf_credentials_drop(const struct cli_call *call, const char *const *arguments,
                                    void *config) {
    static const char *const of_user[] = {"--user", "GEMINGA_USER", "GEMINGA_user", NULL};
    static const char *const of_password[] = {
        "--password-file", "--passwordFile", "GEMINGA_PASSWORD_FILE", "GEMINGA_passwordFile", NULL};
    static const char *const of_plugin[] = {"--token",
                                            "--auth-params",
                                            "--authParams",
                                            "--auth-plugin",
                                            "--authPlugin",
                                            "GEMINGA_TOKEN",
                                            "GEMINGA_token",
                                            "GEMINGA_AUTH_PARAMS",
                                            "GEMINGA_authParams",
                                            "GEMINGA_AUTH_PLUGIN",
                                            "GEMINGA_authPlugin",
                                            NULL};
    bool has_user = is_given(call, arguments, of_user),
         has_plugin = is_given(call, arguments, of_plugin);
    if (has_user == has_plugin) return RT_OK;
    rt_err err = option_set(call, config, has_user ? "authParams" : "user", "");
    if (!err && has_user) err = option_set(call, config, "authPlugin", "");
    if (!err && !is_given(call, arguments, of_password))
        err = option_set(call, config, "passwordFile", "");
    return err;
}

static rt_err conf_apply(const struct conf *conf, const struct cli_call *call,
                         const char *const *arguments, void *config) {
    static const char *const of_url[] = {
        "--service-url",      "--serviceUrl", "--url",       "GEMINGA_SERVICE_URL",
        "GEMINGA_serviceUrl", "GEMINGA_URL",  "GEMINGA_url", NULL};
    if (!rt_config_option(call->command->options, "serviceUrl") || !conf->service_url.size ||
        is_given(call, arguments, of_url))
        return RT_OK;
    return option_set(call, config, "serviceUrl", (const char *)conf->service_url.data);
}

// Whether the value occurs in a flag or an environment variable, and so did not come from the file.
static bool is_given_outside_file(const struct cli_call *call, const char *value) {
    for (int i = 0; i < call->argc; i++) {
        if (strstr(call->argv[i], value)) return true;
    }
    for (size_t i = 0; call->environment && call->environment[i]; i++) {
        if (strstr(call->environment[i], value)) return true;
    }
    return false;
}

static rt_err conf_params_clean(const struct cli_call *call, void *config) {
    const struct rt_option *option = rt_config_option(call->command->options, "authParams");
    const char *given = *(char **)(void *)((char *)config + option->offset);
    struct rt_buf clean = {0};
    if (!given[0] || is_given_outside_file(call, given)) return RT_OK;
    client_conf_clean_params(given, &clean);
    rt_buf_append(&clean, RT_BYTES("", 1));
    rt_err err = rt_config_set(option, config, (const char *)clean.data, NULL);
    rt_buf_fini(&clean);
    return err;
}

int pulsar_config_load(const struct cli_call *call, const char *command, void *config,
                       const char **rest, size_t *rest_count) {
    const struct rt_option_table *table = call->command->options;
    const char **arguments = rt_alloc_zero((size_t)call->argc + 1, sizeof(*arguments));
    struct rt_config_report report = {.errors = 0};
    struct conf conf = {.extra.take = conf_key_accept};
    struct rt_arena arena = {0};
    // `geminga context save` has these options too, but must not inherit from another context.
    bool connects = call->command != &cli_command_context &&
                    (rt_config_option(table, "serviceUrl") || rt_config_option(table, "adminUrl"));
    for (int i = 0; i < call->argc; i++)
        arguments[i] = flag_to_long_form(call->argv[i], call, &arena);
    struct rt_config_source source = {
        .environment = call->environment, .argc = call->argc, .argv = arguments};
    if (connects && client_conf_find(call->environment, &conf.path)) {
        source.file = (const char *)conf.path.data;
        source.extra = &conf.extra;
    }
    rt_err err = rt_config_load(table, config, &source, &report, rest, rest_count);
    if (!err) err = conf_apply(&conf, call, arguments, config);
    if (!err && source.file) err = conf_credentials_drop(call, arguments, config);
    if (!err && source.file) err = conf_params_clean(call, config);
    cli_print_report(command, &report);
    rt_config_report_fini(&report);
    rt_buf_fini(&conf.path);
    rt_buf_fini(&conf.service_url);
    // Points the words in `rest` back into argv, since they must outlive the arena.
    for (int i = 0; i < call->argc && !err && rest_count; i++) {
        for (size_t j = 0; j < *rest_count; j++) {
            if (rest[j] == arguments[i]) rest[j] = call->argv[i];
        }
    }
    rt_arena_fini(&arena);
    rt_free(arguments);
    if (!err) return CLI_OK;
    rt_config_fini(table, config);
    return CLI_USAGE;
}

bool pulsar_properties_parse(const char *text, struct rt_arena *arena,
                             struct proto_pulsar_property **properties, size_t *count) {
    size_t room = 1;
    for (const char *at = text; *at; at++) room += *at == ',';
    *properties = rt_arena_zero(arena, room, sizeof(**properties));
    *count = 0;
    while (*text) {
        size_t size = strcspn(text, ",");
        const char *equals = memchr(text, '=', size);
        if (!equals || equals == text) return false;
        size_t key_size = (size_t)(equals - text);
        (*properties)[(*count)++] = (struct proto_pulsar_property){
            .key = rt_arena_copy(arena, RT_BYTES(text, key_size)),
            .value = rt_arena_copy(arena, RT_BYTES(equals + 1, size - key_size - 1))};
        text += size;
        text += *text == ',';
    }
    return true;
}

bool pulsar_file_read(const char *command, const char *path, struct rt_buf *content) {
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "rb");
    if (!file) {
        pulsar_complain(command, "%s cannot be opened: %s", path, rt_host_last_error());
        return false;
    }
    size_t got;
    do {
        enum { PIECE = 64 << 10 };
        rt_buf_reserve(content, PIECE);
        got = fread(content->data + content->size, 1, PIECE, file);
        content->size += got;
    } while (got > 0);
    bool is_whole = !ferror(file);
    if (!is_stdin) fclose(file);
    if (!is_whole) pulsar_complain(command, "%s cannot be read", path);
    return is_whole;
}

bool pulsar_text_read(const char *command, const char *path, struct rt_buf *text) {
    struct rt_why why = {{0}};
    if (!pulsar_file_read(command, path, text)) return false;
    if (!rt_text_decode(text, &why)) return true;
    pulsar_complain(command, "%s: %s", path, why.text);
    return false;
}

// RUNNING

static void on_client_closed(struct rt_task *task) {
    struct pulsar_run *run = rt_container_of(task, struct pulsar_run, closed);
    rt_latch_open(run->over);
}

void pulsar_run_end(struct pulsar_run *run, int status) {
    run->status = run->has_given_up ? CLI_FAILED : status;
    rt_timer_cancel(&run->trouble);
    client_close(run->client, &run->closed);
}

void pulsar_run_explain(const struct pulsar_run *run, client_result result, const char *why) {
    bool is_denied = result == client_result_of(PROTO_PULSAR_ERR_AUTHENTICATION_ERROR) ||
                     result == client_result_of(PROTO_PULSAR_ERR_AUTHORIZATION_ERROR);
    bool is_anonymous = !run->auth.plugin && !run->tls.cert_file;
    if (run->has_given_up) return;
    pulsar_complain(run->command, "%s: %s%s", client_result_name(result), why,
                    is_denied ? pulsar_auth_advice(why, is_anonymous) : "");
}

void pulsar_run_stop(struct pulsar_run *run) {
    if (run->is_stopping) return;
    run->is_stopping = true;
    run->stop(run);
}

static void on_stop_signal(struct rt_signals *signals, int signal_number) {
    (void)signal_number;  // all signals stop the command
    pulsar_run_stop(rt_container_of(signals, struct pulsar_run, signals));
}

// Explains a failure to connect that no retry will fix. Returns false for other failures.
static bool fatal_connect_error_explain(const struct pulsar_run *run, struct rt_why *why) {
    rt_err err = client_first_contact_error(run->client);
    struct rt_tls_failure tls = rt_tls_last_failure();
    const char *url = run->access->service_url;
    if (err == RT_ETOOBIG || err == RT_EPROTO)
        rt_why_write(
            why,
            "%s does not answer in Pulsar's protocol; give the port of the broker, such as "
            "6650, not its HTTP port, and pulsar+ssl:// for a port with TLS",
            url);
    else if (err == RT_ETLS && tls.is_certificate)
        rt_why_write(why, "the certificate of %s is refused: %s%s", url, tls.reason,
                     tls.is_other_host ? ""
                                       : "; --trust-cert-file gives the certificate of its CA");
    else if (err == RT_ETLS && tls.is_plain)
        rt_why_write(why,
                     "%s does not speak TLS; give the port for TLS, such as 6651, or use pulsar://",
                     url);
    return why->text[0] != '\0';
}

// The client retries until the operation timeout. Meanwhile this prints why there is no connection.
// It ends the command if the only address can never work.
static void on_connection_check_timer(struct rt_timer *timer) {
    struct pulsar_run *run = rt_container_of(timer, struct pulsar_run, trouble);
    const char *trouble = client_trouble(run->client);
    uint64_t now_ns = rt_loop_now(run->loop);
    struct rt_why why = {{0}};
    bool is_lasting = fatal_connect_error_explain(run, &why);
    if (is_lasting && !strchr(run->access->service_url, ',')) {
        pulsar_complain(run->command, "%s", why.text);
        run->has_given_up = true;
        return pulsar_run_stop(run);
    }
    if (trouble[0] && now_ns >= run->complains_at_ns) {
        pulsar_complain(run->command, "not connected yet, trying again: %s",
                        is_lasting ? why.text : trouble);
        run->complains_at_ns = now_ns + TROUBLE_INTERVAL_S * RT_NS_PER_S;
    }
    if (!trouble[0]) run->complains_at_ns = now_ns + TROUBLE_S * RT_NS_PER_S;
    rt_timer_after(timer, TROUBLE_POLL_MS * RT_NS_PER_MS);
}

static void on_start(struct rt_task *task) {
    struct pulsar_run *run = rt_container_of(task, struct pulsar_run, task);
    struct rt_why why = {{0}};
    struct client_options options = {.service_url = run->access->service_url,
                                     .auth_plugin = run->auth.plugin,
                                     .auth_params = run->auth.params,
                                     .listener_name =
                                         run->access->listener[0] ? run->access->listener : NULL,
                                     .version = "Geminga-CLI",
                                     .tls = &run->tls,
                                     .backoff_max_ms = run->backoff_max_ms,
                                     .operation_timeout_ms = run->access->operation_timeout_ms};
    if (client_open(run->loop, &options, &run->client, &why)) {
        pulsar_complain(run->command, "%s", why.text);
        run->status = CLI_USAGE;
        rt_latch_open(run->over);
        return;
    }
    rt_timer_init(&run->trouble, run->loop, on_connection_check_timer, "cli trouble");
    rt_timer_after(&run->trouble, TROUBLE_POLL_MS * RT_NS_PER_MS);
    run->complains_at_ns = rt_loop_now(run->loop) + TROUBLE_S * RT_NS_PER_S;
    run->start(run);
}

int pulsar_run(struct pulsar_run *run, const char *command, const struct pulsar_access *access) {
    run->command = command;
    run->access = access;
    const struct pulsar_tls_flags tls = {access->ca_file, access->cert_file, access->key_file,
                                         access->allow_insecure, access->verify_host};
    struct rt_why why = {{0}};
    if (pulsar_auth_read(&run->auth,
                         (struct pulsar_auth_flags){access->auth_plugin, access->auth_params,
                                                    access->user, access->password_file},
                         &why)) {
        pulsar_complain(command, "%s", why.text);
        return CLI_USAGE;
    }
    run->tls = pulsar_auth_tls(&run->auth, tls);
    rt_signals_block();
    if (cli_machine_open(&run->machine, &why)) {
        pulsar_complain(command, "%s", why.text);
        return CLI_FAILED;
    }
    run->loop = rt_machine_loop(run->machine, 0);
    run->over = rt_latch_new();
    run->signals.on_stop = on_stop_signal;
    rt_task_init(&run->closed, on_client_closed, "cli closed");
    rt_task_init(&run->task, on_start, "cli start");
    rt_post(run->loop, &run->task);
    rt_signals_start(&run->signals, run->loop);
    rt_latch_wait(run->over);
    rt_signals_stop(&run->signals);
    rt_latch_free(run->over);
    rt_real_close(run->machine);
    pulsar_auth_fini(&run->auth);
    return run->status;
}
