// Statistics of this broker as JSON: docs/protocols/pulsar-admin.md, 5. They are for scripts from
// the time before Pulsar had /metrics.
//
// /broker-stats/topics may have to list very many topics, so the reply is sent in pieces. First the
// bundles of all namespaces are read. Then the topics are sorted in the order of the nested JSON
// objects and printed, some in each turn. Topics that are closed meanwhile have an empty object.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/http/call/bundle_list.h"
#include "broker/http/call/fields.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/storage/log/managed_stats.h"

enum { PIECE_SIZE = 64 << 10 };

// TOTALS over all topics

struct totals {
    uint64_t topics, producers, consumers, subscriptions, backlog, stored;
    double messages_in, bytes_in, messages_out, bytes_out;
};

static void totals_add(struct totals *totals, const struct broker_topic *topic) {
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t now_ns = rt_loop_now(topic->loop);
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    totals->topics++;
    totals->producers += topic->admission.count;
    totals->stored += managed_ledger_bytes_behind(topic->log, 0);
    totals->messages_in += BROKER_RATE(topic->in, messages, now_ns);
    totals->bytes_in += BROKER_RATE(topic->in, bytes, now_ns);
    totals->messages_out += BROKER_RATE(topic->out, messages, now_ns);
    totals->bytes_out += BROKER_RATE(topic->out, bytes, now_ns);
    for (; item; item = item->hh.next) {
        totals->subscriptions++;
        totals->consumers += item->consumer_count;
        if (item->cursor) totals->backlog += broker_subscription_backlog(item);
    }
}

struct totals_call {
    struct admin_call call;
    struct totals totals;
};
static struct totals *totals_of(struct admin_call *call) {
    return &rt_container_of(call, struct totals_call, call)->totals;
}

static void loop_totals_add(struct admin_call *call) {
    const struct broker_topic *topic = call->site->topics->items;
    for (; topic; topic = topic->hh.next) totals_add(totals_of(call), topic);
}

static json_t *metrics_json(const struct totals *totals) {
    json_t *metrics = json_object();
    field_int(metrics, "brk_no_of_topics", totals->topics);
    field_int(metrics, "brk_no_of_subscriptions", totals->subscriptions);
    field_int(metrics, "brk_no_of_producers", totals->producers);
    field_int(metrics, "brk_no_of_consumers", totals->consumers);
    field_real(metrics, "brk_in_rate", totals->messages_in);
    field_real(metrics, "brk_in_tp_rate", totals->bytes_in);
    field_real(metrics, "brk_out_rate", totals->messages_out);
    field_real(metrics, "brk_out_tp_rate", totals->bytes_out);
    field_int(metrics, "brk_msg_backlog", totals->backlog);
    field_int(metrics, "brk_storage_size", totals->stored);
    return metrics;
}

static void metrics_reply(struct admin_call *call) {
    admin_reply_json(call, json_pack("[{s:o, s:{s:s, s:s}}]", "metrics",
                                     metrics_json(totals_of(call)), "dimensions", "cluster",
                                     call->site->cluster, "broker", admin_broker_id(call->admin)));
}

static void get_metrics(struct admin_call *call) {
    admin_visit_all(call, loop_totals_add, metrics_reply);
}

static void load_reply(struct admin_call *call) {
    const struct totals totals = *totals_of(call);
    const struct broker_peer *own =
        broker_peers_find(broker_owners_peers(call->site->owners), admin_broker_id(call->admin));
    json_t *report = own ? json_copy(own->record) : json_object();  // with usage and bundles
    field_text(report, "webServiceUrl", rt_bytes_of(admin_web_url(call->admin)));
    field_text(report, "pulsarServiceUrl", rt_bytes_of(call->site->service_url));
    field_text(report, "brokerVersionString", rt_bytes_of(admin_version(call->admin)));
    field_bool(report, "persistentTopicsEnabled", true);
    field_bool(report, "nonPersistentTopicsEnabled", true);
    field_int(report, "lastUpdate", broker_stats_now_ms(call->site->topics));
    field_int(report, "numTopics", totals.topics);
    field_int(report, "numProducers", totals.producers);
    field_int(report, "numConsumers", totals.consumers);
    field_real(report, "msgRateIn", totals.messages_in);
    field_real(report, "msgRateOut", totals.messages_out);
    field_real(report, "msgThroughputIn", totals.bytes_in);
    field_real(report, "msgThroughputOut", totals.bytes_out);
    admin_reply_json(call, report);
}

static void get_load(struct admin_call *call) {
    admin_visit_all(call, loop_totals_add, load_reply);
}

// STATISTICS OF SINGLE TOPICS

struct row {
    struct rt_bytes space, full;
    struct broker_range bundle;
    bool is_persistent;
    unsigned shard;
};

struct listing {
    struct admin_call call;
    struct row *rows;  // sorted
    size_t count, at;
    size_t known;  // number of rows whose bundle is known
    struct rt_arena arena;
    struct rt_buf piece;
    struct rt_task task;
    struct rt_http_drain drain;
};

static struct listing *listing_of(struct admin_call *call) {
    return rt_container_of(call, struct listing, call);
}

static int row_compare(const void *a, const void *b) {
    const struct row *x = a, *y = b;
    int order = rt_bytes_compare(x->space, y->space);
    if (!order) order = (x->bundle.low > y->bundle.low) - (x->bundle.low < y->bundle.low);
    if (!order) order = y->is_persistent - x->is_persistent;
    return order ? order : rt_bytes_compare(x->full, y->full);
}

// Topics are nested in three levels: namespace, bundle, domain. Returns how many of them a topic
// shares with the one before it.
static int shared_nesting_depth(const struct listing *self) {
    const struct row *row = &self->rows[self->at], *before = row - 1;
    if (self->at == 0 || !rt_bytes_equal(row->space, before->space)) return 0;
    if (row->bundle.low != before->bundle.low) return 1;
    return row->is_persistent == before->is_persistent ? 3 : 2;
}

static void key_print(struct rt_buf *out, struct rt_bytes text) {
    json_t *key = json_stringn((const char *)text.data, text.size);
    rt_json_print(key, out);
    rt_buf_print(out, ":");
    json_decref(key);
}

static void nesting_print(struct listing *self, int shared) {
    const struct row *row = &self->rows[self->at];
    struct rt_buf *out = &self->piece;
    for (int level = 3; self->at && level > shared; level--) rt_buf_print(out, "}");
    if (self->at) rt_buf_print(out, ",");
    if (shared < 1) {
        key_print(out, row->space);
        rt_buf_print(out, "{");
    }
    if (shared < 2)
        rt_buf_print(out, "\"0x%08" PRIx32 "_0x%08" PRIx32 "\":{", row->bundle.low,
                     row->bundle.high);
    if (shared < 3)
        rt_buf_print(out, "\"%s\":{", row->is_persistent ? "persistent" : "non-persistent");
}

static void row_print(struct listing *self) {
    const struct row *row = &self->rows[self->at];
    const struct topic_stats_options options = {.arena = &self->arena,
                                                .broker = admin_broker_id(self->call.admin)};
    const struct broker_topic *topic = broker_topic_find(self->call.site->topics, row->full);
    bool is_there = topic && topic->state == BROKER_TOPIC_READY && topic->log;
    nesting_print(self, shared_nesting_depth(self));
    key_print(&self->piece, row->full);
    stats_print(is_there ? topic_stats_build(topic, &options) : stats_new(&self->arena),
                &self->piece);
    rt_arena_clear(&self->arena);
    self->at++;
}

static void listing_end(struct listing *self) {
    bool is_whole = self->at > self->count;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->piece);
    struct rt_http_request *request = admin_take_request(&self->call);
    if (is_whole)
        rt_http_reply_end(request);
    else
        rt_http_reply_abort(request);
}

static void reply_chunk_send(struct admin_call *call) {
    struct listing *self = listing_of(call);
    if (self->at == self->count) {
        rt_buf_print(&self->piece, self->count ? "}}}}" : "}");
        self->at++;
    }
    if (rt_http_reply_chunk(call->http, rt_buf_bytes(&self->piece)))
        rt_defer(rt_http_loop(call->http), &self->task);
}

// Prints each row on the loop of its topic.
static void rows_print(struct admin_call *call) {
    struct listing *self = listing_of(call);
    while (self->at < self->count && self->piece.size < PIECE_SIZE) {
        unsigned shard = self->rows[self->at].shard;
        if (shard != call->shard) return admin_visit(call, shard, rows_print);
        row_print(self);
    }
    admin_visit(call, 0, reply_chunk_send);
}

static void listing_run(struct rt_task *task) {
    struct listing *self = rt_container_of(task, struct listing, task);
    bool is_done = admin_is_closing(self->call.admin) || rt_http_peer_is_gone(self->call.http);
    if (is_done || self->at > self->count) return listing_end(self);
    rt_buf_clear(&self->piece);
    if (self->at == 0) rt_buf_print(&self->piece, "{");
    rows_print(&self->call);
}

static void listing_drained(struct rt_http_drain *drain) {
    struct listing *self = rt_container_of(drain, struct listing, drain);
    rt_defer(rt_http_loop(self->call.http), &self->task);
}

static void listing_reply(struct listing *self) {
    struct rt_http_request *request = self->call.http;
    if (self->count) qsort(self->rows, self->count, sizeof(*self->rows), row_compare);
    self->drain.drained = listing_drained;
    rt_task_init(&self->task, listing_run, "broker.stats_of_topics");
    rt_http_on_drained(request, &self->drain);
    rt_http_reply_begin(request, 200, "application/json");
    rt_defer(rt_http_loop(request), &self->task);
}

static void next_namespace_bundles_read(struct listing *self);

// Sets the bundles of all rows of a namespace. If the namespace was deleted meanwhile, it counts as
// one bundle.
static void on_bundles_read(struct admin_call *call, rt_err err) {
    struct listing *self = listing_of(call);
    struct rt_bytes space = self->rows[self->known].space;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    for (; self->known < self->count; self->known++) {
        struct row *row = &self->rows[self->known];
        if (!rt_bytes_equal(row->space, space)) break;
        row->bundle = (struct broker_range){0, UINT32_MAX};
        if (!err) broker_bundle_of(call->body, broker_bundle_hash(row->full), &row->bundle);
    }
    next_namespace_bundles_read(self);
}

static void next_namespace_bundles_read(struct listing *self) {
    if (self->known == self->count) return listing_reply(self);
    admin_bundles_read_of(&self->call, self->rows[self->known].space, on_bundles_read);
}

static void rows_add(struct admin_call *call) {
    struct listing *self = listing_of(call);
    const struct broker_topic *topic = call->site->topics->items;
    const struct row *before = self->rows;
    size_t count = self->count + HASH_COUNT(topic) + 1;
    self->rows = rt_arena_zero(call->arena, count, sizeof(*self->rows));
    if (self->count) memcpy(self->rows, before, self->count * sizeof(*before));
    for (; topic; topic = topic->hh.next) {
        struct rt_bytes full = rt_arena_copy(call->arena, topic->name.full),
                        space = broker_name_namespace(&topic->name);
        if (topic->state != BROKER_TOPIC_READY || !topic->log) continue;
        space.data = full.data + (space.data - topic->name.full.data);
        self->rows[self->count++] = (struct row){.space = space,
                                                 .full = full,
                                                 .is_persistent = topic->name.is_persistent,
                                                 .shard = call->shard};
    }
}

static void on_rows_collected(struct admin_call *call) {
    struct listing *self = listing_of(call);
    if (self->count) qsort(self->rows, self->count, sizeof(*self->rows), row_compare);
    next_namespace_bundles_read(self);
}

static void get_topics(struct admin_call *call) {
    admin_visit_all(call, rows_add, on_rows_collected);
}

// Statistics of a Java VM. Empty lists keep tools working that ask for them.
static void get_mbeans(struct admin_call *call) {
    admin_reply_json(call, json_array());
}

static void get_allocator(struct admin_call *call) {
    admin_reply_json(call,
                     json_pack("{s:i, s:i, s:i, s:[], s:[]}", "numDirectArenas", 0, "numHeapArenas",
                               0, "numThreadLocalCaches", 0, "directArenas", "heapArenas"));
}

#define B "/admin/v2/broker-stats"
static const struct admin_route routes[] = {
    {"GET", B "/metrics", ADMIN_SUPERUSER, get_metrics, .call_size = sizeof(struct totals_call),
     .help = "Get the metrics of the broker as JSON"},
    {"GET", B "/load-report", ADMIN_SUPERUSER, get_load, .call_size = sizeof(struct totals_call),
     .help = "Get the load report of the broker"},
    {"GET", B "/mbeans", ADMIN_SUPERUSER, get_mbeans,
     .help = "Get the JMX beans; this broker has none"},
    {"GET", B "/allocator-stats/:name", ADMIN_SUPERUSER, get_allocator,
     .help = "Get the statistics of a memory allocator; this broker has none"},
    {"GET", B "/topics", ADMIN_SUPERUSER, get_topics, .call_size = sizeof(struct listing),
     .help = "Get the statistics of all loaded topics"},
    {"GET", B "/destinations", ADMIN_SUPERUSER, get_topics, .call_size = sizeof(struct listing),
     .help = "Get the statistics of all loaded topics, under the old name of the path"},
};
const struct admin_table admin_broker_stats = ADMIN_TABLE(routes);
