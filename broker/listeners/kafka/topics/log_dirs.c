// DescribeLogDirs and AlterReplicaLogDirs. A broker reports one directory, with the partitions that
// it leads and that the client may see. The directory's size is the total of all bookies.
#include "broker/listeners/kafka/topics/handlers.h"
#include "proto/kafka/metadata.h"

// DESCRIBING

struct log_dirs_call {
    struct kafka_view view;
    struct broker_sizes_query sizes;  // in the order of the response
    struct rt_buf names;              // struct broker_name
    struct proto_kafka_describe_log_dirs_response_result dir;
};

// A partition whose size is not known has moved to another broker, or cannot be loaded.
static void on_partition_sizes_found(struct broker_sizes_query *query, const int64_t *sizes) {
    struct log_dirs_call *call = rt_container_of(query, struct log_dirs_call, sizes);
    for (size_t i = 0; i < call->dir.topics_count; i++) {
        struct proto_kafka_describe_log_dirs_response_topic *topic = &call->dir.topics[i];
        size_t kept = 0;
        for (size_t k = 0; k < topic->partitions_count; k++, sizes++) {
            topic->partitions[k].partition_size = *sizes;
            if (*sizes >= 0) topic->partitions[kept++] = topic->partitions[k];
        }
        topic->partitions_count = kept;
    }
    call->dir.total_bytes = query->disk_bytes;
    call->dir.usable_bytes = query->free_disk_bytes;
    rt_buf_fini(&call->names);
    kafka_request_answer(call->view.request);
}

static void topic_add(struct log_dirs_call *call, size_t at,
                      const struct broker_location **locations) {
    struct rt_arena *arena = &call->view.request->arena;
    const struct proto_kafka_describe_log_dirs_request *body = call->view.request->body;
    const struct proto_kafka_topic_partitions *asked = body->topics ? &body->topics[at] : NULL;
    const struct kafka_topic *topic = &call->view.lookup.topics[at];
    struct proto_kafka_describe_log_dirs_response_topic *result =
        &call->dir.topics[call->dir.topics_count];
    size_t count = asked ? asked->partitions_count : topic->partitions;
    if (topic->is_internal) return;  // it stores nothing
    result->name = asked ? asked->topic : kafka_topic_name(topic, arena);
    result->partitions =
        PROTO_KAFKA_NEW(arena, describe_log_dirs_response_partition, topic->partitions);
    for (size_t i = 0; i < count; i++) {
        uint32_t index = asked ? (uint32_t)asked->partitions[i] : (uint32_t)i;
        if (index >= topic->partitions || !locations[index] ||
            locations[index]->kind != BROKER_LOCATION_HERE)
            continue;
        locations[index] = NULL;  // the request may name it again
        const struct broker_name name = kafka_topic_partition_name(topic, index, arena);
        rt_buf_append(&call->names, RT_BYTES(&name, sizeof(name)));
        result->partitions[result->partitions_count++].partition_index = (int32_t)index;
    }
    call->dir.topics_count += result->partitions_count > 0;
}

static void on_partition_owners_found(struct broker_owners_query *query) {
    struct log_dirs_call *call = rt_container_of(query, struct log_dirs_call, view.owners);
    struct kafka_request *request = call->view.request;
    call->dir.topics =
        PROTO_KAFKA_NEW(&request->arena, describe_log_dirs_response_topic, query->count);
    for (size_t i = 0, found = 0; i < call->view.lookup.count; i++) {
        if (!call->view.errors[i]) topic_add(call, i, query->topics[found++].locations);
    }
    call->sizes =
        (struct broker_sizes_query){.names = (const void *)call->names.data,
                                    .count = call->names.size / sizeof(struct broker_name),
                                    .done = on_partition_sizes_found};
    broker_survey_sizes(request->server->service, &call->sizes);
}

static void on_topics_found(struct kafka_view *view) {
    if (view->lookup.is_list_undecided)
        return kafka_request_disconnect(view->request, "the topics cannot be listed now");
    kafka_view_find_owners(view, on_partition_owners_found);
}

static void on_describe_access_checked(struct kafka_request *request,
                                       const enum kafka_verdict *verdict) {
    const struct proto_kafka_describe_log_dirs_request *body = request->body;
    struct proto_kafka_describe_log_dirs_response *response = request->response;
    if (*verdict == KAFKA_UNDECIDED)
        return kafka_request_disconnect(request, "the permissions cannot be read now");
    if (*verdict == KAFKA_DENIED) {
        response->error_code = PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        return kafka_request_answer(request);
    }
    struct log_dirs_call *call = request->state = rt_arena_zero(&request->arena, 1, sizeof(*call));
    struct kafka_topic_key *keys =
        rt_arena_zero(&request->arena, body->topics_count + 1, sizeof(*keys));
    for (size_t i = 0; i < body->topics_count; i++) keys[i].name = body->topics[i].topic;
    call->dir.log_dir = RT_BYTES_LITERAL(KAFKA_LOG_DIR);
    response->results = &call->dir;
    response->results_count = 1;
    call->view.request = request;
    call->view.or_cluster = BROKER_OP_DESCRIBE;
    call->view.lookup =
        (struct kafka_lookup){.keys = keys, .count = body->topics_count, .lists = !body->topics};
    kafka_view_find(&call->view, on_topics_found);
}

void kafka_describe_log_dirs_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE),
                            on_describe_access_checked);
}

// ALTERING. Each partition is in the only directory already.

static void alter_log_dirs_answer(struct kafka_request *request, const struct kafka_view *view,
                                  int16_t denial) {
    const struct proto_kafka_alter_replica_log_dirs_request *body = request->body;
    struct proto_kafka_alter_replica_log_dirs_response *response = request->response;
    response->results =
        PROTO_KAFKA_NEW(&request->arena, alter_replica_log_dirs_response_topic, view->lookup.count);
    for (size_t d = 0; d < body->dirs_count; d++) {
        bool is_there = rt_bytes_equal(body->dirs[d].path, RT_BYTES_LITERAL(KAFKA_LOG_DIR));
        int16_t error = denial || is_there ? denial : PROTO_KAFKA_LOG_DIR_NOT_FOUND;
        for (size_t t = 0; t < body->dirs[d].topics_count; t++) {
            const struct proto_kafka_alter_replica_log_dirs_request_topic *asked =
                &body->dirs[d].topics[t];
            const size_t at = response->results_count++;
            struct proto_kafka_alter_replica_log_dirs_response_topic *result =
                &response->results[at];
            uint32_t count = error || view->errors[at] ? 0 : view->lookup.topics[at].partitions;
            result->topic_name = asked->name;
            result->partitions_count = asked->partitions_count;
            result->partitions =
                PROTO_KAFKA_NEW(&request->arena, alter_replica_log_dirs_response_partition,
                                asked->partitions_count);
            for (size_t i = 0; i < asked->partitions_count; i++) {
                result->partitions[i].partition_index = asked->partitions[i];
                if ((uint32_t)asked->partitions[i] >= count)
                    result->partitions[i].error_code =
                        error ? error : PROTO_KAFKA_REPLICA_NOT_AVAILABLE;
            }
        }
    }
    kafka_request_answer(request);
}

static void on_alter_topics_found(struct kafka_view *view) {
    alter_log_dirs_answer(view->request, view, PROTO_KAFKA_NONE);
}

static void on_alter_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdict) {
    const struct proto_kafka_alter_replica_log_dirs_request *body = request->body;
    struct kafka_view *view = request->state = rt_arena_zero(&request->arena, 1, sizeof(*view));
    size_t count = 0;
    for (size_t d = 0; d < body->dirs_count; d++) count += body->dirs[d].topics_count;
    if (!kafka_sequence_check_length(request, count)) return;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    *view =
        (struct kafka_view){.request = request, .lookup.keys = keys, .or_cluster = BROKER_OP_ALTER};
    for (size_t d = 0; d < body->dirs_count; d++) {
        for (size_t t = 0; t < body->dirs[d].topics_count; t++)
            keys[view->lookup.count++].name = body->dirs[d].topics[t].name;
    }
    if (*verdict == KAFKA_PERMITTED) return kafka_view_find(view, on_alter_topics_found);
    alter_log_dirs_answer(request, view, kafka_cluster_verdict_error(*verdict));
}

void kafka_alter_replica_log_dirs_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_ALTER),
                            on_alter_access_checked);
}
