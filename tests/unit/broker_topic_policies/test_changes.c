// Changes of policies, with a producer and a reader that the test plays.
#include <criterion/criterion.h>

#include "broker/catalog/topic_policies/internal.h"
#include "tests/lib/hand_machine.h"

enum { TIMEOUT_MS = 1000 };

static struct hand_machine hand;
static struct managed_context context;
static struct topic_policies *policies;
static struct rt_task turn;

struct one {
    struct topic_policies_change change;
    bool is_done;
    rt_err err;
};
static struct one first, second;

// THE PRODUCER, in place of one that needs a broker. The reader of test_reader.c never opens.

static struct client_producer_owner *writing;  // NULL: no producer is open
static struct client_send *sending;
static client_sent_fn *sent;

struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner);
client_result __wrap_client_producer_send(struct client_producer *producer,
                                          const struct client_payload *payload,
                                          struct client_send *send, client_sent_fn *done);
void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed);
// test_migration.c replaces this function.
void __real_topic_policies_set(struct topic_policies *all, const struct broker_name *topic,
                               struct topic_policies_change *change);

struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner) {
    (void)client;
    (void)options;
    writing = owner;
    return NULL;
}

client_result __wrap_client_producer_send(struct client_producer *producer,
                                          const struct client_payload *payload,
                                          struct client_send *send, client_sent_fn *done) {
    (void)producer;
    (void)payload;
    sending = send;
    sent = done;
    return CLIENT_OK;
}

void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed) {
    (void)producer;
    writing = NULL;
    if (sending) sent(sending, CLIENT_CLOSED, NULL);
    sending = NULL;
    rt_defer(hand_loop(&hand, 0), closed);
}

// STEPS

static void on_done(struct topic_policies_change *change, rt_err err) {
    struct one *one = rt_container_of(change, struct one, change);
    one->is_done = true;
    one->err = err;
}

static void set_ttl(struct topic_policies_change *change, json_t *all) {
    (void)change;
    json_object_set_new(all, "messageTTLInSeconds", json_integer(5));
}

static void set_limit(struct topic_policies_change *change, json_t *all) {
    (void)change;
    json_object_set_new(all, "maxProducerPerTopic", json_integer(7));
}

static void both_set(struct rt_task *task) {
    struct broker_name topic;
    (void)task;
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("persistent://t/ns/x"), &topic), RT_OK);
    __real_topic_policies_set(policies, &topic, &first.change);
    __real_topic_policies_set(policies, &topic, &second.change);
}

static void all_read(struct rt_task *task) {
    (void)task;
    policy_space_read_done(policies->spaces, RT_OK);
}

// A topic that is being loaded waits for the policies, too, and its time is over.
static void reading_failed(struct rt_task *task) {
    (void)task;
    policy_space_read_done(policies->spaces, RT_ETIMEDOUT);
}

static void producer_opened(struct rt_task *task) {
    (void)task;
    writing->opened(writing, CLIENT_OK, "");
}

static void event_answered(client_result result) {
    struct client_send *send = sending;
    sending = NULL;
    if (send) sent(send, result, NULL);
}

static void event_stored(struct rt_task *task) {
    (void)task;
    event_answered(CLIENT_OK);
}

static void event_timed_out(struct rt_task *task) {
    (void)task;
    event_answered(CLIENT_TIMED_OUT);
}

static void step(void (*body)(struct rt_task *task)) {
    hand_in_turn(&hand, body, &turn);
    hand_settle(&hand);
}

static void time_passes(void) {
    hand.now_ns += 2 * TIMEOUT_MS * RT_NS_PER_MS;
    hand_settle(&hand);
}

static void on_closed(struct rt_task *task) {
    (void)task;
}

static void close_run(struct rt_task *task) {
    static struct rt_task closed;
    (void)task;
    rt_task_init(&closed, on_closed, "closed");
    policies->client = NULL;
    topic_policies_close(policies, &closed);
}

static void begin(void) {
    hand_machine_init(&hand, 1);
    const struct topic_policies_options options = {.loop = hand_loop(&hand, 0),
                                                   .registry = {.context = &context},
                                                   .cluster = "here",
                                                   .timeout_ms = TIMEOUT_MS};
    policies = topic_policies_open(&options);
    policies->client = (struct client *)&hand;  // only given to the functions above
    first = (struct one){.change = {.edit = set_ttl, .done = on_done}};
    second = (struct one){.change = {.edit = set_limit, .done = on_done}};
    step(both_set);
}

static void end(void) {
    step(close_run);
    topic_policies_free(policies);
    hand_machine_fini(&hand);
}

TestSuite(policy_changes, .init = begin, .fini = end);

// An event has all policies of a topic. One that begins without those that are stored removes them.
Test(policy_changes, none_is_written_before_the_policies_are_known) {
    time_passes();
    cr_assert(first.is_done && second.is_done);
    cr_assert_eq(first.err, RT_ETIMEDOUT);
    cr_assert_eq(second.err, RT_ETIMEDOUT);
    cr_assert_null(writing);
}

Test(policy_changes, a_late_answer_does_not_complete_the_next_change) {
    step(all_read);
    step(producer_opened);
    cr_assert_not_null(sending);
    step(reading_failed);
    step(event_stored);
    step(all_read);
    cr_assert(second.is_done);
    cr_assert_eq(second.err, RT_ETIMEDOUT);
}

Test(policy_changes, a_failed_event_is_looked_for_before_the_next_one) {
    step(all_read);
    step(producer_opened);
    step(event_timed_out);
    cr_assert_eq(first.err, RT_ETIMEDOUT);
    cr_assert_null(writing);
    step(all_read);
    cr_assert_not_null(writing);
}
