#include "broker/service/reach/metadata_survey.h"

#include <stdlib.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/topic/topic.h"
#include "meta/client/servers.h"
#include "runtime/stream.h"

enum { TIMEOUT_MS = 3000, SERVERS_MAX = 32, ANSWER_SIZE_MAX = 128 << 10 };

// One command to one server.
struct request {
    struct server *server;
    const char *word;
    struct rt_conn conn;
    struct rt_buf answer;  // ends with a NUL once the connection has closed
    bool is_open;
};

struct server {
    struct metadata_survey_run *run;
    const char *address;  // "host:2181"
    struct request srvr, hlth;
};

struct metadata_survey_run {
    struct broker_metadata_survey *survey;
    const struct broker_service *service;
    struct rt_arena arena;
    struct server *servers;
    unsigned count, left;
    struct rt_timer timeout;
    bool is_late;
};

// ANSWERS

// Returns the rest of the first line that begins with `name`, or NULL.
static const char *line_find(const struct request *request, const char *name) {
    const char *line = (const char *)request->answer.data;
    while (line && strncmp(line, name, strlen(name)) != 0) {
        line = strchr(line, '\n');
        if (line) line++;
    }
    return line ? line + strlen(name) : NULL;
}

static void line_text_copy_to_json(const struct request *request, const char *name, json_t *out,
                                   const char *key) {
    const char *at = line_find(request, name);
    if (at) json_object_set_new(out, key, rt_json_text(RT_BYTES(at, strcspn(at, "\r\n"))));
}

static void line_number_copy_to_json(const struct request *request, const char *name, json_t *out,
                                     const char *key) {
    const char *at = line_find(request, name);
    if (at) json_object_set_new(out, key, json_integer(strtoll(at, NULL, 10)));
}

static json_t *server_json(const struct server *server) {
    const struct request *srvr = &server->srvr, *hlth = &server->hlth;
    json_t *out = json_object();
    json_object_set_new(out, "server", rt_json_text(rt_bytes_of(server->address)));
    // A server without a majority replies, but only to say that it does not serve.
    json_object_set_new(out, "isRunning", json_boolean(srvr->answer.size > 1));
    json_object_set_new(out, "isServing", json_boolean(line_find(srvr, "Mode: ")));
    line_text_copy_to_json(srvr, "Mode: ", out, "mode");
    line_text_copy_to_json(srvr, "Zookeeper version: ", out, "version");
    line_text_copy_to_json(srvr, "Latency min/avg/max: ", out, "latencyMinAvgMax");
    line_text_copy_to_json(srvr, "Connections: ", out, "connections");
    line_text_copy_to_json(srvr, "Node count: ", out, "nodes");
    line_text_copy_to_json(srvr, "Zxid: ", out, "zxid");
    line_number_copy_to_json(hlth, "disk_bytes ", out, "totalBytes");
    line_number_copy_to_json(hlth, "disk_free_bytes ", out, "freeBytes");
    line_text_copy_to_json(hlth, "problem ", out, "problem");
    line_text_copy_to_json(hlth, "open_ports ", out, "openPorts");
    line_text_copy_to_json(hlth, "certificate_end ", out, "certificateEnd");
    line_text_copy_to_json(hlth, "short_of ", out, "shortOf");
    line_text_copy_to_json(hlth, "unreachable ", out, "unreachablePeers");
    return out;
}

static void query_end(struct metadata_survey_run *run) {
    struct broker_metadata_survey *survey = run->survey;
    struct rt_buf damage = {0};
    json_t *list = json_array();
    for (unsigned i = 0; i < run->count; i++) {
        struct server *server = &run->servers[i];
        json_array_append_new(list, server_json(server));
        // Only whole lines: the answer may have been cut short.
        struct rt_bytes lines = rt_buf_bytes(&server->hlth.answer);
        while (lines.size && lines.data[lines.size - 1] != '\n') lines.size--;
        rt_buf_append(&damage, lines);
        rt_buf_fini(&server->srvr.answer);
        rt_buf_fini(&server->hlth.answer);
    }
    rt_timer_cancel(&run->timeout);
    rt_arena_fini(&run->arena);
    rt_free(run);
    survey->run = NULL;
    survey->done(survey, list, rt_buf_bytes(&damage));
    rt_buf_fini(&damage);
}

// CONNECTIONS

static void command_send(struct server *server, struct request *request, const char *word);

// Returns whether the server may know `hlth`, for which ZooKeeper would log a warning. A server
// without a majority does not tell its version.
static bool may_support_hlth_command(const struct request *srvr) {
    const char *version = line_find(srvr, "Zookeeper version: ");
    if (!version) return srvr->answer.size > 1;
    const char *own = strstr(version, "-geminga-");
    if (!own) return false;
    char *rest;
    unsigned long major = strtoul(own + strlen("-geminga-"), &rest, 10);
    return major > 0 || *rest != '.' || strtoul(rest + 1, NULL, 10) > 3;
}

static void on_open(struct rt_conn *conn) {
    rt_conn_send(conn, rt_bytes_of(rt_container_of(conn, struct request, conn)->word));
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct rt_buf *answer = &rt_container_of(conn, struct request, conn)->answer;
    if (answer->size + frame->size > ANSWER_SIZE_MAX) return rt_conn_close(conn, RT_ETOOBIG);
    rt_buf_append(answer, rt_frame_bytes(frame, 0, frame->size));
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct request *request = rt_container_of(conn, struct request, conn);
    struct server *server = request->server;
    (void)why;  // a server without an answer is reported as not running
    request->is_open = false;
    rt_buf_append(&request->answer, RT_BYTES("", 1));
    if (request == &server->srvr && !server->run->is_late && may_support_hlth_command(request))
        return command_send(server, &server->hlth, "hlth");
    if (--server->run->left == 0) query_end(server->run);
}

static void command_send(struct server *server, struct request *request, const char *word) {
    static const struct rt_conn_events events = {
        .name = "srvr", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    const struct broker_topics *topics = server->run->service->topics;
    const struct meta_security *security = topics->storage->access.sessions.options.security;
    const struct rt_stream_options streams = {.framing = RT_FRAMES_RAW,
                                              .open_timeout_ms = TIMEOUT_MS,
                                              .tls = security ? security->tls : NULL};
    *request = (struct request){.server = server, .word = word, .is_open = true};
    const char *scheme = streams.tls ? "tls+tcp" : "tcp";
    if (strcmp(server->address, META_IN_PROCESS_SERVER) == 0) scheme = "inproc";
    rt_conn_dial(&request->conn, topics->loop,
                 rt_arena_print(&server->run->arena, "%s://%s", scheme, server->address), &events,
                 &streams);
}

static void on_timeout(struct rt_timer *timer) {
    struct metadata_survey_run *run = rt_container_of(timer, struct metadata_survey_run, timeout);
    run->is_late = true;
    if (run->left == 0) return query_end(run);
    for (unsigned i = 0; i < run->count; i++) {
        struct server *server = &run->servers[i];
        if (server->srvr.is_open) rt_conn_close(&server->srvr.conn, RT_ETIMEDOUT);
        if (server->hlth.is_open) rt_conn_close(&server->hlth.conn, RT_ETIMEDOUT);
    }
}

// The list has the format of metadataStoreUrl: "zk:h1:2181,h2:2181/chroot".
void broker_metadata_survey_start(struct broker_metadata_survey *survey,
                                  const struct broker_service *service) {
    struct metadata_survey_run *run = survey->run = RT_NEW(struct metadata_survey_run);
    const char *at = service->config->metadata;
    size_t count_max = 1;
    run->survey = survey;
    run->service = service;
    if (strncmp(at, "zk:", 3) == 0) at += 3;
    for (size_t i = 0; at[i] && count_max < SERVERS_MAX; i++) count_max += at[i] == ',';
    run->servers = rt_arena_zero(&run->arena, count_max, sizeof(struct server));
    while (*at && *at != '/' && run->count < count_max) {
        size_t size = strcspn(at, ",/");
        if (size) {
            struct server *server = &run->servers[run->count++];
            server->run = run;
            server->address = rt_arena_text(&run->arena, RT_BYTES(at, size));
            command_send(server, &server->srvr, "srvr");
        }
        at += size + (at[size] == ',');
    }
    run->left = run->count;
    rt_timer_init(&run->timeout, service->loop, on_timeout, "broker.metadata_survey");
    rt_timer_after(&run->timeout, run->count ? TIMEOUT_MS * RT_NS_PER_MS : 0);
}

void broker_metadata_survey_cancel(struct broker_metadata_survey *survey) {
    if (survey->run) rt_timer_after(&survey->run->timeout, 0);
}
