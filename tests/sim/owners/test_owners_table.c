// A broker with Pulsar's extensible load manager, whose ownership table loses rows. Its log is in
// this file.
#include <string.h>

#include "broker/cluster/unit_table/topic_writer.h"
#include "client/producer.h"
#include "tests/sim/owners/stage.h"

enum { ROWS = 64 };

static struct {
    struct broker_units units;
    struct broker_unit_log log;
    struct process *broker;
    struct rt_task task;
    struct {
        char name[96], text[400];
    } rows[ROWS];
    unsigned written, read;
    unsigned lost_from, lost_upto;  // numbers of rows that get lost
    unsigned stops_at;              // the broker stops just before it reads this row; 0: never
} table;

static void on_rows(struct rt_task *task) {
    (void)task;
    while (table.read < table.written) {
        unsigned at = table.read++;
        if (at >= table.lost_from && at < table.lost_upto) continue;
        if (table.stops_at && at == table.stops_at) broker_owners_stop(table.broker->owners);
        broker_units_apply(&table.units, table.rows[at % ROWS].name,
                           rt_bytes_of(table.rows[at % ROWS].text));
    }
}

static void append(struct broker_unit_log *log, const char *name, struct rt_bytes value) {
    unsigned at = table.written++ % ROWS;
    (void)log;
    cr_assert_lt(table.written - table.read, ROWS);
    snprintf(table.rows[at].name, sizeof(table.rows[at].name), "%s", name);
    snprintf(table.rows[at].text, sizeof(table.rows[at].text), "%.*s", (int)value.size,
             (const char *)value.data);
    if (table.written - table.read > 1) return;
    rt_task_init(&table.task, on_rows, "test.rows");
    rt_defer(table.broker->loop, &table.task);
}

static void departed(struct broker_owners *owners, const struct broker_eviction *eviction,
                     const struct broker_urls *urls) {
    (void)owners;
    (void)eviction;
    (void)urls;
}

static void reported(struct broker_owners *owners, struct rt_bytes report) {
    (void)owners;
    (void)report;
}

static void made(struct process *broker) {
    const struct broker_owners_table own = {&table.units, departed, reported};
    table.broker = broker;
    table.log.append = append;
    broker_units_init(&table.units, broker->loop);
    table.units.log = &table.log;
    broker_owners_use_table(broker->owners, &own);
}

static void known_act(struct process *broker) {
    (void)broker;
    broker_units_reload_begin(&table.units);
    broker_units_reload_end(&table.units);
    act.is_done = true;
}

static void table_open(uint64_t seed) {
    broker_made = made;
    stage_open(seed, 1);
    act_do(0, known_act);
}

Test(sim_owners_table, a_bundle_is_given_up_although_the_row_for_it_was_lost) {
    table_open(1);
    cr_expect_eq(owner_of(hash_in(0), 0), 0);
    table.lost_from = table.written;
    table.lost_upto = table.written + 1;
    act.range = (struct broker_range){0, UINT32_MAX};
    act_do(0, release_act);
    cr_expect_eq(brokers[0].evictions, 1);
    world_close(&world);
}

static void release_begin_act(struct process *broker) {
    release_act(broker);
    act.is_done = true;
}

Test(sim_owners_table, questions_about_a_bundle_that_cannot_be_given_up_end) {
    table_open(2);
    cr_expect_eq(owner_of(hash_in(0), 0), 0);
    table.lost_from = table.written + 1;
    table.lost_upto = UINT32_MAX;
    act.range = (struct broker_range){0, UINT32_MAX};
    act_do(0, release_begin_act);
    run(100);
    cr_expect_eq(brokers[0].evictions, 1);
    act.ask = (struct broker_ask){.space = SPACE, .hash = hash_in(0), .done = on_answer};
    act_do(0, ask_act);
    cr_expect_eq(act.err, RT_ETIMEDOUT);
    world_close(&world);
}

Test(sim_owners_table, a_broker_that_stops_takes_no_bundle) {
    stage_adopts = true;
    table_open(3);
    table.stops_at = table.written + 1;  // this row says that the broker has it
    act.ask = (struct broker_ask){.space = SPACE, .hash = hash_in(0), .done = on_answer};
    act_do(0, ask_act);
    cr_expect_eq(act.err, RT_ECANCELED);
    run(1000);
    cr_expect_gt(table.read, table.stops_at);
    cr_expect_eq(brokers[0].gained, 0);
    world_close(&world);
}

// WRITING TO A TOPIC, with a producer of this file

static struct {
    struct client_producer_owner *owner;
    struct topic_writer *writer;
    unsigned opened;
    char sent[64];  // "key=value;" of each message
    struct client_send *sends[8];
    client_sent_fn *done;
    unsigned count;  // of messages without an answer, which comes when the producer is closed
} topic;

struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner);
client_result __wrap_client_producer_send(struct client_producer *producer,
                                          const struct client_payload *payload,
                                          struct client_send *send, client_sent_fn *done);
void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed);

struct client_producer *__wrap_client_producer_open(struct client *client,
                                                    const struct client_producer_options *options,
                                                    struct client_producer_owner *owner) {
    (void)client;
    (void)options;
    topic.owner = owner;
    topic.opened++;
    return (struct client_producer *)&topic;
}

client_result __wrap_client_producer_send(struct client_producer *producer,
                                          const struct client_payload *payload,
                                          struct client_send *send, client_sent_fn *done) {
    size_t size = strlen(topic.sent);
    (void)producer;
    snprintf(topic.sent + size, sizeof(topic.sent) - size, "%.*s=%.*s;", (int)payload->key.size,
             (const char *)payload->key.data, (int)payload->data.size,
             (const char *)payload->data.data);
    cr_assert_lt(topic.count, sizeof(topic.sends) / sizeof(topic.sends[0]));
    topic.sends[topic.count++] = send;
    topic.done = done;
    return CLIENT_OK;
}

void __wrap_client_producer_close(struct client_producer *producer, struct rt_task *closed) {
    (void)producer;
    while (topic.count) topic.done(topic.sends[--topic.count], CLIENT_OK, NULL);
    rt_defer(brokers[0].loop, closed);
}

static void write_topic_act(struct process *broker) {
    topic.writer = topic_writer_open(broker->loop, NULL, "t");
    topic_writer_send(topic.writer, "a", RT_BYTES_LITERAL("1"));
    topic_writer_send(topic.writer, "b", RT_BYTES_LITERAL("2"));
    topic_writer_send(topic.writer, "a", RT_BYTES_LITERAL("3"));
    topic.owner->opened(topic.owner, CLIENT_OK, "");
    act.is_done = true;
}

static void lose_topic_act(struct process *broker) {
    (void)broker;
    cr_assert_not_null(topic.owner->ended);
    topic.owner->ended(topic.owner, CLIENT_CLOSED, "deleted");
    topic_writer_send(topic.writer, "c", RT_BYTES_LITERAL("4"));
    act.is_done = true;
}

static void on_writer_closed(struct rt_task *task) {
    (void)task;
    act.is_done = true;
}

static void end_topic_act(struct process *broker) {
    static struct rt_task closed;
    (void)broker;
    topic.owner->opened(topic.owner, CLIENT_OK, "");
    rt_task_init(&closed, on_writer_closed, "test.writer_closed");
    topic_writer_close(topic.writer, &closed);
}

Test(sim_owners_table, the_newest_row_of_each_bundle_is_written_also_after_the_topic_was_lost) {
    table_open(4);
    act_do(0, write_topic_act);
    cr_expect_str_eq(topic.sent, "b=2;a=3;");
    act_do(0, lose_topic_act);
    run(1000);
    cr_expect_eq(topic.opened, 2);
    act_do(0, end_topic_act);
    cr_expect_str_eq(topic.sent, "b=2;a=3;c=4;");
    world_close(&world);
}

// REGISTRATIONS WITHOUT A SESSION, as Pulsar 4.0.0 makes them. Nothing listens at their address.

#define FOREIGN "/loadbalance/brokers/b9:8080"

static void foreign_register(void) {
    record_put(FOREIGN,
               "{\"pulsarServiceUrl\":\"pulsar://b9:6650\",\"loadManagerClassName\":"
               "\"org.apache.pulsar.broker.loadbalance.extensions.ExtensibleLoadManagerImpl\"}");
}

static unsigned deletions_within(unsigned ms, bool returns) {
    unsigned deletions = 0;
    for (unsigned i = 0; i < ms / 100; i++) {
        run(100);
        if (record_get(FOREIGN) != RT_ENOTFOUND) continue;
        deletions++;
        if (!returns) break;
        foreign_register();
    }
    return deletions;
}

Test(sim_owners_table, a_dead_broker_without_a_session_is_deleted) {
    table_open(5);
    foreign_register();
    cr_expect_eq(deletions_within(30000, false), 1);
    run(5000);
    cr_expect_null(broker_peers_find(broker_owners_peers(brokers[0].owners), "b9:8080"));
    world_close(&world);
}

Test(sim_owners_table, a_broker_that_runs_although_it_refuses_is_deleted_once) {
    table_open(6);
    foreign_register();
    cr_expect_eq(deletions_within(60000, true), 1);
    cr_expect_not_null(broker_peers_find(broker_owners_peers(brokers[0].owners), "b9:8080"));
    world_close(&world);
}
