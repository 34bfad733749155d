#include "broker/listeners/kafka/operating/requests.h"

#include <string.h>

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/core/stand_in.h"
#include "broker/listeners/kafka/operating/group_json.h"
#include "broker/service/groups/coordinator.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/remote.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/fetch.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/shares.h"

enum { GROUP_ITEMS_MAX = 10000 };  // They have to fit BROKER_REMOTE_BYTES_MAX.

static const struct broker_refusal invalid = {BROKER_REASON_NOT_ALLOWED,
                                              "The broker does not understand the request"},
                                   unanswered = {BROKER_REASON_NOT_READY,
                                                 "The broker has not answered the request"};

// KAFKA'S REQUESTS

bool kafka_requester_encode(const char *space, const struct broker_principal *principal,
                            struct rt_buf *out) {
    char host[RT_IP_TEXT_SIZE] = "";
    if (broker_host_is_known(&principal->lists.host)) rt_ip_print(&principal->lists.host, host);
    json_t *asker = json_pack("[s, s?, s?, s?, s?, s]", space, principal->role, principal->proxy,
                              principal->lists.client, principal->lists.proxy, host);
    if (!asker) return false;
    rt_json_print(asker, out);
    rt_buf_print(out, "\n");
    json_decref(asker);
    return true;
}

static bool api_is_allowed_for_admin_jobs(struct rt_bytes frame) {
    static const struct proto_kafka_api *const apis[] = {
        &proto_kafka_list_offsets_api,
        &proto_kafka_describe_configs_api,
        &proto_kafka_list_groups_api,
        &proto_kafka_delete_groups_api,
        &proto_kafka_offset_fetch_api,
        &proto_kafka_offset_commit_api,
        &proto_kafka_describe_share_group_offsets_api,
        &proto_kafka_alter_share_group_offsets_api,
        NULL};
    struct proto_kafka_header header;
    if (proto_kafka_header_decode(frame, &header)) return false;
    for (size_t i = 0; apis[i]; i++) {
        if (apis[i]->key == header.api_key) return true;
    }
    return false;
}

static void on_response(void *context, struct rt_bytes response) {
    broker_remote_answer(context, response.size ? NULL : &unanswered, response);
}

static void request_serve(struct broker_remote_request *request) {
    struct kafka_server *server = request->context;
    const struct rt_bytes bytes = request->bytes;
    const uint8_t *end = bytes.size ? memchr(bytes.data, '\n', bytes.size) : NULL;
    struct rt_reader reader = rt_reader_over(bytes);
    json_t *asker = NULL;
    if (!end) return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    RT_IGNORE(rt_json_parse(rt_read_bytes(&reader, (size_t)(end - bytes.data) + 1), &asker,
                            NULL));  // It then has no namespace.
    const struct kafka_stand_in_call call = {
        .space = json_string_value(json_array_get(asker, 0)),
        .role = json_string_value(json_array_get(asker, 1)),
        .proxy = json_string_value(json_array_get(asker, 2)),
        .lists = {json_string_value(json_array_get(asker, 3)),
                  json_string_value(json_array_get(asker, 4)),
                  broker_host_of(json_string_value(json_array_get(asker, 5)))},
        .frame = rt_read_bytes(&reader, rt_read_be32(&reader)),
        .done = on_response,
        .context = request};
    if (!call.space || !kafka_namespace_is_legal(rt_bytes_of(call.space)) ||
        !api_is_allowed_for_admin_jobs(call.frame))
        broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    else if (server->is_stopping)
        broker_remote_answer(request, &unanswered, RT_BYTES(NULL, 0));
    else
        kafka_stand_in_run_request(server, &call);
    json_decref(asker);
}

// ONE GROUP, at its coordinator

static void group_query_serve(struct broker_remote_request *request) {
    struct rt_bytes space_name, name;
    struct rt_buf text = {0};
    size_t room = GROUP_ITEMS_MAX;
    if (!coord_group_key_split(request->key, &space_name, &name))
        return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    const struct coord_group_space *space = coord_machine_namespace(request->state, space_name);
    struct coord_group *group = NULL;
    if (space) HASH_FIND(hh, space->groups, request->key.data, request->key.size, group);
    json_t *shown =
        group && coord_group_exists(group) && !coord_group_is_of_deleted_namespace(group)
            ? kafka_group_json(group, &room)
            : NULL;
    broker_partition_name(broker_machines_topic(kafka_group_machines(request->context)),
                          broker_machine_partition(request->machine), &text);
    json_t *answer = json_pack("{s:o, s:o*, s:b}", "coordinator", rt_json_text(rt_buf_bytes(&text)),
                               "group", shown, "complete", room > 0);
    rt_buf_clear(&text);
    rt_json_print(answer, &text);
    broker_remote_answer(request, NULL, rt_buf_bytes(&text));
    json_decref(answer);
    rt_buf_fini(&text);
}

void kafka_query_handlers_register(struct kafka_server *server) {
    const struct broker_remote_handler handlers[] = {
        {KAFKA_ASK_OWNER, .run = request_serve, .context = server},
        {KAFKA_ASK_BROKER, .run = request_serve, .context = server, .is_of_broker = true},
        {KAFKA_ASK_GROUP, kafka_group_machines(server), .run = group_query_serve,
         .context = server}};
    for (size_t i = 0; i < sizeof(handlers) / sizeof(handlers[0]); i++)
        broker_remote_handler_add(server->service, &handlers[i]);
}
