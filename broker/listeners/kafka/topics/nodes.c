#include "broker/listeners/kafka/topics/nodes.h"

#include "broker/service/survey.h"

struct nodes_call {
    struct broker_members_query query;
    struct kafka_request *request;
    struct kafka_nodes nodes;
    kafka_nodes_fn *done;
};

static void on_cluster_members_listed(struct broker_members_query *query,
                                      const struct broker_cluster_member *members, size_t count) {
    struct nodes_call *call = rt_container_of(query, struct nodes_call, query);
    struct kafka_request *request = call->request;
    struct kafka_node *items = rt_arena_zero(&request->arena, count + 1, sizeof(*items));
    call->nodes.items = items;
    if (!request->conn->endpoint) count = 0;  // A stand-in has no port whose nodes it could learn.
    for (size_t i = 0; i < count; i++) {
        const char *url = rt_arena_optional_text(&request->arena, members[i].url);
        struct broker_endpoint endpoint;
        if (!kafka_endpoint_find(url, request->conn->endpoint->scheme, &endpoint)) continue;
        struct kafka_node *node = &items[call->nodes.count++];
        *node = (struct kafka_node){members[i].number, endpoint.port, endpoint.host, url};
        if (members[i].is_self) call->nodes.self = node;
    }
    call->done(request, &call->nodes);
}

void kafka_request_find_nodes(struct kafka_request *request, kafka_nodes_fn *done) {
    struct nodes_call *call = rt_arena_alloc(&request->arena, sizeof(*call));
    *call = (struct nodes_call){
        .query = {KAFKA_LISTENER, on_cluster_members_listed}, .request = request, .done = done};
    broker_survey_members(request->server->service, &call->query);
}

const struct kafka_node *kafka_node_at(const struct kafka_nodes *nodes,
                                       const struct broker_location *location) {
    if (location->kind == BROKER_LOCATION_HERE) return nodes->self;
    if (location->kind != BROKER_LOCATION_THERE || !location->has_listener) return NULL;
    for (size_t i = nodes->count; i-- > 0;) {  // a broker may have the address of a former one
        if (strcmp(nodes->items[i].url, location->url) == 0) return &nodes->items[i];
    }
    return NULL;
}
