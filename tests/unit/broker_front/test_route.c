// Where commands go, and that nothing is remembered of what is gone.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/listeners/pulsar/front/client.h"
#include "broker/types/topic_loop.h"

enum { SHARDS = 3, MAIN = 1 };

struct stage {
    struct broker_front *front;
    struct front_worker worker;
    struct front_client client;
};

static struct stage *stage_new(void) {
    struct stage *stage = RT_NEW(struct stage);
    stage->front = RT_NEW(struct broker_front);
    stage->front->shard_count = SHARDS;
    stage->worker.front = stage->front;
    stage->client.worker = &stage->worker;
    stage->client.main = MAIN;
    return stage;
}

static void stage_free(struct stage *stage) {
    front_route_forget_all(&stage->client);
    rt_free(stage->front);
    rt_free(stage);
}

enum direction { SAYS, HEARS };

// He says or hears it; where it went.
static unsigned pass(struct stage *stage, enum direction direction,
                     const struct proto_pulsar_command *command) {
    struct rt_buf frame = {0};
    struct rt_writer w = rt_writer_into(&frame);
    struct proto_pulsar_frame parts;
    enum proto_pulsar_type type;
    struct rt_bytes body;
    unsigned shard = 0;
    proto_pulsar_command_encode(command, 0, &w);
    cr_assert(!proto_pulsar_frame_decode(rt_bytes_skip(rt_buf_bytes(&frame), 4), &parts));
    cr_assert(!proto_pulsar_command_peek(parts.command, &type, &body));
    cr_assert_eq(type, command->type);
    if (direction == SAYS)
        shard = front_route(&stage->client, type, body);
    else
        front_route_track_shard_answer(&stage->client, type, body);
    rt_buf_fini(&frame);
    return shard;
}

static unsigned shard_of(const char *full) {
    struct broker_name name;
    cr_assert(!broker_name_parse(rt_bytes_of(full), &name));
    return broker_topic_shard(&name, SHARDS);
}

// A topic that does not live where the client is admitted.
static const char *topic_elsewhere(void) {
    static const char *const names[] = {"persistent://public/default/a",
                                        "persistent://public/default/a-partition-1"};
    return shard_of(names[0]) == MAIN ? names[1] : names[0];
}

static unsigned produce(struct stage *stage, uint64_t id, uint64_t request, const char *topic) {
    return pass(
        stage, SAYS,
        &(struct proto_pulsar_command){
            .type = PROTO_PULSAR_PRODUCER,
            .producer = {.topic = rt_bytes_of(topic), .producer_id = id, .request_id = request}});
}

static unsigned send_to(struct stage *stage, uint64_t id) {
    return pass(stage, SAYS,
                &(struct proto_pulsar_command){.type = PROTO_PULSAR_SEND,
                                               .send = {.producer_id = id, .num_messages = 1}});
}

static void hear(struct stage *stage, enum proto_pulsar_type type, uint64_t request) {
    struct proto_pulsar_command command = {.type = type};
    if (type == PROTO_PULSAR_ERROR) command.error.request_id = request;
    if (type == PROTO_PULSAR_SUCCESS) command.success.request_id = request;
    if (type == PROTO_PULSAR_PRODUCER_SUCCESS)
        command.producer_success = (struct proto_pulsar_producer_success){
            .request_id = request, .producer_ready = true, .has_producer_ready = true};
    pass(stage, HEARS, &command);
}

Test(broker_front, messages_follow_their_producer) {
    struct stage *stage = stage_new();
    const char *topic = topic_elsewhere();
    cr_assert_eq(produce(stage, 7, 1, topic), shard_of(topic));
    hear(stage, PROTO_PULSAR_PRODUCER_SUCCESS, 1);
    cr_assert_eq(send_to(stage, 7), shard_of(topic));
    cr_assert_eq(send_to(stage, 8), MAIN);
    cr_assert_null(stage->client.requests);
    stage_free(stage);
}

Test(broker_front, what_is_refused_or_closed_is_forgotten) {
    struct stage *stage = stage_new();
    const char *topic = topic_elsewhere();
    produce(stage, 7, 1, topic);
    hear(stage, PROTO_PULSAR_ERROR, 1);
    cr_assert_null(stage->client.producers);
    produce(stage, 7, 2, topic);
    hear(stage, PROTO_PULSAR_PRODUCER_SUCCESS, 2);
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_CLOSE_PRODUCER,
                                           .close_producer = {.producer_id = 7, .request_id = 3}};
    cr_assert_eq(pass(stage, SAYS, &command), shard_of(topic));
    cr_assert_null(stage->client.producers);
    cr_assert_null(stage->client.requests);
    stage_free(stage);
}

Test(broker_front, a_second_request_for_the_same_changes_nothing) {
    struct stage *stage = stage_new();
    const char *topic = topic_elsewhere();
    produce(stage, 7, 1, topic);
    produce(stage, 7, 2, topic);
    hear(stage, PROTO_PULSAR_ERROR, 2);  // it is being made
    hear(stage, PROTO_PULSAR_PRODUCER_SUCCESS, 1);
    cr_assert_eq(send_to(stage, 7), shard_of(topic));
    stage_free(stage);
}

Test(broker_front, consumers_end_by_either_side) {
    struct stage *stage = stage_new();
    const char *topic = topic_elsewhere();
    struct proto_pulsar_command subscribe = {.type = PROTO_PULSAR_SUBSCRIBE,
                                             .subscribe = {.topic = rt_bytes_of(topic),
                                                           .subscription = rt_bytes_of("s"),
                                                           .consumer_id = 5}};
    struct proto_pulsar_command flow = {.type = PROTO_PULSAR_FLOW,
                                        .flow = {.consumer_id = 5, .message_permits = 1}};
    struct proto_pulsar_command unsubscribe = {.type = PROTO_PULSAR_UNSUBSCRIBE,
                                               .unsubscribe = {.consumer_id = 5, .request_id = 9}};
    struct proto_pulsar_command close = {.type = PROTO_PULSAR_CLOSE_CONSUMER,
                                         .close_consumer = {.consumer_id = 5}};
    cr_assert_eq(pass(stage, SAYS, &subscribe), shard_of(topic));
    hear(stage, PROTO_PULSAR_SUCCESS, 0);
    cr_assert_eq(pass(stage, SAYS, &flow), shard_of(topic));
    cr_assert_eq(pass(stage, SAYS, &unsubscribe), shard_of(topic));
    hear(stage, PROTO_PULSAR_ERROR, 9);  // others use it
    cr_assert_eq(pass(stage, SAYS, &flow), shard_of(topic));
    pass(stage, SAYS, &unsubscribe);
    hear(stage, PROTO_PULSAR_SUCCESS, 9);
    cr_assert_null(stage->client.consumers);
    pass(stage, SAYS, &subscribe);
    hear(stage, PROTO_PULSAR_SUCCESS, 0);
    pass(stage, HEARS, &close);
    cr_assert_null(stage->client.consumers);
    stage_free(stage);
}
