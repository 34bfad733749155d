#include "meta/client/outage.h"

#include <inttypes.h>
#include <stdio.h>

#include "meta/client/client_internal.h"
#include "runtime/address.h"
#include "runtime/mem.h"
#include "runtime/tls/tls_failure.h"

enum {
    FIRST_REPORT_MS = 3000,
    INTERVAL_MIN_MS = 10000,  // between log lines; doubles up to INTERVAL_MAX_MS
    INTERVAL_MAX_MS = 60000,
    UNHEARD_MS_MAX = 5000  // a server without a reply for this long counts as unreachable
};

static const char component[] = "meta-client";

static void report_fire(struct rt_timer *timer) {
    struct meta_client *client = rt_container_of(timer, struct meta_client, outage.timer);
    struct meta_client_outage *outage = &client->outage;
    struct rt_buf servers = {0};
    meta_client_servers_print(&client->servers, &servers);
    rt_log_warn(component,
                "metadata service does not answer, trying again owner=%s servers=%.*s "
                "seconds=%" PRIu64 " err=%s reason=\"%s\"",
                client->options.owner->name, (int)servers.size, (const char *)servers.data,
                (rt_loop_now(client->loop) - outage->since_ns) / RT_NS_PER_S,
                rt_err_name(outage->err), outage->reason);
    rt_buf_fini(&servers);
    uint64_t pause_ms = INTERVAL_MAX_MS;
    if (outage->reports < 3) pause_ms = (uint64_t)INTERVAL_MIN_MS << outage->reports;
    outage->reports++;
    rt_timer_after(timer, pause_ms * RT_NS_PER_MS);
}

// Clients of a process may have owners of the same name, so the session id is a label, too. It
// stays the same during an outage, because only a server can declare a session expired.
static void metrics_register(struct meta_client *client) {
    struct meta_client_outage *outage = &client->outage;
    struct rt_metrics *metrics = rt_loop_machine(client->loop)->metrics;
    struct rt_buf labels = {0};
    char session[24];
    snprintf(session, sizeof(session), "0x%" PRIx64, (uint64_t)client->session_id);
    rt_metric_label(&labels, "owner", rt_bytes_of(client->options.owner->name));
    rt_metric_label(&labels, "session", rt_bytes_of(session));
    rt_gauge_register(&outage->connected, metrics, "geminga_metadata_connected",
                      "1 while there is a session on a server of the metadata service.",
                      (const char *)labels.data);
    rt_counter_register(&outage->lost, metrics, "geminga_metadata_connections_lost_total",
                        "Connections to the metadata service that broke.",
                        (const char *)labels.data);
    rt_buf_fini(&labels);
}

void meta_client_outage_init(struct meta_client *client) {
    rt_timer_init(&client->outage.timer, client->loop, report_fire, "meta client outage");
    client->outage.since_ns = rt_loop_now(client->loop);
    client->outage.err = RT_ETIMEDOUT;
    snprintf(client->outage.reason, sizeof(client->outage.reason), "%s",
             rt_dial_err_text(RT_ETIMEDOUT));
    rt_timer_after(&client->outage.timer, FIRST_REPORT_MS * RT_NS_PER_MS);
}

void meta_client_outage_fini(struct meta_client *client) {
    rt_timer_cancel(&client->outage.timer);
    rt_metric_unregister(&client->outage.connected.metric);
    rt_metric_unregister(&client->outage.lost.metric);
}

static const char *connect_failure_reason(const struct meta_client *client, rt_err err) {
    if (err == RT_ETLS) return rt_tls_last_reason();
    if (err == RT_EACCESS && client->outage.login_reason) return client->outage.login_reason;
    return rt_dial_err_text(err);
}

void meta_client_outage_begin(struct meta_client *client, rt_err err) {
    struct meta_client_outage *outage = &client->outage;
    outage->err = err ? err : RT_ECLOSED;
    snprintf(outage->reason, sizeof(outage->reason), "%s",
             connect_failure_reason(client, outage->err));
    if (outage->since_ns > 0) return;
    outage->since_ns = rt_loop_now(client->loop);
    outage->unheard_ns = 0;
    outage->reports = 0;
    rt_gauge_set(&outage->connected, 0);
    rt_counter_add(&outage->lost, 1);
    rt_timer_after(&outage->timer, FIRST_REPORT_MS * RT_NS_PER_MS);
}

void meta_client_outage_end(struct meta_client *client) {
    struct meta_client_outage *outage = &client->outage;
    if (outage->reports > 0) {
        rt_log_warn(component, "metadata service answers again owner=%s server=%s seconds=%" PRIu64,
                    client->options.owner->name, rt_conn_peer(&client->conn),
                    (rt_loop_now(client->loop) - outage->since_ns) / RT_NS_PER_S);
    }
    outage->since_ns = 0;
    outage->reports = 0;
    if (!outage->connected.metric.metrics) metrics_register(client);
    rt_gauge_set(&outage->connected, 1);
    rt_timer_cancel(&outage->timer);
}

bool meta_client_is_reachable(const struct meta_client *client, uint64_t *since_ns) {
    const struct meta_client_outage *outage = &client->outage;
    uint64_t now_ns = rt_loop_now(client->loop);
    bool is_connected = outage->since_ns == 0 && client->phase == META_CLIENT_READY;
    bool is_mute =
        outage->unheard_ns > 0 && now_ns - outage->unheard_ns >= UNHEARD_MS_MAX * RT_NS_PER_MS;
    uint64_t since = is_connected ? client->ready_ns : outage->since_ns;
    if (is_connected && is_mute) since = outage->unheard_ns;
    if (since_ns) *since_ns = since;
    return is_connected && !is_mute;
}

rt_err meta_client_last_err(const struct meta_client *client) {
    return client->outage.err;
}

const char *meta_client_last_reason(const struct meta_client *client) {
    return client->outage.reason;
}
