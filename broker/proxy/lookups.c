#include "broker/proxy/lookups.h"

#include <assert.h>
#include <string.h>

#include "broker/proxy/directory.h"
#include "broker/proxy/link.h"
#include "runtime/hash.h"

enum { REDIRECTS_MAX = 10, REQUEST_SIZE_MAX = 64 << 10 };
// A broker that has pending requests and was silent for one check gets a PING, and is given up at
// the next check.
#define CHECK_NS (5 * RT_NS_PER_S)
#define REQUEST_NS (30 * RT_NS_PER_S)
#define IDLE_NS (180 * RT_NS_PER_S)

#define ID(member) offsetof(struct proto_pulsar_command, member.request_id)
static const struct kind {
    enum proto_pulsar_type request, response;
    size_t request_id_at, response_id_at;
    enum proxy_counter served, rejected;
    enum proto_pulsar_server_error overload;
} kinds[] = {
    {PROTO_PULSAR_LOOKUP, PROTO_PULSAR_LOOKUP_RESPONSE, ID(lookup), ID(lookup_response),
     PROXY_LOOKUPS, PROXY_LOOKUPS_REJECTED, PROTO_PULSAR_ERR_TOO_MANY_REQUESTS},
    {PROTO_PULSAR_PARTITIONED_METADATA, PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE, ID(partitions),
     ID(partitions_response), PROXY_PARTITIONS, PROXY_PARTITIONS_REJECTED,
     PROTO_PULSAR_ERR_SERVICE_NOT_READY},
    {PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE, PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE,
     ID(topics), ID(topics_response), PROXY_TOPIC_LISTS, PROXY_TOPIC_LISTS_REJECTED,
     PROTO_PULSAR_ERR_SERVICE_NOT_READY},
    {PROTO_PULSAR_GET_SCHEMA, PROTO_PULSAR_GET_SCHEMA_RESPONSE, ID(get_schema),
     ID(get_schema_response), PROXY_SCHEMAS, PROXY_SCHEMAS_REJECTED,
     PROTO_PULSAR_ERR_SERVICE_NOT_READY},
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

// A link with the requests that wait for its broker.
struct line {
    struct proxy_link link;
    struct proxy_lookups *lookups;
    struct rt_list node, requests;
    struct rt_timer check;
    uint64_t used_ns, pinged_ns;
    bool is_closing;
};

struct request {
    UT_hash_handle hh;
    uint64_t id, client_id;
    const struct kind *kind;
    struct line *line;
    struct rt_list node;
    struct rt_buf frame;
    size_t charged;
    uint64_t since_ns;
    unsigned redirects, restarts;
    bool is_probe;
};

struct proxy_lookups {
    struct proxy_client *client;
    struct rt_list lines;
    struct request *requests;  // by id
    uint64_t next_id;
    unsigned service;  // The index of the host of the service URL that is in use.
    struct proxy_probe *probe;
    struct rt_buf probe_failure;  // A text with its NUL, or empty.
    enum proto_pulsar_server_error probe_error;
    bool is_closed;
};

static uint64_t *request_id_field_at(struct proto_pulsar_command *command, size_t offset) {
    return (void *)((char *)command + offset);
}

static struct proxy_site *site_of(const struct proxy_lookups *lookups) {
    return lookups->client->shard->site;
}

// THE END OF A REQUEST

static void failure_send(struct proxy_client *client, const struct kind *kind, uint64_t id,
                         enum proto_pulsar_server_error error, struct rt_bytes why) {
    struct proto_pulsar_command answer = {.type = kind->response};
    if (kind->request == PROTO_PULSAR_LOOKUP)
        answer.lookup_response =
            (struct proto_pulsar_lookup_response){.request_id = id,
                                                  .response = PROTO_PULSAR_LOOKUP_FAILED,
                                                  .has_response = true,
                                                  .error = error,
                                                  .has_error = true,
                                                  .message = why,
                                                  .has_message = true};
    else if (kind->request == PROTO_PULSAR_PARTITIONED_METADATA)
        answer.partitions_response =
            (struct proto_pulsar_partitions_response){.request_id = id,
                                                      .response = PROTO_PULSAR_PARTITIONS_FAILED,
                                                      .has_response = true,
                                                      .error = error,
                                                      .has_error = true,
                                                      .message = why,
                                                      .has_message = true};
    else
        return proxy_client_send_error(client, id, error, why);
    proxy_command_send(&client->conn, &answer);
}

static void request_free(struct proxy_lookups *lookups, struct request *request) {
    if (request->charged) {
        rt_budget_release(&site_of(lookups)->lookups, 1);
        rt_budget_release(&site_of(lookups)->lookup_memory, request->charged);
    }
    HASH_DEL(lookups->requests, request);
    rt_list_remove(&request->node);
    rt_buf_fini(&request->frame);
    rt_free(request);
}

static void request_fail(struct proxy_lookups *lookups, struct request *request,
                         enum proto_pulsar_server_error error, struct rt_bytes why) {
    if (request->is_probe) {
        lookups->probe_error = error;
        rt_buf_append(&lookups->probe_failure, why);
        rt_buf_append(&lookups->probe_failure, RT_BYTES("", 1));
    } else {
        failure_send(lookups->client, request->kind, request->client_id, error, why);
    }
    request_free(lookups, request);
}

static void request_fail_not_ready(struct proxy_lookups *lookups, struct request *request,
                                   const char *why) {
    request_fail(lookups, request, PROTO_PULSAR_ERR_SERVICE_NOT_READY, rt_bytes_of(why));
}

// Completes the probe if no request is left. Must be the last step of every event, because the
// callback may close the lookups.
static void probe_finish_if_done(struct proxy_lookups *lookups) {
    struct proxy_probe *probe = lookups->probe;
    struct rt_buf failure = lookups->probe_failure;
    if (!probe || lookups->requests) return;
    lookups->probe = NULL;
    lookups->probe_failure = (struct rt_buf){0};
    probe->done(probe, lookups->probe_error, (const char *)failure.data);
    rt_buf_fini(&failure);
}

// SENDING

static const struct proxy_link_events line_events;
static void on_connection_check_timer(struct rt_timer *timer);

static struct line *connection_get(struct proxy_lookups *lookups,
                                   const struct proxy_target *broker) {
    rt_list_each (node, &lookups->lines) {
        struct line *line = rt_container_of(node, struct line, node);
        if (!line->is_closing && line->link.port == broker->port &&
            strcmp(line->link.host, broker->host) == 0)
            return line;
    }
    struct line *line = RT_NEW(struct line);
    line->lookups = lookups;
    rt_list_init(&line->requests);
    rt_list_push_back(&lookups->lines, &line->node);
    rt_timer_init(&line->check, lookups->client->shard->loop, on_connection_check_timer,
                  "proxy.lookups");
    proxy_link_open(&line->link, lookups->client, broker, NULL, &line_events);
    return line;
}

static void request_send(struct proxy_lookups *lookups, struct request *request,
                         const struct proxy_target *broker) {
    struct line *line = request->line = connection_get(lookups, broker);
    if (rt_list_is_empty(&line->requests)) rt_timer_after(&line->check, CHECK_NS);
    line->used_ns = rt_loop_now(lookups->client->shard->loop);
    rt_list_remove(&request->node);
    rt_list_push_back(&line->requests, &request->node);
    if (line->link.is_connected) rt_conn_send(&line->link.conn, rt_buf_bytes(&request->frame));
}

static const struct proxy_target *current_service_target(const struct proxy_lookups *lookups) {
    const struct proxy_config *config = site_of(lookups)->config;
    return &config->services[lookups->service % config->service_count];
}

static void lookup_set_authoritative(struct request *request, bool is_authoritative) {
    struct proto_pulsar_command command;
    struct rt_arena arena = {0};
    struct rt_buf frame = {0};
    if (request->kind->request != PROTO_PULSAR_LOOKUP) return;
    rt_err err = proxy_frame_decode(rt_buf_bytes(&request->frame), &arena, &command);
    assert(!err);
    command.lookup.authoritative = is_authoritative;
    command.lookup.has_authoritative = true;
    proxy_frame_encode(&command, &frame);
    rt_buf_fini(&request->frame);
    request->frame = frame;
    rt_arena_fini(&arena);
}

// ANSWERS

// The plain and the TLS field get the same URL, since a client picks the field by whether it uses
// TLS itself.
static void lookup_response_send(struct proxy_client *client, uint64_t id, struct rt_bytes url) {
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_LOOKUP_RESPONSE,
        .lookup_response = {.request_id = id,
                            .response = PROTO_PULSAR_LOOKUP_CONNECT,
                            .has_response = true,
                            .broker_service_url = url,
                            .has_broker_service_url = true,
                            .broker_service_url_tls = url,
                            .has_broker_service_url_tls = true,
                            .authoritative = true,
                            .has_authoritative = true,
                            .proxy_through_service_url = true,
                            .has_proxy_through_service_url = true}};
    proxy_command_send(&client->conn, &answer);
}

static void lookup_continue(struct proxy_lookups *lookups, struct request *request,
                            const struct proto_pulsar_lookup_response *response) {
    bool is_tls = site_of(lookups)->config->shared.client_tls;
    struct rt_bytes url = is_tls ? response->broker_service_url_tls : response->broker_service_url;
    struct proxy_target broker;
    if (!response->has_response || response->response == PROTO_PULSAR_LOOKUP_FAILED)
        return request_fail(lookups, request, response->error, response->message);
    if (!proxy_target_parse(url, &broker))
        return request_fail_not_ready(lookups, request,
                                      is_tls
                                          ? "the broker of the topic has no address with TLS"
                                          : "the broker of the topic has no address without TLS");
    proxy_directory_learn(lookups->client->shard, &broker);
    if (response->response == PROTO_PULSAR_LOOKUP_CONNECT) {
        if (!request->is_probe) lookup_response_send(lookups->client, request->client_id, url);
        return request_free(lookups, request);
    }
    if (++request->redirects > REDIRECTS_MAX)
        return request_fail_not_ready(lookups, request, "the lookup was redirected too often");
    lookup_set_authoritative(request, response->authoritative);
    request_send(lookups, request, &broker);
}

// Returns the request that the reply belongs to, or NULL if it has timed out.
static struct request *request_of_reply(struct line *line, struct proto_pulsar_command *command) {
    struct request *request = NULL;
    bool is_error = command->type == PROTO_PULSAR_ERROR;
    uint64_t id = is_error ? command->error.request_id : PROXY_NO_REQUEST;
    for (size_t i = 0; i < KINDS; i++) {
        if (kinds[i].response == command->type)
            id = *request_id_field_at(command, kinds[i].response_id_at);
    }
    HASH_FIND(hh, line->lookups->requests, &id, sizeof(id), request);
    if (!request || request->line != line) return NULL;
    return is_error || request->kind->response == command->type ? request : NULL;
}

static void on_command(struct proxy_link *link, struct proto_pulsar_command *command) {
    struct line *line = rt_container_of(link, struct line, link);
    struct proxy_lookups *lookups = line->lookups;
    struct request *request = request_of_reply(line, command);
    if (!request) return;
    if (command->type == PROTO_PULSAR_ERROR) {
        request_fail(lookups, request, command->error.error, command->error.message);
    } else if (command->type == PROTO_PULSAR_LOOKUP_RESPONSE) {
        lookup_continue(lookups, request, &command->lookup_response);
    } else {
        *request_id_field_at(command, request->kind->response_id_at) = request->client_id;
        proxy_command_send(&lookups->client->conn, command);
        request_free(lookups, request);
    }
    probe_finish_if_done(lookups);
}

// LINES

static void on_connected(struct proxy_link *link, const struct proto_pulsar_connected *connected,
                         struct rt_bytes frame) {
    (void)connected, (void)frame;
    rt_list_each (node, &rt_container_of(link, struct line, link)->requests)
        rt_conn_send(&link->conn,
                     rt_buf_bytes(&rt_container_of(node, struct request, node)->frame));
}

static void connection_close(struct line *line, rt_err why) {
    line->is_closing = true;
    rt_conn_close(&line->link.conn, why);
}

static void silence_check(struct line *line, uint64_t now_ns) {
    static const struct proto_pulsar_command ping = {.type = PROTO_PULSAR_PING};
    if (!line->link.is_connected || now_ns - line->link.heard_ns < CHECK_NS) return;
    if (line->pinged_ns > line->link.heard_ns) return connection_close(line, RT_ETIMEDOUT);
    line->pinged_ns = now_ns;
    proxy_command_send(&line->link.conn, &ping);
}

static void on_connection_check_timer(struct rt_timer *timer) {
    struct line *line = rt_container_of(timer, struct line, check);
    struct proxy_lookups *lookups = line->lookups;
    uint64_t now_ns = rt_loop_now(timer->loop);
    rt_list_each_safe (node, &line->requests) {
        struct request *request = rt_container_of(node, struct request, node);
        if (now_ns - request->since_ns >= REQUEST_NS)
            request_fail_not_ready(lookups, request, "the broker has not answered within 30 s");
    }
    if (!rt_list_is_empty(&line->requests)) {
        silence_check(line, now_ns);
        rt_timer_after(timer, CHECK_NS);
    } else if (now_ns - line->used_ns >= IDLE_NS) {
        connection_close(line, RT_OK);
    } else {
        rt_timer_at(timer, line->used_ns + IDLE_NS);
    }
    probe_finish_if_done(lookups);
}

static void lookups_maybe_free(struct proxy_lookups *lookups) {
    if (!lookups->is_closed || !rt_list_is_empty(&lookups->lines)) return;
    rt_buf_fini(&lookups->probe_failure);
    rt_free(lookups);
}

static void on_connection_closed(struct proxy_link *link, enum proto_pulsar_server_error error,
                                 const char *why) {
    struct line *line = rt_container_of(link, struct line, link);
    struct proxy_lookups *lookups = line->lookups;
    unsigned restarts_max = site_of(lookups)->config->service_count;
    rt_timer_cancel(&line->check);
    rt_list_remove(&line->node);
    if (!rt_list_is_empty(&line->requests)) {
        proxy_warn(lookups->client->shard, "lookups interrupted why=\"%s\"", why);
        lookups->service++;
    }
    rt_list_each_safe (node, &line->requests) {
        struct request *request = rt_container_of(node, struct request, node);
        if (error != PROTO_PULSAR_ERR_SERVICE_NOT_READY || request->restarts++ == restarts_max) {
            request_fail(lookups, request, error, rt_bytes_of(why));
            continue;
        }
        lookup_set_authoritative(request, false);
        request_send(lookups, request, current_service_target(lookups));
    }
    rt_free(line);
    if (lookups->is_closed) return lookups_maybe_free(lookups);
    probe_finish_if_done(lookups);
}

static const struct proxy_link_events line_events = {
    .connected = on_connected, .command = on_command, .closed = on_connection_closed};

// REQUESTS

// Removes the fields by which a client could choose the role, the listener or the owner that the
// broker assumes.
static void original_auth_remove(struct proto_pulsar_command *command) {
    if (command->type == PROTO_PULSAR_LOOKUP) {
        const struct proto_pulsar_lookup given = command->lookup;
        command->lookup = (struct proto_pulsar_lookup){.topic = given.topic,
                                                       .properties = given.properties,
                                                       .properties_count = given.properties_count};
    } else if (command->type == PROTO_PULSAR_PARTITIONED_METADATA) {
        struct proto_pulsar_partitions *partitions = &command->partitions;
        partitions->has_original_principal = false;
        partitions->has_original_auth_data = partitions->has_original_auth_method = false;
    }
}

static struct request *request_new(struct proxy_lookups *lookups, const struct kind *kind,
                                   struct proto_pulsar_command *command) {
    struct request *request = RT_NEW(struct request);
    request->kind = kind;
    request->client_id = *request_id_field_at(command, kind->request_id_at);
    request->since_ns = rt_loop_now(lookups->client->shard->loop);
    original_auth_remove(command);
    request->id = *request_id_field_at(command, kind->request_id_at) = lookups->next_id++;
    proxy_frame_encode(command, &request->frame);
    rt_list_init(&request->node);
    HASH_ADD(hh, lookups->requests, id, sizeof(request->id), request);
    return request;
}

static bool request_charge(struct proxy_site *site, struct request *request) {
    size_t size = sizeof(*request) + request->frame.capacity;
    if (!rt_budget_try_charge(&site->lookups, 1)) return false;
    if (rt_budget_try_charge(&site->lookup_memory, size)) request->charged = size;
    if (!request->charged) rt_budget_release(&site->lookups, 1);
    return request->charged > 0;
}

bool proxy_lookups_serve(struct proxy_lookups *lookups, struct proto_pulsar_command *command) {
    const struct kind *kind = kinds;
    while (kind < kinds + KINDS && kind->request != command->type) kind++;
    if (kind == kinds + KINDS) return false;
    struct request *request = request_new(lookups, kind, command);
    proxy_count(lookups->client->shard, kind->served, 1);
    if (request->frame.size > REQUEST_SIZE_MAX) {
        request_fail(lookups, request, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                     RT_BYTES_LITERAL("the request is larger than 64 KiB"));
    } else if (!request_charge(site_of(lookups), request)) {
        proxy_count(lookups->client->shard, kind->rejected, 1);
        request_fail(
            lookups, request, kind->overload,
            RT_BYTES_LITERAL("the proxy has too many lookups (maxConcurrentLookupRequests)"));
    } else {
        request_send(lookups, request, current_service_target(lookups));
    }
    return true;
}

// A client has one probe at most, so the limit of connections bounds them.
void proxy_lookups_probe(struct proxy_lookups *lookups, struct rt_bytes topic,
                         struct proxy_probe *probe) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_LOOKUP, .lookup.topic = topic};
    assert(!lookups->probe && kinds[0].request == PROTO_PULSAR_LOOKUP);
    struct request *request = request_new(lookups, &kinds[0], &command);
    request->is_probe = true;
    lookups->probe = probe;
    request_send(lookups, request, current_service_target(lookups));
}

// LIFE

struct proxy_lookups *proxy_lookups_open(struct proxy_client *client) {
    struct proxy_lookups *lookups = RT_NEW(struct proxy_lookups);
    lookups->client = client;
    lookups->service = (unsigned)rt_random_u64(rt_loop_random(client->shard->loop)) % 1024;
    rt_list_init(&lookups->lines);
    return lookups;
}

void proxy_lookups_close(struct proxy_lookups *lookups) {
    lookups->is_closed = true;
    lookups->probe = NULL;
    while (lookups->requests) request_free(lookups, lookups->requests);
    rt_list_each (node, &lookups->lines)
        connection_close(rt_container_of(node, struct line, node), RT_OK);
    lookups_maybe_free(lookups);
}
