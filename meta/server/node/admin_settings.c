// AdminServer commands about settings. They are public, so secret settings are left out.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/node/admin.h"
#include "meta/server/node/admin_json.h"
#include "runtime/text/suffix.h"

static bool is_secret(struct rt_bytes key) {
    return rt_bytes_ends_with(key, ".password") || rt_bytes_ends_with(key, "superDigest");
}

struct settings {
    struct rt_buf text;
    struct rt_bytes rest;
};

static struct settings settings_of(const struct meta_node *node) {
    struct settings settings = {.rest = {0}};
    rt_config_print_values(&meta_zoo_options, &node->options.config->values, &settings.text);
    settings.rest = rt_buf_bytes(&settings.text);
    return settings;
}

// Returns the next setting that is not secret. False: no more settings.
static bool setting_next(struct settings *settings, struct rt_bytes *key, struct rt_bytes *value) {
    while (settings->rest.size) {
        struct rt_bytes line = settings->rest;
        const uint8_t *end = memchr(line.data, '\n', line.size);
        if (end) line.size = (size_t)(end - line.data);
        settings->rest = rt_bytes_skip(settings->rest, line.size + (end ? 1 : 0));
        const uint8_t *equals = line.size ? memchr(line.data, '=', line.size) : NULL;
        if (!equals) continue;
        *key = RT_BYTES(line.data, (size_t)(equals - line.data));
        *value = rt_bytes_skip(line, key->size + 1);
        if (!is_secret(*key)) return true;
    }
    return false;
}

// Prints settings under the names of ZooKeeper's Java properties.
void meta_admin_system_properties(struct meta_node *node, struct meta_json *json) {
    struct settings settings = settings_of(node);
    struct rt_bytes key, value;
    while (setting_next(&settings, &key, &value)) {
        bool is_whole = rt_bytes_starts_with(key, RT_BYTES_LITERAL("jute.")) ||
                        rt_bytes_starts_with(key, RT_BYTES_LITERAL("geminga."));
        char name[128];
        snprintf(name, sizeof(name), "%s%.*s", is_whole ? "" : "zookeeper.", (int)key.size,
                 (const char *)key.data);
        meta_json_text(json, name, value);
    }
    rt_buf_fini(&settings.text);
}

// Prints the configuration at the start, as a file. The members may have changed since.
void meta_admin_initial_configuration(struct meta_node *node, struct meta_json *json) {
    const struct meta_zoo_config *config = node->options.config;
    struct settings settings = settings_of(node);
    struct rt_bytes key, value;
    struct rt_buf text = {0};
    while (setting_next(&settings, &key, &value)) {
        if (value.size)
            rt_buf_print(&text, "%.*s=%.*s\n", (int)key.size, (const char *)key.data,
                         (int)value.size, (const char *)value.data);
    }
    for (unsigned i = 0; i < config->member_count; i++)
        rt_buf_print(&text, "server.%llu=%s\n", (unsigned long long)config->members[i].id,
                     config->members[i].address);
    meta_json_text(json, "initial_configuration", rt_buf_bytes(&text));
    rt_buf_fini(&text);
    rt_buf_fini(&settings.text);
}

// THE TRACE MASK has no effect: it selects trace messages of ZooKeeper that do not exist here. It
// is stored for tools that set it and read it back.

void meta_admin_trace_mask(struct meta_node *node, struct meta_json *json) {
    meta_json_number(json, "tracemask", node->trace_mask);
}

void meta_admin_trace_mask_set(struct meta_node *node, struct meta_json *json) {
    const char *text = rt_http_query(json->request, "traceMask");
    char *end = NULL;
    json->error = "setTraceMask requires long traceMask argument";
    if (!text) return;
    long long mask = strtoll(text, &end, 10);
    if (end == text || *end || mask == LLONG_MAX || mask == LLONG_MIN) return;  // out of range
    json->error = NULL;
    node->trace_mask = mask;
    meta_admin_trace_mask(node, json);
}
