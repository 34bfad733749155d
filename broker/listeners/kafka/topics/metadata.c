// Metadata: finds the topics, creates the missing ones, then finds the brokers and the leaders.
// The response has no error of its own. If the brokers or the list of topics are not known, the
// connection is closed, and the client keeps what it knows.
#include "proto/kafka/metadata.h"

#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/leader_epochs.h"
#include "broker/listeners/kafka/topics/nodes.h"
#include "broker/listeners/kafka/topics/replicas.h"
#include "broker/service/queue_names.h"

// Topics beyond CREATIONS_MAX are created when the client asks again.
enum { CREATIONS_MAX = 100, FIRST_VERSION_WITH_ID_KEYS = 12 };

struct metadata_call {
    struct kafka_view view;
    const struct kafka_nodes *nodes;
    bool withholds_epochs;
    // The verdicts for the authorized operations that the client has asked for: the cluster's, then
    // those of each topic without an error.
    const enum kafka_verdict *verdicts;
    size_t at, creations;  // the topic that is being created, and how many were
    struct broker_defaults_query defaults;
    struct broker_manage_request creation;
    struct kafka_lookup created;
};

// ANSWERING

static void partitions_describe(const struct metadata_call *call,
                                const struct broker_location *const *locations, size_t replicas,
                                struct proto_kafka_metadata_response_topic *topic) {
    struct rt_arena *arena = &call->view.request->arena;
    const size_t in_sync = kafka_replicas_in_sync(call->view.request, replicas);
    topic->partitions =
        PROTO_KAFKA_NEW(arena, metadata_response_partition, topic->partitions_count);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        struct proto_kafka_metadata_response_partition *partition = &topic->partitions[i];
        const struct kafka_node *leader =
            locations[i] ? kafka_node_at(call->nodes, locations[i]) : NULL;
        partition->partition_index = (int32_t)i;
        partition->error_code = leader ? PROTO_KAFKA_NONE : PROTO_KAFKA_LEADER_NOT_AVAILABLE;
        partition->leader_id = leader ? leader->id : -1;
        if (leader && !call->withholds_epochs)
            partition->leader_epoch =
                kafka_leader_epoch(call->view.request->server, locations[i]->epoch);
        partition->replica_nodes = partition->isr_nodes =
            kafka_replicas_list(call->nodes, leader, replicas, arena);
        partition->replica_nodes_count = replicas;
        partition->isr_nodes_count = leader ? in_sync : 0;
    }
}

static bool lacks_leader(const struct proto_kafka_metadata_response *response) {
    for (size_t i = 0; i < response->topics_count; i++) {
        const struct proto_kafka_metadata_response_topic *topic = &response->topics[i];
        if (topic->error_code == PROTO_KAFKA_LEADER_NOT_AVAILABLE) return true;
        for (size_t k = 0; k < topic->partitions_count; k++) {
            if (topic->partitions[k].error_code) return true;
        }
    }
    return false;
}

// Disconnects instead of reporting no leader while the metadata service is away: owners go on
// serving, so clients must not forget them.
static void response_send(struct kafka_request *request) {
    if (broker_service_lacks_metadata(request->server->service) && lacks_leader(request->response))
        return kafka_request_disconnect(request,
                                        "leaders are not known without the metadata service");
    kafka_request_answer(request);
}

static void on_partition_owners_found(struct broker_owners_query *query) {
    struct metadata_call *call = rt_container_of(query, struct metadata_call, view.owners);
    struct kafka_request *request = call->view.request;
    const struct proto_kafka_metadata_request *body = request->body;
    struct proto_kafka_metadata_response *response = request->response;
    const struct kafka_lookup *lookup = &call->view.lookup;
    response->topics = PROTO_KAFKA_NEW(&request->arena, metadata_response_topic, lookup->count);
    for (size_t i = 0, found = 0; i < lookup->count; i++) {
        if (lookup->lists && call->view.errors[i] == PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED)
            continue;
        struct proto_kafka_metadata_response_topic *topic =
            &response->topics[response->topics_count++];
        topic->error_code = call->view.errors[i];
        const struct rt_bytes known_as = kafka_topic_name(&lookup->topics[i], &request->arena);
        topic->name = lookup->lists ? known_as : lookup->keys[i].name;
        if (!lookup->lists) topic->topic_id = lookup->keys[i].id;
        if (topic->error_code) continue;
        if (!topic->name.data) topic->name = known_as;
        topic->topic_id = lookup->topics[i].id;
        topic->is_internal = lookup->topics[i].is_internal;
        topic->partitions_count = lookup->topics[i].partitions;
        if (body->include_topic_authorized_operations)
            topic->topic_authorized_operations =
                kafka_authorized_operations(BROKER_ON_TOPIC, call->verdicts,
                                            body->include_cluster_authorized_operations + found);
        partitions_describe(call, query->topics[found++].locations,
                            (size_t)lookup->topics[i].configs.replicas, topic);
    }
    response_send(request);
}

// Any broker serves the requests for the controller.
static void on_brokers_listed(struct kafka_request *request, const struct kafka_nodes *nodes) {
    struct metadata_call *call = request->state;
    struct proto_kafka_metadata_response *response = request->response;
    if (!nodes->count) return kafka_request_disconnect(request, "the brokers are not known now");
    call->nodes = nodes;
    call->withholds_epochs = kafka_leader_epochs_are_withheld(request->conn);
    response->cluster_id = rt_bytes_of(broker_service_cluster(request->server->service));
    response->controller_id = nodes->items[0].id;
    response->brokers = PROTO_KAFKA_NEW(&request->arena, metadata_response_broker, nodes->count);
    response->brokers_count = nodes->count;
    for (size_t i = 0; i < nodes->count; i++) {
        response->brokers[i].node_id = nodes->items[i].id;
        response->brokers[i].host = nodes->items[i].host;
        response->brokers[i].port = nodes->items[i].port;
    }
    kafka_view_find_owners(&call->view, on_partition_owners_found);
}

// AUTHORIZED OPERATIONS

static void on_operations_checked(struct kafka_request *request,
                                  const enum kafka_verdict *verdicts) {
    struct metadata_call *call = request->state;
    const struct proto_kafka_metadata_request *body = request->body;
    struct proto_kafka_metadata_response *response = request->response;
    call->verdicts = verdicts;
    if (body->include_cluster_authorized_operations)
        response->cluster_authorized_operations =
            kafka_authorized_operations(BROKER_ON_CLUSTER, verdicts, 0);
    kafka_request_find_nodes(request, on_brokers_listed);
}

static void authorized_operations_check(struct kafka_view *view) {
    struct kafka_request *request = view->request;
    const struct proto_kafka_metadata_request *body = request->body;
    size_t topics = body->include_topic_authorized_operations ? view->lookup.count : 0;
    size_t count = 0;
    struct broker_access *accesses = rt_arena_zero(&request->arena, topics + 1, sizeof(*accesses));
    if (body->include_cluster_authorized_operations)
        accesses[count++] = kafka_cluster_access(request->conn, BROKER_OP_DESCRIBE);
    for (size_t i = 0; i < topics; i++) {
        if (!view->errors[i])
            accesses[count++] =
                broker_topic_access(&view->lookup.topics[i].name, BROKER_OP_DESCRIBE);
    }
    kafka_request_check_operations(request, accesses, count, on_operations_checked);
}

// CREATION ON FIRST USE. As with Pulsar's clients, a grant to use the topic is enough.

static void next_topic_create(struct metadata_call *call);

static void creation_end(struct metadata_call *call, int16_t error) {
    call->view.errors[call->at++] = error;
    if (error == PROTO_KAFKA_LEADER_NOT_AVAILABLE) call->creations = CREATIONS_MAX;
    next_topic_create(call);
}

// If the topic could not be created and is still absent, it is being deleted.
static void on_created_topic_found(struct kafka_lookup *lookup) {
    struct metadata_call *call = rt_container_of(lookup, struct metadata_call, created);
    enum kafka_presence presence = lookup->topics[0].presence;
    call->view.lookup.topics[call->at] = lookup->topics[0];
    if (presence == KAFKA_TOPIC_EXISTS) return creation_end(call, PROTO_KAFKA_NONE);
    creation_end(call, presence == KAFKA_TOPIC_ABSENT ? PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                                      : PROTO_KAFKA_LEADER_NOT_AVAILABLE);
}

static void on_topic_created(struct broker_manage_request *creation) {
    struct metadata_call *call = rt_container_of(creation, struct metadata_call, creation);
    const struct kafka_lookup *lookup = &call->view.lookup;
    int16_t error = kafka_error_of_manage(creation->result.error);
    broker_manage_fini(creation);
    if (error != PROTO_KAFKA_TOPIC_ALREADY_EXISTS)
        kafka_change_audit(call->view.request, "topic", lookup->keys[call->at].name,
                           "created on first use", error);
    if (error == PROTO_KAFKA_REQUEST_TIMED_OUT) error = PROTO_KAFKA_LEADER_NOT_AVAILABLE;
    if (error && error != PROTO_KAFKA_TOPIC_ALREADY_EXISTS) return creation_end(call, error);
    call->created = (struct kafka_lookup){.space = lookup->space,
                                          .keys = &lookup->keys[call->at],
                                          .count = 1,
                                          .arena = lookup->arena,
                                          .done = on_created_topic_found};
    kafka_lookup_start(call->view.request->server, &call->created);
}

static void on_create_access_checked(struct kafka_request *request,
                                     const enum kafka_verdict *verdict) {
    struct metadata_call *call = request->state;
    int16_t error = kafka_verdict_error(*verdict, PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED,
                                        PROTO_KAFKA_LEADER_NOT_AVAILABLE);
    if (error) return creation_end(call, error);
    const struct broker_name *name = &call->view.lookup.topics[call->at].name;
    bool is_plain = broker_name_may_get_queue(request->server->service, name);
    call->creations++;
    call->creation = (struct broker_manage_request){
        .action = is_plain ? BROKER_MANAGE_CREATE : BROKER_MANAGE_CREATE_PARTITIONED,
        .topic = name->full,
        .partitions = kafka_default_partitions(request->server, &call->defaults),
        .value = kafka_new_topic_properties(request->server),
        .is_permitted = true,
        .done = on_topic_created};
    broker_manage_start(&call->creation, &request->conn->principal);
}

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct metadata_call *call = rt_container_of(defaults, struct metadata_call, defaults);
    if (err && err != RT_ENOTFOUND) return creation_end(call, PROTO_KAFKA_LEADER_NOT_AVAILABLE);
    if (err || !defaults->creates_topics)
        return creation_end(call, PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    struct broker_access access =
        broker_topic_access(&call->view.lookup.topics[call->at].name, BROKER_OP_CREATE);
    access.action = BROKER_LOOKUP;
    access.query.or_cluster = BROKER_OP_CREATE;
    kafka_request_check_one(call->view.request, access, on_create_access_checked);
}

static void next_topic_create(struct metadata_call *call) {
    struct kafka_view *view = &call->view;
    struct kafka_server *server = view->request->server;
    call->defaults.done = on_namespace_defaults_read;
    for (; call->at < view->lookup.count; call->at++) {
        if (view->errors[call->at] != PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION) continue;
        if (call->creations < CREATIONS_MAX && !server->is_stopping)
            return broker_survey_defaults(server->service, &view->lookup.topics[call->at].name,
                                          &call->defaults);
        view->errors[call->at] = PROTO_KAFKA_LEADER_NOT_AVAILABLE;
    }
    authorized_operations_check(view);
}

// STARTING

static void on_topics_found(struct kafka_view *view) {
    const struct proto_kafka_metadata_request *body = view->request->body;
    if (view->lookup.is_list_undecided)
        return kafka_request_disconnect(view->request, "the topics cannot be listed now");
    if (body->allow_auto_topic_creation) return next_topic_create(view->request->state);
    authorized_operations_check(view);
}

// A topic that is named twice is answered once. Java's client sends an empty name with an id.
static void keys_build(struct kafka_request *request, struct kafka_lookup *lookup) {
    const struct proto_kafka_metadata_request *body = request->body;
    size_t count = body->topics_count;
    struct kafka_topic_key *keys = rt_arena_zero(&request->arena, count + 1, sizeof(*keys));
    struct rt_bytes *texts = rt_arena_zero(&request->arena, count + 1, sizeof(*texts));
    for (size_t i = 0; i < count; i++) {
        const struct proto_kafka_metadata_request_topic *topic = &body->topics[i];
        if (request->header.api_version >= FIRST_VERSION_WITH_ID_KEYS &&
            !kafka_topic_id_is_zero(&topic->topic_id)) {
            keys[i].id = topic->topic_id;
            texts[i] = RT_BYTES(&topic->topic_id, sizeof(topic->topic_id));
        } else {
            keys[i].name = texts[i] = topic->name.data ? topic->name : RT_BYTES_LITERAL("");
        }
    }
    const size_t *firsts = kafka_first_occurrences(texts, count, request);
    for (size_t i = 0; i < count; i++) {
        if (firsts[i] == i) keys[lookup->count++] = keys[i];
    }
    lookup->keys = keys;
}

void kafka_metadata_handle(struct kafka_request *request) {
    const struct proto_kafka_metadata_request *body = request->body;
    struct metadata_call *call = request->state = rt_arena_zero(&request->arena, 1, sizeof(*call));
    call->view.request = request;
    call->view.lookup.lists = request->header.api_version ? !body->topics : !body->topics_count;
    if (!call->view.lookup.lists) keys_build(request, &call->view.lookup);
    kafka_view_find(&call->view, on_topics_found);
}
