#include "cli/shared/own_flags.h"

#include <string.h>

#include "runtime/mem.h"

static bool is_own_flag(struct own_flags own, const char *given, const char *prefix) {
    if (strncmp(given, prefix, strlen(prefix)) != 0) return false;
    for (size_t i = 0; i < own.count; i++) {
        if (cli_is_spelling(given + strlen(prefix), own.options[i].name)) return true;
    }
    return false;
}

// Returns the first flag whose value is empty, or NULL.
static const char *empty_flag_find(const struct cli_call *call, struct own_flags own) {
    for (int i = 0; i < call->argc && strcmp(call->argv[i], "--") != 0; i++) {
        const char *flag = call->argv[i], *equals = strchr(flag, '=');
        for (const struct cli_alias *alias = call->aliases; alias && alias->name; alias++) {
            if (strcmp(flag, alias->name) == 0) flag = alias->flag;
        }
        const bool is_empty = equals ? !equals[1] : i + 1 < call->argc && !call->argv[i + 1][0];
        if (is_empty && is_own_flag(own, flag, "--")) return flag;
    }
    return NULL;
}

int own_flags_load(const struct cli_call *call, const char *command, struct own_flags own,
                   void *config, const char **rest, size_t *rest_count) {
    const char *empty = empty_flag_find(call, own);
    if (empty) {
        pulsar_complain(command, "%.*s has an empty value", (int)strcspn(empty, "="), empty);
        return CLI_USAGE;
    }
    struct cli_call narrowed = *call;
    size_t count = 0, kept = 0;
    while (call->environment && call->environment[count]) count++;
    const char **environment = (const char **)rt_alloc_zero(count + 1, sizeof(*environment));
    for (size_t i = 0; i < count; i++) {
        if (!is_own_flag(own, call->environment[i], "GEMINGA_"))
            environment[kept++] = call->environment[i];
    }
    narrowed.environment = environment;
    const int status = pulsar_config_load(&narrowed, command, config, rest, rest_count);
    rt_free((void *)environment);
    return status;
}
