// Skipping the messages of a subscription while there are too few bookies to store its position.
// The test takes the place of the topic and of the cursor.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/http/topics/topic_call.h"
#include "tests/lib/harness.h"

enum { ANSWER_MAX_S = 20 };

static struct {
    struct harness harness;
    struct broker_topic topic;
    struct broker_subscription subscription;
    const struct admin_route *route;
    struct topic_call *call;
    struct rt_list flushes;
    struct rt_loop *loop;
    uint64_t since_ns;
    int status;
} test;

void __wrap_topic_run(struct admin_call *call, unsigned scope, topic_step *each, topic_step *last);
void __real_topic_run(struct admin_call *call, unsigned scope, topic_step *each, topic_step *last);
struct broker_subscription *__wrap_topic_cursor(struct topic_call *self);
struct broker_subscription *__real_topic_cursor(struct topic_call *self);
uint64_t __wrap_broker_subscription_skip(struct broker_subscription *subscription, uint64_t to);
void __wrap_managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                                 managed_op_done_fn *done);
void __wrap_topic_refuse(struct topic_call *self, int status, const char *format, ...);

void __wrap_topic_run(struct admin_call *call, unsigned scope, topic_step *each, topic_step *last) {
    if (call != &test.call->call) return __real_topic_run(call, scope, each, last);
    test.call->topic = &test.topic;
    each(test.call);
}

struct broker_subscription *__wrap_topic_cursor(struct topic_call *self) {
    return self == test.call ? &test.subscription : __real_topic_cursor(self);
}

uint64_t __wrap_broker_subscription_skip(struct broker_subscription *subscription, uint64_t to) {
    (void)subscription;
    (void)to;
    return 1;
}

void __wrap_managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                                 managed_op_done_fn *done) {
    (void)cursor;
    *op = (struct managed_op){.done = done};
    rt_list_push_back(&test.flushes, &op->link);
}

void __wrap_topic_refuse(struct topic_call *self, int status, const char *format, ...) {
    (void)self;
    (void)format;
    test.status = status;
    HARNESS_CHECK(&test.harness,
                  rt_loop_now(test.loop) - test.since_ns < ANSWER_MAX_S * RT_NS_PER_S);
    harness_end(&test.harness);
}

static void start(struct harness *harness, struct rt_loop *loop) {
    (void)harness;
    test.loop = test.topic.loop = loop;
    test.since_ns = rt_loop_now(loop);
    test.subscription.topic = &test.topic;
    test.subscription.name = (char *)"orders";
    test.subscription.cursor = (struct managed_cursor *)&test;  // never used
    rt_list_init(&test.flushes);
    test.route->run(&test.call->call);
}

Test(broker_admin_positions, calls_end_although_bookies_do_not_store_the_position) {
    test.route = admin_positions.routes;
    while (!strstr(test.route->pattern, "/skip_all")) test.route++;
    test.call = rt_alloc_zero(1, test.route->call_size);
    test.harness.sides[0].start = start;
    cr_assert(harness_run_sim(&test.harness), "%s", test.harness.failure);
    cr_expect_eq(test.status, 500);
    cr_expect(rt_list_is_empty(&test.flushes));
    rt_free(test.call);
}
