#include <criterion/criterion.h>

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/link/receiver.h"
#include "runtime/sim/sim.h"
#include "tests/lib/seeds.h"
#include "tests/sim/amqp_link/brokers.h"

enum { MESSAGES = 300, CREDIT = 5, BODY_SIZE = 1000, ALWAYS = 1000000 };

enum state { ABSENT, READY, HELD, ACKED, FLUSHED };

struct amqp_attachment {
    amqp_queue_event_fn *on_event;
    void *context;
};

// A queue with one consumer. Each attachment replaces the one before, and is like a crash: the
// queue forgets who holds a message, and all acknowledgements that were not flushed.
static struct queue {
    struct amqp_attachment *attachment;
    unsigned attachments;
    enum state messages[MESSAGES];
    uint32_t failures[MESSAGES];  // as repeated by the link
    uint64_t stored, consumer, last_serial;
    int64_t credit;
    bool has_claims, is_stalled;
} queue;

static struct client {
    struct amqp_destination destination;
    const struct amqp_message *message;
    struct amqp_receiver *receiver;
    struct amqp_held *held[MESSAGES];
    uint64_t published, answered, received, acked, results[AMQP_QUEUE_RESULT_COUNT];
    bool is_cancelled;
} client;

static struct world {
    struct rt_sim *sim;
    struct rt_sim_program program;
    struct rt_timer timer;
    void (*step)(void);
    uint64_t steps_left;
} world;

// THE QUEUE

static void emit(struct amqp_queue_event event) {
    if (queue.attachment) queue.attachment->on_event(queue.attachment->context, &event);
}

static void queue_end(void) {
    emit((struct amqp_queue_event){AMQP_EVENT_ENDED, .result = AMQP_QUEUE_MOVED});
    queue.attachment = NULL;
}

static struct amqp_attachment *attach(struct amqp_server *server,
                                      const struct amqp_queue_address *address,
                                      amqp_queue_event_fn *on_event, void *context) {
    (void)server;
    cr_assert(address->id == client.destination.address.id);
    queue_end();
    queue.attachment = RT_NEW(struct amqp_attachment);
    *queue.attachment = (struct amqp_attachment){on_event, context};
    queue.attachments++;
    queue.has_claims = false;
    queue.credit = 0;
    for (size_t i = 0; i < queue.stored; i++) {
        if (queue.messages[i] != FLUSHED) queue.messages[i] = READY;
    }
    emit((struct amqp_queue_event){.kind = AMQP_EVENT_ATTACHED});
    return queue.attachment;
}

static void detach(struct amqp_attachment *attachment, bool may_return) {
    (void)may_return;
    if (queue.attachment == attachment) queue.attachment = NULL;
    queue.attachments--;
    rt_free(attachment);
}

static void change(int64_t index, enum state from, enum state to) {
    if (queue.messages[index] == from) queue.messages[index] = to;
}

static void store(const struct amqp_publish_origin *origin) {
    cr_assert(origin->sequence <= queue.stored + 1, "a publish has overtaken another");
    cr_assert(origin->sequence > queue.stored || origin->is_repeat);
    if (origin->sequence > queue.stored) queue.messages[queue.stored++] = READY;
}

static void dispatch(void) {
    for (int64_t i = 0; queue.has_claims && queue.credit > 0 && i < MESSAGES; i++) {
        if (queue.messages[i] != READY) continue;
        queue.messages[i] = HELD;
        queue.credit--;
        emit((struct amqp_queue_event){AMQP_EVENT_DELIVERY, .consumer = queue.consumer,
                                       .delivery = {.id.low = i, .message = client.message}});
    }
}

static void answer_last(void) {
    emit((struct amqp_queue_event){AMQP_EVENT_ANSWER, .serial = queue.last_serial});
}

static void serve(struct amqp_attachment *attachment, const struct amqp_queue_request *request) {
    enum amqp_request_kind kind = request->kind;
    if (attachment != queue.attachment) return;
    if (request->consumer) queue.consumer = request->consumer;
    if (kind == AMQP_REQUEST_PUBLISH) store(&request->publish.origin);
    if (kind == AMQP_REQUEST_CONSUME) queue.credit = request->consume.credit.messages;
    if (kind == AMQP_REQUEST_CREDIT) queue.credit += request->credit.messages;
    if (kind == AMQP_REQUEST_CLAIM) change(request->settle.id.low, READY, HELD);
    if (kind == AMQP_REQUEST_SETTLE && request->settle.failures)
        queue.failures[request->settle.id.low] = request->settle.failures;
    else if (kind == AMQP_REQUEST_SETTLE)
        change(request->settle.id.low, HELD, ACKED);
    for (int64_t i = 0; kind == AMQP_REQUEST_FLUSH && i < MESSAGES; i++) change(i, ACKED, FLUSHED);
    queue.has_claims |= kind == AMQP_REQUEST_CLAIMED;
    queue.last_serial = request->serial;
    if (request->serial && !queue.is_stalled) answer_last();
    dispatch();
}

// THE CLIENT

static void on_published(void *context, uint64_t number, const struct amqp_queue_event *answer) {
    (void)context;
    cr_assert(number == ++client.answered);
    cr_assert(answer->result != AMQP_QUEUE_OK || number <= queue.stored);
    client.results[answer->result]++;
}

static void publish(void) {
    amqp_link_publish(&test_brokers.near.server, &client.destination, client.message,
                      (struct amqp_completion){on_published, NULL, ++client.published});
}

static void on_delivered(void *context, struct amqp_held *held,
                         const struct amqp_queue_event *event) {
    (void)context;
    cr_assert(event->delivery.id.low == (int64_t)client.received, "lost or repeated");
    cr_assert(client.received < client.acked + CREDIT);
    client.held[client.received++] = held;
}

static void on_cancelled(void *context) {
    (void)context;
    client.is_cancelled = true;
}

static void consume(void) {
    static const struct amqp_receiver_events events = {on_delivered, on_cancelled};
    client.receiver =
        amqp_receiver_open(&test_brokers.near.server, &client.destination, &events, NULL);
    amqp_receiver_consume(client.receiver, &(struct amqp_consume){.credit.messages = CREDIT},
                          (struct amqp_completion){0});
}

static void acknowledge(void) {
    if (client.acked == client.received) return;
    amqp_receiver_settle(client.receiver, client.held[client.acked++], AMQP_OUTCOME_ACK);
    amqp_receiver_credit(client.receiver, (struct amqp_credit){.messages = 1});
}

static void leave(void) {
    amqp_receiver_close(client.receiver, (struct amqp_completion){0});
}

// THE WORLD

enum { STEP_MS = 2 };

static void tick(struct rt_timer *timer) {
    rt_timer_after(timer, STEP_MS * RT_NS_PER_MS);
    if (!world.steps_left) return;
    world.steps_left--;
    world.step();
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    static const struct amqp_queue_host host = {
        .attach = attach, .request = serve, .detach = detach};
    static const uint8_t body[BODY_SIZE];
    const struct amqp_message draft = {.body = rt_slice_static(RT_BYTES(body, sizeof(body)))};
    (void)program;
    client.message = amqp_message_new(rt_loop_slabs(machine->loops[0]), &draft);
    test_brokers_open(machine->loops[0], &host);
    rt_timer_init(&world.timer, machine->loops[0], tick, "test.step");
    rt_timer_after(&world.timer, 0);
}

static void pass(uint64_t duration_ms) {
    rt_sim_run_for(world.sim, duration_ms * RT_NS_PER_MS);
    cr_assert(!rt_sim_failed(world.sim), "%s", rt_sim_failure(world.sim));
}

// Takes the step so many times, and lets a second pass.
static void run(void (*step)(void), uint64_t count) {
    world.step = step;
    world.steps_left = count;
    pass(count * STEP_MS + 1000);
}

static void world_open(uint64_t seed, bool is_stored) {
    queue = (struct queue){0};
    client =
        (struct client){.destination = {.address = {rt_bytes_of("t/n"), rt_bytes_of("q"), 7},
                                        .topic = rt_bytes_of(is_stored ? "persistent://t/n/q" : ""),
                                        .broker = rt_bytes_of("far")}};
    world = (struct world){.sim = rt_sim_new(&(struct rt_sim_options){.seed = seed}),
                           .program.boot = boot};
    rt_sim_start(rt_sim_node_add(world.sim, "brokers", 1, &world.program));
    pass(STEP_MS);
}

static bool once_in(uint64_t count) {
    return !rt_random_below(rt_loop_random(world.timer.loop), count);
}

static void storm(void) {
    if (client.published < MESSAGES && once_in(5)) publish();
    if (once_in(4)) acknowledge();
    if (!once_in(100)) return;
    test_brokers.owner = once_in(3) ? &test_brokers.near : &test_brokers.far;
    queue_end();
}

Test(amqp_link, a_client_notices_neither_moves_nor_lost_calls, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(50, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        world_open(seed, true);
        test_brokers.faults_per_million = 20000;
        run(consume, 1);
        run(storm, 2000);
        test_brokers.faults_per_million = 0;
        run(acknowledge, 2000);
        run(leave, 1);
        cr_assert(client.results[AMQP_QUEUE_OK] == client.published && !client.is_cancelled);
        for (size_t i = 0; i < client.published; i++) cr_assert(queue.messages[i] == FLUSHED);
        cr_assert(test_brokers.statistics[AMQP_STATISTIC_LINK_BREAKS] > 0);
        rt_sim_free(world.sim);
    }
}

// Of four messages, one is released, one requeued, one acknowledged and one abandoned.
static void leave_in_a_move(void) {
    static const enum amqp_outcome outcomes[] = {AMQP_OUTCOME_RELEASE, AMQP_OUTCOME_REQUEUE,
                                                 AMQP_OUTCOME_ACK};
    queue_end();
    for (size_t i = 0; i < 3; i++)
        amqp_receiver_settle(client.receiver, client.held[i], outcomes[i]);
    leave();
}

Test(amqp_link, the_next_owner_of_a_quorum_queue_learns_which_deliveries_have_failed) {
    world_open(1, true);
    client.destination.counts_failures = true;
    run(publish, 4);
    run(consume, 1);
    cr_assert(client.received == 4);
    run(leave_in_a_move, 1);
    for (size_t i = 0; i < 4; i++) cr_assert(queue.failures[i] == i % 2, "message %zu", i);
    rt_sim_free(world.sim);
}

Test(amqp_link, a_stalled_queue_fails_publishes_and_gets_no_more_until_it_answers) {
    world_open(1, true);
    queue.is_stalled = true;
    run(publish, 2);
    pass(AMQP_LINK_TIMEOUT_MS - 2000);
    cr_assert(!client.answered);
    pass(3000);
    cr_assert(client.results[AMQP_QUEUE_FAILED] == 2);
    run(publish, 1);
    cr_assert(queue.stored == 2);
    queue.is_stalled = false;
    run(answer_last, 1);
    cr_assert(client.results[AMQP_QUEUE_OK] == 1);
    rt_sim_free(world.sim);
}

Test(amqp_link, a_full_memory_queue_may_delay_a_publish_for_long) {
    world_open(1, false);
    queue.is_stalled = true;
    run(publish, 1);
    pass(AMQP_LINK_TIMEOUT_MS + 5000);
    run(answer_last, 1);
    cr_assert(client.results[AMQP_QUEUE_OK] == 1);
    rt_sim_free(world.sim);
}

Test(amqp_link, an_idle_link_and_its_stream_close_unless_a_consumer_waits) {
    world_open(1, true);
    run(consume, 1);
    pass(60000);
    cr_assert(queue.attachments == 1 && !test_brokers.statistics[AMQP_STATISTIC_LINK_BREAKS]);
    run(leave, 1);
    pass(20000);
    cr_assert(!queue.attachments && !test_brokers.statistics[AMQP_STATISTIC_LINKS]);
    uint64_t calls = test_brokers.calls;
    pass(20000);
    cr_assert(test_brokers.calls == calls);
    rt_sim_free(world.sim);
}

Test(amqp_link, an_unreachable_memory_queue_is_gone_only_when_its_broker_is) {
    world_open(1, false);
    run(consume, 1);
    test_brokers.faults_per_million = ALWAYS;
    run(publish, 1);
    pass(10000);
    cr_assert(!queue.attachments, "the silent stream has not ended");
    test_brokers.registered = 0;
    pass(10000);
    cr_assert(!client.is_cancelled && !client.answered);
    test_brokers.registered = 1;
    pass(5000);
    cr_assert(client.is_cancelled && client.results[AMQP_QUEUE_DELETED] == 1);
    rt_sim_free(world.sim);
}
