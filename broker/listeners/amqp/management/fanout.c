#include "broker/listeners/amqp/management/fanout.h"

#include "broker/listeners/amqp/management/scopes.h"
#include "broker/listeners/amqp/management/values.h"
#include "broker/service/rpc/brokers.h"
#include "broker/service/rpc/fan_out.h"
#include "runtime/json/size.h"

#define HANDLER "amqp.facts"

// ANSWERING. An empty answer means that the loop cannot answer.

struct visit {
    struct rt_task task;
    struct broker_remote_request *request;
    struct amqp_server *home, *asked;
    json_t *query;
    struct rt_buf answer;
};

static void on_facts_collected(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, task);
    broker_remote_answer(visit->request, NULL, rt_buf_bytes(&visit->answer));
    broker_service_unref(visit->home->service);
    json_decref(visit->query);
    rt_buf_fini(&visit->answer);
    rt_free(visit);
}

static void facts_collect(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, task);
    if (visit->asked->meters) amqp_facts_answer(visit->asked, visit->query, &visit->answer);
    rt_task_init(task, on_facts_collected, HANDLER);
    rt_post(visit->home->loop, task);
}

static void on_facts_query(struct broker_remote_request *request) {
    struct amqp_server *server = request->context;
    struct rt_why why;
    if (broker_service_is_stopping(request->service) || rt_json_is_too_large(request->bytes))
        return broker_remote_answer(request, NULL, RT_BYTES_LITERAL(""));
    struct visit *visit = RT_NEW(struct visit);
    visit->request = request;
    visit->home = server;
    visit->query = amqp_object_parse(request->bytes, &why);
    uint64_t loop = (uint64_t)json_integer_value(json_object_get(visit->query, "loop"));
    visit->asked = &server->all[loop % server->service->count];
    broker_service_ref(server->service);
    rt_task_init(&visit->task, facts_collect, HANDLER);
    rt_post(visit->asked->loop, &visit->task);
}

void amqp_fanout_serve(struct amqp_server *server) {
    const struct broker_remote_handler handler = {
        .name = HANDLER, .run = on_facts_query, .context = server, .is_of_broker = true};
    broker_remote_handler_add(server->service, &handler);
}

// ASKING

// Where the next page of a broker begins. Its loops are asked one after another.
struct cursor {
    const char *broker, *node;
    uint64_t loop, from, skip;
};

struct round {
    struct amqp_call *call;
    struct amqp_fanout fanout;
    struct broker_remote_brokers brokers;
    struct broker_fan_out fan_out;
    struct cursor *cursors;
    json_t *query;
};

static bool page_request(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    const struct round *round = rt_container_of(fan_out, struct round, fan_out);
    const struct cursor *cursor = &round->cursors[index];
    struct rt_buf text = {0};
    json_object_set_new(round->query, "node", json_string(cursor->node));
    amqp_member_set_count(round->query, "loop", cursor->loop);
    amqp_member_set_count(round->query, "from", cursor->from);
    amqp_member_set_count(round->query, "skip", cursor->skip);
    rt_json_print(round->query, &text);
    call->handler = HANDLER;
    call->broker = rt_bytes_of(cursor->broker);
    call->bytes = rt_arena_copy(scratch, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return true;
}

static bool on_page_received(struct broker_fan_out *fan_out, size_t index,
                             const struct broker_refusal *refusal, struct rt_bytes bytes) {
    const struct round *round = rt_container_of(fan_out, struct round, fan_out);
    struct cursor *cursor = &round->cursors[index];
    struct amqp_call *call = round->call;
    struct rt_why why;
    json_t *page = refusal || call->server->is_stopping ? NULL : amqp_object_parse(bytes, &why);
    json_t *rows = json_object_get(page, "rows");
    if (!rows && !round->fanout.accepts_gaps)
        amqp_call_refuse(call, 503, "the broker %s does not answer", cursor->node);
    json_array_extend(call->facts, rows);
    cursor->from = (uint64_t)json_integer_value(json_object_get(page, "from"));
    if (!json_is_true(json_object_get(page, "more"))) {
        cursor->from = cursor->skip = 0;
        cursor->loop++;
    } else if (cursor->from) {
        cursor->skip = (uint64_t)json_integer_value(json_object_get(page, "skip"));
    } else {
        cursor->skip += json_array_size(rows);
    }
    bool has_more = cursor->loop < (uint64_t)json_integer_value(json_object_get(page, "loops"));
    json_decref(page);
    return has_more;
}

static void on_last_page(struct broker_fan_out *fan_out) {
    amqp_call_arrive(rt_container_of(fan_out, struct round, fan_out)->call);
}

static void on_brokers_listed(struct broker_remote_brokers *query,
                              const struct broker_remote_broker *brokers, size_t count) {
    struct round *round = rt_container_of(query, struct round, brokers);
    struct amqp_call *call = round->call;
    if (!count) amqp_call_refuse(call, 503, "the brokers of the cluster are not known now");
    round->cursors = rt_arena_zero(&call->arena, count, sizeof(*round->cursors));
    for (size_t i = 0; i < count; i++) {
        struct cursor *cursor = &round->cursors[i];
        cursor->broker = rt_arena_optional_text(&call->arena, brokers[i].name);
        cursor->node = rt_arena_print(&call->arena, "geminga@%s", brokers[i].id);
        if (brokers[i].is_self) call->node = cursor->node;
        if (!round->fanout.about)
            json_array_append_new(call->facts,
                                  json_pack("{s:s, s:s, s:b, s:b}", "name", cursor->node, "type",
                                            "disc", "running", true, "being_drained", false));
    }
    round->fan_out = (struct broker_fan_out){.count = round->fanout.about ? count : 0,
                                             .prepare = page_request,
                                             .answered = on_page_received,
                                             .done = on_last_page};
    if (!broker_fan_out_start(call->server->service, &round->fan_out)) amqp_call_arrive(call);
}

void amqp_fanout_start(struct amqp_call *call, struct amqp_fanout fanout) {
    struct round *round = rt_arena_alloc(&call->arena, sizeof(*round));
    json_t *vhosts = json_object();
    amqp_scopes_each (scope, call) {
        if ((scope->rights & fanout.rights) == fanout.rights)
            json_object_set_new(vhosts, scope->space, json_string(scope->name));
    }
    json_t *query =
        json_pack("{s:s*, s:o, s:s*, s:s*, s:O*}", "about", fanout.about, "vhosts", vhosts, "name",
                  fanout.name, "reason", fanout.reason, "ids", fanout.ids);
    *round = (struct round){.call = call,
                            .fanout = fanout,
                            .brokers = {.listener = AMQP_LISTENER, .done = on_brokers_listed},
                            .query = amqp_call_keep(call, query)};
    call->facts = amqp_call_keep(call, json_array());
    amqp_call_await(call);
    broker_remote_brokers_list(call->server->service, &round->brokers);
}
