// Serves the files of the console (broker/http/console) at /console/.
#include "broker/http/console/console.h"

#include <stdio.h>
#include <string.h>

#include "broker/http/call/call.h"
#include "broker/http/call/http_server.h"
#include "broker/features/queues/shared/stats.h"
#include "runtime/digest/crc32c.h"

static bool etag_matches(const struct admin_call *call, const char *etag) {
    const char *known = rt_http_header(call->http, "if-none-match");
    return known && strstr(known, etag);
}

static void file_reply(struct admin_call *call, const struct console_file *file) {
    struct rt_http_request *request = admin_take_request(call);
    char etag[32];
    snprintf(etag, sizeof(etag), "\"%zx-%x\"", file->size,
             rt_crc32c(0, RT_BYTES(file->data, file->size)));
    rt_http_reply_header(request, "ETag", etag);
    rt_http_reply_header(request, "Cache-Control", "no-cache");
    if (etag_matches(call, etag)) return rt_http_reply(request, 304, NULL, RT_BYTES("", 0));
    rt_http_reply_header(request, "Content-Security-Policy", console_policy);
    rt_http_reply_header(request, "X-Content-Type-Options", "nosniff");
    rt_http_reply_header(request, "Referrer-Policy", "no-referrer");
    rt_http_reply(request, 200, console_file_type(file), RT_BYTES(file->data, file->size));
}

// Returns false after refusing the call if the console is off, or the broker does not serve yet.
// Until then the configuration is unknown, and the page could show nothing.
static bool console_available_or_refuse(struct admin_call *call) {
    if (!call->site && call->admin->hindrance)
        admin_refuse(call, 503, ADMIN_HINDRANCE_FORMAT, call->admin->hindrance);
    else if (!call->site)
        admin_refuse(call, 503, "The broker is starting");
    else if (!call->site->config->has_console)
        admin_refuse(call, 404, "The console is turned off by consoleEnabled=false");
    else
        return true;
    return false;
}

static void get_file(struct admin_call *call) {
    if (!console_available_or_refuse(call)) return;
    const struct console_file *file = console_file_find(admin_param(call, "*"));
    if (!file) return admin_refuse(call, 404, "The console has no such file");
    file_reply(call, file);
}

// The page names its files relative to its own folder, so that it also works behind a proxy that
// adds a prefix to the path.
static void get_page(struct admin_call *call) {
    const char *path = rt_http_path(call->http);
    if (!console_available_or_refuse(call)) return;
    if (path[strlen(path) - 1] == '/') return file_reply(call, console_file_find(""));
    call->location = "console/";
    admin_refuse(call, 307, "The console is at /console/");
}

// Lists the statistics of queues with their help texts, so that the page need not know their names.
static void get_queue_stats(struct admin_call *call) {
    json_t *stats = json_object();
#define STAT_SET(name, owner, type, member, metric, help) \
    json_object_set_new(stats, member, json_string(help));
    BROKER_STATS(STAT_SET)
    admin_reply_json(call, stats);
}

static const struct admin_route page[] = {
    {"GET", "/admin/v2/queue-figures", ADMIN_KNOWN, get_queue_stats,
     .help = "Get the members that queues add to the statistics of topics, each with its meaning"},
    {"GET", "/console", ADMIN_ANYBODY, get_page, .help = "Web console for operators"},
};
static const struct admin_route files[] = {
    {"GET", "/console/*", ADMIN_ANYBODY, get_file, .help = "A file of the console"},
};
const struct admin_table admin_console = ADMIN_TABLE(page);
const struct admin_table admin_console_files = ADMIN_TABLE(files);
