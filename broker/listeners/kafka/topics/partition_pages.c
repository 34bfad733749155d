// DescribeTopicPartitions: what Metadata tells of topics, in pages that ascend by name. Only the
// topics of the page have their operations checked and their owners found.

#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/leader_epochs.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "broker/listeners/kafka/topics/replicas.h"
#include "proto/kafka/metadata.h"
#include "runtime/sort.h"

enum { PAGE_PARTITIONS_MAX = 2000 };  // Kafka's default

struct page_call {
    struct kafka_view view;  // is cut down to the topics of the response
    const struct kafka_nodes *nodes;
};

// ANSWERING

// Returns whether the partition has a leader.
static bool partition_describe(
    const struct page_call *call, const struct broker_location *location, size_t replicas,
    struct proto_kafka_describe_topic_partitions_response_partition *partition) {
    const struct kafka_node *leader = location ? kafka_node_at(call->nodes, location) : NULL;
    partition->leader_id = leader ? leader->id : -1;
    if (leader)
        partition->leader_epoch = kafka_leader_epoch(call->view.request->server, location->epoch);
    // The last two lists are empty, but not null.
    partition->replica_nodes = partition->isr_nodes = partition->eligible_leader_replicas =
        partition->last_known_elr =
            kafka_replicas_list(call->nodes, leader, replicas, &call->view.request->arena);
    partition->replica_nodes_count = replicas;
    partition->isr_nodes_count = leader ? kafka_replicas_in_sync(call->view.request, replicas) : 0;
    return leader != NULL;
}

static void on_partition_owners_found(struct broker_owners_query *query) {
    struct page_call *call = rt_container_of(query, struct page_call, view.owners);
    struct kafka_request *request = call->view.request;
    struct proto_kafka_describe_topic_partitions_response *response = request->response;
    bool has_leaders = true;
    for (size_t i = 0, found = 0; i < response->topics_count; i++) {
        struct proto_kafka_describe_topic_partitions_response_topic *topic = &response->topics[i];
        topic->error_code = call->view.errors[i];
        has_leaders &= topic->error_code != PROTO_KAFKA_LEADER_NOT_AVAILABLE;
        if (topic->error_code) topic->partitions_count = 0;
        for (size_t k = 0; k < topic->partitions_count; k++)
            has_leaders &= partition_describe(
                call, query->topics[found].locations[topic->partitions[k].partition_index],
                (size_t)call->view.lookup.topics[i].configs.replicas, &topic->partitions[k]);
        found += !topic->error_code;
    }
    if (!has_leaders && broker_service_lacks_metadata(request->server->service))
        return kafka_request_disconnect(request,
                                        "leaders are not known without the metadata service");
    kafka_request_answer(request);
}

static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    struct page_call *call = request->state;
    if (!nodes->count) return kafka_request_disconnect(request, "the brokers are not known now");
    call->nodes = nodes;
    kafka_view_find_owners(&call->view, on_partition_owners_found);
}

static void on_topic_operations_checked(struct kafka_request *request,
                                        const enum kafka_verdict *verdicts) {
    const struct page_call *call = request->state;
    struct proto_kafka_describe_topic_partitions_response *response = request->response;
    for (size_t i = 0, found = 0; i < response->topics_count; i++) {
        if (!call->view.errors[i])
            response->topics[i].topic_authorized_operations =
                kafka_authorized_operations(BROKER_ON_TOPIC, verdicts, found++);
    }
    kafka_request_find_nodes(request, on_brokers_listed);
}

// CUTTING THE PAGE

// Adds at most `*room` partitions, and sets the next cursor if that limit is reached.
static void topic_add(struct kafka_view *view, size_t at, struct rt_bytes name, size_t *room) {
    struct rt_arena *arena = &view->request->arena;
    const struct proto_kafka_describe_topic_partitions_request *body = view->request->body;
    struct proto_kafka_describe_topic_partitions_response *response = view->request->response;
    const struct kafka_topic topic = view->lookup.topics[at];
    const int16_t error = view->errors[at];
    const bool goes_on = body->cursor && rt_bytes_equal(body->cursor->topic_name, name);
    const size_t first = goes_on ? (size_t)body->cursor->partition_index : 0;
    const size_t left = error || first > topic.partitions ? 0 : topic.partitions - first;
    const size_t count = left < *room ? left : *room;
    *room -= count;
    if (count < left) {
        response->next_cursor = PROTO_KAFKA_NEW(arena, partition_cursor, 1);
        *response->next_cursor =
            (struct proto_kafka_partition_cursor){name, (int32_t)(first + count)};
        if (!count) return;
    }
    view->lookup.topics[response->topics_count] = topic;
    view->errors[response->topics_count] = error;
    struct proto_kafka_describe_topic_partitions_response_topic *result =
        &response->topics[response->topics_count++];
    result->name = name;
    if (!error) result->topic_id = topic.id;
    result->is_internal = !error && topic.is_internal;
    result->partitions_count = count;
    result->partitions =
        PROTO_KAFKA_NEW(arena, describe_topic_partitions_response_partition, count);
    for (size_t i = 0; i < count; i++) result->partitions[i].partition_index = (int32_t)(first + i);
}

static bool is_before_cursor(const struct kafka_request *request, struct rt_bytes name) {
    const struct proto_kafka_describe_topic_partitions_request *body = request->body;
    return body->cursor && rt_bytes_compare(name, body->cursor->topic_name) < 0;
}

static void on_topics_found(struct kafka_view *view) {
    struct kafka_request *request = view->request;
    const struct proto_kafka_describe_topic_partitions_request *body = request->body;
    struct proto_kafka_describe_topic_partitions_response *response = request->response;
    struct kafka_lookup *lookup = &view->lookup;
    size_t room = body->response_partition_limit > 1 ? (size_t)body->response_partition_limit : 1,
           count = 0;
    if (room > PAGE_PARTITIONS_MAX) room = PAGE_PARTITIONS_MAX;
    if (lookup->is_list_undecided)
        return kafka_request_disconnect(request, "the topics cannot be listed now");
    response->topics =
        PROTO_KAFKA_NEW(&request->arena, describe_topic_partitions_response_topic, lookup->count);
    for (size_t i = 0; i < lookup->count && !response->next_cursor; i++) {
        struct rt_bytes name = lookup->lists ? kafka_topic_name(&lookup->topics[i], &request->arena)
                                             : lookup->keys[i].name;
        if (!lookup->lists || !(view->errors[i] || is_before_cursor(request, name)))
            topic_add(view, i, name, &room);
    }
    lookup->count = response->topics_count;
    struct broker_access *accesses =
        rt_arena_zero(&request->arena, lookup->count + 1, sizeof(*accesses));
    for (size_t i = 0; i < lookup->count; i++) {
        if (!view->errors[i])
            accesses[count++] = broker_topic_access(&lookup->topics[i].name, BROKER_OP_DESCRIBE);
    }
    kafka_request_check_operations(request, accesses, count, on_topic_operations_checked);
}

// STARTING

// Makes the lookup's keys: the requested names from the cursor on, sorted and without duplicates.
static void keys_build(struct kafka_request *request, struct kafka_lookup *lookup) {
    const struct proto_kafka_describe_topic_partitions_request *body = request->body;
    struct kafka_topic_key *keys =
        rt_arena_zero(&request->arena, body->topics_count + 1, sizeof(*keys));
    size_t count = 0;
    for (size_t i = 0; i < body->topics_count; i++) {
        if (!is_before_cursor(request, body->topics[i].name))
            keys[count++].name = body->topics[i].name;
    }
    lookup->count = rt_sort_unique(keys, count, sizeof(*keys), kafka_topic_keys_compare);
    lookup->keys = keys;
    lookup->lists = !body->topics_count;
}

void kafka_describe_topic_partitions_handle(struct kafka_request *request) {
    const struct proto_kafka_describe_topic_partitions_request *body = request->body;
    struct proto_kafka_describe_topic_partitions_response *response = request->response;
    struct page_call *call = request->state = rt_arena_zero(&request->arena, 1, sizeof(*call));
    const struct kafka_lookup *lookup = &call->view.lookup;
    call->view.request = request;
    keys_build(request, &call->view.lookup);
    if (!body->cursor ||
        (body->cursor->partition_index >= 0 &&
         (lookup->lists ||
          (lookup->count && rt_bytes_equal(lookup->keys->name, body->cursor->topic_name)))))
        return kafka_view_find(&call->view, on_topics_found);
    response->topics_count = body->topics_count;
    response->topics = PROTO_KAFKA_NEW(&request->arena, describe_topic_partitions_response_topic,
                                       body->topics_count);
    for (size_t i = 0; i < body->topics_count; i++) {
        response->topics[i].name = body->topics[i].name;
        response->topics[i].error_code = PROTO_KAFKA_INVALID_REQUEST;
    }
    kafka_request_answer(request);
}
