// Reads options from the environment and from command-line flags.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_internal.h"
#include "runtime/mem.h"

enum { WHERE_SIZE = 160 };

// ENVIRONMENT

static const char env_prefix[] = "GEMINGA_", image_prefix[] = "PULSAR_PREFIX_";

// Whether env_name is the upper-case form of a key: NUM_BOOKIES is numBookies.
static bool is_upper_case_of(const char *env_name, const char *name) {
    char kebab[CONFIG_NAME_SIZE];
    if (!name) return false;
    rt_config_kebab(name, kebab);
    size_t i = 0;
    for (; kebab[i] && env_name[i]; i++) {
        char c = kebab[i] == '-' ? '_' : kebab[i];
        if (c >= 'a' && c <= 'z') c = (char)(c - 'a' + 'A');
        if (c != env_name[i]) return false;
    }
    return kebab[i] == env_name[i];
}

// Returns the option's name as the table spells it, or env_name when no option matches.
static const char *env_spelling(const struct rt_option_table *table, const char *env_name) {
    for (size_t i = 0; i < table->count; i++) {
        const struct rt_option *option = &table->options[i];
        if (is_upper_case_of(env_name, option->name)) return option->name;
        if (is_upper_case_of(env_name, option->also)) return option->also;
    }
    return env_name;
}

// VARIABLES OF KUBERNETES. Every pod gets variables for each Service of its namespace. For a
// Service geminga-bookie these are GEMINGA_BOOKIE_SERVICE_HOST, GEMINGA_BOOKIE_SERVICE_PORT,
// GEMINGA_BOOKIE_SERVICE_PORT_NAME, GEMINGA_BOOKIE_PORT=tcp://10.0.0.5:3181 and
// GEMINGA_BOOKIE_PORT_3181_TCP. They do not configure anything here.

static bool is_service_variable_set(const char *const *environment, struct rt_bytes service,
                                    const char *rest) {
    size_t size = strlen(rest);
    for (; *environment; environment++) {
        const char *end = *environment + service.size;
        if (strncmp(*environment, (const char *)service.data, service.size) == 0 &&
            strncmp(end, rest, size) == 0 && end[size] == '=')
            return true;
    }
    return false;
}

static bool is_service_url(const char *value) {
    return strncmp(value, "tcp://", 6) == 0 || strncmp(value, "udp://", 6) == 0 ||
           strncmp(value, "sctp://", 7) == 0;
}

// Whether the Service has this port. If not, the variable comes from the operator and not from
// Kubernetes.
static bool is_service_port(const char *const *environment, struct rt_bytes service,
                            const char *port) {
    char url[CONFIG_NAME_SIZE];
    snprintf(url, sizeof(url), "_PORT_%.60s_TCP", port);
    return !is_service_variable_set(environment, service, "_PORT") ||
           is_service_variable_set(environment, service, url);
}

// `rest` is what follows the name of the Service in the variable.
static bool is_k8s_service_port_variable(const char *const *environment, struct rt_bytes service,
                                         const char *rest, const char *value) {
    static const char port[] = "_PORT", service_port[] = "_SERVICE_PORT";
    const char *more = rest + strlen(port);
    if (strncmp(rest, port, strlen(port)) == 0 && (*more == '=' || *more == '_'))
        return is_service_url(value) || (*more == '_' && more[1] >= '0' && more[1] <= '9');
    more = rest + strlen(service_port);
    return strncmp(rest, service_port, strlen(service_port)) == 0 &&
           (*more == '=' || *more == '_') &&
           is_service_variable_set(environment, service, "_SERVICE_HOST") &&
           is_service_port(environment, service, value);
}

static bool is_injected_by_kubernetes(const char *const *environment, const char *variable) {
    const char *equals = strchr(variable, '=');
    for (const char *at = variable; at < equals; at++) {
        struct rt_bytes service = RT_BYTES(variable, (size_t)(at - variable));
        if (*at == '_' && is_k8s_service_port_variable(environment, service, at, equals + 1))
            return true;
    }
    return false;
}

// Other programs share the environment, so an unknown variable is reported only if it looks like a
// misspelled option.
static void unknown_variable_report(struct rt_config_loading *loading, const char *name) {
    struct rt_why suggestion = {{0}};
    rt_config_suggest(loading->table, name, false, &suggestion);
    if (suggestion.text[0] == '\0') return;
    rt_config_report_add(loading->report, CONFIG_WARNING, "environment",
                         "unknown variable %s%.80s%s", env_prefix, name, suggestion.text);
}

// Notes that a variable is ignored as a Service's. An operator may have set, say,
// GEMINGA_BROKER_SERVICE_PORT to the Service's own port and expect an effect.
static void service_variable_warn(struct rt_config_loading *loading, const char *name,
                                  const char *value) {
    const char *known = env_spelling(loading->table, name);
    if (known == name || is_service_url(value)) return;
    rt_config_report_add(loading->report, CONFIG_NOTE, "environment",
                         "%s%s has no effect, since Kubernetes sets it for a Service; write %s%s",
                         env_prefix, name, env_prefix, known);
}

enum variables { VARIABLES_OF_OTHERS, VARIABLES_OF_IMAGES, VARIABLES_BARE, VARIABLES_OWN };

// Splits "PREFIX_name=value". Returns false when the variable does not have this prefix.
static bool variable_name(const char *variable, const char *prefix, char name[CONFIG_NAME_SIZE]) {
    const char *equals = strchr(variable, '=');
    if (!equals || strncmp(variable, prefix, strlen(prefix)) != 0) return false;
    const char *start = variable + strlen(prefix);
    size_t size = equals > start ? (size_t)(equals - start) : 0;
    if (size == 0 || size >= CONFIG_NAME_SIZE) return false;
    memcpy(name, start, size);
    name[size] = '\0';
    return true;
}

// Without a prefix, only names with a capital letter, _ or . are read: `brokerServicePort` is meant
// for us, but `config` or `port` may belong to another program.
static bool is_readable_without_prefix(const char *name) {
    return name[strcspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_.")] != '\0';
}

// Whether the name is spelled like a key. Variables of other programs, such as BIND_ADDRESS, are
// written in capitals or with underscores.
static bool is_written_as_key(const char *name) {
    return name[0] >= 'a' && name[0] <= 'z' && !strchr(name, '_');
}

static void load_variable(struct rt_config_loading *loading, const char *variable,
                          enum variables kind) {
    const struct rt_option_table *table = loading->table;
    const char *const prefixes[] = {table->env_prefix, image_prefix, "", env_prefix};
    char name[CONFIG_NAME_SIZE], where[WHERE_SIZE];
    if (!prefixes[kind] || !variable_name(variable, prefixes[kind], name)) return;
    if (is_injected_by_kubernetes(loading->source->environment, variable)) {
        if (kind == VARIABLES_OWN) service_variable_warn(loading, name, strchr(variable, '=') + 1);
        return;
    }
    snprintf(where, sizeof(where), "environment");
    char *value = rt_config_unquote(loading, name, strchr(variable, '=') + 1, where);
    if (kind == VARIABLES_OF_IMAGES || kind == VARIABLES_OF_OTHERS) {
        rt_config_apply_key(loading, name, value, where);
    } else if (kind == VARIABLES_BARE) {
        if (is_readable_without_prefix(name) &&
            !rt_config_give(loading, name, value, where, CONFIG_RANK_FILE) &&
            is_written_as_key(name))
            rt_config_refuse_near_miss(loading, name, value, where);
    } else {
        const char *known = env_spelling(table, name);
        if (!rt_config_give(loading, known, value, where, CONFIG_RANK_ENVIRONMENT) &&
            !rt_config_refuse_near_miss(loading, name, value, where))
            unknown_variable_report(loading, name);
    }
    rt_free(value);
}

// Java has many properties of its own, so an unknown one gets no warning.
static void load_java_flag(struct rt_config_loading *loading, struct rt_bytes flag,
                           const char *where) {
    char name[CONFIG_NAME_SIZE];
    struct rt_buf text = {0};
    rt_buf_print(&text, "%.*s%c", (int)flag.size, (const char *)flag.data, 0);
    if (variable_name((const char *)text.data, "-D", name) && strchr(name, '.')) {
        char *value =
            rt_config_unquote(loading, name, strchr((const char *)text.data, '=') + 1, where);
        if (!rt_config_give(loading, name, value, where, CONFIG_RANK_FILE))
            rt_config_refuse_near_miss(loading, name, value, where);
        rt_free(value);
    }
    rt_buf_fini(&text);
}

static void load_java_variable(struct rt_config_loading *loading, const char *name) {
    size_t name_size = strlen(name);
    for (const char *const *at = loading->source->environment; *at; at++) {
        if (strncmp(*at, name, name_size) != 0 || (*at)[name_size] != '=') continue;
        for (const char *flags = *at + name_size + 1; *flags;) {
            size_t size = strcspn(flags, " \t\r\n");
            load_java_flag(loading, RT_BYTES(flags, size), name);
            flags += size + strspn(flags + size, " \t\r\n");
        }
    }
}

void rt_config_load_environment(struct rt_config_loading *loading) {
    const char *const *environment = loading->source->environment;
    enum variables first = loading->table->env_bare ? VARIABLES_OF_OTHERS : VARIABLES_OWN;
    for (const char *const *name = loading->table->java_variables; name && *name; name++)
        load_java_variable(loading, *name);
    for (enum variables kind = first; kind <= VARIABLES_OWN; kind++) {
        for (size_t i = 0; environment[i]; i++) load_variable(loading, environment[i], kind);
    }
}

// FLAGS

static bool flag_is(const char *flag, const char *name) {
    char kebab[CONFIG_NAME_SIZE];
    if (!name) return false;
    rt_config_kebab(name, kebab);
    return strcmp(flag, name) == 0 || strcmp(flag, kebab) == 0;
}

// Returns the key as the table spells it, or NULL. Foreign keys are accepted as flags, too.
static const char *flag_find(const struct rt_option_table *table, const char *flag,
                             const struct rt_option **option) {
    *option = NULL;
    for (size_t i = 0; i < table->count; i++) {
        *option = &table->options[i];
        const char *const names[] = {(*option)->name, (*option)->also, (*option)->old_name};
        for (size_t n = 0; n < sizeof(names) / sizeof(names[0]); n++) {
            if (flag_is(flag, names[n])) return names[n];
        }
    }
    *option = NULL;
    size_t foreign_count = rt_config_foreign_count(table);
    for (size_t i = 0; i < foreign_count; i++) {
        const char *name = rt_config_foreign(table, i)->name;
        if (flag_is(flag, name)) return name;
    }
    return NULL;
}

// The value that follows a flag without `=`, or NULL. A bool flag takes the next argument only if
// it is "true" or "false".
static const char *following_value(bool is_bool, const char *next) {
    if (is_bool) {
        bool is_value = next && (strcmp(next, "true") == 0 || strcmp(next, "false") == 0);
        return is_value ? next : NULL;
    }
    return next && strncmp(next, "--", 2) != 0 ? next : NULL;
}

static void unknown_flag_report(struct rt_config_loading *loading, const char *flag,
                                const char *where) {
    struct rt_why suggestion = {{0}};
    rt_config_suggest(loading->table, flag, true, &suggestion);
    rt_config_report_add(loading->report, CONFIG_ERROR, where, "unknown flag%s",
                         suggestion.text[0] ? suggestion.text : "; --help lists the flags");
}

static void unknown_short_flag_report(struct rt_config_loading *loading, const char *argument) {
    struct rt_why suggestion = {{0}};
    rt_config_suggest(loading->table, argument + 1, true, &suggestion);
    rt_config_report_add(
        loading->report, CONFIG_ERROR, "arguments", "unknown flag %.80s%s", argument,
        suggestion.text[0] ? suggestion.text
                           : "; --help lists the flags, and arguments behind a single "
                             "-- are no flags");
}

// Copies the name of a flag, which may have a value after `=`. Returns that value, or NULL.
static const char *flag_split(const char *argument, char flag[CONFIG_NAME_SIZE]) {
    const char *body = argument + strlen("--");
    const char *equals = strchr(body, '=');
    size_t size = equals ? (size_t)(equals - body) : strlen(body);
    if (size >= CONFIG_NAME_SIZE) size = CONFIG_NAME_SIZE - 1;
    memcpy(flag, body, size);
    flag[size] = '\0';
    return equals ? equals + 1 : NULL;
}

int rt_config_flag_width(const struct rt_option_table *table, const char *argument,
                         const char *next) {
    char flag[CONFIG_NAME_SIZE];
    const struct rt_option *option = NULL;
    if (flag_split(argument, flag) || !flag_find(table, flag, &option)) return 1;
    return following_value(option && option->type == RT_OPTION_BOOL, next) ? 2 : 1;
}

// Returns how many arguments were consumed.
static int load_flag(struct rt_config_loading *loading, const char *argument, const char *next) {
    char flag[CONFIG_NAME_SIZE];
    char where[WHERE_SIZE];
    const char *given = flag_split(argument, flag);
    snprintf(where, sizeof(where), "--%s", flag);
    const struct rt_option *option = NULL;
    const char *name = flag_find(loading->table, flag, &option);
    if (!name) {
        unknown_flag_report(loading, flag, where);
        // The next word is probably its value, and would only cause a second error.
        return !given && next && next[0] != '-' ? 2 : 1;
    }
    bool is_bool = option && option->type == RT_OPTION_BOOL;
    const char *value = given ? given : following_value(is_bool, next);
    int taken = !given && value ? 2 : 1;
    if (!value && is_bool) value = "true";
    if (value) {
        rt_config_give(loading, name, value, where, CONFIG_RANK_FLAG);
    } else {
        rt_config_report_add(loading->report, CONFIG_ERROR, where, "needs a value: %s=...", where);
    }
    return taken;
}

static void positional_argument_add(struct rt_config_loading *loading, const char *argument,
                                    const char **rest, size_t *rest_count) {
    if (rest_count) {
        rest[(*rest_count)++] = argument;
        return;
    }
    rt_config_report_add(loading->report, CONFIG_ERROR, "arguments", "%.80s is not a flag",
                         argument);
}

void rt_config_load_flags(struct rt_config_loading *loading, const char **rest,
                          size_t *rest_count) {
    const struct rt_config_source *source = loading->source;
    bool flags_ended = false;
    if (rest_count) *rest_count = 0;
    for (int i = 0; i < source->argc;) {
        const char *argument = source->argv[i];
        const char *next = i + 1 < source->argc ? source->argv[i + 1] : NULL;
        bool is_flag = !flags_ended && strncmp(argument, "--", 2) == 0;
        bool is_short = !flags_ended && !is_flag && argument[0] == '-' && argument[1] != '\0';
        if (is_flag && argument[2] == '\0') {
            flags_ended = true;
            i++;
        } else if (is_flag) {
            i += load_flag(loading, argument, next);
        } else if (is_short) {
            unknown_short_flag_report(loading, argument);
            i++;
        } else {
            positional_argument_add(loading, argument, rest, rest_count);
            i++;
        }
    }
}
