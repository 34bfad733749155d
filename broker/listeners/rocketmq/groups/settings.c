// The settings of a group, its consume modes and its deletion. A group needs no creation: without
// settings it has the defaults.
#include "broker/listeners/rocketmq/groups/settings.h"

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/popped.h"
#include "broker/service/groups/group.h"
#include "runtime/json/json.h"
#include "runtime/text/decimal.h"

enum { JSON_BYTES_MAX = 4096 };

// READING

struct reading {
    void *state;  // the caller's
    void (*done)(struct rocketmq_request *request, const struct rocketmq_group_settings *settings);
};

static void on_settings_answered(struct rocketmq_request *request,
                                 const struct broker_refusal *refusal, struct rt_bytes answer) {
    const struct reading *self = request->state;
    struct rt_reader reader = rt_reader_over(answer);
    const uint8_t switches = rt_read_u8(&reader);
    const int32_t retries_max = (int32_t)rt_read_be32(&reader);
    const struct rocketmq_group_settings settings = {.may_consume = !(switches & ROCKETMQ_IS_OFF),
                                                     .retries_max = retries_max,
                                                     .has_locks = switches & ROCKETMQ_HAS_LOCKS,
                                                     .pops = switches & ROCKETMQ_POPS,
                                                     .json = rt_read_rest(&reader)};
    request->state = self->state;
    if (refusal) return rocketmq_fail(request, refusal);
    self->done(request, &settings);
}

void rocketmq_request_group_settings(struct rocketmq_request *request, struct rt_bytes group,
                                     struct rt_bytes topic,
                                     void (*done)(struct rocketmq_request *request,
                                                  const struct rocketmq_group_settings *settings)) {
    struct reading *self = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct reading){request->state, done};
    request->state = self;
    const uint8_t pops = request->header.code == PROTO_ROCKETMQ_POP;
    struct rt_buf bytes = {0};
    rt_buf_append(&bytes, RT_BYTES(&pops, 1));
    rt_buf_append(&bytes, topic);
    rocketmq_coordinator_ask(request, group, ROCKETMQ_DESCRIBE, rt_buf_bytes(&bytes),
                             on_settings_answered);
    rt_buf_fini(&bytes);
}

json_t *rocketmq_settings_json(struct rt_bytes group, struct rt_bytes stored) {
    json_t *own = NULL;
    json_t *all =
        json_pack("{sbsbsbsbsisis{ss}sb}", "consumeEnable", 1, "consumeFromMinEnable", 1,
                  "consumeBroadcastEnable", 1, "consumeMessageOrderly", 0, "retryQueueNums", 1,
                  "retryMaxTimes", ROCKETMQ_RETRIES_DEFAULT, "groupRetryPolicy", "type",
                  "CUSTOMIZED", "notifyConsumerIdsChangedEnable", 1);
    struct rt_why why;
    if (!rt_json_parse(stored, &own, &why)) json_object_update(all, own);
    json_decref(own);
    json_object_set_new(all, "groupName", rt_json_text(group));
    return all;
}

static void on_group_settings_read(struct rocketmq_request *request,
                                   const struct rocketmq_group_settings *settings) {
    rocketmq_answer_json(request,
                         rocketmq_settings_json(rocketmq_field(request, "group"), settings->json));
}

void rocketmq_group_get_handle(struct rocketmq_request *request) {
    rocketmq_request_group_settings(request, rocketmq_field(request, "group"), RT_BYTES(NULL, 0),
                                    on_group_settings_read);
}

// CHANGING

struct change {
    struct rocketmq_request *request;
    const char *action;
    struct rt_bytes group, call, body;
    enum rocketmq_verb verb;
    struct broker_broadcast fanout;
    struct rt_reader marks;  // of a deletion, like the next
    struct rocketmq_lookup lookup;
};

// Failures are ignored: a loop that was not reached learns of the change with its next call.
static void on_brokers_notified(struct broker_broadcast *fanout, const char *why,
                                struct rt_bytes answers) {
    const struct change *self = rt_container_of(fanout, struct change, fanout);
    (void)why;
    (void)answers;
    rocketmq_answer(self->request, PROTO_ROCKETMQ_OK, self->body);
}

static void on_group_changed(struct rocketmq_request *request, const struct broker_refusal *refusal,
                             struct rt_bytes answer) {
    struct change *self = request->state;
    (void)answer;
    rocketmq_change_audit(request, self->action, "group", self->group,
                          refusal ? refusal->why : NULL);
    if (refusal) return rocketmq_fail(request, refusal);
    self->fanout = (struct broker_broadcast){.done = on_brokers_notified};
    rocketmq_fanout_start(request->server, &self->fanout, ROCKETMQ_TELL_GROUP,
                          coord_group_key(request->conn->space, self->group, &request->arena));
}

// It frees `bytes`.
static struct change *change_new(struct rocketmq_request *request, const char *action,
                                 struct rt_bytes group, enum rocketmq_verb verb,
                                 struct rt_buf *bytes) {
    struct change *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct change){.request = request,
                            .action = action,
                            .group = rt_arena_copy(&request->arena, group),
                            .call = rt_arena_copy(&request->arena, rt_buf_bytes(bytes)),
                            .verb = verb};
    rt_buf_fini(bytes);
    return self;
}

static void change_send(struct rocketmq_request *request) {
    const struct change *self = request->state;
    rocketmq_coordinator_ask(request, self->group, self->verb, self->call, on_group_changed);
}

void rocketmq_group_change(struct rocketmq_request *request, const char *action,
                           struct rt_bytes group, enum rocketmq_verb verb, struct rt_buf *bytes,
                           struct rt_bytes body) {
    change_new(request, action, group, verb, bytes)->body = body;
    change_send(request);
}

static void next_pop_subscription_delete(struct rocketmq_request *request);

static void on_leases_deleted(struct rocketmq_sheet *sheet) {
    next_pop_subscription_delete(sheet->request);
}

static void on_topic_found(struct rocketmq_lookup *lookup) {
    const struct change *self = rt_container_of(lookup, struct change, lookup);
    const struct rocketmq_topic *topic = &lookup->topic;
    if (topic->presence == ROCKETMQ_TOPIC_UNDECIDED)
        return rocketmq_fail_for_now(self->request, topic->why);
    if (topic->presence != ROCKETMQ_TOPIC_EXISTS)
        return next_pop_subscription_delete(self->request);
    rocketmq_pop_fanout_start(rocketmq_sheet_new(self->request, topic, 0, topic->partitions),
                              self->group, BROKER_LEASE_DELETE, false, on_leases_deleted);
}

static void next_pop_subscription_delete(struct rocketmq_request *request) {
    struct change *self = request->state;
    if (request->server->is_stopping)
        return rocketmq_fail_for_now(request, "The broker is stopping");
    for (struct rocketmq_mark mark; rocketmq_mark_read(&self->marks, &mark);) {
        if (mark.offset >= 0) continue;
        self->lookup = rocketmq_lookup_of(request, mark.topic, on_topic_found);
        self->lookup.is_fresh = true;
        return rocketmq_lookup_start(request->server, &self->lookup);
    }
    change_send(request);
}

static void on_offsets_listed(struct rocketmq_request *request,
                              const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct change *self = request->state;
    if (refusal) return rocketmq_fail(request, refusal);
    self->marks = rt_reader_over(rt_arena_copy(&request->arena, answer));
    next_pop_subscription_delete(request);
}

// The coordinator forgets the topics that a group has popped together with its offsets, so its
// subscriptions on them are deleted first.
static void on_change_permitted(struct rocketmq_request *request) {
    const struct change *self = request->state;
    if (self->verb == ROCKETMQ_DELETE && self->call.data[0])
        return rocketmq_coordinator_ask(request, self->group, ROCKETMQ_LIST_OFFSETS,
                                        RT_BYTES(NULL, 0), on_offsets_listed);
    change_send(request);
}

// Needs BROKER_MANAGE, since the grant to consume may be on just one topic. Frees `bytes`.
static void change_start(struct rocketmq_request *request, const char *action,
                         struct rt_bytes group, enum rocketmq_verb verb, struct rt_buf *bytes) {
    const struct change *self = change_new(request, action, group, verb, bytes);
    struct broker_access access =
        rocketmq_group_access(request->conn, self->group,
                              verb == ROCKETMQ_DELETE ? BROKER_OP_DELETE : BROKER_OP_ALTER_CONFIGS);
    access.action = BROKER_MANAGE;
    if (rocketmq_need_group(request, group))
        rocketmq_request_permit(request, access, on_change_permitted);
}

static void config_append(struct rt_buf *out, const char *name, struct rt_bytes value) {
    rocketmq_part_append(out, rt_bytes_of(name));
    rocketmq_part_append(out, value);
}

static struct rt_bytes flag_text_of(bool is_set) {
    return rt_bytes_of(is_set ? "true" : "");
}

static const char *settings_check(const json_t *body, size_t size) {
    const json_t *queues = json_object_get(body, "retryQueueNums");
    const json_t *retries = json_object_get(body, "retryMaxTimes");
    if (size > JSON_BYTES_MAX) return "The settings of a group have at most 4 KiB";
    if (queues && json_integer_value(queues) != 1) return "retryQueueNums has to be 1";
    if (retries && (!json_is_integer(retries) || json_integer_value(retries) < 0 ||
                    json_integer_value(retries) > INT32_MAX))
        return "retryMaxTimes has to be a number from 0 on";
    if (json_is_false(json_object_get(body, "notifyConsumerIdsChangedEnable")))
        return "Members are always told of changes: notifyConsumerIdsChangedEnable has to be true";
    if (json_object_size(json_object_get(body, "attributes")))
        return "Geminga does not support attributes of groups";
    return NULL;
}

void rocketmq_group_update_handle(struct rocketmq_request *request) {
    char digits[RT_DECIMAL_SIZE];
    struct rt_buf bytes = {0};
    json_t *body;
    if (!rocketmq_need_json(request, &body)) return;
    const char *why = settings_check(body, request->body.size);
    const json_t *retries = json_object_get(body, "retryMaxTimes");
    if (why) {
        json_decref(body);
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "%s", why);
    }
    config_append(&bytes, ROCKETMQ_CONFIG_JSON, rt_slice_bytes(request->body));
    config_append(&bytes, ROCKETMQ_CONFIG_OFF,
                  flag_text_of(json_is_false(json_object_get(body, "consumeEnable"))));
    config_append(&bytes, ROCKETMQ_CONFIG_NO_BROADCAST,
                  flag_text_of(json_is_false(json_object_get(body, "consumeBroadcastEnable"))));
    config_append(&bytes, ROCKETMQ_CONFIG_RETRIES,
                  retries ? rt_decimal_print(json_integer_value(retries), digits)
                          : RT_BYTES(NULL, 0));
    change_start(request, "updateSubGroup", rt_bytes_of(rt_json_text_of(body, "groupName")),
                 ROCKETMQ_CONFIGURE, &bytes);
    json_decref(body);
}

void rocketmq_mode_handle(struct rocketmq_request *request) {
    struct rt_buf bytes = {0};
    json_t *body;
    if (!rocketmq_need_json(request, &body)) return;
    const char *topic = rt_json_text_of(body, "topic");
    const char *mode = rt_json_text_of(body, "mode");
    const bool pops = strcmp(mode, "POP") == 0;
    if (!rocketmq_topic_is_legal(rt_bytes_of(topic)) || (!pops && strcmp(mode, "PULL") != 0) ||
        rocketmq_topic_holds_retries(rt_bytes_of(topic))) {
        rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                        "The mode has to be POP or PULL, for a topic other than one of retries");
    } else {
        config_append(&bytes,
                      rt_arena_print(&request->arena, ROCKETMQ_CONFIG_MODE_PREFIX "%s", topic),
                      flag_text_of(pops));
        change_start(request, "setConsumeMode", rt_bytes_of(rt_json_text_of(body, "consumerGroup")),
                     ROCKETMQ_CONFIGURE, &bytes);
    }
    json_decref(body);
}

void rocketmq_group_delete_handle(struct rocketmq_request *request) {
    const uint8_t removes_offsets =
        rt_bytes_equal(rocketmq_field(request, "cleanOffset"), RT_BYTES_LITERAL("true"));
    struct rt_buf bytes = {0};
    rt_buf_append(&bytes, RT_BYTES(&removes_offsets, 1));
    change_start(request, "deleteSubGroup", rocketmq_field(request, "groupName"), ROCKETMQ_DELETE,
                 &bytes);
}
