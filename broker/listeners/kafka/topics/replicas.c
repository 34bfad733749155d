#include "broker/listeners/kafka/topics/replicas.h"

#include <inttypes.h>

#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/service/replicas.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/metadata.h"

enum { FIRST_SPARE_ID = 1000000 };  // brokers are numbered from 0

int32_t *kafka_replicas_list(const struct kafka_nodes *nodes, const struct kafka_node *leader,
                             size_t count, struct rt_arena *arena) {
    int32_t *ids = rt_arena_zero(arena, count, sizeof(*ids));
    size_t first = leader ? (size_t)(leader - nodes->items) : 0;
    for (size_t i = 0; i < count; i++)
        ids[i] = i < nodes->count ? nodes->items[(first + i) % nodes->count].id
                                  : FIRST_SPARE_ID + (int32_t)i;
    return ids;
}

size_t kafka_replicas_in_sync(const struct kafka_request *request, size_t count) {
    if (count <= 1) return count;
    const size_t bookies = broker_service_writable_bookies(request->server->service);
    if (!bookies) return 1;
    return bookies < count ? bookies : count;
}

bool kafka_replication_factor_check(struct kafka_subject *subject, int64_t factor) {
    if (factor >= 1 && factor <= BROKER_LOG_REPLICAS_MAX) return true;
    kafka_subject_end(subject, PROTO_KAFKA_INVALID_REPLICATION_FACTOR,
                      rt_arena_print(&subject->request->arena,
                                     "The replication factor must be from 1 to %d",
                                     BROKER_LOG_REPLICAS_MAX));
    return false;
}

void kafka_replication_factor_put(json_t *properties, int64_t factor) {
    json_object_set_new(properties, BROKER_LOG_REPLICAS, json_sprintf("%" PRId64, factor));
}

// ALTER PARTITION REASSIGNMENTS. A topic has one replication factor, and the load manager chooses
// its brokers. So a reassignment has to name all partitions, and only its number of replicas
// counts.

struct reassignment {
    struct kafka_sequence sequence;
    struct kafka_subject subject;
};

static const struct proto_kafka_alter_partition_reassignments_request_topic *request_of(
    const struct kafka_request *request) {
    const struct proto_kafka_alter_partition_reassignments_request *body = request->body;
    const struct reassignment *self = request->state;
    return &body->topics[self->sequence.at];
}

static void on_topic_done(struct kafka_subject *subject, int16_t error, const char *message) {
    struct kafka_request *request = subject->request;
    struct reassignment *self = request->state;
    const struct proto_kafka_alter_partition_reassignments_request_topic *requested =
        request_of(request);
    struct proto_kafka_alter_partition_reassignments_response *response = request->response;
    struct proto_kafka_alter_partition_reassignments_response_topic *result =
        &response->responses[self->sequence.at];
    result->name = requested->name;
    result->partitions_count = requested->partitions_count;
    result->partitions =
        PROTO_KAFKA_NEW(&request->arena, alter_partition_reassignments_response_partition,
                        requested->partitions_count);
    for (size_t i = 0; i < requested->partitions_count; i++) {
        result->partitions[i].partition_index = requested->partitions[i].partition_index;
        result->partitions[i].error_code = error;
    }
    if (requested->partitions_count)
        result->partitions[0].error_message = kafka_message_copy(request, message);
    kafka_sequence_next(&self->sequence);
}

static bool reassigns_whole_topic_evenly(const struct kafka_subject *subject) {
    const struct proto_kafka_alter_partition_reassignments_request_topic *requested =
        request_of(subject->request);
    size_t count = requested->partitions_count;
    if (count != subject->topic.partitions) return false;
    bool *is_named = rt_arena_zero(&subject->request->arena, count, sizeof(*is_named));
    for (size_t i = 0; i < count; i++) {
        uint32_t index = (uint32_t)requested->partitions[i].partition_index;
        if (index >= count || is_named[index] ||
            requested->partitions[i].replicas_count != requested->partitions[0].replicas_count)
            return false;
        is_named[index] = true;
    }
    return true;
}

static void replica_count_change(struct kafka_subject *subject) {
    const struct proto_kafka_alter_partition_reassignments_request *body = subject->request->body;
    const struct proto_kafka_alter_partition_reassignments_request_topic *requested =
        request_of(subject->request);
    if (!kafka_subject_require_topic(subject)) return;
    if (requested->partitions_count && !requested->partitions[0].replicas)
        return kafka_subject_end(subject, PROTO_KAFKA_NO_REASSIGNMENT_IN_PROGRESS, NULL);
    if (!reassigns_whole_topic_evenly(subject))
        return kafka_subject_end(
            subject, PROTO_KAFKA_INVALID_REPLICA_ASSIGNMENT,
            "Only the replication factor of a whole topic can be changed: name "
            "all its partitions, each with the same number of replicas");
    int64_t factor = (int64_t)requested->partitions[0].replicas_count;
    if (!body->allow_replication_factor_change && factor != subject->topic.configs.replicas)
        return kafka_subject_end(subject, PROTO_KAFKA_INVALID_REPLICATION_FACTOR,
                                 "The request does not allow a change of the replication factor");
    if (!kafka_replication_factor_check(subject, factor)) return;
    const struct broker_manage_request storing = {.action = BROKER_MANAGE_SET_PROPERTIES,
                                                  .value = json_object()};
    kafka_replication_factor_put(storing.value, factor);
    kafka_subject_manage(subject, &storing, kafka_subject_succeed);
}

static void topic_reassign(struct kafka_request *request, size_t at) {
    const struct proto_kafka_alter_partition_reassignments_request *body = request->body;
    struct reassignment *self = request->state;
    kafka_subject_find(&self->subject, body->topics[at].name, replica_count_change);
}

// A topic of another namespace needs the right there, too.
static void on_alter_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdict) {
    const struct proto_kafka_alter_partition_reassignments_request *body = request->body;
    struct proto_kafka_alter_partition_reassignments_response *response = request->response;
    response->error_code = kafka_cluster_verdict_error(*verdict);
    if (response->error_code) return kafka_request_answer(request);
    if (!kafka_sequence_check_length(request, body->topics_count)) return;
    struct reassignment *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->subject = (struct kafka_subject){.request = request,
                                           .ended = on_topic_done,
                                           .access = broker_topic_access(NULL, BROKER_OP_ALTER),
                                           .audits = true};
    self->subject.access.query.or_cluster = BROKER_OP_ALTER;
    response->allow_replication_factor_change = body->allow_replication_factor_change;
    response->responses_count = body->topics_count;
    response->responses = PROTO_KAFKA_NEW(
        &request->arena, alter_partition_reassignments_response_topic, body->topics_count);
    kafka_sequence_start(&self->sequence, request, body->topics_count, topic_reassign);
}

void kafka_alter_reassignments_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_ALTER),
                            on_alter_access_checked);
}

// Lists no reassignment: a new factor applies only to new ledgers, so no partition is ever being
// copied.
static void on_list_access_checked(struct kafka_request *request,
                                   const enum kafka_verdict *verdict) {
    struct proto_kafka_list_partition_reassignments_response *response = request->response;
    response->error_code = kafka_cluster_verdict_error(*verdict);
    kafka_request_answer(request);
}

void kafka_list_reassignments_handle(struct kafka_request *request) {
    kafka_request_check_one(request, kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE),
                            on_list_access_checked);
}
