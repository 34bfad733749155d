// The variables of the OpenTelemetry SDK. Their names and defaults are those of its specification.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/metrics/otlp.h"
#include "broker/http/metrics/telemetry.h"
#include "runtime/log.h"

enum { INTERVAL_MS = 60000, INTERVAL_MS_MIN = 100, TIMEOUT_MS = 10000, HEADERS_MAX = 32 };
enum { RESOURCE_ATTRIBUTES = 1 };  // field of a resource

static const char *read_text(const struct rt_machine *machine, const char *name) {
    const char *text = rt_machine_environment(machine, name);
    return text && *text ? text : NULL;
}

// The variable for metrics wins over the one for all signals.
static const char *read_exporter_text(const struct rt_machine *machine, const char *option) {
    char name[64];
    snprintf(name, sizeof(name), "OTEL_EXPORTER_OTLP_METRICS_%s", option);
    const char *text = read_text(machine, name);
    snprintf(name, sizeof(name), "OTEL_EXPORTER_OTLP_%s", option);
    return text ? text : read_text(machine, name);
}

static uint64_t read_ms(const struct rt_machine *machine, const char *name, uint64_t fallback) {
    const char *text = read_text(machine, name);
    char *end = NULL;
    unsigned long long value = text ? strtoull(text, &end, 10) : 0;
    bool is_valid = text && !*end && value && value <= INT32_MAX;  // -1 is a large number here
    if (text && !is_valid)
        rt_log_warn("telemetry", "ignored a variable that is not a number of ms name=%s", name);
    return is_valid ? value : fallback;
}

// Undoes percent-encoding in place. Escapes that are not valid stay.
static void unescape(char *text) {
    char *out = text, *end = NULL;
    for (; *text; text++) {
        const char digits[] = {text[0] == '%' ? text[1] : '\0', text[1] ? text[2] : '\0', '\0'};
        unsigned long byte = digits[0] && digits[1] ? strtoul(digits, &end, 16) : 0;
        bool is_escape = byte && !*end;
        *out++ = is_escape ? (char)byte : *text;
        if (is_escape) text += 2;
    }
    *out = '\0';
}

// Calls `each` with each pair of a list such as "a=b,c=d%20e".
static void pairs_read(const char *text, struct telemetry_settings *settings,
                       void (*each)(struct telemetry_settings *settings, const char *key,
                                    const char *value)) {
    char *copy = rt_strdup(text ? text : ""), *rest = copy, *pair;
    while ((pair = strsep(&rest, ","))) {
        char *value = strchr(pair, '=');
        if (!value) continue;
        *value++ = '\0';
        while (*pair == ' ') pair++;
        unescape(value);
        if (*pair) each(settings, pair, value);
    }
    rt_free(copy);
}

static void header_add(struct telemetry_settings *settings, const char *key, const char *value) {
    struct rt_buf line = {0};
    if (settings->header_count == HEADERS_MAX || strpbrk(key, "\r\n") || strpbrk(value, "\r\n"))
        return;
    rt_buf_print(&line, "%s: %s", key, value);
    settings->headers[settings->header_count++] = rt_strdup((const char *)line.data);
    rt_buf_fini(&line);
}

static void attribute_add(struct telemetry_settings *settings, const char *key, const char *value) {
    otlp_attribute(&settings->resource, RESOURCE_ATTRIBUTES, key, rt_bytes_of(value));
}

// Whether OTEL_RESOURCE_ATTRIBUTES sets this attribute.
static bool has_resource_attribute(const char *attributes, const char *key) {
    size_t size = strlen(key);
    for (const char *at = attributes; at; at = strchr(at, ',')) {
        while (*at == ',' || *at == ' ') at++;
        if (strncmp(at, key, size) == 0 && at[size] == '=') return true;
    }
    return false;
}

static void resource_read(const struct rt_machine *machine,
                          const struct telemetry_identity *identity,
                          struct telemetry_settings *settings) {
    const char *attributes = read_text(machine, "OTEL_RESOURCE_ATTRIBUTES");
    const char *service = read_text(machine, "OTEL_SERVICE_NAME");
    const char *const own[][2] = {{"service.name", service ? service : "pulsar-broker"},
                                  {"pulsar.cluster", identity->cluster},
                                  {"service.version", identity->version},
                                  {"service.instance.id", identity->id},
                                  {"host.name", identity->host}};
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
        if (!has_resource_attribute(attributes, own[i][0]) || (i == 0 && service))
            attribute_add(settings, own[i][0], own[i][1]);
    }
    pairs_read(attributes, settings, attribute_add);
}

// Returns the URL without user, password and parameters.
static char *without_secrets(const char *url) {
    const char *scheme = strstr(url, "://"), *host = scheme ? scheme + 3 : url;
    const char *user_end = memrchr(host, '@', strcspn(host, "/?#"));
    const char *rest = user_end ? user_end + 1 : host;
    struct rt_buf shown = {0};
    rt_buf_print(&shown, "%.*s%.*s", (int)(host - url), url, (int)strcspn(rest, "?#"), rest);
    char *text = rt_strdup((const char *)shown.data);
    rt_buf_fini(&shown);
    return text;
}

static void url_read(const struct rt_machine *machine, struct telemetry_settings *settings) {
    const char *own = read_text(machine, "OTEL_EXPORTER_OTLP_METRICS_ENDPOINT");
    const char *base = read_text(machine, "OTEL_EXPORTER_OTLP_ENDPOINT");
    struct rt_buf url = {0};
    if (!base) base = "http://localhost:4318";
    size_t size = strlen(base);
    while (size && base[size - 1] == '/') size--;
    if (own)
        rt_buf_print(&url, "%s", own);
    else
        rt_buf_print(&url, "%.*s/v1/metrics", (int)size, base);
    settings->url = rt_strdup((const char *)url.data);
    settings->url_shown = without_secrets(settings->url);
    rt_buf_fini(&url);
}

static bool is_export_enabled(const struct rt_machine *machine) {
    const char *disabled = read_text(machine, "OTEL_SDK_DISABLED");
    const char *exporter = read_text(machine, "OTEL_METRICS_EXPORTER");
    const char *protocol = read_exporter_text(machine, "PROTOCOL");
    if (!disabled || strcasecmp(disabled, "false") != 0) return false;
    if (exporter && strcmp(exporter, "otlp") != 0) {
        rt_log_warn("telemetry",
                    "metrics are not exported, since OTEL_METRICS_EXPORTER is %s: only "
                    "otlp is supported; Prometheus reads /metrics of the HTTP port",
                    exporter);
        return false;
    }
    if (!protocol || strcmp(protocol, "http/protobuf") == 0) return true;
    rt_log_error("telemetry",
                 "metrics are not exported, since OTEL_EXPORTER_OTLP_PROTOCOL is %s: set it to "
                 "http/protobuf, and the endpoint to the HTTP port of the collector, mostly 4318",
                 protocol);
    return false;
}

static void unsupported_warn(const struct rt_machine *machine, const char *option,
                             const char *supported) {
    const char *text = read_exporter_text(machine, option);
    if (!text || strcasecmp(text, supported) == 0) return;
    rt_log_warn("telemetry", "ignored an option of the exporter name=%s given=%s used=%s", option,
                text, supported);
}

bool telemetry_settings_read(const struct rt_machine *machine,
                             const struct telemetry_identity *identity,
                             struct telemetry_settings *settings) {
    *settings = (struct telemetry_settings){0};
    if (!is_export_enabled(machine)) return false;
    const char *headers = read_exporter_text(machine, "HEADERS");
    settings->headers = rt_alloc_zero(HEADERS_MAX, sizeof(char *));
    header_add(settings, "Content-Type", "application/x-protobuf");
    pairs_read(headers, settings, header_add);
    resource_read(machine, identity, settings);
    url_read(machine, settings);
    settings->interval_ms = read_ms(machine, "OTEL_METRIC_EXPORT_INTERVAL", INTERVAL_MS);
    if (settings->interval_ms < INTERVAL_MS_MIN) settings->interval_ms = INTERVAL_MS_MIN;
    settings->timeout_ms = read_ms(machine, "OTEL_EXPORTER_OTLP_TIMEOUT", TIMEOUT_MS);
    settings->timeout_ms =
        read_ms(machine, "OTEL_EXPORTER_OTLP_METRICS_TIMEOUT", settings->timeout_ms);
    settings->tls =
        (struct rt_fetch_tls){.authorities = read_exporter_text(machine, "CERTIFICATE"),
                              .certificate = read_exporter_text(machine, "CLIENT_CERTIFICATE"),
                              .key = read_exporter_text(machine, "CLIENT_KEY")};
    unsupported_warn(machine, "COMPRESSION", "none");
    unsupported_warn(machine, "TEMPORALITY_PREFERENCE", "cumulative");
    return true;
}

void telemetry_settings_fini(struct telemetry_settings *settings) {
    for (size_t i = 0; i < settings->header_count; i++) rt_free(settings->headers[i]);
    rt_free(settings->headers);
    rt_free(settings->url);
    rt_free(settings->url_shown);
    rt_buf_fini(&settings->resource);
    *settings = (struct telemetry_settings){0};
}
