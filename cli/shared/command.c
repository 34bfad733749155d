#include "cli/shared/command.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

bool cli_has_flag(const struct cli_call *call, const char *flag) {
    for (int i = 0; i < call->argc; i++) {
        const char *argument = call->argv[i];
        if (rt_bytes_equal(RT_BYTES(argument, strcspn(argument, "=")), rt_bytes_of(flag)))
            return true;
    }
    return false;
}

bool cli_is_spelling(const char *given, const char *name) {
    for (; *given && *given != '='; given++) {
        if (*given == '-' || *given == '_') continue;
        if (tolower((unsigned char)*given) != tolower((unsigned char)*name)) return false;
        name++;
    }
    return !*name;
}

const char *cli_variable(const char *const *environment, const char *name) {
    const size_t size = strlen(name);
    for (; environment && *environment; environment++) {
        if (strncmp(*environment, name, size) == 0 && (*environment)[size] == '=')
            return *environment + size + 1;
    }
    return "";
}

bool cli_accept_any_key(struct rt_config_extra *, const char *, const char *, struct rt_why *) {
    return true;
}

void cli_print_report(const char *command, const struct rt_config_report *report) {
    const char *text = (const char *)report->text.data;
    size_t left = report->text.size;
    while (left > 0) {
        const char *end = memchr(text, '\n', left);
        size_t size = end ? (size_t)(end - text) + 1 : left;
        fprintf(stderr, "geminga %s: %.*s", command, (int)size, text);
        text += size;
        left -= size;
    }
}
