// Small parsers of settings, headers and properties. The input's first line names one of `kinds`,
// and the other lines are its texts. No file is read and no address is opened.
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/network.h"
#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/proxy/config.h"
#include "client/credentials.h"
#include "runtime/http/http_origin.h"
#include "runtime/ip.h"
#include "runtime/text/time_text.h"
#include "tests/fuzz/fuzz.h"

enum { LINES_MAX = 8 };

static void time_check(char **lines) {
    const uint64_t year_10000_ms = 253402300800000;  // an offset can lead beyond it
    char text[RT_TIME_TEXT_SIZE];
    uint64_t ms, again;
    if (rt_time_parse(rt_bytes_of(lines[0]), &ms) || ms >= year_10000_ms) return;
    rt_err err = rt_time_parse(rt_bytes_of(rt_time_print(ms, text)), &again);
    assert(!err && again == ms);
}

static void queue_value_check(char **lines) {
    const uint64_t century_ms = UINT64_C(100) * 366 * 24 * 3600 * 1000;
    const struct rt_bytes text = rt_bytes_of(lines[0]);
    uint64_t value;
    bool flag;
    if (broker_queue_flag_parse(text, &flag))
        assert(strcmp(lines[0], flag ? "true" : "false") == 0);
    if (broker_queue_number_parse(text, &value)) assert(value == strtoull(lines[0], NULL, 10));
    if (broker_queue_time_parse(text, &value))
        assert(value >= strtoull(lines[0], NULL, 10) && value <= century_ms);
}

static void endpoint_check(char **lines) {
    struct rt_endpoint endpoint, again;
    char text[RT_ENDPOINT_TEXT_SIZE];
    if (!rt_endpoint_parse(rt_bytes_of(lines[0]), &endpoint)) return;
    rt_endpoint_print(&endpoint, text);
    bool is_valid = rt_endpoint_parse(rt_bytes_of(text), &again);
    assert(is_valid && again.port == endpoint.port);
    assert(memcmp(again.ip.bytes, endpoint.ip.bytes, RT_IP_SIZE) == 0);
}

// A list of exceptions never refuses a page that is served without it.
static void origin_check(char **lines) {
    const struct rt_http_page page = {lines[0], *lines[1] ? lines[1] : NULL, lines[2], lines[3]};
    struct rt_http_sites sites = {.is_loopback = true, .serves_no_pages = *lines[5]};
    bool was_refused = rt_http_page_refusal(&page, &sites);
    sites.allowed = lines[4];
    assert(!rt_http_page_refusal(&page, &sites) || was_refused);
    sites.allowed = "*";
    assert(!rt_http_page_refusal(&page, &sites));
}

static void credentials_check(char **lines) {
    struct rt_why why = {{0}};
    rt_err err = client_credentials_check(lines[0], lines[1], &why);
    assert(!err || ((err == RT_EINVAL || err == RT_EUNSUPPORTED) && why.text[0]));
}

static void mqtt_listeners_check(char **lines) {
    const struct mqtt_settings settings = {
        .listeners = lines[0], .tenant = lines[1], .space = lines[2]};
    struct mqtt_endpoints endpoints = {0};
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    rt_err err = mqtt_endpoints_parse(&settings, &arena, &endpoints, &why);
    assert(!err || why.text[0]);
    for (size_t i = 0; !err && i < endpoints.count; i++)
        assert(strchr(endpoints.items[i].space, '/'));
    rt_arena_fini(&arena);
}

static void binds_check(char **lines) {
    const struct broker_config config = {.binds = lines[0]};
    struct broker_port_plans plans;
    struct rt_arena arena = {0};
    broker_ports_plan(&config, *lines[1], "tcp://b:1", "tls+tcp://b:2", &arena, &plans);
    assert(plans.count >= 2 && plans.count <= BROKER_PORTS_MAX);
    for (size_t i = 0; i < plans.count; i++) assert(strstr(lines[0], plans.at[i].network));
    rt_arena_fini(&arena);
}

// Loading takes far longer than a run, so it is done once.
static struct proxy_config proxy_defaults(void) {
    static struct proxy_config config;
    if (config.extra.take) return config;
    const struct rt_config_source source = {.argc = 1, .argv = (const char *[]){"--servicePort=1"}};
    struct rt_config_report report = {0};
    rt_err err = proxy_config_load(&config, &source, &report);
    assert(!err);
    rt_config_report_fini(&report);
    return config;
}

static void proxy_config_check(char **lines) {
    struct proxy_config config = proxy_defaults();
    struct rt_why why = {{0}};
    config.arena = (struct rt_arena){0};
    (void)config.extra.take(&config.extra, lines[0], lines[1], &why);  // keys of routes
    (void)config.extra.take(&config.extra, lines[2], lines[3], &why);
    config.service_url = lines[4];
    config.web_url = lines[5];
    config.response_headers = lines[6];
    rt_err err = proxy_config_finalize(&config, &why);
    assert(err || config.service_count);
    for (const char **text = config.headers; !err && *text; text++) assert(!strpbrk(*text, "\r\n"));
    rt_arena_fini(&config.arena);
}

static const struct {
    const char *name;
    void (*check)(char **lines);
} kinds[] = {
    {"time", time_check},     {"queue", queue_value_check},       {"endpoint", endpoint_check},
    {"origin", origin_check}, {"credentials", credentials_check}, {"mqtt", mqtt_listeners_check},
    {"binds", binds_check},   {"proxy", proxy_config_check}};

// Each line has an allocation of its own, so that ASan notices a read beyond it.
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_arena arena = {0};
    char *rest = rt_arena_text(&arena, RT_BYTES(data, size)), *lines[LINES_MAX];
    const char *name = strsep(&rest, "\n");
    for (size_t i = 0; i < LINES_MAX; i++) lines[i] = strdup(rest ? strsep(&rest, "\n") : "");
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcmp(name, kinds[i].name) == 0) kinds[i].check(lines);
    }
    for (size_t i = 0; i < LINES_MAX; i++) free(lines[i]);
    rt_arena_fini(&arena);
    return 0;
}
