// Resolves many names at once. A fixed number of workers takes the jobs in order: first the
// permission and partitions of each name, then the owner of each partition. So a query with a
// hundred thousand names has no more operations in flight than one with a hundred.
#include "tests/sim/service/resolve_batch.h"

#include <assert.h>
#include <string.h>

#include "broker/service/identity.h"
#include "broker/service/resolve.h"

// NAMES_PER_TURN: invalid names need no operation, and must not hold the loop.
enum { WORKERS_MAX = 128, NAMES_PER_TURN = 1000 };

struct worker {
    struct test_resolve_batch *batch;
    struct test_resolved *topic;
    struct test_resolved_owner *owner;
    struct broker_permission permission;
    struct broker_partitions_query partitions;
    struct broker_owner_query location;
    struct rt_list idle;
};

struct test_resolve_batch {
    struct test_resolve *query;
    struct broker_service *service;
    struct broker_principal principal;
    struct broker_deadline deadline;
    struct rt_timer next_turn;
    struct rt_arena arena;
    struct rt_buf full;
    // Each result is RT_ETIMEDOUT until it is known. `name.full` is the given name until then.
    struct test_resolved *topics;
    size_t count, next_name, owner_count;
    size_t next_topic;  // the owners of topics before it have been asked for
    uint32_t next_partition;
    bool finds_owners;
    struct rt_list idle;
    unsigned busy, worker_count;
    struct worker workers[];
};

static const char too_slow[] = "The lookup has taken too long";
static const char too_many[] = "The request names too many topics or partitions";

static uint32_t owner_count_of(const struct test_resolved *topic) {
    if (!topic->owners) return 0;
    return topic->partitions ? topic->partitions : 1;
}

// ENDING

static void workers_stop(struct test_resolve_batch *batch) {
    batch->query->batch = NULL;
    broker_deadline_stop(&batch->deadline);
    rt_timer_cancel(&batch->next_turn);
    for (unsigned i = 0; i < batch->worker_count; i++) {
        broker_permission_abandon(&batch->workers[i].permission);
        broker_resolve_partitions_abandon(&batch->workers[i].partitions);
        broker_resolve_owner_abandon(&batch->workers[i].location);
    }
}

static void batch_free(struct test_resolve_batch *batch) {
    struct broker_service *service = batch->service;
    broker_principal_fini(&batch->principal);
    rt_arena_fini(&batch->arena);
    rt_buf_fini(&batch->full);
    rt_free(batch);
    broker_service_unref(service);
}

static void batch_finish(struct test_resolve_batch *batch) {
    workers_stop(batch);
    batch->query->done(batch->query, batch->topics);
    batch_free(batch);
}

// Without this, each wave of workers would wait for its own deadline during an outage.
static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct test_resolve_batch *batch =
        rt_container_of(deadline, struct test_resolve_batch, deadline);
    for (size_t i = 0; i < batch->count && err == RT_EUNREACHABLE; i++) {
        struct test_resolved *topic = &batch->topics[i];
        if (topic->err == RT_ETIMEDOUT) {
            topic->err = err;
            topic->why = broker_no_metadata;
        }
        for (uint32_t k = 0; k < owner_count_of(topic); k++) {
            struct test_resolved_owner *owner = &topic->owners[k];
            if (owner->err == RT_ETIMEDOUT) {
                owner->err = err;
                owner->why = broker_no_metadata;
            }
        }
    }
    batch_finish(batch);
}

// JOBS

static void jobs_start(struct test_resolve_batch *batch);

static void job_finish(struct worker *worker) {
    struct test_resolve_batch *batch = worker->batch;
    batch->busy--;
    rt_list_push_back(&batch->idle, &worker->idle);
    jobs_start(batch);
}

static void owners_reserve(struct test_resolve_batch *batch, struct test_resolved *topic) {
    uint32_t count = topic->partitions ? topic->partitions : 1;
    if (count > TEST_RESOLVE_OWNERS_MAX - batch->owner_count) {
        topic->err = RT_ETOOBIG;
        topic->why = too_many;
        return;
    }
    batch->owner_count += count;
    topic->owners = rt_arena_zero(&batch->arena, count, sizeof(*topic->owners));
    for (uint32_t i = 0; i < count; i++)
        topic->owners[i] = (struct test_resolved_owner){.err = RT_ETIMEDOUT, .why = too_slow};
}

static void on_partitions(struct broker_partitions_query *query, rt_err err) {
    struct worker *worker = rt_container_of(query, struct worker, partitions);
    struct test_resolved *topic = worker->topic;
    topic->err = err;
    topic->why = query->why;
    topic->partitions = query->partitions;
    if (!err && worker->batch->finds_owners) owners_reserve(worker->batch, topic);
    job_finish(worker);
}

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct worker *worker = rt_container_of(permission, struct worker, permission);
    struct test_resolved *topic = worker->topic;
    if (!err)
        return broker_resolve_partitions(worker->batch->service, &topic->name, &worker->partitions);
    topic->err = err == RT_ENOTFOUND ? RT_EACCESS : err;
    topic->why = topic->err == RT_EACCESS
                     ? "Client is not authorized to Lookup"
                     : "Failed to read the permissions from the metadata service";
    job_finish(worker);
}

// Returns false if the name is invalid, so that the worker has nothing to do.
static bool name_job_start(struct worker *worker, struct test_resolved *topic) {
    struct test_resolve_batch *batch = worker->batch;
    const struct broker_access access = {.action = BROKER_LOOKUP, .topic = &topic->name};
    struct broker_name name;
    if (topic->err == RT_ETOOBIG) return false;
    rt_err err = broker_resolve_name(topic->name.full, &batch->full, &name, &topic->why);
    if (!err) err = broker_name_parse(rt_arena_copy(&batch->arena, name.full), &topic->name);
    if (err) {
        topic->err = err;
        return false;
    }
    worker->topic = topic;
    if (broker_principal_is_superuser(&batch->principal))
        broker_resolve_partitions(batch->service, &topic->name, &worker->partitions);
    else
        broker_permission_check(&worker->permission, &batch->principal, &access, on_permission);
    return true;
}

// Neighbouring partitions often have one owner, and then share its texts.
static const char *text_keep(struct test_resolve_batch *batch, const char *text,
                             const char *earlier) {
    if (!text[0]) return "";
    if (earlier && strcmp(text, earlier) == 0) return earlier;
    return rt_arena_text(&batch->arena, rt_bytes_of(text));
}

static void on_owner(struct broker_owner_query *query, rt_err err) {
    struct worker *worker = rt_container_of(query, struct worker, location);
    struct test_resolved_owner *owner = worker->owner;
    struct broker_location *kept = &owner->location;
    const struct broker_location earlier =
        owner > worker->topic->owners ? owner[-1].location : *kept;
    owner->err = err;
    owner->why = query->why;
    if (!err) {
        *kept = query->location;
        kept->url = text_keep(worker->batch, kept->url, earlier.url);
        kept->url_tls = text_keep(worker->batch, kept->url_tls, earlier.url_tls);
        kept->web_url = text_keep(worker->batch, kept->web_url, earlier.web_url);
        kept->web_url_tls = text_keep(worker->batch, kept->web_url_tls, earlier.web_url_tls);
    }
    job_finish(worker);
}

// Returns false if the suffix makes the name of the partition too long.
static bool owner_job_start(struct worker *worker, struct test_resolved *topic, uint32_t index) {
    struct test_resolve_batch *batch = worker->batch;
    struct broker_name name;
    worker->topic = topic;
    worker->owner = &topic->owners[index];
    rt_buf_clear(&batch->full);
    broker_partition_name(&topic->name, topic->partitions ? (int64_t)index : -1, &batch->full);
    if (broker_name_parse(rt_buf_bytes(&batch->full), &name)) {
        *worker->owner =
            (struct test_resolved_owner){.err = RT_EINVAL, .why = "Invalid topic name"};
        return false;
    }
    broker_resolve_owner(batch->service, &name, &worker->location);
    return true;
}

enum step { STEP_STARTED, STEP_SKIPPED, STEP_NONE };

static enum step next_job_start(struct worker *worker) {
    struct test_resolve_batch *batch = worker->batch;
    if (batch->next_name < batch->count)
        return name_job_start(worker, &batch->topics[batch->next_name++]) ? STEP_STARTED
                                                                          : STEP_SKIPPED;
    if (batch->next_topic == batch->count) return STEP_NONE;
    struct test_resolved *topic = &batch->topics[batch->next_topic];
    if (topic->err == RT_ETIMEDOUT) return STEP_NONE;  // a worker still reads its partitions
    if (batch->next_partition < owner_count_of(topic))
        return owner_job_start(worker, topic, batch->next_partition++) ? STEP_STARTED
                                                                       : STEP_SKIPPED;
    batch->next_topic++;
    batch->next_partition = 0;
    return STEP_SKIPPED;
}

static void jobs_start(struct test_resolve_batch *batch) {
    for (unsigned steps = 0; !rt_list_is_empty(&batch->idle); steps++) {
        struct worker *worker = rt_container_of(batch->idle.next, struct worker, idle);
        if (steps == NAMES_PER_TURN) return rt_timer_after(&batch->next_turn, 0);
        enum step step = next_job_start(worker);
        if (step == STEP_NONE) break;
        if (step == STEP_SKIPPED) continue;
        rt_list_remove(&worker->idle);
        batch->busy++;
    }
    if (!batch->busy) batch_finish(batch);
}

static void on_next_turn(struct rt_timer *timer) {
    jobs_start(rt_container_of(timer, struct test_resolve_batch, next_turn));
}

// STARTING

static void names_copy(struct test_resolve_batch *batch, const struct test_resolve *query) {
    batch->count = query->count;
    batch->topics = rt_arena_zero(&batch->arena, query->count + 1, sizeof(*batch->topics));
    for (size_t i = 0; i < query->count; i++) {
        struct test_resolved *topic = &batch->topics[i];
        bool is_within = i < TEST_RESOLVE_NAMES_MAX;
        topic->err = is_within ? RT_ETIMEDOUT : RT_ETOOBIG;
        topic->why = is_within ? too_slow : too_many;
        if (is_within) topic->name.full = rt_arena_copy(&batch->arena, query->names[i]);
    }
}

static void workers_init(struct test_resolve_batch *batch, const struct test_resolve *query) {
    const struct broker_owner_query location = {
        .listener =
            query->listener ? rt_arena_text(&batch->arena, rt_bytes_of(query->listener)) : NULL,
        .network = rt_arena_copy(&batch->arena, query->network),
        .follows = true,
        .done = on_owner};
    rt_list_init(&batch->idle);
    for (unsigned i = 0; i < batch->worker_count; i++) {
        batch->workers[i] =
            (struct worker){.batch = batch,
                            .partitions = {.creates = query->creates, .done = on_partitions},
                            .location = location};
        rt_list_push_back(&batch->idle, &batch->workers[i].idle);
    }
}

void test_resolve(struct broker_service *service, struct test_resolve *query) {
    bool needs_all = query->finds_owners || query->count >= WORKERS_MAX;
    unsigned workers = needs_all ? WORKERS_MAX : (unsigned)query->count;
    struct test_resolve_batch *batch =
        rt_alloc_zero(1, sizeof(*batch) + workers * sizeof(batch->workers[0]));
    assert(!query->batch);
    query->batch = batch;
    batch->query = query;
    batch->service = service;
    batch->worker_count = workers;
    batch->finds_owners = query->finds_owners;
    broker_principal_init(&batch->principal, service, NULL);
    if (query->principal)
        broker_principal_copy(&batch->principal, query->principal);
    else
        broker_principal_assume_broker(&batch->principal);
    names_copy(batch, query);
    workers_init(batch, query);
    broker_service_ref(service);
    broker_deadline_start(&batch->deadline, service, query->limit_ms, on_deadline);
    rt_timer_init(&batch->next_turn, service->loop, on_next_turn, "broker.resolve");
    rt_timer_after(&batch->next_turn, 0);
}

void test_resolve_abandon(struct test_resolve *query) {
    struct test_resolve_batch *batch = query->batch;
    if (!batch) return;
    workers_stop(batch);
    batch_free(batch);
}
