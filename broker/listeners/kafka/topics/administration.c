// CreateTopics, CreatePartitions and DeleteTopics. Each answers when its work is done, whatever the
// request's timeout. Of a replica assignment, only the number of replicas is used (replicas.h).
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/replicas.h"
#include "broker/listeners/kafka/topics/subject.h"
#include "broker/listeners/kafka/topics/tier_configs.h"
#include "broker/service/queue_names.h"
#include "proto/kafka/topics.h"

enum { USE_DEFAULT = -1 };

struct administration {
    struct kafka_view view;  // of the topics that are deleted by id
    struct kafka_sequence sequence;
    struct kafka_subject subject;
    struct item {  // points into the response
        struct rt_bytes name, *message;
        int16_t *error;
    } * items;
    kafka_subject_fn *found;
};

// ALL THREE

static size_t current_topic_index(const struct kafka_subject *subject) {
    return rt_container_of(subject, const struct administration, subject)->sequence.at;
}

static void on_topic_done(struct kafka_subject *subject, int16_t error, const char *message) {
    struct administration *self = rt_container_of(subject, struct administration, subject);
    *self->items[self->sequence.at].error = error;
    *self->items[self->sequence.at].message = kafka_message_copy(subject->request, message);
    kafka_sequence_next(&self->sequence);
}

static void requested_topic_find(struct kafka_request *request, size_t at) {
    struct administration *self = request->state;
    if (*self->items[at].error) return kafka_sequence_next(&self->sequence);
    kafka_subject_find(&self->subject, self->items[at].name, self->found);
}

// Returns NULL after ending the request.
static struct administration *admin_request_new(struct kafka_request *request, size_t count,
                                                enum broker_operation operation,
                                                kafka_subject_fn *found) {
    if (!kafka_sequence_check_length(request, count)) return NULL;
    struct administration *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->subject = (struct kafka_subject){.request = request,
                                           .ended = on_topic_done,
                                           .access = broker_topic_access(NULL, operation),
                                           .audits = true};
    self->items = rt_arena_zero(&request->arena, count + 1, sizeof(*self->items));
    self->found = found;
    return self;
}

static void admin_request_start(struct administration *self, size_t count) {
    struct kafka_request *request = self->subject.request;
    struct rt_bytes *names = rt_arena_zero(&request->arena, count + 1, sizeof(*names));
    for (size_t i = 0; i < count; i++) names[i] = self->items[i].name;
    const bool *duplicates = kafka_duplicates(names, count, request);
    for (size_t i = 0; i < count; i++) {
        if (!duplicates[i] || *self->items[i].error) continue;
        *self->items[i].error = PROTO_KAFKA_INVALID_REQUEST;
        *self->items[i].message = RT_BYTES_LITERAL("The request names the topic twice");
    }
    kafka_sequence_start(&self->sequence, request, count, requested_topic_find);
}

// Ends the work on the topic with an error, and returns false. A failed check does the same.
static bool refuse(struct kafka_subject *subject, int16_t error, const char *message) {
    kafka_subject_end(subject, error, message);
    return false;
}

static bool partition_count_check(struct kafka_subject *subject, int64_t count) {
    uint32_t present = subject->topic.partitions, most = subject->defaults.partitions_max;
    if (count > present && count <= most) return true;
    return refuse(subject, PROTO_KAFKA_INVALID_PARTITIONS,
                  rt_arena_print(&subject->request->arena,
                                 "The number of partitions must be above %u, and at most %u",
                                 present, most));
}

// CREATE TOPICS

static int64_t replica_count_of(const struct proto_kafka_create_topics_request_topic *requested) {
    return requested->assignments_count ? (int64_t)requested->assignments[0].broker_ids_count
                                        : requested->replication_factor;
}

static bool replicas_check(struct kafka_subject *subject,
                           const struct proto_kafka_create_topics_request_topic *requested) {
    size_t count = requested->assignments_count;
    bool *is_assigned = rt_arena_zero(&subject->request->arena, count + 1, sizeof(*is_assigned));
    if (count &&
        (requested->num_partitions != USE_DEFAULT || requested->replication_factor != USE_DEFAULT))
        return refuse(
            subject, PROTO_KAFKA_INVALID_REQUEST,
            "With assignments, the number of partitions and the replication factor must be -1");
    for (size_t i = 0; i < count; i++) {
        uint32_t index = (uint32_t)requested->assignments[i].partition_index;
        if (index >= count || is_assigned[index] || !replica_count_of(requested) ||
            (int64_t)requested->assignments[i].broker_ids_count != replica_count_of(requested))
            return refuse(subject, PROTO_KAFKA_INVALID_REPLICA_ASSIGNMENT,
                          "Each partition from 0 on needs one assignment, all with the same number "
                          "of brokers");
        is_assigned[index] = true;
    }
    return replica_count_of(requested) == USE_DEFAULT ||
           kafka_replication_factor_check(subject, replica_count_of(requested));
}

static bool configs_apply(struct kafka_subject *subject,
                          const struct proto_kafka_create_topics_request_topic *requested) {
    struct kafka_config_change *changes =
        rt_arena_zero(&subject->request->arena, requested->configs_count + 1, sizeof(*changes));
    struct rt_why why = {{0}};
    for (size_t i = 0; i < requested->configs_count; i++)
        changes[i] = (struct kafka_config_change){requested->configs[i].name,
                                                  requested->configs[i].value, KAFKA_CONFIG_SET};
    json_decref(subject->properties);
    subject->properties = kafka_new_topic_properties(subject->request->server);
    if (replica_count_of(requested) != USE_DEFAULT)
        kafka_replication_factor_put(subject->properties, replica_count_of(requested));
    const json_t *space = kafka_subject_space_properties(subject);
    if (!kafka_configs_patch(space, NULL, changes, requested->configs_count, subject->properties,
                             &why) &&
        !kafka_tier_configs_check(&subject->defaults, space, NULL, subject->properties, &why))
        return kafka_subject_check_message_bytes(subject, subject->properties, NULL);
    return refuse(subject, PROTO_KAFKA_INVALID_CONFIG, why.text);
}

static void on_topic_created(struct kafka_subject *subject) {
    struct kafka_request *request = subject->request;
    struct proto_kafka_create_topics_response *response = request->response;
    struct proto_kafka_create_topics_response_topic *result =
        &response->topics[current_topic_index(subject)];
    const struct kafka_config *configs = kafka_subject_configs(subject);
    result->topic_id = subject->topic.id;
    if (!subject->is_also_permitted) {
        result->topic_config_error_code = PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return kafka_subject_succeed(subject);
    }
    result->num_partitions = (int32_t)subject->topic.partitions;
    result->replication_factor = (int16_t)subject->topic.configs.replicas;
    result->configs =
        PROTO_KAFKA_NEW(&request->arena, create_topics_response_config, KAFKA_TOPIC_CONFIGS);
    result->configs_count = KAFKA_TOPIC_CONFIGS;
    for (size_t i = 0; i < KAFKA_TOPIC_CONFIGS; i++) {
        result->configs[i].name = rt_bytes_of(configs[i].name);
        result->configs[i].value = configs[i].value;
        result->configs[i].config_source = (int8_t)configs[i].source;
    }
    kafka_subject_succeed(subject);
}

static void topic_create(struct kafka_subject *subject) {
    struct kafka_request *request = subject->request;
    const struct proto_kafka_create_topics_request *body = request->body;
    const struct proto_kafka_create_topics_request_topic *requested =
        &body->topics[current_topic_index(subject)];
    int64_t count = requested->assignments_count ? (int64_t)requested->assignments_count
                                                 : requested->num_partitions;
    if (count == USE_DEFAULT) count = kafka_default_partitions(request->server, &subject->defaults);
    if (subject->topic.presence == KAFKA_TOPIC_EXISTS)
        return kafka_subject_end(subject, PROTO_KAFKA_TOPIC_ALREADY_EXISTS,
                                 rt_arena_print(&request->arena, "Topic '%.*s' already exists.",
                                                (int)requested->name.size,
                                                (const char *)requested->name.data));
    if (!replicas_check(subject, requested) || !partition_count_check(subject, count) ||
        !configs_apply(subject, requested))
        return;
    const struct broker_topic_record record = {.partitions = (uint32_t)count,
                                               .properties = subject->properties};
    kafka_topic_describe(&subject->topic, &record, kafka_subject_space_properties(subject));
    if (body->validate_only) return on_topic_created(subject);
    const struct broker_manage_request creation = {.action = BROKER_MANAGE_CREATE_PARTITIONED,
                                                   .partitions = count,
                                                   .value = json_deep_copy(subject->properties)};
    kafka_subject_manage(subject, &creation, on_topic_created);
}

void kafka_create_topics_handle(struct kafka_request *request) {
    const struct proto_kafka_create_topics_request *body = request->body;
    struct proto_kafka_create_topics_response *response = request->response;
    struct administration *self =
        admin_request_new(request, body->topics_count, BROKER_OP_CREATE, topic_create);
    if (!self) return;
    self->subject.access.query.or_cluster = BROKER_OP_CREATE;
    self->subject.also = broker_topic_access(NULL, BROKER_OP_DESCRIBE_CONFIGS);
    self->subject.also.is_quiet = true;
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, create_topics_response_topic, body->topics_count);
    response->topics_count = body->topics_count;
    for (size_t i = 0; i < body->topics_count; i++) {
        struct proto_kafka_create_topics_response_topic *result = &response->topics[i];
        result->name = body->topics[i].name;
        self->items[i] = (struct item){result->name, &result->error_message, &result->error_code};
    }
    admin_request_start(self, body->topics_count);
}

// CREATE PARTITIONS

static void partitions_add(struct kafka_subject *subject) {
    const struct proto_kafka_create_partitions_request *body = subject->request->body;
    const struct proto_kafka_create_partitions_request_topic *requested =
        &body->topics[current_topic_index(subject)];
    const struct broker_manage_request growth = {.action = BROKER_MANAGE_GROW,
                                                 .partitions = requested->count};
    if (!kafka_subject_require_topic(subject) || !partition_count_check(subject, requested->count))
        return;
    if (!subject->topic.is_partitioned)
        return kafka_subject_end(
            subject, PROTO_KAFKA_INVALID_PARTITIONS,
            "The topic was created as a non-partitioned topic of Pulsar, and cannot grow");
    if (requested->assignments_count &&
        requested->assignments_count != (uint32_t)requested->count - subject->topic.partitions)
        return kafka_subject_end(subject, PROTO_KAFKA_INVALID_REPLICA_ASSIGNMENT,
                                 "Each new partition needs one assignment");
    for (size_t i = 0; i < requested->assignments_count; i++) {
        if ((int64_t)requested->assignments[i].broker_ids_count != subject->topic.configs.replicas)
            return kafka_subject_end(subject, PROTO_KAFKA_INVALID_REPLICA_ASSIGNMENT,
                                     "A new partition needs as many replicas as the others have");
    }
    if (body->validate_only) return kafka_subject_succeed(subject);
    kafka_subject_manage(subject, &growth, kafka_subject_succeed);
}

void kafka_create_partitions_handle(struct kafka_request *request) {
    const struct proto_kafka_create_partitions_request *body = request->body;
    struct proto_kafka_create_partitions_response *response = request->response;
    struct administration *self =
        admin_request_new(request, body->topics_count, BROKER_OP_ALTER, partitions_add);
    if (!self) return;
    response->results =
        PROTO_KAFKA_NEW(&request->arena, create_partitions_response_result, body->topics_count);
    response->results_count = body->topics_count;
    for (size_t i = 0; i < body->topics_count; i++) {
        struct proto_kafka_create_partitions_response_result *result = &response->results[i];
        result->name = body->topics[i].name;
        self->items[i] = (struct item){result->name, &result->error_message, &result->error_code};
    }
    admin_request_start(self, body->topics_count);
}

// DELETE TOPICS. As in Kafka, connected clients do not prevent a deletion. It runs for an absent
// topic too, which completes an interrupted deletion. A client that may only describe a topic
// learns whether it exists.

static void topic_delete(struct kafka_subject *subject) {
    static const struct broker_manage_request deletion = {
        .action = BROKER_MANAGE_DELETE, .is_global = true, .is_forced = true};
    struct proto_kafka_delete_topics_response *response = subject->request->response;
    struct proto_kafka_uuid *id = &response->responses[current_topic_index(subject)].topic_id;
    if (!kafka_topic_id_is_zero(id) && memcmp(id, &subject->topic.id, sizeof(*id)) != 0)
        return kafka_subject_end(subject, PROTO_KAFKA_UNKNOWN_TOPIC_ID, NULL);
    if (!subject->is_also_permitted) {
        if (kafka_subject_require_topic(subject)) kafka_subject_deny(subject);
        return;
    }
    *id = subject->topic.id;
    const char *refusal = broker_queue_deletion_refusal(subject->properties);
    if (refusal) return kafka_subject_end(subject, PROTO_KAFKA_POLICY_VIOLATION, refusal);
    kafka_subject_manage(subject, &deletion, kafka_subject_succeed);
}

static void on_topics_found_by_id(struct kafka_view *view) {
    struct administration *self = view->request->state;
    struct proto_kafka_delete_topics_response *response = view->request->response;
    for (size_t i = 0, found = 0; i < response->responses_count; i++) {
        struct proto_kafka_delete_topics_response_topic *result = &response->responses[i];
        if (!result->name.data && !result->error_code) {
            int16_t error = view->errors[found];
            if (!error)
                result->name = kafka_topic_name(&view->lookup.topics[found], &view->request->arena);
            result->error_code =
                error == PROTO_KAFKA_LEADER_NOT_AVAILABLE ? PROTO_KAFKA_REQUEST_TIMED_OUT : error;
            found++;
        }
        self->items[i] = (struct item){result->name, &result->error_message, &result->error_code};
    }
    admin_request_start(self, response->responses_count);
}

void kafka_delete_topics_handle(struct kafka_request *request) {
    const struct proto_kafka_delete_topics_request *body = request->body;
    struct proto_kafka_delete_topics_response *response = request->response;
    size_t count = body->topics_count + body->topic_names_count;  // a version has only one of them
    struct administration *self =
        admin_request_new(request, count, BROKER_OP_DESCRIBE, topic_delete);
    if (!self) return;
    self->subject.also = broker_topic_access(NULL, BROKER_OP_DELETE);
    self->subject.access.query.or_cluster = BROKER_OP_DELETE;
    self->subject.also.query.or_cluster = BROKER_OP_DELETE;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    response->responses = PROTO_KAFKA_NEW(&request->arena, delete_topics_response_topic, count);
    response->responses_count = count;
    self->view = (struct kafka_view){
        .request = request, .lookup.keys = keys, .or_cluster = BROKER_OP_DELETE};
    for (size_t i = 0; i < count; i++) {
        struct proto_kafka_delete_topics_response_topic *result = &response->responses[i];
        result->name = body->topics_count ? body->topics[i].name : body->topic_names[i];
        if (body->topics_count) result->topic_id = body->topics[i].topic_id;
        if (kafka_topic_id_is_zero(&result->topic_id) == (result->name.data == NULL)) {
            result->error_code = PROTO_KAFKA_INVALID_REQUEST;
            result->error_message = RT_BYTES_LITERAL("A topic needs either a name or an id");
        } else if (!result->name.data) {
            keys[self->view.lookup.count++].id = result->topic_id;
        }
    }
    kafka_view_find(&self->view, on_topics_found_by_id);
}
