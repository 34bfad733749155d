// A move travels as a be64 offset, a byte that is 1 for an idle group, and the subscription's name.
#include "broker/service/mirrors/mirrors.h"

#include "broker/parts/offsets/offsets.h"
#include "broker/topic/mirror.h"
#include "broker/topic/subscribing.h"
#include "broker/topic/topic.h"

#define HANDLER "mirror"

void broker_mirror_move_start(struct broker_service *service, const struct broker_mirror_move *move,
                              struct broker_remote_call *call) {
    struct rt_buf bytes = {0};
    struct rt_writer writer = rt_writer_into(&bytes);
    rt_write_be64(&writer, (uint64_t)move->offset);
    rt_write_u8(&writer, move->is_idle);
    rt_write_bytes(&writer, move->subscription);
    *call = (struct broker_remote_call){.handler = HANDLER,
                                        .topic = move->topic,
                                        .bytes = rt_buf_bytes(&bytes),
                                        .done = call->done};
    broker_remote_call_start(service, call);
    rt_buf_fini(&bytes);
}

// ON THE TOPIC'S LOOP. Each step holds the topic until its completion has run.

struct move {
    struct broker_remote_request *request;
    struct rt_bytes name;
    struct broker_mirror_state state;
    struct broker_topic *topic;
    struct broker_wait wait;
    struct broker_offset_query query;
    struct broker_ending ending;
};

static void move_end(struct move *move, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    broker_remote_answer(move->request, err ? &refusal : NULL, RT_BYTES_LITERAL(""));
    rt_free(move);
}

static void mirror_place(struct move *move, struct broker_subscription *mirror) {
    const struct broker_offset_answer *answer = &move->query.answer;
    if (!mirror->is_mirror) return move_end(move, RT_OK);
    if (mirror->is_fenced) return move_end(move, RT_EAGAIN);
    if (answer->ordinal < broker_subscription_acks(mirror)->done)
        broker_subscription_reset(mirror, answer->ordinal);
    else
        (void)broker_subscription_pass(mirror, answer->ordinal);
    broker_subscription_trimmed(mirror);
    if (move->state.offset > answer->bounds.end) move->state.offset = answer->bounds.end;
    broker_mirror_set_state(mirror, move->state);
    move_end(move, RT_OK);
}

static void on_created(struct broker_wait *wait, rt_err err) {
    struct move *move = rt_container_of(wait, struct move, wait);
    if (err || move->topic->state != BROKER_TOPIC_READY)
        return move_end(move, err ? err : RT_EAGAIN);
    mirror_place(move, wait->subscription);
}

static void on_position(struct broker_offset_query *query, rt_err err) {
    struct move *move = rt_container_of(query, struct move, query);
    if (err) return move_end(move, err);
    struct broker_subscription *mirror = broker_topic_subscription(move->topic, move->name);
    if (mirror) return mirror_place(move, mirror);
    move->wait = (struct broker_wait){.done = on_created, .mark = BROKER_MIRROR_OFFSET};
    broker_topic_subscribe(move->topic, move->name, query->answer.ordinal, &move->wait);
}

static void on_removed(struct broker_ending *ending, rt_err err) {
    move_end(rt_container_of(ending, struct move, ending), err);
}

static void mirror_remove(struct move *move, struct broker_subscription *mirror) {
    if (!mirror) return move_end(move, broker_topic_subscribing(move->topic) ? RT_EAGAIN : RT_OK);
    if (mirror->is_fenced) return move_end(move, RT_EAGAIN);
    move->ending.done = on_removed;
    broker_topic_unsubscribe(mirror, &move->ending);
}

static void on_topic(struct broker_wait *wait, rt_err err) {
    struct move *move = rt_container_of(wait, struct move, wait);
    if (err) return move_end(move, err == RT_ENOTFOUND ? RT_OK : err);
    struct broker_topic *topic = move->topic = wait->topic;
    if (topic->state != BROKER_TOPIC_READY) return move_end(move, RT_EAGAIN);
    struct broker_subscription *mirror = broker_topic_subscription(topic, move->name);
    if (mirror ? !mirror->is_mirror : HASH_COUNT(topic->subscriptions) >= BROKER_MIRRORS_MAX)
        return move_end(move, RT_OK);
    if (move->state.offset < 0) return mirror_remove(move, mirror);
    if (mirror && broker_mirror_state(mirror).offset == move->state.offset) {
        broker_mirror_set_state(mirror, move->state);
        return move_end(move, RT_OK);
    }
    move->query = (struct broker_offset_query){.question = {.subject = BROKER_OFFSET_TO_POSITION,
                                                            .value = move->state.offset,
                                                            .reads_uncommitted = true},
                                               .done = on_position};
    broker_offsets_ask(topic, &move->query);
}

static void move_run(struct broker_remote_request *request) {
    struct rt_reader reader = rt_reader_over(request->bytes);
    struct move *move = RT_NEW(struct move);
    move->request = request;
    move->state.offset = (int64_t)rt_read_be64(&reader);
    move->state.is_idle = rt_read_u8(&reader);
    move->name = rt_read_rest(&reader);
    bool has_name = rt_bytes_starts_with(move->name, RT_BYTES_LITERAL(BROKER_MIRROR_PREFIX)) &&
                    broker_subscription_is_valid(move->name);
    if (!has_name || !request->topic->is_persistent || broker_topic_is_internal(request->topic))
        return move_end(move, RT_OK);
    move->wait.done = on_topic;
    broker_topic_get(request->service->topics, request->topic, &move->wait, false);
}

void broker_mirrors_serve(struct broker_service *service) {
    broker_remote_handler_add(service,
                              &(struct broker_remote_handler){.name = HANDLER, .run = move_run});
}
