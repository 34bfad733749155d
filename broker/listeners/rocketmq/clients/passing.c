// Requests that are passed on to one client, on whichever broker it is: replies, and mqadmin's
// request for a consumer's status. Nothing is stored.
//
//   request  parts: the key of a roster, the client's id, a binary header; then the body
//   answer    be32 code of the client, or -1 if it was silent; its body. Empty: it is not here.
#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/service/rpc/remote.h"
#include "runtime/digest/sha256.h"
#include "runtime/utf8.h"

enum { CLIENT_MS = BROKER_REMOTE_TIMEOUT_MS - 2000, SILENT = -1, FIELDS_MAX = 16 };

// ADDRESSES. The address of a client without a role is its id. Otherwise it is the start of the id,
// ROLE_MARK, and 128 bits of a hash of role and id.

#define ROLE_MARK "@role:"

struct rt_bytes rocketmq_reply_address(struct rocketmq_request *request, struct rt_bytes id) {
    enum { SHOWN_BYTES_MAX = 200 };
    const char *role = request->conn->principal.role;
    uint8_t digest[RT_SHA256_SIZE];
    if (!role) return id;
    rt_hmac_sha256_of(RT_BYTES(role, strlen(role) + 1), id, digest);
    struct rt_reader reader = rt_reader_over(RT_BYTES(digest, sizeof(digest)));
    const unsigned long long high = rt_read_be64(&reader), low = rt_read_be64(&reader);
    if (id.size > SHOWN_BYTES_MAX) id.size = rt_utf8_valid_size(RT_BYTES(id.data, SHOWN_BYTES_MAX));
    return rt_bytes_of(rt_arena_print(&request->arena, "%.*s" ROLE_MARK "%016llx%016llx",
                                      (int)id.size, (const char *)id.data, high, low));
}

// A request message that a consumer forwards keeps its reply address.
void rocketmq_reply_address_put(struct rocketmq_request *request, struct broker_message *stored) {
    struct proto_pulsar_property *all = (void *)(uintptr_t)stored->properties;
    for (size_t i = 0; request->conn->principal.role && i < stored->properties_count; i++) {
        const struct rt_bytes id = all[i].value;
        if (rt_bytes_equal(all[i].key, RT_BYTES_LITERAL("REPLY_TO_CLIENT")) && id.size &&
            !memmem(id.data, id.size, ROLE_MARK, strlen(ROLE_MARK)))
            all[i].value = rocketmq_reply_address(request, id);
    }
}

// AT THE CLIENT

static void on_client_reply(struct rocketmq_call *call, const struct proto_rocketmq_header *answer,
                            struct rt_bytes body) {
    struct rocketmq_visit *visit = rt_container_of(call, struct rocketmq_visit, call);
    struct rt_writer writer = rt_writer_into(&visit->answer);
    rt_write_be32(&writer, (uint32_t)(answer ? answer->code : SILENT));
    rt_write_bytes(&writer, body);
    rocketmq_visit_end(visit);
}

// Any logged-in client can claim an id, so the connection must also have passed a permission check
// in its namespace.
static struct rocketmq_conn *client_find(const struct rocketmq_roster *roster, struct rt_bytes id) {
    for (struct rt_list *node = roster->members.prev; node != &roster->members; node = node->prev) {
        const struct rocketmq_member *member = rocketmq_member_of(node);
        struct rocketmq_conn *conn = member->conn;
        const bool has_right =
            conn->was_permitted || broker_principal_is_superuser(&conn->principal);
        if (has_right && !conn->is_closed && rt_bytes_equal(member->said.id, id)) return conn;
    }
    return NULL;
}

void rocketmq_visit_forward_to_client(struct rocketmq_visit *visit) {
    struct rt_reader reader = rt_reader_over(visit->query);
    const struct rocketmq_roster *roster =
        rocketmq_roster_find(visit->server, broker_sized_read(&reader));
    const struct rt_bytes id = broker_sized_read(&reader), head = broker_sized_read(&reader);
    struct rocketmq_conn *conn = roster && !visit->answer.size ? client_find(roster, id) : NULL;
    struct proto_rocketmq_header header;
    struct rt_arena arena = {0};
    visit->call = (struct rocketmq_call){.done = on_client_reply, .timeout_ms = CLIENT_MS};
    if (!conn || !proto_rocketmq_header_decode(head, true, &arena, &header))
        rocketmq_visit_end(visit);
    else if (!rocketmq_conn_call(conn, header, rt_read_rest(&reader), &visit->call))
        on_client_reply(&visit->call, NULL, RT_BYTES(NULL, 0));
    rt_arena_fini(&arena);
}

// AT THE SENDER

static void on_forwarded(struct rocketmq_request *request, struct rt_bytes answer) {
    struct rt_reader reader = rt_reader_over(answer);
    const int32_t code = (int32_t)rt_read_be32(&reader);
    if (rt_reader_failed(&reader))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "The client is not connected");
    if (code == SILENT)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "The client has not answered");
    if (code)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "The client has answered %d", code);
    if (request->header.code == PROTO_ROCKETMQ_GET_CONSUMER_STATUS)
        return rocketmq_answer(request, PROTO_ROCKETMQ_OK, rt_read_rest(&reader));
    rocketmq_answer_number(request, "msgId", 0);
    rocketmq_answer_number(request, "queueId", 0);
    rocketmq_answer_number(request, "queueOffset", 0);
    rocketmq_answer_ok(request);
}

struct letter {
    enum rocketmq_role role;
    struct rt_bytes name, id, body;
    int32_t code;
    struct proto_rocketmq_field fields[FIELDS_MAX];
    size_t count;
};

static void field_add(struct letter *letter, const char *name, struct rt_bytes value) {
    if (value.data)
        letter->fields[letter->count++] = (struct proto_rocketmq_field){rt_bytes_of(name), value};
}

static void request_forward(struct rocketmq_request *request, const struct letter *letter) {
    const struct proto_rocketmq_header header = {.code = letter->code,
                                                 .is_binary = true,
                                                 .fields = letter->fields,
                                                 .field_count = letter->count};
    struct rt_buf query = {0}, head = {0};
    proto_rocketmq_header_encode(&header, 0, &head);
    rocketmq_part_append(&query, rocketmq_roster_key(request->server, request->conn->space,
                                                     letter->role, letter->name));
    rocketmq_part_append(&query, letter->id);
    rocketmq_part_append(
        &query, rt_bytes_skip(rt_buf_bytes(&head), sizeof(uint32_t) + PROTO_ROCKETMQ_KIND_BYTES));
    rt_buf_append(&query, letter->body);
    rocketmq_request_charge(request, 2 * query.size);
    if (query.size >= BROKER_REMOTE_BYTES_MAX)
        rocketmq_refuse(request, PROTO_ROCKETMQ_ILLEGAL_MESSAGE, "A reply has at most %d bytes",
                        BROKER_REMOTE_BYTES_MAX);
    else
        rocketmq_request_fanout(request, ROCKETMQ_TELL_CLIENT, rt_buf_bytes(&query), on_forwarded);
    rt_buf_fini(&query);
    rt_buf_fini(&head);
}

static void reply_forward(struct rocketmq_request *request) {
    // In the order of their one-letter names: "a", "b" and so on.
    static const char *const names[] = {
        "producerGroup", "topic", "defaultTopic", "defaultTopicQueueNums", "queueId", "sysFlag",
        "bornTimestamp", "flag",  "properties",   "reconsumeTimes",        "unitMode"};
    const bool is_short = request->header.code == PROTO_ROCKETMQ_REPLY_SHORT;
    struct letter letter = {.role = ROCKETMQ_CLIENT,
                            .body = rt_slice_bytes(request->body),
                            .code = PROTO_ROCKETMQ_PUSH_REPLY};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char short_name[] = {(char)('a' + i), 0};
        field_add(&letter, names[i], rocketmq_field(request, is_short ? short_name : names[i]));
    }
    const struct rt_bytes properties = rocketmq_field(request, is_short ? "i" : "properties");
    letter.name = letter.id = proto_rocketmq_property(properties, "REPLY_TO_CLIENT");
    if (!letter.id.size || properties.size > PROTO_ROCKETMQ_PROPERTIES_BYTES_MAX ||
        letter.body.size > PROTO_ROCKETMQ_BODY_BYTES_MAX)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ILLEGAL_MESSAGE,
                               "The reply is too large, or lacks the property REPLY_TO_CLIENT");
    // Java expects an address to follow a slash.
    struct rt_arena *arena = &request->arena;
    const unsigned long long now_ms = rocketmq_wall_ms(request->server);
    field_add(&letter, "bornHost",
              rt_bytes_of(rt_arena_print(arena, "/%s", rt_conn_peer(&request->conn->net.stream))));
    field_add(&letter, "storeHost",
              rt_bytes_of(rt_arena_print(arena, "/%s", request->conn->address)));
    field_add(&letter, "storeTimestamp", rt_bytes_of(rt_arena_print(arena, "%llu", now_ms)));
    request_forward(request, &letter);
}

// Needs the right to write to the cluster's reply topic, whichever topic the request names.
void rocketmq_reply_handle(struct rocketmq_request *request) {
    struct broker_name *topic = rt_arena_zero(&request->arena, 1, sizeof(*topic));
    const char *given =
        rt_arena_print(&request->arena, "%s_REPLY_TOPIC", request->server->settings->cluster);
    if (!rocketmq_topic_resolve(request->conn->space, rt_bytes_of(given), &request->arena, topic))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "%s is no name of a topic", given);
    rocketmq_request_permit(request, broker_topic_access(topic, BROKER_OP_WRITE), reply_forward);
}

static void status_query_forward(struct rocketmq_request *request) {
    struct letter letter = {.role = ROCKETMQ_CONSUMER,
                            .name = rocketmq_field(request, "consumerGroup"),
                            .id = rocketmq_field(request, "clientId"),
                            .code = PROTO_ROCKETMQ_GET_CONSUMER_STATUS};
    field_add(&letter, "consumerGroup", letter.name);
    field_add(&letter, "clientId", letter.id);
    field_add(&letter, "jstackEnable", rocketmq_field(request, "jstackEnable"));
    request_forward(request, &letter);
}

// The answer has a client's settings and stacks, so a grant on any one topic is not enough.
void rocketmq_status_handle(struct rocketmq_request *request) {
    const struct rt_bytes group = rocketmq_field(request, "consumerGroup");
    struct broker_access access = rocketmq_group_access(request->conn, group, BROKER_OP_READ);
    access.action = BROKER_MANAGE;
    if (rocketmq_need_group(request, group))
        rocketmq_request_permit(request, access, status_query_forward);
}
