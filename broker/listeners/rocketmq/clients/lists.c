// Lists of clients on all brokers: the members of a group, and connections for mqadmin.

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "runtime/json/json.h"
#include "runtime/json/strings.h"
#include "runtime/sort.h"

// MEMBERS. Requests for one group share a fan-out query, but only one that begins after they have
// arrived. So a client sees all heartbeats that were answered before it asked.

struct rocketmq_members_request {
    struct rocketmq_server *server;
    struct broker_broadcast fanout;
    struct rt_list asking, next;  // of struct asker
    UT_hash_handle hh;
    uint8_t key[];
};

struct asker {
    struct rocketmq_request *request;
    struct rocketmq_members_request *query;
    struct rt_list link;
};

void rocketmq_visit_collect_member_ids(struct rocketmq_visit *visit) {
    struct rocketmq_roster *roster = rocketmq_roster_find(visit->server, visit->query);
    if (!roster) return rocketmq_visit_end(visit);
    rt_list_each (node, &roster->members) {
        const struct rocketmq_member *member = rocketmq_member_of(node);
        if (!member->conn->is_closed) rocketmq_part_append(&visit->answer, member->said.id);
    }
    rocketmq_visit_end(visit);
}

// Sorts and removes duplicates: a client that has reconnected may still have its old connection.
size_t rocketmq_ids_sort(struct rt_bytes answers, struct rt_buf *list) {
    for (struct rt_reader reader = rt_reader_over(answers); rt_reader_left(&reader);) {
        const struct rt_bytes id = broker_sized_read(&reader);
        rt_buf_append(list, RT_BYTES(&id, sizeof(id)));
    }
    return rt_sort_unique(list->data, list->size / sizeof(struct rt_bytes), sizeof(struct rt_bytes),
                          rt_order_bytes);
}

static void ids_print(struct rt_bytes answers, struct rt_buf *out) {
    struct rt_buf list = {0};
    const size_t count = rocketmq_ids_sort(answers, &list);
    const struct rt_bytes *ids = (void *)list.data;
    for (size_t i = 0; i < count; i++) {
        rt_buf_append(out, rt_bytes_of(i ? "," : "{\"consumerIdList\":["));
        rt_json_print_string(ids[i], out);
    }
    if (count) rt_buf_append(out, RT_BYTES_LITERAL("]}"));
    rt_buf_fini(&list);
}

static void query_advance(struct rocketmq_members_request *self) {
    if (!rt_list_is_empty(&self->asking)) return;
    broker_broadcast_abandon(&self->fanout);
    rt_list_splice(&self->asking, &self->next);
    if (!rt_list_is_empty(&self->asking))
        return rocketmq_fanout_start(self->server, &self->fanout, ROCKETMQ_ASK_IDS,
                                     RT_BYTES(self->key, self->hh.keylen));
    HASH_DEL(rocketmq_clients_of(self->server)->requests, self);
    rt_free(self);
}

// Replies for a group without consumers. Clients keep their queues after an error or an empty list.
// So after rocketmq_conn_prompt_heartbeat() the client gets a placeholder member, and gives its
// queues up.
static void no_consumers_answer(struct rocketmq_request *request) {
    if (!rocketmq_member_find(request->conn, ROCKETMQ_STRANGER,
                              rocketmq_field(request, "consumerGroup")))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "The group has no consumer");
    rocketmq_answer(request, PROTO_ROCKETMQ_OK,
                    RT_BYTES_LITERAL("{\"consumerIdList\":[\"awaiting-a-heartbeat\"]}"));
}

static void on_member_ids_collected(struct broker_broadcast *fanout, const char *why,
                                    struct rt_bytes answers) {
    struct rocketmq_members_request *self =
        rt_container_of(fanout, struct rocketmq_members_request, fanout);
    struct rt_buf body = {0};
    ids_print(answers, &body);
    for (struct rt_list *node; (node = rt_list_pop_front(&self->asking));) {
        struct rocketmq_request *request = rt_container_of(node, struct asker, link)->request;
        if (why)
            rocketmq_fail_for_now(request, why);
        else if (!body.size)
            no_consumers_answer(request);
        else
            rocketmq_answer(request, PROTO_ROCKETMQ_OK, rt_buf_bytes(&body));
    }
    rt_buf_fini(&body);
    query_advance(self);
}

static void request_abort(struct rocketmq_request *request) {
    struct asker *asker = request->state;
    rt_list_remove(&asker->link);
    query_advance(asker->query);
    rocketmq_fail_for_now(request, "The broker is stopping");
}

void rocketmq_members_handle(struct rocketmq_request *request) {
    struct rocketmq_clients *clients = rocketmq_clients_of(request->server);
    const struct rt_bytes group = rocketmq_field(request, "consumerGroup");
    struct rocketmq_member *member = rocketmq_member_find(request->conn, ROCKETMQ_CONSUMER, group);
    const struct rt_bytes key =
        rocketmq_roster_key(request->server, request->conn->space, ROCKETMQ_CONSUMER, group);
    struct rocketmq_members_request *self = NULL;
    if (member) member->is_told = false;
    HASH_FIND(hh, clients->requests, key.data, key.size, self);
    if (!self) {
        self = rt_alloc_zero(1, sizeof(*self) + key.size);
        memcpy(self->key, key.data, key.size);
        self->server = request->server;
        self->fanout = (struct broker_broadcast){.done = on_member_ids_collected};
        rt_list_init(&self->asking);
        rt_list_init(&self->next);
        HASH_ADD_KEYPTR(hh, clients->requests, self->key, key.size, self);
    }
    struct asker *asker = request->state = rt_arena_alloc(&request->arena, sizeof(*asker));
    *asker = (struct asker){.request = request, .query = self};
    request->hurry = request_abort;
    rt_list_push_back(&self->next, &asker->link);
    query_advance(self);
}

// CONNECTIONS. Each loop with members answers a whole body, and the bodies are merged.

static void subscriptions_describe(const struct rocketmq_declaration *said, json_t *table) {
    for (size_t i = 0; i < said->interest_count; i++) {
        const struct rocketmq_interest *each = &said->interests[i];
        json_t *topic = rt_json_text(each->topic);
        json_object_set_new(table, json_string_value(topic),
                            json_pack("{sOsssosI}", "topic", topic, "expressionType",
                                      each->subscription.is_sql ? "SQL92" : "TAG", "subString",
                                      rt_json_text(each->subscription.expression), "subVersion",
                                      (json_int_t)each->subscription.version));
        json_decref(topic);
    }
}

void rocketmq_visit_collect_connections(struct rocketmq_visit *visit) {
    struct rocketmq_roster *roster = rocketmq_roster_find(visit->server, visit->query);
    if (!roster) return rocketmq_visit_end(visit);
    json_t *list = json_array(), *body = json_pack("{so}", "connectionSet", list);
    rt_list_each (node, &roster->members) {
        struct rocketmq_member *member = rocketmq_member_of(node);
        json_array_append_new(
            list, json_pack("{sssosssi}", "clientAddr", rt_conn_peer(&member->conn->net.stream),
                            "clientId", rt_json_text(member->said.id), "language",
                            member->said.language ? member->said.language : "OTHER", "version",
                            (int)member->conn->version));
    }
    if (roster->role == ROCKETMQ_CONSUMER) {
        const struct rocketmq_declaration *said = &rocketmq_member_of(roster->members.prev)->said;
        json_t *table = json_object();
        subscriptions_describe(said, table);
        json_object_set_new(body, "subscriptionTable", table);
        json_object_set_new(body, "consumeType", rt_json_text(said->consume_type));
        json_object_set_new(body, "messageModel", rt_json_text(said->model));
        json_object_set_new(body, "consumeFromWhere", rt_json_text(said->start));
    }
    struct rt_buf text = {0};
    rt_json_print(body, &text);
    rocketmq_part_append(&visit->answer, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(body);
    rocketmq_visit_end(visit);
}

static void on_connections_collected(struct rocketmq_request *request, struct rt_bytes answers) {
    const bool is_of_consumers = request->header.code == PROTO_ROCKETMQ_LIST_CONSUMERS;
    if (!answers.size)
        return rocketmq_refuse(
            request, is_of_consumers ? PROTO_ROCKETMQ_CONSUMER_OFFLINE : PROTO_ROCKETMQ_ERROR,
            "No client of the group is connected");
    json_t *list = json_array(), *body = json_pack("{so}", "connectionSet", list);
    for (struct rt_reader reader = rt_reader_over(answers); rt_reader_left(&reader);) {
        json_t *part = NULL;
        struct rt_why why;
        if (rt_json_parse(broker_sized_read(&reader), &part, &why)) continue;
        json_array_extend(list, json_object_get(part, "connectionSet"));
        json_object_update_missing(json_object_get(body, "subscriptionTable"),
                                   json_object_get(part, "subscriptionTable"));
        json_object_update_missing(body, part);
        json_decref(part);
    }
    rocketmq_answer_json(request, body);
}

void rocketmq_connections_handle(struct rocketmq_request *request) {
    const bool is_of_consumers = request->header.code == PROTO_ROCKETMQ_LIST_CONSUMERS;
    const struct rt_bytes key = rocketmq_roster_key(
        request->server, request->conn->space,
        is_of_consumers ? ROCKETMQ_CONSUMER : ROCKETMQ_PRODUCER,
        rocketmq_field(request, is_of_consumers ? "consumerGroup" : "producerGroup"));
    rocketmq_request_fanout(request, ROCKETMQ_ASK_CONNECTIONS, key, on_connections_collected);
}

// READERS

void rocketmq_visit_collect_topic_groups(struct rocketmq_visit *visit) {
    struct rt_reader reader = rt_reader_over(visit->query);
    const struct rt_bytes space = broker_sized_read(&reader), topic = rt_read_rest(&reader);
    struct rocketmq_roster *roster = rocketmq_clients_of(visit->server)->rosters;
    for (; roster; roster = roster->hh.next) {
        if (roster->role != ROCKETMQ_CONSUMER || !rt_bytes_equal(rt_bytes_of(roster->key), space))
            continue;
        if (rocketmq_member_subscription(rocketmq_member_of(roster->members.prev), topic))
            rocketmq_part_append(&visit->answer, roster->name);
    }
    rocketmq_visit_end(visit);
}
