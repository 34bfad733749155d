#include "cli/shared/client_conf_file.h"

#include <stdio.h>
#include <string.h>

#include "cli/shared/client_conf.h"
#include "cli/shared/command.h"
#include "runtime/mem.h"

// CREDENTIALS

static bool is_blank_or_comment(const char *rest) {
    size_t blanks = strspn(rest, " \t");
    return !rest[0] || (blanks && rest[blanks] == '#');
}

// Returns the size of the text up to the first `last` that is followed by nothing but a comment; 0:
// there is none.
static size_t size_to_closing_char(const char *text, char last) {
    for (const char *at = strchr(text + 1, last); at; at = strchr(at + 1, last)) {
        if (is_blank_or_comment(at + 1)) return (size_t)(at - text) + 1;
    }
    return 0;
}

void client_conf_clean_params(const char *text, struct rt_buf *out) {
    size_t size = 0;
    if (text[0] == '"' || text[0] == '\'') {
        size = size_to_closing_char(text, text[0]);
        if (size) return rt_buf_append(out, RT_BYTES(text + 1, size - 2));
    } else if (text[0] == '{') {
        size = size_to_closing_char(text, '}');
    } else if (!strstr(text, "password:")) {
        while (!is_blank_or_comment(text + size)) size++;
    }
    rt_buf_append(out, RT_BYTES(text, size ? size : strlen(text)));
}

// METADATA SERVERS

struct metadata_keys {
    char *store_url;
};

static const struct rt_option options[] = {{.name = "metadataStoreUrl",
                                            .type = RT_OPTION_TEXT,
                                            .offset = offsetof(struct metadata_keys, store_url),
                                            .fallback = "",
                                            .help = "Addresses of the metadata servers."}};
static const struct rt_option_table table = {.name = "client.conf", .options = options, .count = 1};

int client_conf_metadata_servers(const char *command, const char *const *environment,
                                 char **servers) {
    struct rt_buf path = {0};
    struct metadata_keys keys;
    struct rt_config_report report = {0};
    struct rt_config_extra extra = {.take = cli_accept_any_key};
    if (!client_conf_find(environment, &path)) return CLI_OK;
    const struct rt_config_source source = {.file = (const char *)path.data, .extra = &extra};
    rt_err err = rt_config_load(&table, &keys, &source, &report, NULL, NULL);
    cli_print_report(command, &report);
    if (!err && keys.store_url[0]) {
        rt_free(*servers);
        *servers = rt_strdup(keys.store_url + (strncmp(keys.store_url, "zk:", 3) ? 0 : 3));
    } else if (!err) {
        fprintf(stderr,
                "geminga %s: note: %s has no metadataStoreUrl, so %s is used; 'geminga context "
                "save' takes --metadata-store-url\n",
                command, source.file, *servers);
    }
    rt_config_fini(&table, &keys);
    rt_config_report_fini(&report);
    rt_buf_fini(&path);
    return err ? CLI_USAGE : CLI_OK;
}
