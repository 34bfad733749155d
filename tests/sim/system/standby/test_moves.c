// Scripts in which a consumer copies a message to a topic whose replication stands still, and then
// acknowledges it, as reconsumeLater of Apache's libraries does.
#include <criterion/criterion.h>

#include "proto/pulsar/move_names.h"
#include "tests/sim/system/halves.h"
#include "tests/sim/system/library.h"
#include "tests/sim/system/standby/script.h"

enum { WITHOUT_JOBS = 7 };  // a seed
enum { NAMES_EACH = 20, CROWD = 6, MESSAGES = 4 };

static struct move {
    const char *source, *target;
    const char *retries;      // a further topic that exists; or NULL
    const char *partitioned;  // a topic with two partitions; or NULL
    bool is_crowded;          // the consumers announce the targets n0 to n119
    bool unloads;             // the source, after the acknowledgement
} move;

// THE WORKER

static struct inbox {
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
} inboxes[CROWD];
static unsigned inbox_count;
static struct rt_sim_node *worker;
static struct rt_loop *worker_loop;

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    (void)owner;
    if (result) rule_broken("the script", "the consumer has ended: %s", why);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
}

static void inbox_open(struct rt_task *task) {
    char topic[80], names[NAMES_EACH][40];
    const char *topics[] = {topic};
    struct proto_pulsar_property targets[NAMES_EACH];
    (void)task;
    snprintf(topic, sizeof(topic), "persistent://" SPACE "/%s", move.source);
    for (unsigned i = 0; i < NAMES_EACH; i++) {
        snprintf(names[i], sizeof(*names), SPACE "/n%u", inbox_count * NAMES_EACH + i);
        targets[i].key = RT_BYTES_LITERAL(PROTO_PULSAR_MOVES_TO);
        targets[i].value = rt_bytes_of(names[i]);
    }
    const struct client_consumer_options options = {.topics = topics,
                                                    .topic_count = 1,
                                                    .subscription = "s",
                                                    .type = PROTO_PULSAR_SUB_SHARED,
                                                    .properties = targets,
                                                    .properties_count =
                                                        move.is_crowded ? NAMES_EACH : 0,
                                                    .ack_delay_ms = 1};
    struct inbox *self = &inboxes[inbox_count++];
    self->owner = (struct client_consumer_owner){
        .opened = on_consumer, .arrived = on_arrived, .ended = on_consumer};
    self->consumer =
        client_consumer_open(application_client_open(worker_loop, EAST), &options, &self->owner);
}

static void inboxes_ack(struct rt_task *task) {
    (void)task;
    for (struct inbox *at = inboxes; at < inboxes + inbox_count; at++) {
        for (const struct client_message *taken; (taken = client_consumer_take(at->consumer));)
            client_consumer_ack(at->consumer, &taken->id);
    }
}

static void worker_run(void (*work)(struct rt_task *task)) {
    static struct rt_task task;
    rt_task_init(&task, work, "test.moves");
    rt_post(worker_loop, &task);
    time_pass(SECONDS(3));
}

static void worker_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    worker_loop = rt_machine_loop(machine, 0);
}

static void worker_start_idle(void) {
    static struct rt_sim_program program = {.boot = worker_boot};
    if (!worker) worker = rt_sim_node_add(run.sim, "mover", 1, &program);
    inbox_count = 0;
    rt_sim_start(worker);
    time_pass(SECONDS(1));
}

static void worker_start(void) {
    worker_start_idle();
    while (inbox_count < (move.is_crowded ? CROWD : 1)) worker_run(inbox_open);
}

static struct sender {
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send send;
    char topic[80];
    const char *text;               // NULL: it is stored
    struct client_payload payload;  // without the text
} senders[MESSAGES], *sender = senders;

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    if (!result) rt_container_of(send, struct sender, send)->text = NULL;
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    struct sender *self = rt_container_of(owner, struct sender, owner);
    if (result) rule_broken("the script", "the producer has ended: %s", why);
    self->payload.data = rt_bytes_of(self->text);
    CHECK(!client_producer_send(self->producer, &self->payload, &self->send, on_sent));
}

static void sender_open(struct rt_task *task) {
    (void)task;
    sender->owner = (struct client_producer_owner){.opened = on_producer, .ended = on_producer};
    sender->producer = application_producer_open(application_client_open(worker_loop, EAST),
                                                 sender->topic, NULL, NO_SCHEMA, &sender->owner);
}

static void publish(const char *topic, const char *text) {
    snprintf(sender->topic, sizeof(sender->topic), "persistent://" SPACE "/%s", topic);
    sender->text = text;
    worker_run(sender_open);
    CHECK(!sender->text);
    sender++;
}

// THE SCRIPT

static void topic_create(const char *topic) {
    if (topic) (void)rest(EAST, "PUT", NULL, TOPIC_PATH, topic);
}

static bool backlog_has_moved(unsigned region, const char *topic, const char *subscription) {
    for (unsigned i = 1;; i++) {
        const int status =
            rest(region, "GET", NULL, SUBSCRIPTION_PATH "/position/%u", topic, subscription, i);
        CHECK(status == 200 || status == 404);
        if (status == 404 || strstr(rest_text(), "moved")) return status == 200;
    }
}

static bool is_owed(unsigned region) {
    return backlog_has_moved(region, move.source, "s");
}

// An earlier consumer makes no copies, and then its subscription has nothing to look for.
static void source_prepare(void) {
    if (move.partitioned) rest_insist(EAST, "PUT", "2", TOPIC_PATH "/partitions", move.partitioned);
    topic_create(move.source);
    worker_start();
    publish(move.source, "plain");
    worker_run(inboxes_ack);
    rest_insist(EAST, "GET", NULL, TOPIC_PATH "/internalStats", move.source);
    CHECK(strstr(move.source, "-RETRY") || !strstr(rest_text(), "geminga.retryTopic"));
    rt_sim_crash(worker, RT_SIM_KILL);
}

// The consumer has the message in its queue before it has made the other topics.
static void move_make(void) {
    source_prepare();
    worker_start();
    publish(move.source, "moved");
    topic_create(move.retries);
    topic_create(move.target);
    rest_insist(EAST, "POST", "{\"dispatchThrottlingRateInByte\":1,\"ratePeriodInSecond\":3600}",
                TOPIC_PATH "/replicatorDispatchRate", move.target);
    time_pass(SECONDS(2));
    publish(move.target, "first");
    publish(move.target, "copy");
    CHECK(is_owed(EAST) && is_owed(WEST));
    worker_run(inboxes_ack);
    rt_sim_crash(worker, RT_SIM_KILL);
    if (move.unloads) rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", move.source);
    CHECK(!is_owed(EAST));
    if (move.unloads) worker_start();
    time_pass(SECONDS(5));
    CHECK(is_owed(WEST));
}

static void target_release(void) {
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", move.target);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", move.target);
}

static void move_script(void) {
    move_make();
    target_release();
    switch_to(WEST);
    CHECK(!is_owed(WEST));
}

static void move_check(struct move chosen) {
    move = chosen;
    script_check(move_script, WITHOUT_JOBS, 0);
}

Test(sim_system, moves_await_the_default_retry_topic) {
    move_check((struct move){.source = "t", .target = "t-s-RETRY"});
    move_check((struct move){.source = "t", .target = "s-RETRY", .unloads = true});
}

Test(sim_system, moves_await_the_retry_topics_of_a_partition) {
    move_check((struct move){"t-partition-1", "t-s-RETRY", .partitioned = "t"});
    move_check((struct move){"t-partition-1", "t-partition-1-s-RETRY", .partitioned = "t"});
}

Test(sim_system, moves_await_a_dead_letter_without_a_redelivery) {
    move_check((struct move){"t", "t-s-DLQ", .retries = "t-s-RETRY"});
}

Test(sim_system, moves_await_a_dead_letter_from_the_retry_topic) {
    move_check((struct move){"t-s-RETRY-partition-0", "t-s-DLQ", .partitioned = "t-s-RETRY"});
}

Test(sim_system, moves_await_more_targets_than_a_cursor_stores) {
    move_check((struct move){"t", "n119", .is_crowded = true});
}

// DELETIONS OF THE SOURCE

static bool has_source(unsigned region) {
    rest_insist(region, "GET", NULL, TOPIC_PATH "/subscriptions", "t");
    return strstr(rest_text(), "\"s\"");
}

static void deletion_script(void) {
    move_make();
    CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "t", "s") == 412);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "t");
    CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "t", "s") == 412);
    CHECK(strstr(rest_text(), "The standby may lack") && is_owed(WEST));
    target_release();
    CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "t", "s") == 204);
    time_pass(SECONDS(5));
    CHECK(!has_source(WEST));
}

static void force_script(void) {
    move_make();
    CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH, "t", "s") == 412);
    CHECK(rest(EAST, "DELETE", NULL, SUBSCRIPTION_PATH "?force=true", "t", "s") == 204);
    target_release();
}

static void expiry_script(void) {
    move_make();
    rest_insist(EAST, "POST", "1", "/admin/v2/namespaces/" SPACE "/subscriptionExpirationTime");
    time_pass(SECONDS(200));
    CHECK(has_source(EAST) && is_owed(WEST));
    target_release();
    time_pass(SECONDS(130));
    CHECK(!has_source(EAST) && !has_source(WEST));
}

Test(sim_system, moves_hold_the_deletion_of_their_source_up) {
    move = (struct move){.source = "t", .target = "t-s-RETRY"};
    script_check(deletion_script, WITHOUT_JOBS, 0);
    script_check(force_script, WITHOUT_JOBS, 0);
}

Test(sim_system, moves_hold_the_expiry_of_their_source_up) {
    move = (struct move){.source = "t", .target = "t-s-RETRY"};
    script_check(expiry_script, WITHOUT_JOBS, 0);
}

// RESTORES. The backup has the message in its source, and the target is refilled slowly.

static struct loss {
    unsigned region;
    bool has_snapshot;  // in place of a backup
} loss;

static void source_save(void) {
    topic_create("t");
    topic_create("copies");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    worker_start_idle();
    publish("t", "moved");
    rt_sim_crash(worker, RT_SIM_KILL);
    if (loss.has_snapshot)
        snapshot_take(loss.region);
    else
        CHECK(backup_take(loss.region));
}

static void source_restore(void) {
    if (!loss.has_snapshot) {
        store_disown();
        backup_restore(loss.region, 1);
    }
    start(loss.region);
    adopt(loss.region);
}

static void restored_source_make(void) {
    const unsigned other = !loss.region;
    source_save();
    worker_start();
    publish("copies", "first");
    publish("copies", "copy");
    worker_run(inboxes_ack);
    rt_sim_crash(worker, RT_SIM_KILL);
    CHECK(!is_owed(EAST) && !is_owed(WEST));
    rest_insist(other, "POST", "{\"dispatchThrottlingRateInByte\":1,\"ratePeriodInSecond\":3600}",
                TOPIC_PATH "/replicatorDispatchRate", "copies");
    halt(loss.region, loss.has_snapshot ? DISKS_RESTORE : DISKS_ERASE);
    if (other == WEST) CHECK(standby_promote(WEST));
    source_restore();
    rest_insist(other, "PUT", NULL, TOPIC_PATH "/unload", "t");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_owed(loss.region));
    CHECK(shows(loss.region, STATUS_PATH, "\"kind\":\"positions\""));
}

static void second_loss_script(void) {
    restored_source_make();
    halt(!loss.region, DISKS_ERASE);
    CHECK(standby_promote(loss.region));
    CHECK(is_owed(loss.region));
}

static void refill_script(void) {
    restored_source_make();
    snapshot_take(loss.region);  // for its restart
    time_pass(SECONDS(120));
    CHECK(is_owed(loss.region));
    rest_insist(!loss.region, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "copies");
    time_pass(SECONDS(15));
    CHECK(!is_owed(loss.region));
    CHECK(!shows(loss.region, STATUS_PATH, "\"kind\":\"positions\""));
    switch_to(loss.region);
}

static void trimming_script(void) {
    topic_create("copies");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "copies", "s");
    restored_source_make();
    worker_start();
    publish("t", "moved later");
    worker_run(inboxes_ack);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "t");
    time_pass(SECONDS(10));
    rt_sim_crash(worker, RT_SIM_KILL);
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/trim", "t");
    time_pass(SECONDS(150));
    CHECK(is_owed(WEST));
    rest_insist(EAST, "PUT", "{\"ledgerId\":-1,\"entryId\":-1}", SUBSCRIPTION_PATH, "t", "all");
    CHECK(!backlog_has_moved(EAST, "t", "all"));
    snapshot_take(EAST);  // for its restart
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "copies");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!is_owed(WEST));
}

Test(sim_system, moves_leave_a_restored_source_although_the_active_region_has_trimmed_them) {
    move = (struct move){.source = "t"};
    loss = (struct loss){.region = WEST};
    script_check_without_retention(trimming_script, WITHOUT_JOBS, 0);
}

static void losses_check(void (*script)(void)) {
    move = (struct move){.source = "t"};
    for (unsigned i = 0; i < 4; i++) {
        loss = (struct loss){i % 2, i / 2};
        script_check(script, WITHOUT_JOBS, 0);
    }
}

Test(sim_system, moves_stay_in_a_restored_source_if_the_other_region_is_lost_too) {
    losses_check(second_loss_script);
}

Test(sim_system, moves_leave_a_restored_source_when_the_refill_has_ended) {
    losses_check(refill_script);
}

static void eviction_check(const char *type) {
    restored_source_make();
    rest_insist(WEST, "POST",
                "{\"limitSize\":1,\"limitTime\":1,\"policy\":\"consumer_backlog_eviction\"}",
                TOPIC_PATH "/backlogQuota?backlogQuotaType=%s", "t", type);
    rest_insist(WEST, "PUT", "{\"ledgerId\":-1,\"entryId\":-1}", SUBSCRIPTION_PATH, "t", "own");
    time_pass(SECONDS(10));
    CHECK(is_owed(WEST) && backlog_has_moved(WEST, "t", "own"));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "copies");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!backlog_has_moved(WEST, "t", "own"));
}

static void evict_by_size(void) {
    eviction_check("destination_storage");
}

static void evict_by_age(void) {
    eviction_check("message_age");
}

static void evict_after_promotion(void) {
    source_save();
    halt(EAST, DISKS_ERASE);
    source_restore();
    rest_insist(EAST, "POST", "{\"limitTime\":1,\"policy\":\"consumer_backlog_eviction\"}",
                TOPIC_PATH "/backlogQuota?backlogQuotaType=message_age", "t");
    time_pass(SECONDS(RECOVERY_S));
    CHECK(is_owed(EAST));
    halt(WEST, DISKS_ERASE);
    CHECK(standby_promote(EAST));
    time_pass(SECONDS(RECOVERY_S));
    CHECK(!is_owed(EAST));
}

Test(sim_system, moves_are_not_evicted_before_a_refill_or_a_promotion) {
    move = (struct move){.source = "t"};
    loss = (struct loss){.region = WEST};
    script_check(evict_by_size, WITHOUT_JOBS, 0);
    script_check(evict_by_age, WITHOUT_JOBS, 0);
    loss = (struct loss){.region = EAST};
    script_check(evict_after_promotion, WITHOUT_JOBS, 0);
}

// DEAD LETTERS THAT AN OPERATOR SENDS BACK. Their subscription has no consumer.

static bool has_letter(unsigned region) {
    return backlog_has_moved(region, "t-s-DLQ", "dead-letters");
}

static void letter_make(void) {
    topic_create("t");
    rest_insist(EAST, "PUT", NULL, SUBSCRIPTION_PATH, "t", "s");
    rest_insist(EAST, "PUT", "{\"queue.ttl\":\"1s\",\"queue.expired\":\"deadLetter\"}",
                TOPIC_PATH "/properties", "t");
    worker_start_idle();
    publish("t", "moved");
    time_pass(SECONDS(10));
    rest_insist(EAST, "PUT", "{\"queue.ttl\":\"1h\"}", TOPIC_PATH "/properties", "t");
}

static void sending_back_script(void) {
    letter_make();
    CHECK(has_letter(WEST) && !is_owed(WEST));
    rest_insist(EAST, "POST", NULL,
                SUBSCRIPTION_PATH "/sendBack?origin=" SPACE "/t&originSubscription=s", "t-s-DLQ",
                "dead-letters");
    time_pass(SECONDS(5));
    CHECK(!has_letter(EAST) && is_owed(WEST));
    CHECK(!has_letter(WEST));
}

Test(sim_system, moves_take_a_letter_that_was_sent_back_from_the_standby) {
    move = (struct move){.source = "t"};
    script_check(sending_back_script, WITHOUT_JOBS, 0);
    script_check_without_retention(sending_back_script, WITHOUT_JOBS, 0);
}

// Returns the number of topics that operators have to refill. East trims the letters in step 2.
static unsigned refills_after_sending_back(unsigned wait_ms) {
    char text[800];
    snprintf(
        text, sizeof(text),
        "seed 9400540:\n"
        "  features: a standby, retention, replication, replicated subscriptions, retention by a "
        "global policy, queues, settings in the namespace, split, expiry, expired messages as dead "
        "letters, retries\n"
        "   1. east: lose the active region, and restore it (orders, number 607), faults for 1000 "
        "ms\n"
        "   2. west: send dead letters back, mostly in the active region (orders, number 11), wait "
        "%u ms\n"
        "   3. east: promote the standby during an outage (orders-eu, number 866), faults for 3000 "
        "ms\n",
        wait_ms);
    return text_judge(text).standby_reached[STANDBY_DELETION];
}

Test(sim_system, moves_of_letters_outlast_a_promotion) {
    cr_expect_eq(refills_after_sending_back(12000), 0);
}

Test(sim_system, moves_of_letters_right_before_an_outage_need_a_refill) {
    cr_expect_eq(refills_after_sending_back(0), 1);
}

// HALF MESSAGES that are prepared in east and checked in west

static json_int_t halves_count(unsigned region, const char *state) {
    rest_insist(region, "GET", NULL, TOPIC_PATH "/halves", "__half.shop.orders");
    return json_integer_value(rest_json(state, NULL));
}

static void checks_begin_in_west(void) {
    for (unsigned number = 958; number < 970; number += 5) halves_prepare(EAST, 0, number);
    time_pass(SECONDS(3));
    switch_to(WEST);
    halves_answer_checks(WEST, 0);
    time_pass(SECONDS(3));
}

// The refill is slow, so a check replaces each open message before the replicator reaches it.
static void check_during_refill(void) {
    rest_insist(EAST, "PUT", NULL, SPACE_PATH "/property/queue.half.maxChecks/60000");
    checks_begin_in_west();
    const json_int_t open = halves_count(WEST, "open");
    CHECK(open > 0);
    rest_insist(WEST, "POST", "{\"dispatchThrottlingRateInMsg\":2,\"ratePeriodInSecond\":1}",
                SPACE_PATH "/replicatorDispatchRate");
    region_reinstall(EAST, false);
    time_pass(SECONDS(RECOVERY_S));
    halves_stop(WEST, 0);
    rest_insist(WEST, "DELETE", NULL, SPACE_PATH "/replicatorDispatchRate");
    switch_to(EAST);
    CHECK(halves_count(EAST, "open") == open);
}

Test(sim_system, moves_keep_half_messages_that_are_checked_during_a_refill) {
    script_check(check_during_refill, WITHOUT_JOBS, WITH(QUEUES) | WITH(HALVES));
}

static void park_in_west(void) {
    checks_begin_in_west();
    time_pass(SECONDS(RECOVERY_S));
    const json_int_t parked = halves_count(WEST, "parked");
    CHECK(parked > 0);
    CHECK(halves_count(EAST, "parked") == parked);
}

Test(sim_system, moves_park_half_messages_in_the_region_that_prepared_them_too) {
    script_check(park_in_west, WITHOUT_JOBS, WITH(QUEUES) | WITH(HALVES));
}

#define HALF_PATH "/admin/v2/persistent/" SPACE "/__half.shop.orders/halves/m"

// The message has no checker, so its age parks it.
static void half_prepare(bool names_west) {
    const struct proto_pulsar_property id = {rt_bytes_of("half.id"), rt_bytes_of("m")};
    const struct rt_bytes west = rt_bytes_of(region_names[WEST]);
    rest_insist(EAST, "PUT", NULL, SPACE_PATH "/property/queue.half.maxAge/60s");
    topic_create("orders");
    subscribe(EAST, "s", "");
    worker_start_idle();
    sender->payload = (struct client_payload){.properties = &id,
                                              .properties_count = 1,
                                              .replicate_to = &west,
                                              .replicate_to_count = names_west};
    publish("__half.shop.orders", "moved");
    rt_sim_crash(worker, RT_SIM_KILL);
    CHECK(halves_count(WEST, "open") == 1);
}

static void roll_back_while_cut_off(void) {
    half_prepare(false);
    way_block(EAST, true);
    way_block(WEST, true);
    time_pass(SECONDS(3));
    rest_insist(EAST, "POST", NULL, HALF_PATH "/rollback");
    CHECK(standby_promote(WEST));
    time_pass(SECONDS(90));
    CHECK(halves_count(WEST, "parked") == 1);
    way_block(WEST, false);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(halves_count(EAST, "parked") == 1);
    way_block(EAST, false);
    time_pass(SECONDS(RECOVERY_S));
    switch_to(EAST);
    CHECK(shows(WEST, HALF_PATH, "rolledBack"));
    CHECK(shows(EAST, HALF_PATH, "rolledBack"));
}

Test(sim_system, moves_keep_a_rollback_that_crosses_a_copy_of_its_message) {
    script_check(roll_back_while_cut_off, WITHOUT_JOBS, 0);
}

static void park_addressed(void) {
    half_prepare(true);
    switch_to(WEST);
    time_pass(SECONDS(90));
    CHECK(halves_count(WEST, "parked") == 1);
    CHECK(halves_count(EAST, "parked") == 1);
}

static void commit_addressed(void) {
    half_prepare(true);
    switch_to(WEST);
    rest_insist(WEST, "POST", NULL, HALF_PATH "/commit");
    switch_to(EAST);
    CHECK(backlog_has_moved(WEST, "orders", "s"));
    CHECK(backlog_has_moved(EAST, "orders", "s"));
}

Test(sim_system, moves_reach_the_origin_of_a_message_that_names_its_clusters) {
    script_check(park_addressed, WITHOUT_JOBS, 0);
    script_check(commit_addressed, WITHOUT_JOBS, 0);
}

static void replication_throttle(const char *topic) {
    rest_insist(EAST, "POST", "{\"dispatchThrottlingRateInByte\":1,\"ratePeriodInSecond\":3600}",
                TOPIC_PATH "/replicatorDispatchRate", topic);
    time_pass(SECONDS(2));
}

static void replication_release(const char *topic) {
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", topic);
    time_pass(SECONDS(15));
}

// The snapshot has all that the companion has sent, so only the target is refilled.
static void lose_committed_copy(void) {
    half_prepare(false);
    replication_throttle("orders");
    worker_start_idle();
    publish("orders", "first");
    publish("orders", "second");
    rt_sim_crash(worker, RT_SIM_KILL);
    replication_throttle("__half.shop.orders");
    rest_insist(EAST, "POST", NULL, HALF_PATH "/commit");
    time_pass(SECONDS(3));
    snapshot_take(WEST);
    replication_release("orders");
    CHECK(backlog_has_moved(WEST, "orders", "s"));
    replication_throttle("orders");
    snapshot_start(WEST);
    replication_release("__half.shop.orders");
    CHECK(!backlog_has_moved(WEST, "orders", "s"));
    halt(EAST, DISKS_ERASE);
    CHECK(standby_promote(WEST));
    time_pass(SECONDS(RECOVERY_S));
    const bool is_kept = halves_count(WEST, "parked") || backlog_has_moved(WEST, "orders", "s");
    CHECK(is_kept);
}

Test(sim_system, moves_of_half_messages_await_the_refill_of_their_target) {
    script_check(lose_committed_copy, WITHOUT_JOBS, 0);
}
