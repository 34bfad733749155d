// PARTITIONED_METADATA and LOOKUP of the local broker: the permission, then the query.
#include "broker/service/handles/local_session.h"
#include "broker/service/resolve.h"

struct query {
    struct rt_list link;
    struct broker_local *local;
    uint64_t request;
    bool finds_owner;
    struct rt_buf full;
    struct broker_name name;
    struct broker_permission permission;
    struct broker_partitions_query partitions;
    struct broker_owner_query owner;
};

static void query_free(struct query *query) {
    rt_list_remove(&query->link);
    rt_buf_fini(&query->full);
    rt_free(query);
}

void broker_local_queries_abandon(struct broker_local *local) {
    while (!rt_list_is_empty(&local->queries)) {
        struct query *query =
            rt_container_of(rt_list_pop_front(&local->queries), struct query, link);
        broker_permission_abandon(&query->permission);
        broker_resolve_partitions_abandon(&query->partitions);
        broker_resolve_owner_abandon(&query->owner);
        query_free(query);
    }
}

// Unlinks the query first, since the client may disconnect while it handles the answer.
static void query_reply(struct query *query, const struct proto_pulsar_command *answer) {
    rt_list_remove(&query->link);
    broker_local_send(query->local, answer);
    query_free(query);
}

static void query_refuse(struct query *query, enum broker_reason reason, const char *why) {
    rt_list_remove(&query->link);
    broker_local_send_error(query->local, query->request, &(struct broker_refusal){reason, why});
    query_free(query);
}

// RESULTS

static void on_partition_count_read(struct broker_partitions_query *partitions, rt_err err) {
    struct query *query = rt_container_of(partitions, struct query, partitions);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE,
        .partitions_response = {.request_id = query->request,
                                .partitions = partitions->partitions,
                                .response = PROTO_PULSAR_PARTITIONS_SUCCESS,
                                .has_partitions = true,
                                .has_response = true}};
    if (err == RT_ENOTFOUND) return query_refuse(query, BROKER_REASON_NO_TOPIC, partitions->why);
    if (err == RT_ETOOBIG) return query_refuse(query, BROKER_REASON_NOT_ALLOWED, partitions->why);
    if (err) return query_refuse(query, BROKER_REASON_NO_METADATA, partitions->why);
    query_reply(query, &answer);
}

static void on_owner_found(struct broker_owner_query *owner, rt_err err) {
    struct query *query = rt_container_of(owner, struct query, owner);
    const struct broker_local *local = query->local;
    const struct broker_location *found = &owner->location;
    if (err) return query_refuse(query, BROKER_REASON_NOT_READY, owner->why);
    bool is_here = found->kind == BROKER_LOCATION_HERE;
    if (!is_here && !local->reaches_others)
        return query_refuse(query, BROKER_REASON_NOT_AUTHENTICATED,
                            "Another broker serves this topic, and only a token or a password can "
                            "be passed on to it");
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_LOOKUP_RESPONSE,
        .lookup_response = {
            .request_id = query->request,
            .broker_service_url = rt_bytes_of(is_here ? local->url : found->url),
            .broker_service_url_tls = rt_bytes_of(is_here ? local->url : found->url_tls),
            .response = found->kind == BROKER_LOCATION_ASK_THERE ? PROTO_PULSAR_LOOKUP_REDIRECT
                                                                 : PROTO_PULSAR_LOOKUP_CONNECT,
            .authoritative = found->is_authoritative,
            .has_response = true}};
    query_reply(query, &answer);
}

// STARTING

static void query_resolve(struct query *query) {
    if (query->finds_owner)
        broker_resolve_owner(query->local->service, &query->name, &query->owner);
    else
        broker_resolve_partitions(query->local->service, &query->name, &query->partitions);
}

// The error texts are those of Pulsar's listener.
static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct query *query = rt_container_of(permission, struct query, permission);
    if (!err) return query_resolve(query);
    if (err == RT_ENOTFOUND && !query->finds_owner)
        return query_refuse(query, BROKER_REASON_NO_TOPIC,
                            "Tenant or namespace or topic does not exist");
    if (err != RT_EACCESS && err != RT_ENOTFOUND)
        return query_refuse(query, BROKER_REASON_NO_METADATA,
                            "Failed to read the permissions from the metadata service");
    query_refuse(query, BROKER_REASON_NOT_AUTHORIZED,
                 query->finds_owner ? "Client is not authorized to Lookup"
                                    : "Client is not authorized to Get Partition Metadata");
}

static void query_start(struct query *query, struct rt_bytes topic) {
    static const struct broker_refusal invalid = {BROKER_REASON_TOPIC_NAME, "Invalid topic name"},
                                       too_long = {BROKER_REASON_TOPIC_NAME,
                                                   "The name of the topic is too long"};
    struct broker_local *local = query->local;
    const char *why;
    rt_list_push_back(&local->queries, &query->link);
    rt_err err = broker_resolve_name(topic, &query->full, &query->name, &why);
    if (err || broker_local_has_expired(local)) {
        const struct broker_refusal *of_name = err == RT_ETOOBIG ? &too_long : &invalid;
        broker_local_answer_later(local, query->request, err ? of_name : &broker_local_expiry);
        return query_free(query);
    }
    if (local->user.is_permitted || broker_principal_is_superuser(&local->principal))
        return query_resolve(query);
    const struct broker_access access = {.action = BROKER_LOOKUP, .topic = &query->name};
    broker_permission_check(&query->permission, &local->principal, &access, on_permission_checked);
}

void broker_local_find_partitions(struct broker_local *local,
                                  const struct proto_pulsar_partitions *request) {
    struct query *query = RT_NEW(struct query);
    query->local = local;
    query->request = request->request_id;
    query->partitions.creates = request->metadata_auto_creation_enabled;
    query->partitions.done = on_partition_count_read;
    query_start(query, request->topic);
}

void broker_local_find_owner(struct broker_local *local,
                             const struct proto_pulsar_lookup *request) {
    struct query *query = RT_NEW(struct query);
    query->local = local;
    query->request = request->request_id;
    query->finds_owner = true;
    query->owner.is_authoritative = request->authoritative;
    query->owner.done = on_owner_found;
    query_start(query, request->topic);
}
