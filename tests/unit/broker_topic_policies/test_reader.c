// A reader of __change_events that fails for a long time.
#include <criterion/criterion.h>

#include "broker/catalog/topic_policies/internal.h"
#include "tests/lib/hand_machine.h"

enum { TIMEOUT_MS = 5000 };

static struct hand_machine hand;
static struct managed_context context;
static struct topic_policies *policies;
static struct topic_policies_ask ask;
static struct rt_task turn, closed;
static struct client_consumer_owner *reading;
static struct client_more *asking;
static const struct client_message *next;
static unsigned answers, readers;

void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch);
struct client_consumer *__wrap_client_consumer_open(struct client *client,
                                                    const struct client_consumer_options *options,
                                                    struct client_consumer_owner *owner);
void __wrap_client_consumer_close(struct client_consumer *consumer, struct rt_task *over);
const struct client_message *__wrap_client_consumer_take(struct client_consumer *consumer);
void __wrap_client_consumer_has_more(struct client_consumer *consumer, struct client_more *more);
void __wrap_broker_schema_get(const struct broker_schemas *registry, struct broker_schema_op *op,
                              struct rt_bytes id, int64_t version, broker_schema_done_fn *done);

static void found(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, RT_OK);
}

void __wrap_meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                               struct rt_bytes path, struct rt_arena *arena,
                               struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)records;
    (void)path;
    (void)arena;
    (void)watch;
    *op = (struct meta_record_op){.done = done};
    rt_task_init(&op->task, found, "test.record");
    rt_defer(rt_loop_current(), &op->task);
}

void __wrap_meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch) {
    (void)records;
    (void)watch;
}

struct client_consumer *__wrap_client_consumer_open(struct client *client,
                                                    const struct client_consumer_options *options,
                                                    struct client_consumer_owner *owner) {
    (void)client;
    (void)options;
    reading = owner;
    readers++;
    return NULL;
}

void __wrap_client_consumer_close(struct client_consumer *consumer, struct rt_task *over) {
    (void)consumer;
    reading = NULL;
    rt_defer(rt_loop_current(), over);
}

// Without `next` the client has discarded all messages.
const struct client_message *__wrap_client_consumer_take(struct client_consumer *consumer) {
    const struct client_message *taken = next;
    (void)consumer;
    next = NULL;
    return taken;
}

static void schema_found(struct rt_task *task) {
    static const struct broker_schema text = {.type = PROTO_PULSAR_SCHEMA_STRING};
    struct broker_schema_op *op = rt_container_of(task, struct broker_schema_op, record.task);
    op->schemas = &text;
    op->count = 1;
    op->done(op, RT_OK);
}

void __wrap_broker_schema_get(const struct broker_schemas *registry, struct broker_schema_op *op,
                              struct rt_bytes id, int64_t version, broker_schema_done_fn *done) {
    (void)registry;
    (void)id;
    (void)version;
    *op = (struct broker_schema_op){.done = done};
    rt_task_init(&op->record.task, schema_found, "test.schema");
    rt_defer(rt_loop_current(), &op->record.task);
}

void __wrap_client_consumer_has_more(struct client_consumer *consumer, struct client_more *more) {
    (void)consumer;
    asking = more;
}

static void step(void (*body)(struct rt_task *task)) {
    hand_in_turn(&hand, body, &turn);
    hand_settle(&hand);
}

static void on_answer(struct topic_policies_ask *answered, rt_err err) {
    (void)answered;
    answers += !err;
}

static void topic_loads(struct rt_task *task) {
    struct broker_name topic;
    (void)task;
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("persistent://t/ns/x"), &topic), RT_OK);
    ask = (struct topic_policies_ask){.done = on_answer};
    topic_policies_get(policies, hand_loop(&hand, 0), &topic, &ask);
}

static void all_read(struct rt_task *task) {
    (void)task;
    policy_space_read_done(policies->spaces, RT_OK);
}

static void reader_fails(struct rt_task *task) {
    (void)task;
    reading->opened(reading, CLIENT_UNREACHABLE, "test");
}

static void reader_opens(struct rt_task *task) {
    (void)task;
    reading->opened(reading, CLIENT_OK, "");
}

static void more_answered(bool has_more) {
    struct client_more *more = asking;
    cr_assert_not_null(more);
    asking = NULL;
    more->done(more, CLIENT_OK, has_more);
}

static void there_is_more(struct rt_task *task) {
    (void)task;
    more_answered(true);
}

static void there_is_no_more(struct rt_task *task) {
    (void)task;
    more_answered(false);
}

static void message_arrives(struct rt_task *task) {
    (void)task;
    reading->arrived(reading);
}

static void text_arrives(struct rt_task *task) {
    static const struct client_message text = {.key = RT_BYTES_LITERAL("k"),
                                               .data = RT_BYTES_LITERAL("hello"),
                                               .schema_version =
                                                   RT_BYTES_LITERAL("\0\0\0\0\0\0\0\1")};
    next = &text;
    message_arrives(task);
}

static void on_closed(struct rt_task *task) {
    (void)task;
}

static void close_run(struct rt_task *task) {
    (void)task;
    rt_task_init(&closed, on_closed, "test.closed");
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
    step(topic_loads);
}

static void end(void) {
    step(close_run);
    topic_policies_free(policies);
    hand_machine_fini(&hand);
}

TestSuite(policy_reader, .init = begin, .fini = end);

// Then this broker does not know what others have changed meanwhile.
Test(policy_reader, policies_that_cannot_be_read_for_long_are_not_known) {
    step(all_read);
    cr_assert_eq(answers, 1);
    for (unsigned i = 0; i < 3; i++) {
        step(reader_fails);
        step(topic_loads);
        cr_assert_eq(answers, 2 + i, "a short failure changes nothing");
        hand.now_ns += RT_NS_PER_S;
        hand_settle(&hand);
    }
    hand.now_ns += TIMEOUT_MS * RT_NS_PER_MS;
    step(reader_fails);
    step(topic_loads);
    cr_assert_eq(answers, 4);
    cr_assert_eq(readers, 5);
}

Test(policy_reader, a_damaged_last_message_does_not_stop_reading) {
    step(reader_opens);
    step(there_is_more);
    step(message_arrives);
    step(there_is_no_more);
    cr_assert_eq(answers, 1);
}

Test(policy_reader, a_reader_that_waits_in_vain_is_replaced) {
    step(reader_opens);
    step(there_is_more);
    hand.now_ns += TIMEOUT_MS * RT_NS_PER_MS;
    hand_settle(&hand);
    hand.now_ns += 2 * RT_NS_PER_S;
    hand_settle(&hand);
    cr_assert_eq(readers, 2);
}

Test(policy_reader, a_message_that_is_no_event_does_not_stop_reading) {
    step(reader_opens);
    step(there_is_more);
    step(text_arrives);
    step(there_is_no_more);
    cr_assert_eq(answers, 1);
}
