#include <criterion/criterion.h>

#include "broker/features/features.h"
#include "broker/topic/topic.h"
#include "tests/lib/hand_machine.h"

// A non-persistent topic. The clients of this file produce to it.
struct stage {
    struct hand_machine hand;
    struct managed_context context;
    struct broker_topics topics;
    struct broker_topic topic;
    struct rt_task closed;
};

struct client {
    struct broker_producer producer;
    struct stage *stage;
    // How often each event was called. `asked`: the broker asks whether the client is alive.
    unsigned readies, queued, closed, asked;
    enum broker_reason reason;  // of the last refusal
    struct rt_task task;
    void (*act)(struct client *client);
};

static struct client *client_of(struct broker_producer *producer) {
    return rt_container_of(producer, struct client, producer);
}
static void on_ready(struct broker_producer *producer) {
    client_of(producer)->readies++;
}
static void on_queued(struct broker_producer *producer) {
    client_of(producer)->queued++;
}
static void on_refused(struct broker_producer *producer, const struct broker_refusal *refusal) {
    client_of(producer)->reason = refusal->reason;
}
static void on_closed(struct broker_producer *producer) {
    client_of(producer)->closed++;
}
static void on_asked(struct broker_producer *producer) {
    client_of(producer)->asked++;
}
static const struct broker_producer_events events = {.ready = on_ready,
                                                     .queued = on_queued,
                                                     .refused = on_refused,
                                                     .closed = on_closed,
                                                     .asked = on_asked};

static void act_run(struct rt_task *task) {
    struct client *client = rt_container_of(task, struct client, task);
    client->act(client);
}

static void act(struct client *client, void (*what)(struct client *client)) {
    client->act = what;
    hand_in_turn(&client->stage->hand, act_run, &client->task);
    hand_settle(&client->stage->hand);
}

static void come(struct client *client) {
    client->reason = 0;
    broker_topic_produce(&client->stage->topic, &client->producer);
}
static void leave(struct client *client) {
    broker_topic_produced(&client->producer);
}
static void live(struct client *client) {
    broker_producer_lives(&client->producer);
}
static void log_closed(struct rt_task *task) {
    (void)task;
}
static void topic_end(struct client *client) {
    broker_admission_close(&client->stage->topic);
    broker_admission_fini(&client->stage->topic);
    rt_task_init(&client->stage->closed, log_closed, "closed");
    managed_ledger_close(client->stage->topic.log, &client->stage->closed);
}

static void stage_open(struct stage *stage) {
    hand_machine_init(&stage->hand, 1);
    stage->topics =
        (struct broker_topics){.loop = hand_loop(&stage->hand, 0), .features = broker_features};
    stage->topic = (struct broker_topic){.topics = &stage->topics,
                                         .loop = hand_loop(&stage->hand, 0),
                                         .state = BROKER_TOPIC_READY,
                                         .name = {.local = RT_BYTES_LITERAL("t"), .partition = -1}};
    stage->context = (struct managed_context){.loop = stage->topic.loop};
    stage->topic.log = managed_ledger_non_persistent(&stage->context, "t");
    broker_settings_init(&stage->topic.settings);
    broker_admission_init(&stage->topic);
}

static void stage_close(struct stage *stage, struct client *any) {
    act(any, topic_end);
    hand_machine_fini(&stage->hand);
}

static struct client client_make(struct stage *stage, const char *name,
                                 enum broker_access_mode access) {
    return (struct client){
        .stage = stage,
        .producer = {.events = &events, .name = rt_bytes_of(name), .access = access}};
}

Test(broker_admission, producer_name_is_freed_when_its_client_does_not_answer) {
    struct stage stage;
    stage_open(&stage);
    struct client first = client_make(&stage, "p", BROKER_ACCESS_SHARED);
    struct client second = client_make(&stage, "p", BROKER_ACCESS_SHARED);
    struct client other = client_make(&stage, "q", BROKER_ACCESS_SHARED);
    act(&first, come);
    act(&other, come);
    act(&second, come);
    cr_expect(first.readies == 1 && other.readies == 1 && other.asked == 0);
    cr_expect(second.readies == 0 && !second.reason && first.asked == 1);
    act(&first, live);
    cr_expect_eq(second.reason, BROKER_REASON_PRODUCER_BUSY);
    act(&second, come);
    act(&first, leave);
    cr_expect(second.readies == 1 && !second.reason);
    stage_close(&stage, &first);
    cr_expect(second.closed == 1 && other.closed == 1 && first.closed == 0);
}

Test(broker_admission, exclusive_access_admits_one_producer_and_counts_topic_epochs) {
    struct stage stage;
    stage_open(&stage);
    struct client one = client_make(&stage, "a", BROKER_ACCESS_EXCLUSIVE);
    struct client two = client_make(&stage, "b", BROKER_ACCESS_EXCLUSIVE);
    struct client shared = client_make(&stage, "c", BROKER_ACCESS_SHARED);
    act(&one, come);
    cr_expect(one.readies == 1 && one.producer.has_topic_epoch && one.producer.topic_epoch == 0);
    act(&two, come);
    act(&shared, come);
    act(&one, live);
    cr_expect_eq(two.reason, BROKER_REASON_PRODUCER_FENCED);
    cr_expect_eq(shared.reason, BROKER_REASON_PRODUCER_BUSY);
    act(&one, leave);
    act(&one, come);  // with its previous topic epoch
    cr_expect(one.readies == 2 && one.producer.topic_epoch == 0);
    act(&one, leave);
    act(&two, come);
    cr_expect(two.readies == 1 && two.producer.topic_epoch == 1);
    act(&two, leave);
    act(&one, come);  // after another producer had exclusive access
    cr_expect_eq(one.reason, BROKER_REASON_PRODUCER_FENCED);
    stage_close(&stage, &one);
}

Test(broker_admission, reconnecting_producer_is_not_fenced_by_its_own_dead_connection) {
    struct stage stage;
    stage_open(&stage);
    struct client old = client_make(&stage, "a", BROKER_ACCESS_EXCLUSIVE);
    struct client waiting = client_make(&stage, "b", BROKER_ACCESS_WAIT_FOR_EXCLUSIVE);
    act(&old, come);
    act(&waiting, come);
    cr_expect(waiting.queued == 1 && waiting.readies == 0);
    struct client back = client_make(&stage, "a", BROKER_ACCESS_EXCLUSIVE);
    back.producer.topic_epoch = old.producer.topic_epoch;
    back.producer.has_topic_epoch = true;
    act(&back, come);
    cr_expect(!back.reason && back.readies == 0);
    act(&old, leave);  // the dead connection is closed
    cr_expect(back.readies == 1 && !back.reason && back.producer.topic_epoch == 0);
    cr_expect_eq(waiting.readies, 0);
    act(&back, leave);
    cr_expect(waiting.readies == 1 && waiting.producer.topic_epoch == 1);
    stage_close(&stage, &old);
}

Test(broker_admission, waiting_exclusive_producers_are_admitted_in_order) {
    struct stage stage;
    stage_open(&stage);
    struct client shared = client_make(&stage, "s", BROKER_ACCESS_SHARED);
    struct client late = client_make(&stage, "l", BROKER_ACCESS_SHARED);
    struct client one = client_make(&stage, "a", BROKER_ACCESS_WAIT_FOR_EXCLUSIVE);
    struct client two = client_make(&stage, "b", BROKER_ACCESS_WAIT_FOR_EXCLUSIVE);
    act(&shared, come);
    act(&one, come);
    act(&two, come);
    cr_expect(one.queued == 1 && two.queued == 1 && one.readies + two.readies == 0);
    act(&late, come);
    cr_expect_eq(late.reason, BROKER_REASON_PRODUCER_BUSY);
    act(&shared, leave);
    cr_expect(one.readies == 1 && two.readies == 0);
    act(&one, leave);
    cr_expect(two.readies == 1 && two.producer.topic_epoch == 1);
    stage_close(&stage, &one);
}

Test(broker_admission, exclusive_with_fencing_closes_all_other_producers) {
    struct stage stage;
    stage_open(&stage);
    struct client shared = client_make(&stage, "s", BROKER_ACCESS_SHARED);
    struct client waiting = client_make(&stage, "w", BROKER_ACCESS_WAIT_FOR_EXCLUSIVE);
    struct client one = client_make(&stage, "a", BROKER_ACCESS_EXCLUSIVE_WITH_FENCING);
    struct client two = client_make(&stage, "b", BROKER_ACCESS_EXCLUSIVE_WITH_FENCING);
    act(&shared, come);
    act(&waiting, come);
    act(&one, come);
    cr_expect(shared.closed == 1 && one.readies == 1);
    cr_expect_eq(waiting.reason, BROKER_REASON_PRODUCER_FENCED);
    act(&two, come);
    cr_expect(one.closed == 1 && two.readies == 1 && two.producer.topic_epoch == 1);
    act(&one, come);  // with an older topic epoch, which fences no producer
    cr_expect(one.reason == BROKER_REASON_PRODUCER_FENCED && two.closed == 0);
    stage_close(&stage, &one);
}

Test(broker_admission, producers_beyond_the_limit_or_without_encryption_are_refused) {
    struct stage stage;
    stage_open(&stage);
    stage.topic.settings.producers_max = 1;
    struct client one = client_make(&stage, "a", BROKER_ACCESS_SHARED);
    struct client two = client_make(&stage, "b", BROKER_ACCESS_SHARED);
    act(&one, come);
    act(&two, come);
    cr_expect_eq(two.reason, BROKER_REASON_PRODUCER_BUSY);
    act(&one, leave);
    act(&two, come);
    cr_expect_eq(two.readies, 1);
    stage.topic.settings.requires_encryption = true;
    act(&one, come);
    cr_expect_eq(one.reason, BROKER_REASON_NOT_ENCRYPTED);
    stage_close(&stage, &one);
}

enum { CROWD = 100000, CROWD_NAME_SIZE = 8 };

static void crowd_come(struct client *first) {
    for (size_t i = 0; i < CROWD; i++) come(&first[i]);
}

// Comparing each producer name with every other one would block the loop for minutes.
Test(broker_admission, topic_admits_100000_producers_quickly) {
    struct stage stage;
    stage_open(&stage);
    struct client *crowd = rt_alloc_zero(CROWD, sizeof(*crowd));
    char(*names)[CROWD_NAME_SIZE] = rt_alloc_zero(CROWD, sizeof(*names));
    for (size_t i = 0; i < CROWD; i++) {
        snprintf(names[i], sizeof(names[i]), "%zu", i);
        crowd[i] = client_make(&stage, names[i], BROKER_ACCESS_SHARED);
    }
    act(crowd, crowd_come);
    struct client late = client_make(&stage, names[CROWD / 2], BROKER_ACCESS_SHARED);
    act(&late, come);
    cr_expect(late.readies == 0 && crowd[CROWD / 2].asked == 1 && crowd[0].asked == 0);
    cr_expect_eq(stage.topic.admission.count, CROWD);
    stage_close(&stage, crowd);
    cr_expect(crowd[0].closed == 1 && crowd[CROWD - 1].closed == 1);
    rt_free(names);
    rt_free(crowd);
}
