// The HTTP endpoints of BookKeeper that are supported here (docs/protocols/bookkeeper.md, 5.10).
#include "bookie/server/node/admin.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_shown.h"
#include "runtime/http/metrics_http.h"

static void text_reply(struct rt_http_request *request, int status, const char *text) {
    rt_http_reply(request, status, "text/plain; charset=utf-8", rt_bytes_of(text));
}

static void get_heartbeat(struct rt_http_request *request) {
    text_reply(request, 200, "OK\n");
}

bool bookie_admin_is_running(const struct bookie_node *node) {
    return node->phase == BOOKIE_RUNNING && node->served && !node->has_failed;
}

struct doubt {
    struct bookie_admin_visit base;
    bool is_in_doubt;
};

static void doubt_read(struct bookie_visit *visit, struct bookie_shard *shard) {
    if (bookie_store_flags(shard->store) & (unsigned)BOOKIE_STORE_IN_DOUBT)
        rt_container_of(visit, struct doubt, base.visit)->is_in_doubt = true;
}

static void doubt_reply(struct bookie_visit *visit) {
    const struct doubt *doubt = rt_container_of(visit, struct doubt, base.visit);
    if (doubt->is_in_doubt)
        return text_reply(doubt->base.request, 503,
                          "Bookie does not have all its entries back yet");
    text_reply(doubt->base.request, 200, "OK");
}

// With whole=true the answer says whether another bookie may be taken away. A bookie in doubt
// serves clients, but the others may have the only copies of its entries.
static void get_ready(struct rt_http_request *request) {
    struct bookie_node *node = bookie_admin_node(request);
    const char *whole = rt_http_query(request, "whole");
    if (!bookie_admin_is_running(node))
        return text_reply(request, 503, "Bookie is not fully started yet");
    if (!whole || strcmp(whole, "false") == 0) return text_reply(request, 200, "OK");
    struct doubt *doubt = bookie_admin_visit_new(request, sizeof(*doubt), doubt_read, doubt_reply);
    bookie_node_visit(node, &doubt->base.visit);
}

static void get_state(struct rt_http_request *request) {
    const struct bookie_node *node = bookie_admin_node(request);
    json_t *json = json_object();
    rt_json_set_bool(json, "running", bookie_admin_is_running(node));
    rt_json_set_bool(json, "readOnly", bookie_node_is_read_only(node));
    rt_json_set_bool(json, "shuttingDown", node->phase == BOOKIE_CLOSING);
    rt_json_set_bool(json, "availableForHighPriorityWrites", bookie_admin_is_running(node));
    bookie_admin_reply(request, json);
}

static void get_info(struct rt_http_request *request) {
    struct rt_disk_space space = bookie_disks_space(bookie_admin_node(request)->disks);
    json_t *json = json_object();
    rt_json_set_number(json, "freeSpace", (int64_t)space.free_bytes);
    rt_json_set_number(json, "totalSpace", (int64_t)space.total_bytes);
    bookie_admin_reply(request, json);
}

// Anybody who reaches the port may ask, so passwords are masked.
static void get_config(struct rt_http_request *request) {
    const struct bookie_values *values = &bookie_admin_node(request)->options.config->values;
    struct rt_buf value = {0};
    json_t *json = json_object();
    for (size_t i = 0; i < bookie_options.count; i++) {
        const struct rt_option *option = &bookie_options.options[i];
        rt_buf_clear(&value);
        rt_config_get_shown(option, values, &value);
        rt_json_set(json, rt_bytes_of(option->name),
                    value.data ? rt_json_text(rt_buf_bytes(&value)) : json_null());
    }
    bookie_admin_reply(request, json);
    rt_buf_fini(&value);
}

struct marks {
    struct bookie_admin_visit base;
    json_t *json;
    unsigned count;
};

// The journals of all shards are numbered in a row.
static void marks_read(struct bookie_visit *visit, struct bookie_shard *shard) {
    struct marks *marks = rt_container_of(visit, struct marks, base.visit);
    for (unsigned i = 0; shard->store && i < shard->journal_count; i++) {
        struct bookie_mark mark = bookie_store_mark(shard->store, i);
        char name[48], value[80];
        snprintf(name, sizeof(name), "LastLogMark: Journal %u", marks->count++);
        snprintf(value, sizeof(value), "segment %" PRIu64 " offset %" PRIu64, mark.segment,
                 mark.offset);
        rt_json_set_text(marks->json, name, rt_bytes_of(value));
    }
}

static void marks_reply(struct bookie_visit *visit) {
    struct marks *marks = rt_container_of(visit, struct marks, base.visit);
    bookie_admin_reply(marks->base.request, marks->json);
}

static void get_mark(struct rt_http_request *request) {
    struct marks *marks = bookie_admin_visit_new(request, sizeof(*marks), marks_read, marks_reply);
    marks->json = json_object();
    bookie_node_visit(bookie_admin_node(request), &marks->base.visit);
}

// HEALTH, an endpoint that BookKeeper does not have

static void get_health(struct rt_http_request *request) {
    text_reply(request, 200, "ok\n");
}

// The first PROMPT_COUNT routes reply before the bookie has closed, whichever server has received
// the request. bookie_node_answer() offers only these on other HTTP servers, because such a server
// may outlive the bookie.
const struct rt_http_route bookie_admin_routes[] = {
    {"GET", "/heartbeat", get_heartbeat, "replies OK while the process runs"},
    {"GET", "/metrics", rt_metrics_reply, "metrics in the Prometheus text format"},
    {"GET", "/health", get_health, "200 while the process runs"},
    {"GET", "/ready", get_ready,
     "200 while the bookie serves clients; with whole=true only if it also has all its entries"},
    {"GET", "/api/v1/bookie/is_ready", get_ready, "200 while the bookie serves clients"},
    {"GET", "/api/v1/bookie/state", get_state, "running, read-only, shutting down"},
    {"GET", "/api/v1/bookie/state/readonly", bookie_admin_get_read_only,
     "whether the bookie is read-only"},
    {"PUT", "/api/v1/bookie/state/readonly", bookie_admin_put_read_only,
     "makes the bookie read-only or writable"},
    {"GET", "/api/v1/bookie/info", get_info, "free and total disk space"},
    {"GET", "/api/v1/bookie/last_log_mark", get_mark,
     "position in each journal where a replay would begin"},
    {"GET", "/api/v1/bookie/gc", bookie_admin_gc,
     "whether a requested garbage collection is running"},
    {"PUT", "/api/v1/bookie/gc", bookie_admin_force_gc, "starts garbage collection and compaction"},
    {"GET", "/api/v1/bookie/gc_details", bookie_admin_gc_details,
     "status of garbage collection and compaction"},
    {"GET", "/api/v1/bookie/gc/suspend_compaction", bookie_admin_suspended,
     "which compactions are suspended"},
    {"PUT", "/api/v1/bookie/gc/suspend_compaction", bookie_admin_suspend,
     "suspends major or minor compaction"},
    {"PUT", "/api/v1/bookie/gc/resume_compaction", bookie_admin_resume,
     "resumes major or minor compaction"},
    {"PUT", "/api/v1/bookie/state/accept_loss", bookie_admin_accept_loss,
     "accepts the loss of entries that may be missing"},
    {"GET", "/api/v1/config/server_config", get_config, "the effective configuration"},
    // These routes reply later.
    {"GET", "/api/v1/bookie/sanity", bookie_admin_sanity, "writes an entry and reads it back"},
    {"GET", "/api/v1/bookie/list_disk_file", bookie_admin_list_files,
     "the bookie's files, by kind"},
    {"GET", "/api/v1/bookie/list_bookies", bookie_admin_list_bookies,
     "writable (type=rw) or read-only (type=ro) bookies of the cluster"},
    {"GET", "/api/v1/bookie/cluster_info", bookie_admin_cluster_info,
     "number of bookies, and state of auto-recovery"},
    {"GET", "/api/v1/ledger/list", bookie_admin_list_ledgers, "the ids of all ledgers"},
    {"GET", "/api/v1/ledger/metadata", bookie_admin_ledger_metadata, "one, by ledger_id"},
    {"DELETE", "/api/v1/ledger/delete", bookie_admin_delete_ledger, "one, by ledger_id"},
    {"GET", "/api/v1/autorecovery/status", bookie_admin_recovery_status,
     "whether auto-recovery is enabled in the cluster"},
    {"PUT", "/api/v1/autorecovery/status", bookie_admin_recovery_enable,
     "enables or disables auto-recovery in the cluster (enabled=true|false)"},
    {"GET", "/api/v1/autorecovery/list_under_replicated_ledger", bookie_admin_list_marks,
     "the ledgers that auto-recovery has to copy"},
    {"GET", "/api/v1/autorecovery/who_is_auditor", bookie_admin_who_is_auditor,
     "the auto-recovery process that looks for lost bookies"},
    {"PUT", "/api/v1/autorecovery/trigger_audit", bookie_admin_trigger_audit,
     "lets the auditor look for lost bookies now"},
    {"GET", "/api/v1/autorecovery/lost_bookie_recovery_delay", bookie_admin_lost_delay,
     "lostBookieRecoveryDelay of the cluster, in seconds"},
    {"PUT", "/api/v1/autorecovery/lost_bookie_recovery_delay", bookie_admin_lost_delay_set,
     "sets lostBookieRecoveryDelay of the cluster"},
};
const size_t bookie_admin_route_count =
    sizeof(bookie_admin_routes) / sizeof(bookie_admin_routes[0]);

enum { PROMPT_COUNT = 18 };

void bookie_node_answer(struct bookie_node *node, struct rt_http_request *request) {
    static_assert(sizeof(bookie_admin_routes) / sizeof(bookie_admin_routes[0]) == PROMPT_COUNT + 14,
                  "routes that take their time are the last ones");
    rt_http_hand_over(request, &node->http_owner, bookie_admin_routes, PROMPT_COUNT);
}
