// ZooKeeper's AdminServer: /commands/NAME returns a JSON object whose members monitoring systems
// read by name. Each object has the command's name, and an error that may be null.
#include <stdio.h>
#include <string.h>

#include "meta/server/node/admin.h"
#include "meta/server/node/admin_json.h"
#include "meta/server/node/admin_rights.h"

typedef void command_fn(struct meta_node *node, struct meta_json *json);

// PARSING the output of four-letter words

struct lines {
    struct rt_buf text;
    struct rt_bytes rest;
};

static struct lines lines_of(struct meta_node *node, const char *word) {
    struct lines lines = {.rest = {0}};
    meta_word_print(node->server, word, &lines.text);
    lines.rest = rt_buf_bytes(&lines.text);
    return lines;
}

// Returns key and value of the next line that has the separator. False: no more lines.
static bool line_next(struct lines *lines, char separator, struct rt_bytes *key,
                      struct rt_bytes *value) {
    while (lines->rest.size) {
        const struct rt_bytes text = lines->rest;
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end ? (size_t)(end - text.data) : text.size;
        const uint8_t *middle = memchr(text.data, separator, size);
        lines->rest = rt_bytes_skip(text, size < text.size ? size + 1 : size);
        if (!middle) continue;
        *key = RT_BYTES(text.data, (size_t)(middle - text.data));
        *value = RT_BYTES(middle + 1, size - key->size - 1);
        while (value->size && value->data[0] == ' ') *value = rt_bytes_skip(*value, 1);
        return true;
    }
    return false;
}

static void put_lines(struct meta_node *node, struct meta_json *json, const char *word,
                      char separator) {
    struct lines lines = lines_of(node, word);
    struct rt_bytes key, value, prefix = RT_BYTES_LITERAL("zk_");
    while (line_next(&lines, separator, &key, &value)) {
        if (rt_bytes_starts_with(key, prefix)) key = rt_bytes_skip(key, prefix.size);
        meta_json_value(json, key, value);
    }
    rt_buf_fini(&lines.text);
}

struct renaming {
    const char *from, *to;
};

// Prints the lines whose keys are in the table, with the new names.
static void put_renamed(struct meta_node *node, struct meta_json *json, const char *word,
                        char separator, const struct renaming *names, size_t count) {
    struct lines lines = lines_of(node, word);
    struct rt_bytes key, value;
    while (line_next(&lines, separator, &key, &value)) {
        for (size_t i = 0; i < count; i++) {
            if (!rt_bytes_equal(key, rt_bytes_of(names[i].from))) continue;
            meta_json_value(json, rt_bytes_of(names[i].to), value);
        }
    }
    rt_buf_fini(&lines.text);
}
#define PUT_RENAMED(node, json, word, separator, names) \
    put_renamed(node, json, word, separator, names, sizeof(names) / sizeof(names[0]))

// THE SERVER

static void put_configuration(struct meta_node *node, struct meta_json *json) {
    static const struct renaming names[] = {
        {"clientPort", "client_port"},
        {"secureClientPort", "secure_client_port"},
        {"dataDir", "data_dir"},
        {"dataLogDir", "data_log_dir"},
        {"tickTime", "tick_time"},
        {"maxClientCnxns", "max_client_cnxns"},
        {"minSessionTimeout", "min_session_timeout"},
        {"maxSessionTimeout", "max_session_timeout"},
        {"serverId", "server_id"},
        {"clientPortListenBacklog", "client_port_listen_backlog"},
        {"initLimit", "init_limit"},
        {"syncLimit", "sync_limit"},
    };
    PUT_RENAMED(node, json, "conf", '=', names);
}

static void put_dirs(struct meta_node *node, struct meta_json *json) {
    put_lines(node, json, "dirs", ':');
}

static void put_environment(struct meta_node *node, struct meta_json *json) {
    put_lines(node, json, "envi", '=');
}

static void put_monitor(struct meta_node *node, struct meta_json *json) {
    put_lines(node, json, "mntr", '\t');
}

static void put_read_only(struct meta_node *node, struct meta_json *json) {
    meta_json_bool(json, "read_only", meta_server_is_read_only(node->server));
}

static void put_nothing(struct meta_node *node, struct meta_json *json) {
    (void)node;
    (void)json;
}

static void reset_stats(struct meta_node *node, struct meta_json *json) {
    (void)json;
    meta_server_stats_reset(node->server);
}

static void reset_connection_stats(struct meta_node *node, struct meta_json *json) {
    (void)json;
    meta_server_connection_stats_reset(node->server);
}

static void put_server_stats(struct meta_node *node, struct meta_json *json) {
    static const struct renaming version[] = {{"zk_version", "version"}};
    static const struct renaming stats[] = {
        {"zk_server_state", "server_state"},
        {"zk_packets_received", "packets_received"},
        {"zk_packets_sent", "packets_sent"},
        {"zk_avg_latency", "avg_latency"},
        {"zk_min_latency", "min_latency"},
        {"zk_max_latency", "max_latency"},
        {"zk_num_alive_connections", "num_alive_client_connections"},
        {"zk_outstanding_requests", "outstanding_requests"},
        {"zk_auth_failed_count", "auth_failed_count"},
        {"zk_uptime", "uptime"},
    };
    static const struct renaming sizes[] = {{"datadir_size", "data_dir_size"},
                                            {"logdir_size", "log_dir_size"}};
    struct meta_store_totals totals = meta_replica_totals(node->replica);
    PUT_RENAMED(node, json, "mntr", '\t', version);
    put_read_only(node, json);
    meta_json_open(json, "server_stats", '{');
    PUT_RENAMED(node, json, "mntr", '\t', stats);
    PUT_RENAMED(node, json, "dirs", ':', sizes);
    meta_json_number(json, "last_processed_zxid", (int64_t)totals.applied.index);
    meta_json_bool(json, "provider_null", false);
    meta_json_close(json);
    meta_json_number(json, "node_count", (int64_t)totals.nodes);
}

// CONNECTIONS

struct connections {
    struct meta_conn_visit visit;
    struct meta_json *json;
    bool secure, whole;
};

static void put_connection(struct meta_conn_visit *visit, const struct meta_conn_facts *facts) {
    struct connections *list = rt_container_of(visit, struct connections, visit);
    struct meta_json *json = list->json;
    if (facts->is_secure != list->secure || meta_json_is_long(json)) return;
    meta_json_open(json, NULL, '{');
    meta_json_text(json, "remote_socket_address", rt_bytes_of(facts->peer));
    meta_json_number(json, "interest_ops", facts->has_session);
    meta_json_number(json, "outstanding_requests", (int64_t)facts->queued);
    meta_json_number(json, "packets_received", (int64_t)facts->received);
    meta_json_number(json, "packets_sent", (int64_t)facts->sent);
    if (list->whole && facts->has_session) {
        meta_json_number(json, "session_id", facts->session);
        meta_json_text(json, "last_operation",
                       rt_bytes_of(meta_opcode_short_name(facts->last_opcode)));
        meta_json_number(json, "established", (int64_t)facts->established_ms);
        meta_json_number(json, "session_timeout", facts->timeout_ms);
        meta_json_number(json, "last_cxid", facts->last_xid);
        meta_json_number(json, "last_zxid", facts->last_zxid);
        meta_json_number(json, "last_response_time", (int64_t)facts->last_response_ms);
        meta_json_number(json, "last_latency", (int64_t)facts->last_latency_ms);
        meta_json_number(json, "min_latency", (int64_t)facts->min_latency_ms);
        meta_json_number(json, "avg_latency", (int64_t)facts->avg_latency_ms);
        meta_json_number(json, "max_latency", (int64_t)facts->max_latency_ms);
    }
    meta_json_close(json);
}

static void put_connection_lists(struct meta_node *node, struct meta_json *json, bool whole) {
    struct connections list = {.visit = {put_connection}, .json = json, .whole = whole};
    meta_json_open(json, "connections", '[');
    meta_server_visit(node->server, &list.visit);
    meta_json_close(json);
    list.secure = true;
    meta_json_open(json, "secure_connections", '[');
    meta_server_visit(node->server, &list.visit);
    meta_json_close(json);
}

static void put_connections(struct meta_node *node, struct meta_json *json) {
    put_connection_lists(node, json, true);
}

static void put_stats(struct meta_node *node, struct meta_json *json) {
    put_server_stats(node, json);
    put_connection_lists(node, json, false);
}

// WATCHES AND EPHEMERAL NODES

static void open_session(struct meta_json *json, int64_t session) {
    char key[24];
    snprintf(key, sizeof(key), "%lld", (long long)session);
    meta_json_open(json, key, '[');
}

struct watch_list {
    struct meta_watch_visit paths;
    struct meta_conn_visit connections;
    const struct meta_watches *watches;
    struct meta_json *json;
    struct rt_bytes path;  // the path whose list is open
};

static void put_watched_path(struct meta_watch_visit *visit, struct rt_bytes path,
                             struct meta_watcher *watcher, unsigned kinds) {
    struct watch_list *list = rt_container_of(visit, struct watch_list, paths);
    (void)watcher;
    (void)kinds;
    if (!meta_json_is_long(list->json)) meta_json_text(list->json, NULL, path);
}

static void put_watcher(struct meta_conn_visit *visit, const struct meta_conn_facts *facts) {
    struct watch_list *list = rt_container_of(visit, struct watch_list, connections);
    if (!facts->watcher->count || meta_json_is_long(list->json)) return;
    open_session(list->json, facts->session);
    meta_watches_visit_watcher(list->watches, facts->watcher, &list->paths);
    meta_json_close(list->json);
}

static void put_watches(struct meta_node *node, struct meta_json *json) {
    struct watch_list list = {.paths = {put_watched_path},
                              .connections = {put_watcher},
                              .watches = meta_server_watches(node->server),
                              .json = json};
    meta_json_open(json, "session_id_to_watched_paths", '{');
    meta_server_visit(node->server, &list.connections);
    meta_json_close(json);
}

static void put_path_watcher(struct meta_watch_visit *visit, struct rt_bytes path,
                             struct meta_watcher *watcher, unsigned kinds) {
    struct watch_list *list = rt_container_of(visit, struct watch_list, paths);
    (void)kinds;
    if (meta_json_is_long(list->json)) return;
    if (list->path.data != path.data) {
        if (list->path.data) meta_json_close(list->json);
        meta_json_open_bytes(list->json, path, '[');
    }
    list->path = path;
    meta_json_number(list->json, NULL, meta_watcher_session(watcher));
}

static void put_watches_by_path(struct meta_node *node, struct meta_json *json) {
    struct watch_list list = {.paths = {put_path_watcher}, .json = json};
    meta_json_open(json, "path_to_session_ids", '{');
    meta_watches_visit_paths(meta_server_watches(node->server), &list.paths);
    if (list.path.data) meta_json_close(json);
    meta_json_close(json);
}

static void put_watch_summary(struct meta_node *node, struct meta_json *json) {
    struct meta_watch_totals totals = meta_watches_totals(meta_server_watches(node->server));
    meta_json_number(json, "num_connections", (int64_t)totals.watchers);
    meta_json_number(json, "num_paths", (int64_t)totals.paths);
    meta_json_number(json, "num_total_watches", (int64_t)totals.watches);
}

struct ephemerals {
    struct meta_scan scan;
    struct meta_json *json;
    int64_t session, open;  // open: the session whose list is open; 0: none
};

static bool put_ephemeral(struct meta_scan *scan, struct rt_bytes path) {
    struct ephemerals *list = rt_container_of(scan, struct ephemerals, scan);
    if (list->open != list->session) {
        if (list->open) meta_json_close(list->json);
        open_session(list->json, list->session);
        list->open = list->session;
    }
    meta_json_text(list->json, NULL, path);
    return !meta_json_is_long(list->json);
}

// Expiry times are known to the leader's timers only, so that list is empty, as on ZooKeeper's
// followers.
static void put_dump(struct meta_node *node, struct meta_json *json) {
    struct ephemerals list = {.scan = {put_ephemeral}, .json = json};
    struct meta_view view;
    meta_json_open(json, "expiry_time_to_session_ids", '{');
    meta_json_close(json);
    meta_json_open(json, "session_id_to_ephemeral_paths", '{');
    rt_err err = meta_store_view_now(meta_replica_store(node->replica), &view);
    if (!err) err = meta_view_all_ephemerals_now(&view, &list.scan, &list.session);
    if (err) rt_log_warn("meta", "ephemeral nodes not listed err=%s", rt_err_name(err));
    if (list.open) meta_json_close(json);
    meta_json_close(json);
}

// THE COMMANDS, in the order in which they are listed

enum { ANYTIME, SERVING, IN_CLUSTER };  // the state in which a command is available

static const struct command {
    const char *names;  // the name, followed by aliases
    command_fn *run;
    int when;
    enum meta_admin_need need;
} commands[] = {
    {"configuration conf config", put_configuration, SERVING, META_ADMIN_STATS},
    {"connection_stat_reset crst", reset_connection_stats, SERVING, META_ADMIN_CHANGE},
    {"connections cons", put_connections, SERVING, META_ADMIN_DATA},
    {"dirs", put_dirs, SERVING, META_ADMIN_STATS},
    {"dump", put_dump, SERVING, META_ADMIN_DATA},
    {"environment env envi", put_environment, ANYTIME, META_ADMIN_STATS},
    {"get_trace_mask gtmk", meta_admin_trace_mask, ANYTIME, META_ADMIN_STATS},
    {"hash", meta_admin_digests, SERVING, META_ADMIN_STATS},
    {"initial_configuration icfg", meta_admin_initial_configuration, SERVING, META_ADMIN_STATS},
    {"is_read_only isro", put_read_only, SERVING, META_ADMIN_STATS},
    {"last_snapshot lsnp", meta_admin_last_snapshot, SERVING, META_ADMIN_STATS},
    {"leader lead", meta_admin_leader, IN_CLUSTER, META_ADMIN_STATS},
    {"monitor mntr", put_monitor, SERVING, META_ADMIN_STATS},
    {"observer_connection_stat_reset orst", meta_admin_observers_reset, SERVING, META_ADMIN_CHANGE},
    {"observers obsr", meta_admin_observers, SERVING, META_ADMIN_STATS},
    {"ruok", put_nothing, ANYTIME, META_ADMIN_STATS},
    {"server_stats srvr", put_server_stats, SERVING, META_ADMIN_STATS},
    {"set_trace_mask stmk", meta_admin_trace_mask_set, ANYTIME, META_ADMIN_CHANGE},
    {"stat_reset srst", reset_stats, SERVING, META_ADMIN_CHANGE},
    {"stats stat", put_stats, SERVING, META_ADMIN_STATS},
    {"system_properties sysp", meta_admin_system_properties, ANYTIME, META_ADMIN_STATS},
    {"voting_view", meta_admin_voting_view, SERVING, META_ADMIN_STATS},
    {"watch_summary wchs", put_watch_summary, SERVING, META_ADMIN_STATS},
    {"watches wchc", put_watches, SERVING, META_ADMIN_DATA},
    {"watches_by_path wchp", put_watches_by_path, SERVING, META_ADMIN_DATA},
    {"zabstate", meta_admin_zab_state, ANYTIME, META_ADMIN_STATS},
};
enum { COMMAND_COUNT = sizeof(commands) / sizeof(commands[0]) };

static const struct command *command_find(const char *name) {
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        for (const char *at = commands[i].names; *at;) {
            size_t size = strcspn(at, " ");
            if (strlen(name) == size && memcmp(at, name, size) == 0) return &commands[i];
            at += size;
            at += strspn(at, " ");
        }
    }
    return NULL;
}

// Returns why the command is not available; NULL: it is.
static const char *fault_of(const struct meta_node *node, const struct command *command) {
    struct meta_replica_status status;
    meta_replica_status(node->replica, &status);
    if (command->when == IN_CLUSTER && status.is_alone) return "server is not initialized";
    if (command->when != ANYTIME && !status.is_serving && !meta_server_is_read_only(node->server))
        return "This ZooKeeper instance is not currently serving requests";
    return NULL;
}

void meta_admin_command(struct rt_http_request *request) {
    struct meta_node *node = rt_container_of(rt_http_owner(request), struct meta_node, admin_owner);
    const char *name = rt_http_param(request, "name");
    const struct command *command = command_find(name);
    struct meta_json json;
    meta_json_begin(&json, request);
    if (!command) {
        char error[128];
        snprintf(error, sizeof(error), "Unknown command: %.100s", name);
        meta_json_text(&json, "command", rt_bytes_of(name));
        meta_json_text(&json, "error", rt_bytes_of(error));
        meta_json_reply(&json);
        return;
    }
    const char *fault = fault_of(node, command);
    if (!fault) {
        struct meta_admin_refusal refusal = meta_admin_check(node, request, command->need);
        json.status = refusal.status;
        fault = refusal.reason;
    }
    if (!fault) {
        command->run(node, &json);
        fault = json.error;
    }
    meta_json_text(&json, "command", RT_BYTES(command->names, strcspn(command->names, " ")));
    if (fault)
        meta_json_text(&json, "error", rt_bytes_of(fault));
    else
        meta_json_null(&json, "error");
    meta_json_reply(&json);
}

void meta_admin_commands_list(struct rt_http_request *request) {
    struct rt_buf page = {0};
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        int size = (int)strcspn(commands[i].names, " ");
        rt_buf_print(&page, "<a href=\"/commands/%.*s\">%.*s</a>\n<br/>\n", size, commands[i].names,
                     size, commands[i].names);
    }
    rt_http_reply(request, 200, "text/html; charset=utf-8", rt_buf_bytes(&page));
    rt_buf_fini(&page);
}
