#include "broker/service/rpc/remote.h"

#include <assert.h>

#include "broker/features/replication/cluster_data.h"
#include "broker/service/rpc/brokers.h"
#include "broker/service/rpc/remote_wire.h"
#include "client/topic_request.h"
#include "runtime/account.h"
#include "runtime/hash.h"

enum { HANDLERS_MAX = 96, ROUTE_CHUNK_SIZE = 512, UNCHARGED_BYTES_MAX = 16 << 10 };

// Calls keep using a silent connection for two keep-alive intervals. Soon after that a state
// machine may consider its callers dead, as MQTT's shards do.
enum { KEEP_ALIVE_MS = 3000 };

// A broker does not read a connection with too many unanswered calls, so bulk calls open a further
// client when one has BULK_CALLS_PER_CLIENT.
enum { ORDINARY_CLIENT, PROBE_CLIENT, FIRST_BULK_CLIENT, CLIENTS = FIRST_BULK_CLIENT + 128 };
enum { BULK_CALLS_PER_CLIENT = 512 };

// The handlers of a loop, and its clients of other brokers.
struct broker_remote {
    struct broker_service *service;
    struct broker_service_hook hook;
    struct broker_remote_handler handlers[HANDLERS_MAX];
    size_t handler_count;
    struct client *clients[CLIENTS];  // each is opened for its first call to another broker
    unsigned calls[CLIENTS];          // in flight
    bool has_access;
    struct replication_cluster_data access;
    struct rt_arena arena;
    struct rt_list sent;  // routes that wait for another broker
    struct rt_task closed;
};

// A call in flight. Except for `caller`, it belongs to the handler's loop from the post there until
// the post back.
struct broker_remote_route {
    struct broker_remote_call *caller;  // NULL: abandoned
    struct broker_service *origin;
    const char *handler;
    bool stays;  // it is not passed on to another broker
    bool is_bulk;
    unsigned client;  // that sends it
    struct broker_remote_request request;
    struct broker_name topic;
    struct rt_bytes broker;
    struct broker_machine_call machine_call;
    struct broker_owner_query owner;
    struct client_topic_request *sending;
    struct rt_buf encoded;
    struct rt_list link;
    struct rt_task task;
    struct broker_refusal refusal;
    struct rt_bytes answer;
    struct rt_charge charge;  // for a large answer of a bulk call
    struct rt_arena arena;
};

static const struct broker_refusal unserved = {
    BROKER_REASON_NOT_READY,
    "The broker is starting or stopping, or lacks the listener that serves this call"};
static const struct broker_refusal too_large = {BROKER_REASON_TOO_LARGE,
                                                "A call between brokers is too large"};
static const struct broker_refusal no_memory = {BROKER_REASON_TOO_MANY_REQUESTS,
                                                "The broker has no memory for the answer now"};

static const struct broker_remote_handler *handler_find(const struct broker_service *service,
                                                        const char *name) {
    const struct broker_remote *remote = service->remote;
    if (!remote || broker_service_is_stopping(service)) return NULL;
    for (size_t i = 0; i < remote->handler_count; i++) {
        if (strcmp(remote->handlers[i].name, name) == 0) return &remote->handlers[i];
    }
    return NULL;
}

// THE END OF A CALL

static void route_complete(struct broker_remote_route *route,
                           const struct broker_refusal *refusal) {
    struct broker_service *origin = route->origin;
    if (route->caller) {
        route->caller->route = NULL;
        route->caller->found = route->encoded.size ? BROKER_MACHINE_ELSEWHERE : BROKER_MACHINE_HERE;
        route->caller->done(route->caller, refusal, route->answer);
    }
    rt_charge_end(&route->charge);
    rt_buf_fini(&route->encoded);
    rt_arena_fini(&route->arena);
    rt_free(route);
    broker_service_unref(origin);
}

static void on_route_returned(struct rt_task *task) {
    struct broker_remote_route *route = rt_container_of(task, struct broker_remote_route, task);
    route_complete(route, route->refusal.why ? &route->refusal : NULL);
}

static void route_return(struct broker_remote_route *route, const struct broker_refusal *refusal) {
    if (refusal)
        route->refusal = (struct broker_refusal){
            refusal->reason, rt_arena_text(&route->arena, rt_bytes_of(refusal->why))};
    rt_task_init(&route->task, on_route_returned, "broker.remote_answer");
    rt_post(route->origin->loop, &route->task);
}

static void route_fail(struct broker_remote_route *route, const char *why) {
    route_return(route, &(struct broker_refusal){BROKER_REASON_NOT_READY, why});
}

// ON THE HANDLER'S LOOP

// Charges a large bulk reply, and returns false if memory is tight. One large message may end
// thousands of long polls in one turn, and each reply is a copy.
static bool reply_charge(struct broker_remote_route *route, size_t size) {
    struct rt_loop *loop = route->request.service->loop;
    if (!route->is_bulk || size <= UNCHARGED_BYTES_MAX) return true;
    struct rt_account *account =
        route->request.topic ? rt_account_get(rt_loop_machine(loop), route->topic.tenant) : NULL;
    struct rt_budget *budget = rt_flight_budget(loop, account);
    const bool has_room = !rt_budget_is_tight_without(budget, size);
    if (has_room) rt_charge_set(&route->charge, budget, size);
    rt_account_drop(account);
    return has_room;
}

void broker_remote_answer(struct broker_remote_request *request,
                          const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct broker_remote_route *route =
        rt_container_of(request, struct broker_remote_route, request);
    if (answer.size > (route->is_bulk ? BROKER_REMOTE_BULK_BYTES_MAX : BROKER_REMOTE_BYTES_MAX))
        refusal = &too_large;
    if (!refusal && !reply_charge(route, answer.size)) refusal = &no_memory;
    if (!refusal) route->answer = rt_arena_copy(&route->arena, answer);
    if (request->machine) return broker_machine_answer(&route->machine_call, refusal);
    route_return(route, refusal);
}

static void handler_call(struct broker_remote_route *route) {
    struct broker_remote_request *request = &route->request;
    const struct broker_remote_handler *handler = handler_find(request->service, route->handler);
    if (!handler) return broker_remote_answer(request, &unserved, RT_BYTES(NULL, 0));
    request->context = handler->context;
    handler->run(request);
}

static void on_machine_reached(struct broker_machine_call *call, struct broker_machine *machine,
                               void *state) {
    struct broker_remote_route *route =
        rt_container_of(call, struct broker_remote_route, machine_call);
    route->request.service = broker_machine_service(machine);
    route->request.machine = machine;
    route->request.state = state;
    handler_call(route);
}

static void on_arrived_on_handler_loop(struct rt_task *task) {
    handler_call(rt_container_of(task, struct broker_remote_route, task));
}

// TO ANOTHER BROKER

static rt_err own_cluster_access_load(struct broker_remote *remote, struct rt_why *why) {
    const struct broker_service *service = remote->service;
    const struct broker_address *own = broker_service_address(service, "pulsar");
    if (!own) return rt_why_set(why, RT_EAGAIN, "The broker is starting");
    rt_arena_clear(&remote->arena);
    return replication_cluster_data_own(own->url, own->url_tls, service->config, &remote->arena,
                                        &remote->access, why);
}

static unsigned client_choose(const struct broker_remote *remote,
                              const struct broker_remote_route *route) {
    unsigned index = FIRST_BULK_CLIENT;
    if (!route->is_bulk)
        return strcmp(route->handler, BROKER_PROBE_HANDLER) == 0 ? PROBE_CLIENT : ORDINARY_CLIENT;
    while (index + 1 < CLIENTS && remote->calls[index] >= BULK_CALLS_PER_CLIENT) index++;
    return index;
}

static rt_err client_ensure(struct broker_remote *remote, unsigned index, struct rt_why *why) {
    if (remote->clients[index]) return RT_OK;
    rt_err err = remote->has_access ? RT_OK : own_cluster_access_load(remote, why);
    if (err) return err;
    remote->has_access = true;
    struct client_options options = replication_own_client_options(&remote->access);
    options.keep_alive_ms = KEEP_ALIVE_MS;
    options.operation_timeout_ms =
        index < FIRST_BULK_CLIENT ? BROKER_REMOTE_TIMEOUT_MS : BROKER_REMOTE_BULK_TIMEOUT_MS;
    return client_open(remote->service->loop, &options, &remote->clients[index], why);
}

static void command_fill(void *owner, uint64_t request_id, struct proto_pulsar_command *command) {
    const struct broker_remote_route *route = owner;
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_GET_SCHEMA,
        .get_schema = {.request_id = request_id,
                       .topic = route->topic.full,
                       .schema_version = rt_buf_bytes(&route->encoded),
                       .has_schema_version = true}};
}

static void on_remote_broker_response(void *owner, client_result result, const char *why,
                                      const struct proto_pulsar_command *response) {
    struct broker_remote_route *route = owner;
    bool is_denied = result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_AUTHORIZATION_ERROR ||
                     result == CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_AUTHENTICATION_ERROR;
    rt_list_remove(&route->link);
    route->origin->remote->calls[route->client]--;
    if (route->caller) {
        route->caller->is_unanswered = result && result < CLIENT_REFUSED;
        route->caller->is_denied = is_denied;
    }
    if (is_denied && rt_log_allows(&route->origin->log_limit, "broker"))
        rt_log_error("broker",
                     "another broker has refused a call handler=%s: give all brokers one "
                     "geminga.brokerSecretFile, or a brokerClientAuthenticationPlugin whose role "
                     "is in superUserRoles",
                     route->handler);
    if (result) return route_fail(route, why);
    if (!response || response->type != PROTO_PULSAR_GET_SCHEMA_RESPONSE ||
        !broker_remote_answer_decode(response->get_schema_response.schema_version, &route->arena,
                                     &route->refusal, &route->answer))
        return route_return(route, &unserved);
    on_route_returned(&route->task);
}

static struct client_topic_request *request_send(const struct broker_remote *remote,
                                                 struct client *client,
                                                 struct broker_remote_route *route) {
    static const struct client_topic_request_events events = {command_fill,
                                                              on_remote_broker_response};
    if (!route->broker.size)
        return client_topic_request_send(client, rt_arena_text(&route->arena, route->topic.full),
                                         &events, route);
    bool uses_tls = rt_bytes_starts_with(rt_bytes_of(remote->access.service_url),
                                         RT_BYTES_LITERAL("pulsar+ssl:"));
    return client_topic_request_send_to(client, broker_remote_name_url(route->broker, uses_tls),
                                        &events, route);
}

static void route_send(struct broker_remote_route *route) {
    struct broker_remote *remote = route->origin->remote;
    const struct broker_remote_call call = {
        .handler = route->handler, .key = route->request.key, .bytes = route->request.bytes};
    struct rt_why why;
    if (route->stays) return route_fail(route, "Another broker owns the topic");
    if (!remote) return route_return(route, &unserved);
    route->client = client_choose(remote, route);
    if (client_ensure(remote, route->client, &why)) return route_fail(route, why.text);
    broker_remote_call_encode(&call, &route->encoded);
    route->sending = request_send(remote, remote->clients[route->client], route);
    if (!route->sending)
        return route_fail(route, "The broker has no port that matches brokerClientTlsEnabled");
    rt_list_push_back(&remote->sent, &route->link);
    remote->calls[route->client]++;
}

// FINDING THE BROKER

static void on_machine_done(struct broker_machine_call *call, const struct broker_refusal *refusal,
                            const struct broker_location *owner) {
    struct broker_remote_route *route =
        rt_container_of(call, struct broker_remote_route, machine_call);
    const struct broker_remote_handler *handler =
        owner ? handler_find(route->origin, route->handler) : NULL;
    if (!handler) return route_complete(route, refusal);
    struct rt_buf full = {0};
    broker_partition_name(broker_machines_topic(handler->machines), call->partition, &full);
    route->topic.full = rt_arena_copy(&route->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    route_send(route);
}

static void route_post(struct broker_remote_route *route) {
    route->request.service = broker_service_of_topic(route->origin, &route->topic);
    route->request.topic = &route->topic;
    rt_task_init(&route->task, on_arrived_on_handler_loop, "broker.remote_call");
    rt_post(route->request.service->loop, &route->task);
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct broker_remote_route *route = rt_container_of(query, struct broker_remote_route, owner);
    if (err) return route_fail(route, query->why);
    if (query->location.kind == BROKER_LOCATION_HERE) return route_post(route);
    route_send(route);
}

static void route_to_topic(struct broker_remote_route *route, struct rt_bytes topic) {
    static const struct broker_refusal invalid = {BROKER_REASON_TOPIC_NAME,
                                                  "The name of the topic is invalid"};
    if (broker_name_parse(rt_arena_copy(&route->arena, topic), &route->topic))
        return route_return(route, &invalid);
    if (broker_resolve_is_here(route->origin, &route->topic)) return route_post(route);
    if (route->caller->place == BROKER_MACHINE_ELSEWHERE) return route_send(route);
    route->owner.done = on_owner_found;
    broker_resolve_owner(route->origin, &route->topic, &route->owner);
}

static void route_to_broker(struct broker_remote_route *route, struct rt_bytes broker) {
    const struct broker_service *origin = route->origin;
    const struct rt_bytes key = route->request.key;
    route->broker = rt_arena_copy(&route->arena, broker);
    if (!route->stays && !broker_remote_is_own_name(origin, broker)) return route_send(route);
    route->request.service =
        origin->all[key.size ? rt_hash(key.data, key.size) % origin->count : 0];
    rt_task_init(&route->task, on_arrived_on_handler_loop, "broker.remote_call");
    rt_post(route->request.service->loop, &route->task);
}

static void route_start(struct broker_service *service, struct broker_remote_call *call,
                        bool stays) {
    const struct broker_remote_handler *handler = handler_find(service, call->handler);
    struct broker_remote_route *route = call->route = RT_NEW(struct broker_remote_route);
    call->is_unanswered = false;
    route->caller = call;
    route->origin = service;
    route->stays = stays;
    route->arena.chunk_size = ROUTE_CHUNK_SIZE;
    broker_service_ref(service);
    if (!handler) return route_return(route, &unserved);
    if (call->bytes.size > BROKER_REMOTE_BYTES_MAX) return route_return(route, &too_large);
    route->handler = handler->name;
    call->is_bulk = route->is_bulk = handler->is_bulk;
    route->request.key = rt_arena_copy(&route->arena, call->key);
    route->request.bytes = rt_arena_copy(&route->arena, call->bytes);
    if (handler->is_of_broker) return route_to_broker(route, call->broker);
    if (!handler->machines) return route_to_topic(route, call->topic);
    route->machine_call = (struct broker_machine_call){.key = route->request.key,
                                                       .run = on_machine_reached,
                                                       .done = on_machine_done,
                                                       .place = call->place};
    broker_machine_call_start(handler->machines, &route->machine_call);
}

void broker_remote_call_start(struct broker_service *service, struct broker_remote_call *call) {
    route_start(service, call, false);
}

void broker_remote_call_serve(struct broker_service *service, struct broker_remote_call *call) {
    route_start(service, call, true);
}

void broker_remote_call_abandon(struct broker_remote_call *call) {
    if (call->route) call->route->caller = NULL;
    call->route = NULL;
}

// OPENING AND CLOSING

// Closes one client after the other, and then frees the rest.
static void clients_close(struct rt_task *task) {
    struct broker_remote *remote = rt_container_of(task, struct broker_remote, closed);
    struct broker_service *service = remote->service;
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *client = remote->clients[i];
        remote->clients[i] = NULL;
        if (client) return client_close(client, task);
    }
    rt_arena_fini(&remote->arena);
    rt_free(remote);
    broker_service_unref(service);
}

static void remote_close(struct broker_service_hook *hook) {
    struct broker_remote *remote = rt_container_of(hook, struct broker_remote, hook);
    remote->service->remote = NULL;
    for (struct rt_list *node; (node = rt_list_pop_front(&remote->sent));) {
        struct broker_remote_route *route = rt_container_of(node, struct broker_remote_route, link);
        client_topic_request_cancel(route->sending);
        route_return(route, &unserved);
    }
    rt_task_init(&remote->closed, clients_close, "broker.remote_closed");
    clients_close(&remote->closed);
}

void broker_remote_handler_add(struct broker_service *service,
                               const struct broker_remote_handler *handler) {
    struct broker_remote *remote = service->remote;
    if (!remote) {
        remote = service->remote = RT_NEW(struct broker_remote);
        remote->service = service;
        remote->hook.close = remote_close;
        rt_list_init(&remote->sent);
        broker_service_ref(service);
        broker_service_hook_add(service, &remote->hook);
    }
    assert(remote->handler_count < HANDLERS_MAX && !handler_find(service, handler->name));
    remote->handlers[remote->handler_count++] = *handler;
}

bool broker_remote_has_handler(const struct broker_service *service, const char *name) {
    return handler_find(service, name) != NULL;
}
