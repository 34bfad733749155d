// GET /metrics: the metrics of this process, then those of topics and subscriptions with Pulsar's
// names. See docs/protocols/pulsar-admin.md, 17.
//
// There may be very many topics, so their values are collected in slices and the reply is sent in
// pieces, one in each turn. Topics that are loaded or closed meanwhile may be missing.
//
// A scrape keeps the values of all topics until its client has read everything, so only a few run
// at the same time.
//
// With logins, only superusers and metricsRoles get the series that name something of a tenant.
#include <inttypes.h>

#include "bookie/client/zones.h"
#include "broker/http/call/call.h"
#include "broker/http/call/http_server.h"
#include "broker/http/cluster/accounts.h"
#include "broker/http/cluster/reachability.h"
#include "broker/http/cluster/judgement.h"
#include "broker/http/metrics/group_metrics.h"
#include "broker/http/metrics/load_metrics.h"
#include "broker/http/metrics/metric_rows.h"
#include "broker/http/metrics/offload_metrics.h"
#include "broker/http/metrics/totals_only.h"
#include "broker/http/metrics/transaction_metrics.h"
#include "broker/http/region/region.h"
#include "broker/features/offload/pressure.h"
#include "broker/storage/offload/custody.h"
#include "runtime/metrics/metrics.h"
#include "runtime/text/comma_list.h"

enum { PIECE_SIZE = 64 << 10, SLICE = 200 };  // SLICE: topics that are collected in one turn
enum { SCRAPES_MAX = 64 };
#define STALLED_NS (RT_NS_PER_S / 2)   // then a client that does not read gives way to a new one
#define SCRAPE_NS (300 * RT_NS_PER_S)  // a client that reads more slowly is disconnected
#define PAGE_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct totals {  // of the broker
    struct admin_metric_sums topics;
    uint64_t lost, cached, stalled;
    bool offloads_early;
    struct offload_counts offload;
    struct bookies_traffic traffic;
    struct admin_txn_counts transactions;
    struct admin_group_counts *groups;
};

struct space {  // a namespace
    UT_hash_handle hh;
    uint64_t topics;
    size_t size;
    char name[];
};

// PRINTING

struct scrape {
    struct admin_call call;
    struct totals totals;
    struct space *spaces;
    struct rt_metrics_scrape *process;  // NULL: the metrics of the process are done
    struct rt_buf piece, labels;
    struct admin_metric_rows rows;  // of all topics
    struct broker_walk walk;
    struct rt_task task, collecting;
    struct rt_http_drain drain;
    uint64_t until_ns;
    struct rt_list stalled;  // in the server's list while the client has to read first
    uint64_t stalled_ns;
    bool withholds_names;
};

static void header_print(struct rt_buf *out, const char *name, const char *help, bool is_counter) {
    rt_buf_print(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name,
                 is_counter ? "counter" : "gauge");
}

static void sample_print(struct rt_buf *out, const char *name, const struct rt_buf *labels,
                         double value) {
    bool is_whole = value > -9e15 && value < 9e15 && value == (double)(int64_t)value;
    rt_buf_print(out, "%s{%s} ", name, (const char *)labels->data);
    if (is_whole)
        rt_buf_print(out, "%" PRId64 "\n", (int64_t)value);
    else
        rt_buf_print(out, "%.6f\n", value);
}

// TOTALS of the broker and its namespaces

static void namespace_topic_count(struct space **spaces, const struct broker_topic *topic) {
    struct rt_bytes name = broker_name_namespace(&topic->name);
    struct space *space = NULL;
    HASH_FIND(hh, *spaces, name.data, name.size, space);
    if (!space) {
        space = rt_alloc_zero(1, sizeof(*space) + name.size);
        space->size = name.size;
        for (size_t i = 0; i < name.size; i++) space->name[i] = (char)name.data[i];
        HASH_ADD_KEYPTR(hh, *spaces, space->name, name.size, space);
    }
    space->topics++;
}

static void namespaces_print(struct scrape *scrape, struct space **spaces) {
    struct space *space, *next;
    header_print(&scrape->piece, "pulsar_topics_count", "Topics of a namespace that are loaded",
                 false);
    HASH_ITER (hh, *spaces, space, next) {
        rt_buf_clear(&scrape->labels);
        rt_metric_label(&scrape->labels, "cluster", rt_bytes_of(scrape->call.site->cluster));
        rt_metric_label(&scrape->labels, "namespace", RT_BYTES(space->name, space->size));
        sample_print(&scrape->piece, "pulsar_topics_count", &scrape->labels, (double)space->topics);
        HASH_DEL(*spaces, space);
        rt_free(space);
    }
}

static void bookie_traffic_print(struct scrape *scrape, const char *name, const char *help,
                                 const uint64_t bytes[BOOKIES_ZONES]) {
    static const char *const zones[] = {[BOOKIES_ZONE_UNKNOWN] = "unknown",
                                        [BOOKIES_ZONE_OWN] = "own",
                                        [BOOKIES_ZONE_OTHER] = "other"};
    header_print(&scrape->piece, name, help, true);
    for (unsigned zone = 0; zone < BOOKIES_ZONES; zone++) {
        rt_buf_print(&scrape->piece, "%s{%s,bookie_zone=\"%s\"} %" PRIu64 "\n", name,
                     (const char *)scrape->labels.data, zones[zone], bytes[zone]);
    }
}

static void gauges_print(struct scrape *scrape) {
    const uint64_t groups = scrape->rows.groups;
    const struct admin_metric_sums totals = scrape->totals.topics;
    const struct {
        const char *name, *help;
        double value;
    } rows[] = {
        {"pulsar_broker_topics_count", "Topics", (double)totals.topics},
        {"geminga_broker_stalled_topics",
         "Topics with messages to store that have stored none for 5 s",
         (double)scrape->totals.stalled},
        {"geminga_broker_offloads_early",
         "1 while ledgers are offloaded early, because a bookie's disks are filling up",
         scrape->totals.offloads_early ? 1 : 0},
        {"geminga_cluster_is_copy",
         "1 while the cluster is taken for a copy of another one, and changes no objects",
         offload_custody_is_denied(scrape->call.site->topics->storage->offload) ? 1 : 0},
        {"geminga_broker_metrics_withheld",
         "1 if this page has only totals, since its reader is neither a superuser nor in "
         "metricsRoles",
         scrape->withholds_names ? 1 : 0},
        {"geminga_broker_unmetered_group_partitions",
         "Partitions of consumer groups that are beyond the limit, and have no metrics",
         groups > ADMIN_METRIC_GROUPS_MAX ? (double)(groups - ADMIN_METRIC_GROUPS_MAX) : 0},
        {"pulsar_broker_subscriptions_count", "Subscriptions", (double)totals.subscriptions},
        {"pulsar_broker_producers_count", "Producers", (double)totals.producers},
        {"pulsar_broker_consumers_count", "Consumers", (double)totals.consumers},
        {"pulsar_broker_rate_in", "Messages a second into topics", totals.messages_in},
        {"pulsar_broker_rate_out", "Messages a second out of topics", totals.messages_out},
        {"pulsar_broker_throughput_in", "Bytes a second into topics", totals.bytes_in},
        {"pulsar_broker_throughput_out", "Bytes a second out of topics", totals.bytes_out},
        {"pulsar_broker_storage_size", "Bytes stored", (double)totals.bytes},
        {"pulsar_broker_storage_logical_size", "Bytes stored, without replicas",
         (double)totals.bytes},
        {"pulsar_broker_storage_write_rate", "Messages stored a second", totals.messages_in},
        {"pulsar_broker_storage_read_rate", "Messages read a second", totals.messages_out},
        {"pulsar_broker_msg_backlog", "Entries in all backlogs", (double)totals.backlog},
        {"pulsar_ml_count", "Open managed ledgers", (double)totals.topics},
        {"pulsar_ml_cache_used_size", "Bytes of new entries that are kept in memory for consumers",
         (double)scrape->totals.cached},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        header_print(&scrape->piece, rows[i].name, rows[i].help, false);
        sample_print(&scrape->piece, rows[i].name, &scrape->labels, rows[i].value);
    }
}

static void broker_print(struct scrape *scrape) {
    rt_buf_clear(&scrape->labels);
    rt_metric_label(&scrape->labels, "cluster", rt_bytes_of(scrape->call.site->cluster));
    gauges_print(scrape);
    header_print(&scrape->piece, "geminga_broker_lost_entries_total",
                 "Entries that no bookie has any more and subscriptions skipped", true);
    sample_print(&scrape->piece, "geminga_broker_lost_entries_total", &scrape->labels,
                 (double)scrape->totals.lost);
    bookie_traffic_print(scrape, "geminga_broker_bookie_sent_bytes_total",
                         "Bytes sent to bookies, by their zone", scrape->totals.traffic.sent);
    bookie_traffic_print(scrape, "geminga_broker_bookie_received_bytes_total",
                         "Bytes received from bookies, by their zone",
                         scrape->totals.traffic.received);
    admin_load_metrics_print(&scrape->call, &scrape->piece);
    admin_region_metrics_print(&scrape->call, &scrape->piece);
    admin_health_metrics_print(&scrape->call, &scrape->piece);
    admin_offload_print(&scrape->totals.offload, (const char *)scrape->labels.data, &scrape->piece);
    admin_txn_print(&scrape->totals.transactions, (const char *)scrape->labels.data,
                    &scrape->piece);
    admin_groups_print(&scrape->totals.groups, scrape->call.site->cluster, &scrape->piece);
    admin_accounts_print(rt_loop_machine(rt_http_loop(scrape->call.http)), &scrape->piece);
    namespaces_print(scrape, &scrape->spaces);
}

// PIECES

static bool has_broker(const struct scrape *scrape) {
    return scrape->call.site && !admin_is_closing(scrape->call.admin);
}

static void scrape_end(struct scrape *scrape, bool is_whole) {
    admin_txn_free(&scrape->totals.transactions);
    admin_groups_print(&scrape->totals.groups, "", NULL);
    rt_metrics_scrape_free(scrape->process);
    rt_buf_fini(&scrape->piece);
    rt_buf_fini(&scrape->labels);
    admin_metric_rows_fini(&scrape->rows);
    scrape->call.admin->scrapes--;
    struct rt_http_request *request = admin_take_request(&scrape->call);
    if (is_whole)
        rt_http_reply_end(request);
    else
        rt_http_reply_abort(request);
}

static void chunk_send(struct admin_call *call) {
    struct scrape *scrape = rt_container_of(call, struct scrape, call);
    bool is_late = rt_loop_now(rt_http_loop(call->http)) > scrape->until_ns;
    if (!scrape->piece.size) return scrape_end(scrape, true);
    if (is_late || rt_http_peer_is_gone(call->http)) return scrape_end(scrape, false);
    if (scrape->withholds_names) admin_totals_keep(&scrape->piece);
    if (!scrape->piece.size || rt_http_reply_chunk(call->http, rt_buf_bytes(&scrape->piece)))
        return rt_defer(rt_http_loop(call->http), &scrape->task);
    scrape->stalled_ns = rt_loop_now(rt_http_loop(call->http));
    rt_list_push_back(&call->admin->stalled_scrapes, &scrape->stalled);
}

static void totals_print(struct admin_call *call) {
    broker_print(rt_container_of(call, struct scrape, call));
    chunk_send(call);
}

// COLLECTING, loop by loop

static void topic_collect(struct scrape *scrape, const struct broker_topic *topic) {
    if (topic->state == BROKER_TOPIC_READY && topic->log)
        admin_metric_sums_add(&scrape->totals.topics, topic);
    scrape->totals.stalled += admin_topic_is_stalled(topic);
    namespace_topic_count(&scrape->spaces, topic);
    if (!scrape->withholds_names)
        admin_metric_rows_add(&scrape->rows, scrape->call.site->cluster, topic);
}

static void loop_metrics_collect_begin(struct admin_call *call);

static void topics_collect(struct rt_task *task) {
    struct scrape *scrape = rt_container_of(task, struct scrape, collecting);
    struct admin_call *call = &scrape->call;
    for (unsigned i = 0; i < SLICE && scrape->walk.next; i++) {
        topic_collect(scrape, scrape->walk.next);
        scrape->walk.next = scrape->walk.next->hh.next;
    }
    if (scrape->walk.next) return rt_defer(call->site->topics->loop, &scrape->collecting);
    broker_walk_end(call->site->topics, &scrape->walk);
    if (call->shard + 1 < call->site->shard_count)
        admin_visit(call, call->shard + 1, loop_metrics_collect_begin);
    else
        admin_visit(call, 0, totals_print);
}

static void loop_metrics_collect_begin(struct admin_call *call) {
    struct scrape *scrape = rt_container_of(call, struct scrape, call);
    scrape->totals.lost += call->site->topics->lost_entries;
    scrape->totals.cached += call->site->topics->storage->tails.bytes;
    admin_offload_count(call->site->topics, &scrape->totals.offload);
    scrape->totals.offloads_early |= broker_pressure_is_high(call->site->topics);
    admin_txn_count(call->site->topics->coordinators, &scrape->totals.transactions);
    bookies_traffic_add(call->site->topics->storage->access.bookies, &scrape->totals.traffic);
    admin_groups_count(call->site->topics, &scrape->totals.groups);
    broker_walk_add(call->site->topics, &scrape->walk);
    scrape->walk.next = call->site->topics->items;
    rt_task_init(&scrape->collecting, topics_collect, "broker.metrics_of_topics");
    topics_collect(&scrape->collecting);
}

static void process_scrape_continue(struct scrape *scrape) {
    struct admin_call *call = &scrape->call;
    if (rt_metrics_scrape_next(scrape->process, &scrape->piece, PIECE_SIZE))
        return chunk_send(call);
    rt_metrics_scrape_free(scrape->process);
    scrape->process = NULL;
    if (call->admin->pair) call->admin->pair->metrics_print(call->admin->pair, &scrape->piece);
    if (!has_broker(scrape)) return chunk_send(call);
    loop_metrics_collect_begin(call);
}

static void scrape_continue(struct rt_task *task) {
    struct scrape *scrape = rt_container_of(task, struct scrape, task);
    rt_buf_clear(&scrape->piece);
    if (scrape->process) return process_scrape_continue(scrape);
    if (has_broker(scrape)) admin_metric_rows_print(&scrape->rows, PIECE_SIZE, &scrape->piece);
    chunk_send(&scrape->call);
}

static void on_scrape_drained(struct rt_http_drain *drain) {
    struct scrape *scrape = rt_container_of(drain, struct scrape, drain);
    rt_list_remove(&scrape->stalled);
    rt_defer(rt_http_loop(scrape->call.http), &scrape->task);
}

// Disconnects the longest-stalled scrape, so that clients that do not read cannot keep Prometheus
// out. Returns whether it did.
static bool stalled_scrape_disconnect(struct broker_admin *admin) {
    if (rt_list_is_empty(&admin->stalled_scrapes)) return false;
    struct scrape *oldest = rt_container_of(admin->stalled_scrapes.next, struct scrape, stalled);
    if (rt_loop_now(admin->loop) - oldest->stalled_ns < STALLED_NS) return false;
    rt_list_remove(&oldest->stalled);
    rt_http_disconnect(oldest->call.http);
    return true;
}

static bool may_see_names(const struct admin_call *call) {
    if (!call->site) return false;
    const struct broker_config *config = call->site->config;
    if (!config->authenticates || config->opens_metrics) return true;
    return call->role && (admin_is_superuser(call) || admin_is_metrics_role(call));
}

// Replies with only the primary-standby metrics. The other metrics need a login, which a standby
// cannot check: it has no users.
static void standby_metrics_reply(struct admin_call *call) {
    struct rt_buf page = {0};
    call->admin->pair->metrics_print(call->admin->pair, &page);
    admin_reply(call, 200, PAGE_TYPE, rt_buf_bytes(&page));
    rt_buf_fini(&page);
}

static void get_metrics(struct admin_call *call) {
    struct scrape *scrape = rt_container_of(call, struct scrape, call);
    struct rt_loop *loop = rt_http_loop(call->http);
    // Refuses scrapes until the admin API is ready, because scripts take any response as readiness.
    // A cluster that does not serve because of its role, such as a standby, counts as ready.
    if (!call->site && !call->admin->hindrance)
        return admin_refuse(call, 503, "The broker is starting");
    if (!call->site && call->admin->guards_metrics) return standby_metrics_reply(call);
    if (call->admin->scrapes >= SCRAPES_MAX && !stalled_scrape_disconnect(call->admin))
        return admin_refuse(call, 503, "Too many clients read the metrics at the same time");
    call->admin->scrapes++;
    scrape->withholds_names = !may_see_names(call);
    scrape->until_ns = rt_loop_now(loop) + SCRAPE_NS;
    scrape->process = rt_metrics_scrape_new(rt_loop_machine(loop)->metrics);
    scrape->drain.drained = on_scrape_drained;
    rt_task_init(&scrape->task, scrape_continue, "broker.metrics");
    rt_http_on_drained(call->http, &scrape->drain);
    rt_http_reply_begin(call->http, 200, PAGE_TYPE);
    rt_defer(loop, &scrape->task);
}

static const struct admin_route routes[] = {
    {"GET", "/metrics", ADMIN_ANYBODY, get_metrics, sizeof(struct scrape),
     "Get the metrics in the Prometheus format"},
};
const struct admin_table admin_metrics = ADMIN_TABLE(routes);
