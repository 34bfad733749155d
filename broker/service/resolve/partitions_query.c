// The number of partitions of a topic. If the topic does not exist, its record is created here,
// provided that the query permits it and the namespace's policies make new topics partitioned.
#include <assert.h>

#include "broker/catalog/policies/topic_claims.h"
#include "broker/config/config.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/service/queue_names.h"
#include "broker/service/resolve.h"
#include "broker/storage/topic_creation.h"
#include "broker/topic/topic.h"
#include "runtime/text/suffix.h"

// NAMES

rt_err broker_resolve_name(struct rt_bytes given, struct rt_buf *full, struct broker_name *name,
                           const char **why) {
    rt_buf_clear(full);
    broker_name_complete(given, full);
    if (!broker_name_parse(rt_buf_bytes(full), name)) return RT_OK;
    bool is_long = full->size > BROKER_NAME_MAX;
    *why = is_long ? "The topic name is longer than 4096 bytes" : "Invalid topic name";
    if (rt_bytes_starts_with(given, RT_BYTES_LITERAL("topic://")) ||
        rt_bytes_starts_with(given, RT_BYTES_LITERAL("segment://")))
        *why = "Invalid topic name: scalable topics are not supported, use persistent://";
    return is_long ? RT_ETOOBIG : RT_EINVAL;
}

void broker_partition_name(const struct broker_name *topic, int64_t partition,
                           struct rt_buf *full) {
    rt_buf_append(full, topic->full);
    if (partition >= 0) rt_buf_print(full, "-partition-%lld", (long long)partition);
}

// ANSWERS. A search may outlive its query, since a read of policies cannot be canceled.

struct broker_partitions_search {
    struct broker_partitions_query *query;  // NULL: answered or abandoned
    struct broker_service *service;
    struct meta_record_op op;
    struct broker_namespace_wait space;
    struct broker_deadline deadline;
    struct rt_arena arena;
    bool creates, needs_room;
    uint32_t partitions;  // of a new topic; 0: not partitioned
    struct rt_buf full;   // `name` borrows from it
    struct broker_name name;
};

static void query_reply(struct broker_partitions_search *search, rt_err err, const char *why,
                        uint32_t partitions) {
    struct broker_partitions_query *query = search->query;
    broker_deadline_stop(&search->deadline);
    if (!query) return;
    search->query = NULL;
    query->search = NULL;
    query->partitions = partitions;
    query->why = why;
    query->done(query, err);
}

static void search_finish(struct broker_partitions_search *search, rt_err err, const char *why,
                          uint32_t partitions) {
    struct broker_service *service = search->service;
    query_reply(search, err, why, partitions);
    rt_arena_fini(&search->arena);
    rt_buf_fini(&search->full);
    rt_free(search);
    broker_service_unref(service);
}

static void search_succeed(struct broker_partitions_search *search, uint32_t partitions) {
    search_finish(search, RT_OK, NULL, partitions);
}

static void search_fail(struct broker_partitions_search *search, rt_err cause) {
    if (search->query) search->query->cause = cause;
    search_finish(search, RT_EIO, "Failed to get partition metadata", 0);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(deadline, struct broker_partitions_search, deadline);
    meta_record_cancel(&search->op);
    search->query->cause = RT_ETIMEDOUT;
    query_reply(search, err, broker_no_metadata, 0);
}

static void record_read(struct broker_partitions_search *search);

// WITHOUT A RECORD the topic is not partitioned, or does not exist

static void on_partitioned_record_created(struct meta_record_op *op, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(op, struct broker_partitions_search, op);
    if (err == RT_ENOTFOUND && search->query)
        return search_finish(search, RT_ENOTFOUND, "Namespace not found", 0);
    if (err == RT_EEXIST && search->query) return record_read(search);  // another query was faster
    if (err) return search_fail(search, err);
    search_succeed(search, search->partitions);
}

static void record_create(struct broker_partitions_search *search) {
    struct rt_buf path = {0}, record = {0};
    broker_partitions_path(&search->name, &path);
    rt_buf_print(&record, "{\"partitions\":%u,\"deleted\":false}", search->partitions);
    broker_topic_record_create(broker_service_records(search->service), &search->op,
                               rt_buf_bytes(&path), rt_buf_bytes(&record),
                               on_partitioned_record_created);
    rt_buf_fini(&path);
    rt_buf_fini(&record);
}

static void on_record_synced(struct meta_record_op *op, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(op, struct broker_partitions_search, op);
    uint32_t count = err ? 0 : broker_partitions_read(op->data).count;
    if (err == RT_ENOTFOUND)
        return search_finish(search, RT_ETOOBIG, broker_tenant_has_no_topics, 0);
    if (!count) return search_fail(search, err ? err : RT_ECORRUPT);
    search_succeed(search, count);
}

// Reads the record again with a sync: the tenant's count of topics may include this very topic, if
// another query has created it meanwhile.
static void record_sync(struct broker_partitions_search *search) {
    struct rt_buf path = {0};
    broker_partitions_path(&search->name, &path);
    meta_record_follow(broker_service_records(search->service), &search->op, rt_buf_bytes(&path),
                       &search->arena, NULL, on_record_synced);
    rt_buf_fini(&path);
}

static void on_topic_quota_claimed(void *owner, rt_err err, const char *why) {
    struct broker_partitions_search *search = owner;
    (void)why;
    if (err == RT_EACCESS && search->query) return record_sync(search);
    if (err || !search->query) return search_fail(search, RT_ETIMEDOUT);
    if (search->needs_room) return search_finish(search, RT_ENOTFOUND, "Topic not found", 0);
    record_create(search);
}

// Starts to claim capacity for `count` topics. Returns false if the tenant has no limit of topics.
static bool topic_quota_claim(struct broker_partitions_search *search, uint32_t count) {
    const struct broker_service *service = search->service;
    if (!broker_tenant_has_topic_limit(service->loop, &search->name)) return false;
    broker_tenant_claim_topics(service->loop, search->name.tenant, count,
                               &service->topics->is_closing, search, on_topic_quota_claimed);
    return true;
}

static void missing_topic_create_or_refuse(struct broker_partitions_search *search) {
    if (search->needs_room && topic_quota_claim(search, 1)) return;
    if (!search->creates) return search_finish(search, RT_ENOTFOUND, "Topic not found", 0);
    // The namespace's policy may predate this broker's limit, or have been stored by another
    // broker.
    if (search->partitions > broker_partitions_max(search->service->config->partitions_max))
        return search_finish(search, RT_ETOOBIG,
                             "The topic is not created: the namespace's number of partitions for "
                             "new topics is above the broker's limit",
                             0);
    if (search->partitions && topic_quota_claim(search, search->partitions)) return;
    if (search->partitions) return record_create(search);
    search_succeed(search, 0);  // a producer or consumer creates it
}

static void on_log_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(op, struct broker_partitions_search, op);
    if (err == RT_ENOTFOUND && search->query) return missing_topic_create_or_refuse(search);
    if (err) return search_fail(search, err);
    search_succeed(search, 0);
}

// Only the loop of a non-persistent topic, on its owner broker, knows that it does not exist.
static void non_persistent_find(struct broker_partitions_search *search) {
    const struct broker_service *service = search->service;
    bool would_know = broker_service_of_topic(service, &search->name) == service &&
                      broker_resolve_is_here(service, &search->name);
    if (!would_know || broker_topic_find(service->topics, search->name.full))
        return search_succeed(search, 0);
    missing_topic_create_or_refuse(search);
}

static void log_find(struct broker_partitions_search *search) {
    struct rt_buf path = {0};
    if (!search->name.is_persistent) return non_persistent_find(search);
    rt_buf_print(&path, "/managed-ledgers/");
    broker_name_to_managed_ledger(&search->name, &path);
    meta_record_stat(broker_service_records(search->service), &search->op, rt_buf_bytes(&path),
                     on_log_record_read);
    rt_buf_fini(&path);
}

// As in Pulsar, retry and dead-letter topics are never partitioned automatically.
static bool may_be_partitioned(const struct broker_name *name) {
    return name->is_persistent && name->partition < 0 && !broker_name_is_system(name) &&
           broker_half_role_of(name, NULL) == BROKER_HALF_NONE &&
           !rt_bytes_ends_with(name->local, "-RETRY") && !rt_bytes_ends_with(name->local, "-DLQ");
}

static uint32_t new_topic_partitions(const struct broker_partitions_search *search,
                                     uint32_t by_policy) {
    const char *partitioned = search->service->partitioned_name;
    if (!may_be_partitioned(&search->name) ||
        broker_name_may_get_queue(search->service, &search->name))
        return 0;
    if (by_policy || !partitioned) return by_policy;
    return rt_bytes_equal(search->name.local, rt_bytes_of(partitioned)) ? 1 : 0;
}

// A namespace without a record has the broker's defaults. A topic in it is refused later.
static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(wait, struct broker_partitions_search, space);
    if (!search->query || (err && err != RT_ENOTFOUND)) return search_fail(search, err);
    // Succeeds, so that attaching refuses the client with the reason.
    if (!err && space->is_elsewhere && search->creates) return search_succeed(search, 0);
    if (!err && !broker_name_holds_delays(&search->name)) {
        search->creates &= space->creation.is_allowed || broker_name_is_system(&search->name);
        search->partitions = new_topic_partitions(search, space->creation.partitions);
    }
    if (search->creates && !search->partitions) return search_succeed(search, 0);
    log_find(search);
}

// READING

static void on_partitioned_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_partitions_search *search =
        rt_container_of(op, struct broker_partitions_search, op);
    uint32_t count = err ? 0 : broker_partitions_read(op->data).count;
    // Pulsar writes no record for 0 partitions, so a count of 0 means an invalid record. Reporting
    // it as "not partitioned" would make clients send messages to another topic.
    bool is_unknown = err ? err != RT_ENOTFOUND : !count;
    if (is_unknown || !search->query) return search_fail(search, err ? err : RT_ECORRUPT);
    if (!err) return search_succeed(search, count);
    search->space.done = on_namespace_read;
    broker_namespace_get(&search->service->topics->spaces, search->name.tenant, search->name.space,
                         &search->space);
}

static void record_read(struct broker_partitions_search *search) {
    struct rt_buf path = {0};
    struct broker_name whole = search->name;
    whole.partition = -1;  // the record of the name as given, even if it ends in "-partition-N"
    broker_partitions_path(&whole, &path);
    rt_arena_clear(&search->arena);
    meta_record_read(broker_service_records(search->service), &search->op, rt_buf_bytes(&path),
                     &search->arena, NULL, on_partitioned_record_read);
    rt_buf_fini(&path);
}

void broker_resolve_partitions(struct broker_service *service, const struct broker_name *name,
                               struct broker_partitions_query *query) {
    struct broker_partitions_search *search = RT_NEW(struct broker_partitions_search);
    assert(!query->search);
    query->search = search;
    search->query = query;
    search->service = service;
    search->creates = query->creates;
    rt_buf_append(&search->full, name->full);
    rt_err err = broker_name_parse(rt_buf_bytes(&search->full), &search->name);
    assert(!err);
    broker_service_ref(service);
    broker_deadline_start(&search->deadline, service, 0, on_deadline);
    record_read(search);
}

void broker_resolve_new_queue(struct broker_service *service, const struct broker_name *name,
                              struct broker_partitions_query *query) {
    assert(!query->creates);
    broker_resolve_partitions(service, name, query);
    query->search->needs_room = true;
}

void broker_resolve_partitions_abandon(struct broker_partitions_query *query) {
    struct broker_partitions_search *search = query->search;
    if (!search) return;
    query->search = NULL;
    search->query = NULL;
    broker_deadline_stop(&search->deadline);
    meta_record_cancel(&search->op);
}
