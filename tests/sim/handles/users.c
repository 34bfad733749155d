// Writers and subscribers that record what their handles report, and check the rules of handle.h.
#include <stdio.h>
#include <string.h>

#include "broker/service/service.h"
#include "tests/sim/handles/stage.h"

enum { HEAD_SIZE = 8, PAYLOAD_MAX = 256 << 10 };

static void state_opened(struct handle_state *state, const struct broker_handle_result *result) {
    cr_assert(!state->has_opened && !state->is_closing);
    state->has_opened = true;
    state->opened = result->status;
}

static void state_ended(struct handle_state *state, const struct broker_handle_result *result) {
    cr_assert(state->has_opened && !state->opened && !state->has_ended && !state->is_closing);
    state->has_ended = true;
    state->ended = result->status;
}

static void on_closed(struct rt_task *task) {
    rt_container_of(task, struct handle_state, closed)->is_closed = true;
}

static struct rt_task *state_close(struct handle_state *state) {
    state->is_closing = true;
    rt_task_init(&state->closed, on_closed, "test.closed");
    return &state->closed;
}

static void place_check(unsigned place) {
    cr_assert_eq(rt_loop_index(rt_loop_current()), place % LOOPS);
}

static uint8_t filler(size_t at, unsigned number) {
    return (uint8_t)((at / 3 * 2654435761U >> 13) + number);
}

// WRITERS

static void on_written(struct broker_write *write, const struct broker_write_result *result) {
    struct test_write *own = rt_container_of(write, struct test_write, write);
    struct test_writer *self = own->writer;
    place_check(self->place);
    cr_assert(!own->turn && !self->state.is_closed);
    own->result = *result;
    own->turn = ++self->completed;
    self->stored += result->result.status == BROKER_HANDLE_OK;
    if (self->completed != self->closes_at) return;
    rt_timer_cancel(&self->pace);
    broker_writer_close(self->handle, state_close(&self->state));
}

static enum broker_handle_status message_publish(struct test_writer *self) {
    static uint8_t payload[PAYLOAD_MAX];
    const uint32_t head[] = {self->place, self->accepted};
    struct test_write *write = &self->writes[self->accepted];
    size_t size = self->size ? self->size : HEAD_SIZE;
    char key[16];
    memcpy(payload, head, HEAD_SIZE);
    for (size_t i = HEAD_SIZE; i < size; i++) payload[i] = filler(i, self->accepted);
    snprintf(key, sizeof(key), "%u", self->accepted);
    const struct broker_message message = {.payload = rt_slice_static(RT_BYTES(payload, size)),
                                           .key = rt_bytes_of(key),
                                           .has_key = true,
                                           .sequence_id = 5,
                                           .has_sequence_id = self->repeats_sequence_id};
    write->writer = self;
    if (!self->options.is_direct)
        return broker_writer_publish(self->handle, &message, &write->write, on_written);
    const struct broker_entry_header header = {.producer_name = RT_BYTES_LITERAL("direct")};
    struct rt_slice entry =
        broker_entry_encode(rt_loop_slabs(self->pace.loop), &header, &message, 1);
    enum broker_handle_status status =
        broker_writer_publish_entry(self->handle, entry, &write->write, on_written);
    rt_slice_drop(&entry);
    return status;
}

static void messages_publish(struct test_writer *self) {
    while (self->accepted < self->wanted && !rt_timer_is_armed(&self->pace)) {
        enum broker_handle_status status = message_publish(self);
        self->full += status == BROKER_HANDLE_FULL;
        if (status) return;
        self->accepted++;
        if (self->pace_ms) rt_timer_after(&self->pace, self->pace_ms * RT_NS_PER_MS);
    }
}

static struct test_writer *writer_of(struct broker_writer_owner *owner) {
    struct test_writer *self = rt_container_of(owner, struct test_writer, owner);
    place_check(self->place);
    cr_assert(!self->state.is_closing);
    return self;
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    state_opened(&writer_of(owner)->state, result);
    if (!result->status) messages_publish(writer_of(owner));
}

static void on_room(struct broker_writer_owner *owner) {
    messages_publish(writer_of(owner));
}

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    state_ended(&writer_of(owner)->state, result);
}

static void on_throttled(struct broker_writer_owner *owner, uint64_t wait_ns) {
    writer_of(owner)->throttled_ns = wait_ns;
}

static void on_pace(struct rt_timer *timer) {
    messages_publish(rt_container_of(timer, struct test_writer, pace));
}

static void writer_open(struct broker_service *service, void *argument) {
    struct test_writer *self = argument;
    if (!self->options.topic) self->options.topic = TOPIC;
    self->owner = (struct broker_writer_owner){.opened = on_writer_opened,
                                               .has_room = on_room,
                                               .ended = on_writer_ended,
                                               .throttled = on_throttled};
    rt_timer_init(&self->pace, service->loop, on_pace, "test.pace");
    self->handle = broker_writer_open(service, &self->user, &self->options, &self->owner);
    cr_assert(!self->state.has_opened);
}

void test_writer_open(struct test_writer *writer) {
    stage_call(writer->place, writer_open, writer);
}

static void writer_continue(struct broker_service *service, void *argument) {
    (void)service;
    messages_publish(argument);
}

void test_writer_add(struct test_writer *writer, unsigned more) {
    writer->wanted += more;
    stage_call(writer->place, writer_continue, writer);
}

static void writer_close(struct broker_service *service, void *argument) {
    struct test_writer *self = argument;
    (void)service;
    rt_timer_cancel(&self->pace);
    broker_writer_close(self->handle, state_close(&self->state));
    cr_assert_eq(self->completed, self->accepted);
}

void test_writer_close(struct test_writer *writer) {
    stage_call(writer->place, writer_close, writer);
}

// SUBSCRIBERS

static void delivery_record(struct test_subscriber *self, const struct broker_message *message) {
    uint32_t head[2];
    char key[16];
    cr_assert_geq(message->payload.size, HEAD_SIZE);
    cr_assert_lt(self->count, sizeof(self->deliveries) / sizeof(self->deliveries[0]));
    const struct rt_slab *slab = message->payload.slab;
    cr_assert(slab && message->payload.data >= slab->data &&
              message->payload.data + message->payload.size <= slab->data + slab->capacity);
    memcpy(head, message->payload.data, HEAD_SIZE);
    bool is_intact = head[0] < PLACES && head[1] < MESSAGES_MAX;
    for (size_t i = HEAD_SIZE; i < message->payload.size; i++)
        is_intact &= message->payload.data[i] == filler(i, head[1]);
    snprintf(key, sizeof(key), "%u", head[1]);
    cr_assert(is_intact && rt_bytes_equal(message->key, rt_bytes_of(key)));
    self->deliveries[self->count++] =
        (struct test_delivery){.from = head[0],
                               .number = head[1],
                               .redeliveries = message->redelivery_count,
                               .id = message->id,
                               .index = message->index,
                               .has_index = message->has_index};
    self->distinct += self->copies[head[0]][head[1]]++ == 0;
}

static void messages_pop(struct test_subscriber *self) {
    const struct broker_message *message;
    while (!self->is_stalled && (message = broker_subscriber_pop(self->handle)) != NULL) {
        delivery_record(self, message);
        if (self->acks) broker_subscriber_ack(self->handle, &message->id, NULL);
        if (self->count == self->closes_at)
            return broker_subscriber_close(self->handle, state_close(&self->state));
    }
}

static struct test_subscriber *subscriber_of(struct broker_subscriber_owner *owner) {
    struct test_subscriber *self = rt_container_of(owner, struct test_subscriber, owner);
    place_check(self->place);
    cr_assert(!self->state.is_closing);
    return self;
}

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    state_opened(&subscriber_of(owner)->state, result);
}

static void on_arrived(struct broker_subscriber_owner *owner) {
    messages_pop(subscriber_of(owner));
}

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    state_ended(&subscriber_of(owner)->state, result);
}

static void subscriber_open(struct broker_service *service, void *argument) {
    static const char *const topics[] = {TOPIC};
    struct test_subscriber *self = argument;
    if (!self->options.topics && !self->options.pattern) {
        self->options.topics = topics;
        self->options.topic_count = 1;
    }
    self->owner = (struct broker_subscriber_owner){
        .opened = on_subscriber_opened, .arrived = on_arrived, .ended = on_subscriber_ended};
    self->handle = broker_subscriber_open(service, &self->user, &self->options, &self->owner);
    cr_assert(!self->state.has_opened);
}

void test_subscriber_open(struct test_subscriber *subscriber) {
    stage_call(subscriber->place, subscriber_open, subscriber);
}

static void subscriber_resume(struct broker_service *service, void *argument) {
    struct test_subscriber *self = argument;
    (void)service;
    self->is_stalled = false;
    messages_pop(self);
}

void test_subscriber_resume(struct test_subscriber *subscriber) {
    stage_call(subscriber->place, subscriber_resume, subscriber);
}

static void subscriber_close(struct broker_service *service, void *argument) {
    struct test_subscriber *self = argument;
    (void)service;
    broker_subscriber_close(self->handle, state_close(&self->state));
}

void test_subscriber_close(struct test_subscriber *subscriber) {
    stage_call(subscriber->place, subscriber_close, subscriber);
}

void test_subscriber_check_order(const struct test_subscriber *subscriber) {
    unsigned next[PLACES] = {0};
    for (unsigned i = 0; i < subscriber->count; i++) {
        const struct test_delivery *delivery = &subscriber->deliveries[i];
        cr_assert_leq(delivery->number, next[delivery->from],
                      "seed %llu: place %u got %u of place %u early", stage_seed, subscriber->place,
                      delivery->number, delivery->from);
        next[delivery->from] += delivery->number == next[delivery->from];
    }
}

struct action {
    struct broker_handle_call call;
    struct test_subscriber *subscriber;
    enum test_action kind;
    const struct broker_message_id *id;
    enum broker_handle_status status;
    bool is_done;
};

static void on_action_done(struct broker_handle_call *call,
                           const struct broker_handle_result *result) {
    struct action *action = rt_container_of(call, struct action, call);
    place_check(action->subscriber->place);
    action->status = result->status;
    action->is_done = true;
}

static void action_start(struct broker_service *service, void *argument) {
    struct action *action = argument;
    struct broker_subscriber *handle = action->subscriber->handle;
    (void)service;
    switch (action->kind) {
    case TEST_ACK_STORED: broker_subscriber_ack(handle, action->id, &action->call); break;
    case TEST_UNSUBSCRIBE: broker_subscriber_unsubscribe(handle, &action->call); break;
    case TEST_GIVE_BACK_LATER: broker_subscriber_give_back_later(handle, action->id); break;
    case TEST_GIVE_BACK: broker_subscriber_give_back(handle, action->id); break;
    }
    cr_assert(!action->is_done);
    action->is_done = action->kind == TEST_GIVE_BACK || action->kind == TEST_GIVE_BACK_LATER;
}

enum broker_handle_status test_subscriber_act(struct test_subscriber *subscriber,
                                              enum test_action kind, unsigned delivery) {
    struct action action = {.call.done = on_action_done,
                            .subscriber = subscriber,
                            .kind = kind,
                            .id = &subscriber->deliveries[delivery].id};
    stage_call(subscriber->place, action_start, &action);
    AWAIT(action.is_done);
    return action.status;
}
