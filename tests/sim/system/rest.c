// Calls of the admin API. The caller waits, while the rest of the system goes on.
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/stream.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/registry.h"
#include "tests/sim/system/roles.h"
#include "tests/sim/system/standby/pair.h"

enum { ANSWER_SIZE = 256 << 10, PATH_SIZE = 400, HOPS_MAX = 5, TIMEOUT_S = 70 };
enum { PAIR_TIMEOUT_S = 32 };  // beyond the longest pause; a host without power never answers
enum { ADMIN_PORT = 8080, REGISTRY_PORT = 8081 };

static struct {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct rt_task dial;
    struct rt_conn conn;
    char address[80], request[1600];
    unsigned calls;
    size_t size;
    bool is_up, is_done;
    const char *body;
    json_t *json;
    char answer[ANSWER_SIZE];
} http;

// ONE EXCHANGE. The answer ends with the connection.

static void on_open(struct rt_conn *conn) {
    rt_conn_send(conn, rt_bytes_of(http.request));
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    if (http.size + frame->size >= ANSWER_SIZE) return rt_conn_close(conn, RT_ETOOBIG);
    memcpy(http.answer + http.size, rt_frame_bytes(frame, 0, frame->size).data, frame->size);
    http.size += frame->size;
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn;
    if (why) http.size = 0;
    http.is_done = true;
}

static void dial_run(struct rt_task *task) {
    static const struct rt_conn_events events = {
        .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW,
                                                     .open_timeout_ms = 2000};
    (void)task;
    memset(&http.conn, 0, sizeof(http.conn));
    rt_conn_dial(&http.conn, http.loop, http.address, &events, &streams);
}

static void http_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    http.loop = rt_machine_loop(machine, 0);
    http.is_up = true;
}

static int exchange(const char *host, const char *method, const char *path, const char *body) {
    http.program.boot = http_boot;
    if (!http.node) http.node = rt_sim_node_add(run.sim, "operator", 1, &http.program);
    rt_sim_start(http.node);
    flag_await(&http.is_up, SECONDS(1));
    snprintf(http.address, sizeof(http.address), "tcp://%s", host);
    snprintf(http.request, sizeof(http.request),
             "%s %s HTTP/1.0\r\nHost: %s\r\nContent-Type: application/json\r\n"
             "%s%sContent-Length: %zu\r\n\r\n%s",
             method, path, host, has_trait(STANDBY) ? pair_token_header() : "",
             has_trait(AUTHORIZATION) ? "Authorization: Bearer " ADMIN_TOKEN "\r\n" : "",
             strlen(body), body);
    http.size = 0;
    http.is_done = false;
    rt_task_init(&http.dial, dial_run, "test.dial");
    rt_post(http.loop, &http.dial);
    if (!flag_await(&http.is_done, SECONDS(has_trait(STANDBY) ? PAIR_TIMEOUT_S : TIMEOUT_S))) {
        rt_sim_crash(http.node, RT_SIM_KILL);
        http.is_up = false;
        http.size = 0;
    }
    http.answer[http.size] = '\0';
    const char *end = strstr(http.answer, "\r\n\r\n");
    http.body = end ? end + 4 : "";
    return end ? (int)strtol(http.answer + strlen("HTTP/1.1 "), NULL, 10) : 0;
}

// CALLS

static int call(unsigned region, unsigned port, const char *method, const char *body,
                const char *first_path) {
    char host[64], path[PATH_SIZE];
    int status = 307;
    snprintf(host, sizeof(host), "%s:%u", rt_sim_node_name(region_broker(region, http.calls++)),
             port);
    snprintf(path, sizeof(path), "%s", first_path);
    json_decref(http.json);
    http.json = NULL;
    for (unsigned hops = 0; status == 307 && hops < HOPS_MAX; hops++) {
        status = exchange(host, method, path, body ? body : "");
        const char *location = strcasestr(http.answer, "\r\nLocation: ");
        if (!location || sscanf(location + 12, "http://%63[^/]%399[^\r]", host, path) != 2) break;
    }
    trace("%s: %s %s %s: %d %.2000s", region_names[region], method, first_path, body ? body : "",
          status, http.body);
    return status;
}

int rest(unsigned region, const char *method, const char *body, const char *format, ...) {
    char path[PATH_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(path, sizeof(path), format, args);
    va_end(args);
    return call(region, ADMIN_PORT, method, body, path);
}

int registry_rest(unsigned region, const char *method, const char *body, const char *path) {
    return call(region, REGISTRY_PORT, method, body, path);
}

// 503 asks for another try. Brokers read a shared configuration store from a copy, which may lag.
static bool refusal_has_reason(int status, uint64_t asked_ns) {
    if (status == 503 || (uses(OTHER_STORES) && (status == 404 || status == 412))) return true;
    for (unsigned r = 0; r < REGIONS; r++) {
        if (!region_was_calm(r, asked_ns, now_ns()) || region_moved_bundle(r, asked_ns, now_ns()))
            return true;
    }
    return false;
}

void rest_insist(unsigned region, const char *method, const char *body, const char *format, ...) {
    char path[PATH_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(path, sizeof(path), format, args);
    va_end(args);
    int needless = strcmp(method, "PUT") == 0 ? 409 : strcmp(method, "DELETE") == 0 ? 404 : -1;
    for (uint64_t began_ns = now_ns();; time_pass(MILLISECONDS(100) + (now_ns() - began_ns) / 4)) {
        int status = call(region, ADMIN_PORT, method, body, path);
        if (status / 100 == 2 || status == needless) return;
        if (!refusal_has_reason(status, began_ns))
            rule_broken("operators are refused only for a fault", "%s: %s %s answers %d %.300s",
                        region_names[region], method, path, status, http.body);
        uint64_t calm_ns = oracle_calm_ns(region);
        if (recovery_is_overdue(OF_ADMIN_CALLS, calm_ns > began_ns ? calm_ns : began_ns))
            rule_overdue("operators get answers", "%s: %s %s still answers %d %.300s",
                         region_names[region], method, path, status, http.body);
    }
}

const char *rest_text(void) {
    return http.body;
}

json_t *rest_json(const char *member, ...) {
    if (!http.json) http.json = json_loads(http.body, JSON_DECODE_ANY, NULL);
    json_t *value = http.json;
    va_list args;
    va_start(args, member);
    for (; member; member = va_arg(args, const char *)) value = json_object_get(value, member);
    va_end(args);
    return value;
}
