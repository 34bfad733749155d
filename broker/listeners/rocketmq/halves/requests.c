// Half messages and verdicts on their way to the staging topic.
#include <inttypes.h>

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/halves/prepare.h"
#include "broker/listeners/rocketmq/halves/state.h"
#include "broker/names/staging_topics.h"
#include "broker/service/manage/manage.h"
#include "proto/decimal.h"
#include "runtime/text/decimal.h"

enum { UNDECIDED = 0, COMMIT = 8, ROLLBACK = 12 };

static struct rt_bytes id_print(struct rocketmq_half_id id, struct rt_arena *arena) {
    return rt_bytes_of(rt_arena_print(arena, "%" PRId64 "-%" PRId64, id.locator, id.number));
}

// HALF MESSAGES

struct preparing {
    struct rocketmq_request *request;
    void *state;  // of the request, while the permission is checked
    struct broker_name staging;
    struct rt_bytes group;
    const struct broker_message *message;
    struct rocketmq_half_id id;
    void (*stored)(struct rocketmq_request *request, int64_t locator, int64_t offset);
    struct rocketmq_append append;
    struct broker_manage_request creation;
    bool has_created;
};

static void on_staging_topic_created(struct broker_manage_request *creation) {
    struct preparing *self = rt_container_of(creation, struct preparing, creation);
    if (creation->result.error && creation->result.error != BROKER_MANAGE_EXISTS)
        rocketmq_fail_for_now(self->request, creation->result.why);
    else
        rocketmq_append_start(self->request->server, self->staging.full, self->message, 1,
                              &self->append);
    broker_manage_fini(creation);
}

// As in RocketMQ, transactions work also where topics are not created automatically.
static void staging_create(struct preparing *self) {
    self->has_created = true;
    self->creation = (struct broker_manage_request){.action = BROKER_MANAGE_CREATE,
                                                    .topic = self->staging.full,
                                                    .is_vouched = true,
                                                    .is_local = true,
                                                    .done = on_staging_topic_created};
    broker_manage_start(&self->creation, &self->request->conn->principal);
}

static void on_half_message_stored(struct rocketmq_append *append,
                                   const struct broker_refusal *refusal, int64_t offset) {
    struct preparing *self = rt_container_of(append, struct preparing, append);
    (void)offset;
    if (refusal && refusal->reason == BROKER_REASON_NO_TOPIC && !self->has_created)
        return staging_create(self);
    if (refusal) return rocketmq_fail(self->request, refusal);
    rocketmq_staging_register(rocketmq_halves_of(self->request->server), &self->staging);
    self->stored(self->request, self->id.locator, self->id.number);
}

static bool staging_name_build(struct rocketmq_request *request, const struct rocketmq_topic *topic,
                               struct rt_bytes group, struct broker_name *name) {
    const char *full =
        rt_arena_print(&request->arena, "persistent://%s/" BROKER_HALF_PREFIX "%.*s.%.*s",
                       request->conn->space, (int)group.size, (const char *)group.data,
                       (int)topic->name.local.size, (const char *)topic->name.local.data);
    return !broker_name_parse(rt_bytes_of(full), name) && broker_name_is_staging(name);
}

static struct rocketmq_half_id half_id_generate(struct rt_loop *loop, struct rt_bytes topic) {
    struct rt_random *random = rt_loop_random(loop);
    const uint64_t number = rt_random_below(random, INT64_MAX);
    const uint64_t tagged = rocketmq_half_tag(topic) << ROCKETMQ_HALF_TAG_SHIFT |
                            rt_random_below(random, UINT64_C(1) << ROCKETMQ_HALF_TAG_SHIFT);
    return (struct rocketmq_half_id){(int64_t)(tagged ^ number), (int64_t)number};
}

static void half_store(struct rocketmq_request *request) {
    struct preparing *self = request->state;
    request->state = self->state;
    rocketmq_conn_register_producer(request->conn, self->group);
    rocketmq_append_start(request->server, self->staging.full, self->message, 1, &self->append);
}

void rocketmq_half_prepare(struct rocketmq_request *request, const struct rocketmq_topic *topic,
                           uint32_t queue, struct rt_bytes group, struct rt_bytes properties,
                           struct broker_message *message,
                           void (*stored)(struct rocketmq_request *request, int64_t locator,
                                          int64_t offset)) {
    struct rt_arena *arena = &request->arena;
    struct preparing *self = rt_arena_zero(arena, 1, sizeof(*self));
    const struct rt_bytes named = proto_rocketmq_property(properties, "PGROUP");
    int64_t immune_s;
    if (named.size) group = named;
    if (!rocketmq_need_group(request, group)) return;
    if (!staging_name_build(request, topic, group, &self->staging))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ILLEGAL_MESSAGE,
                               "A topic whose name begins with __ or ends with -DLQ takes no "
                               "transactional messages");
    self->request = request;
    self->message = message;
    self->stored = stored;
    self->id = half_id_generate(request->server->loop, topic->given);
    self->append.done = on_half_message_stored;
    if (!named.size) rocketmq_message_add_property(message, "PGROUP", group);
    rocketmq_message_add_property(message, HALF_ID, id_print(self->id, arena));
    rocketmq_message_add_property(message, HALF_PARTITION,
                                  rt_decimal_print(queue, rt_arena_alloc(arena, RT_DECIMAL_SIZE)));
    if (proto_decimal_read(proto_rocketmq_property(properties, "CHECK_IMMUNITY_TIME_IN_SECONDS"),
                           &immune_s) &&
        immune_s >= 0)
        rocketmq_message_add_property(message, "half.checkAfter",
                                      rt_bytes_of(rt_arena_print(arena, "%" PRId64 "s", immune_s)));
    self->group = group;
    self->state = request->state;
    request->state = self;
    rocketmq_request_permit(request, broker_topic_access(&self->staging, BROKER_OP_WRITE),
                            half_store);
}

// VERDICTS. Clients expect no response. If a verdict fails, a later check asks for it again.

struct verdict {
    struct rocketmq_request *request;
    struct rocketmq_half_id id;
    struct broker_name staging;
    struct proto_pulsar_property properties[2];
    struct broker_message message;
    struct rocketmq_round_wait wait;
    struct rocketmq_append append;
};

static void on_verdict_stored(struct rocketmq_append *append, const struct broker_refusal *refusal,
                              int64_t offset) {
    struct rocketmq_request *request = rt_container_of(append, struct verdict, append)->request;
    (void)offset;
    if (refusal) return rocketmq_fail(request, refusal);
    rocketmq_answer_ok(request);
}

static void verdict_store(struct rocketmq_request *request) {
    struct verdict *self = request->state;
    self->append = (struct rocketmq_append){.done = on_verdict_stored, .is_verdict = true};
    self->message = (struct broker_message){.properties = self->properties, .properties_count = 2};
    rocketmq_append_start(request->server, self->staging.full, &self->message, 1, &self->append);
}

// Returns false if no staging topic is known. Otherwise the request goes on.
static bool verdict_route_to_staging_topic(struct verdict *self) {
    struct rocketmq_request *request = self->request;
    const struct rocketmq_staging *found = rocketmq_staging_find(
        rocketmq_halves_of(request->server), rt_bytes_of(request->conn->space),
        rocketmq_field(request, "producerGroup"), rocketmq_half_id_tag(self->id));
    if (!found ||
        broker_name_parse(rt_arena_copy(&request->arena, found->name.full), &self->staging))
        return false;
    rocketmq_request_permit(request, broker_topic_access(&self->staging, BROKER_OP_WRITE),
                            verdict_store);
    return true;
}

static void on_staging_topics_relisted(struct rocketmq_round_wait *wait) {
    struct verdict *self = rt_container_of(wait, struct verdict, wait);
    if (!verdict_route_to_staging_topic(self))
        rocketmq_refuse(self->request, PROTO_ROCKETMQ_ERROR,
                        "No half message of this group is known with this commitLogOffset");
}

void rocketmq_handle_verdict(struct rocketmq_request *request) {
    struct verdict *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    const int64_t outcome = rocketmq_number(request, "commitOrRollback", -1);
    if (outcome != UNDECIDED && outcome != COMMIT && outcome != ROLLBACK)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The field commitOrRollback has to be 0, 8 or 12");
    if (!rocketmq_need_group(request, rocketmq_field(request, "producerGroup")) ||
        !rocketmq_need_number(request, "commitLogOffset", 0, INT64_MAX, &self->id.locator) ||
        !rocketmq_need_number(request, "tranStateTableOffset", 0, INT64_MAX, &self->id.number))
        return;
    if (outcome == UNDECIDED) return rocketmq_answer_ok(request);
    self->request = request;
    self->properties[0] = (struct proto_pulsar_property){RT_BYTES_LITERAL(HALF_ID),
                                                         id_print(self->id, &request->arena)};
    self->properties[1] = (struct proto_pulsar_property){
        RT_BYTES_LITERAL("half.end"), rt_bytes_of(outcome == COMMIT ? "commit" : "rollback")};
    self->wait.done = on_staging_topics_relisted;
    if (!verdict_route_to_staging_topic(self))
        rocketmq_staging_await_next_listing(rocketmq_halves_of(request->server), &self->wait);
}
