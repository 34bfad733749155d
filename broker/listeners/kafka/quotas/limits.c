#include "broker/listeners/kafka/quotas/limits.h"

#include "broker/service/manage/table_edits.h"
#include "broker/service/rates.h"
#include "runtime/digest/sha256.h"
#include "runtime/hash.h"

enum { REPORT_MS = 50, SWEEP_MS = 10000, BUCKETS_MAX = 100000 };
// Caps a bucket's debt, so that the bucket of a client that has left can expire.
#define DEBT_NS_MAX (300 * RT_NS_PER_S)

struct bucket_id {
    uint8_t digest[RT_SHA256_SIZE];  // of the rate, the namespace and the clients that share it
};

struct usage {
    struct bucket_id id;
    int64_t limit;
    uint64_t bytes;
};

struct bucket {
    struct usage unreported;
    struct broker_rate rate;
    UT_hash_handle hh;
    struct bucket *next_unreported;
    size_t clients;
};

struct limits {
    struct kafka_server *server;
    const uint64_t *generation;
    struct bucket *buckets;  // uthash by id
    struct bucket *unreported;
    struct rt_timer report, sweep;
    bool is_closed;
};

// A connection's cached quota lookup.
struct client {
    uint64_t generation;
    bool has_table;
    struct rt_buf id;
    struct bucket *buckets[KAFKA_QUOTA_RATES];  // NULL: no limit
};

// BUCKETS

static struct broker_rate_limit limit_of(int64_t bytes) {
    return (struct broker_rate_limit){.bytes = bytes, .period_s = 1};
}

static struct bucket *bucket_ensure(struct limits *self, const struct bucket_id *id) {
    struct bucket *bucket;
    HASH_FIND(hh, self->buckets, id, sizeof(*id), bucket);
    if (bucket) return bucket;
    bucket = RT_NEW(struct bucket);
    bucket->unreported.id = *id;
    HASH_ADD(hh, self->buckets, unreported.id, sizeof(*id), bucket);
    if (!rt_timer_is_armed(&self->sweep)) rt_timer_after(&self->sweep, SWEEP_MS * RT_NS_PER_MS);
    return bucket;
}

static void bucket_charge(struct bucket *bucket, int64_t rate, uint64_t now_ns, uint64_t bytes) {
    const struct broker_rate_limit limit = limit_of(rate);
    broker_rate_take(&bucket->rate, &limit, now_ns, 0, bytes);
    if (bucket->rate.bytes_ns > now_ns + DEBT_NS_MAX) bucket->rate.bytes_ns = now_ns + DEBT_NS_MAX;
}

static void buckets_free(struct limits *self, uint64_t due_ns) {
    struct bucket *bucket, *next;
    HASH_ITER (hh, self->buckets, bucket, next) {
        if (bucket->clients || bucket->unreported.bytes || bucket->rate.bytes_ns > due_ns) continue;
        HASH_DEL(self->buckets, bucket);
        rt_free(bucket);
    }
}

static void on_bucket_sweep_timer(struct rt_timer *timer) {
    struct limits *self = rt_container_of(timer, struct limits, sweep);
    buckets_free(self, rt_loop_now(self->server->loop) - RT_NS_PER_S);
    if (self->buckets) rt_timer_after(timer, SWEEP_MS * RT_NS_PER_MS);
}

// REPORTS visit the other loops in turn, and end on the loop that sent them.

struct report {
    struct rt_task task;
    struct kafka_server *home;
    unsigned at;  // the index of the loop
    struct rt_buf usages;
};

static void usage_report_post_to_next_loop(struct report *report) {
    report->at = (report->at + 1) % report->home->service->count;
    rt_post(report->home->all[report->at].loop, &report->task);
}

static void on_usage_report_arrived(struct rt_task *task) {
    struct report *report = rt_container_of(task, struct report, task);
    struct kafka_server *server = &report->home->all[report->at];
    struct limits *self = server->states[KAFKA_QUOTAS];
    const struct usage *usages = (const void *)report->usages.data;
    if (server == report->home) {
        rt_buf_fini(&report->usages);
        rt_free(report);
        return broker_service_unref(server->service);
    }
    for (size_t i = 0; self && !self->is_closed && i < report->usages.size / sizeof(*usages); i++) {
        struct bucket *bucket = bucket_ensure(self, &usages[i].id);
        if (!bucket->unreported.limit) bucket->unreported.limit = usages[i].limit;
        bucket_charge(bucket, usages[i].limit, rt_loop_now(server->loop), usages[i].bytes);
    }
    usage_report_post_to_next_loop(report);
}

static void unreported_usage_drain(struct limits *self, struct rt_buf *usages) {
    for (struct bucket *bucket; (bucket = self->unreported);) {
        self->unreported = bucket->next_unreported;
        if (usages) rt_buf_append(usages, RT_BYTES(&bucket->unreported, sizeof(struct usage)));
        bucket->unreported.bytes = 0;
    }
}

static void on_usage_report_timer(struct rt_timer *timer) {
    struct limits *self = rt_container_of(timer, struct limits, report);
    struct report *report = RT_NEW(struct report);
    report->home = self->server;
    report->at = self->server->service->index;
    unreported_usage_drain(self, &report->usages);
    rt_task_init(&report->task, on_usage_report_arrived, "kafka.quotas");
    broker_service_ref(self->server->service);
    usage_report_post_to_next_loop(report);
}

// CLIENTS

static struct bucket *bucket_choose(struct limits *self, const struct kafka_request *request,
                                    const struct broker_table *table, enum kafka_quota_rate rate) {
    const char *role = request->conn->principal.role;
    struct kafka_quota_entity sharers = {
        {{KAFKA_QUOTA_NAMED, rt_bytes_of(role ? role : "ANONYMOUS")},
         {KAFKA_QUOTA_NAMED, request->header.client_id}}};
    const struct broker_rate_limit limit = limit_of(kafka_quota_find(table, rate, &sharers));
    struct rt_buf text = {0};
    struct bucket_id id;
    if (!limit.bytes) return NULL;
    // Clients choose their own ids, so beyond BUCKETS_MAX all ids of a user share one bucket.
    if (HASH_COUNT(self->buckets) >= BUCKETS_MAX)
        sharers.parts[KAFKA_QUOTA_CLIENT].kind = KAFKA_QUOTA_ABSENT;
    kafka_quota_key_write(&sharers, &text);
    rt_buf_print(&text, "\n%s %d", request->conn->space, (int)rate);
    rt_sha256_of(rt_buf_bytes(&text), id.digest);
    rt_buf_fini(&text);
    struct bucket *bucket = bucket_ensure(self, &id);
    const struct broker_rate_limit former = limit_of(bucket->unreported.limit);
    broker_rate_adapt(&bucket->rate, &former, &limit, rt_loop_now(self->server->loop));
    bucket->unreported.limit = limit.bytes;
    bucket->clients++;
    return bucket;
}

static void client_release(struct client *client) {
    for (size_t i = 0; i < KAFKA_QUOTA_RATES; i++) {
        if (client->buckets[i]) client->buckets[i]->clients--;
        client->buckets[i] = NULL;
    }
    rt_buf_fini(&client->id);
}

static struct bucket *bucket_of(const struct kafka_request *request, enum kafka_quota_rate rate) {
    struct limits *self = request->server->states[KAFKA_QUOTAS];
    struct kafka_conn *conn = request->conn;
    const struct broker_table *table = NULL;
    if (self->is_closed) return NULL;
    if (!conn->states[KAFKA_QUOTAS]) conn->states[KAFKA_QUOTAS] = RT_NEW(struct client);
    struct client *client = conn->states[KAFKA_QUOTAS];
    if (client->generation == *self->generation &&
        (!client->has_table ||
         rt_bytes_equal(rt_buf_bytes(&client->id), request->header.client_id)))
        return client->buckets[rate];
    client_release(client);
    client->generation = *self->generation;
    client->has_table = !broker_tables_get(broker_service_tables(self->server->service),
                                           BROKER_TABLE_QUOTAS, rt_bytes_of(conn->space), &table) &&
                        table;
    if (!client->has_table) return NULL;
    rt_buf_append(&client->id, request->header.client_id);
    for (enum kafka_quota_rate i = 0; i < KAFKA_QUOTA_RATES; i++)
        client->buckets[i] = bucket_choose(self, request, table, i);
    return client->buckets[rate];
}

uint64_t kafka_quota_charge(struct kafka_request *request, enum kafka_quota_rate rate,
                            size_t bytes) {
    struct limits *self = request->server->states[KAFKA_QUOTAS];
    struct bucket *bucket = bucket_of(request, rate);
    if (!bucket) return 0;
    const struct broker_rate_limit limit = limit_of(bucket->unreported.limit);
    const uint64_t now_ns = rt_loop_now(request->server->loop);
    bucket_charge(bucket, limit.bytes, now_ns, bytes);
    if (bytes && request->server->service->count > 1) {
        if (!self->unreported) rt_timer_after(&self->report, REPORT_MS * RT_NS_PER_MS);
        if (!bucket->unreported.bytes) {
            bucket->next_unreported = self->unreported;
            self->unreported = bucket;
        }
        bucket->unreported.bytes += bytes;
    }
    return broker_rate_wait(&bucket->rate, &limit, now_ns);
}

size_t kafka_quota_fetch_bytes_max(struct kafka_request *request) {
    const struct bucket *bucket = bucket_of(request, KAFKA_QUOTA_FETCH);
    return bucket ? (size_t)bucket->unreported.limit : SIZE_MAX;
}

void kafka_quota_charge_fetch(struct kafka_request *request, size_t bytes, int32_t *throttle_ms) {
    const uint64_t wait_ns = kafka_quota_charge(request, KAFKA_QUOTA_FETCH, bytes);
    if (!wait_ns) return;
    const int32_t wait_ms = (int32_t)(wait_ns / RT_NS_PER_MS + 1);
    if (*throttle_ms < wait_ms) *throttle_ms = wait_ms;
    kafka_conn_throttle(request->conn, wait_ns);
}

// OPENING AND CLOSING

void kafka_quota_limits_open(struct kafka_server *server) {
    struct limits *self = server->states[KAFKA_QUOTAS] = RT_NEW(struct limits);
    self->server = server;
    self->generation = broker_tables_generation(broker_service_tables(server->service));
    rt_timer_init(&self->report, server->loop, on_usage_report_timer, "kafka.quota_report");
    rt_timer_init(&self->sweep, server->loop, on_bucket_sweep_timer, "kafka.quota_sweep");
}

void kafka_quota_limits_forget(struct kafka_conn *conn) {
    if (conn->states[KAFKA_QUOTAS]) client_release(conn->states[KAFKA_QUOTAS]);
    rt_free(conn->states[KAFKA_QUOTAS]);
}

void kafka_quota_limits_close(struct kafka_server *server) {
    struct limits *self = server->states[KAFKA_QUOTAS];
    self->is_closed = true;
    rt_timer_cancel(&self->report);
    rt_timer_cancel(&self->sweep);
    unreported_usage_drain(self, NULL);
}

void kafka_quota_limits_destroy(struct kafka_server *server) {
    buckets_free(server->states[KAFKA_QUOTAS], UINT64_MAX);
    rt_free(server->states[KAFKA_QUOTAS]);
}
