// Fixed plans after which a cluster seems to lack messages, or does lack them. Scripts for
// malformed queries.
#include <criterion/criterion.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/script.h"

// NOTHING IS LACKING

Test(sim_system, refusals_name_no_backlog_for_a_transaction_that_was_aborted) {
    static char text[] =
        "seed 6000919:\n"
        "  features: a standby, transactions, retention, replication, replicated subscriptions\n"
        "   1. east: publish, mostly in the active region (orders, number 680), wait 3500 ms\n"
        "   2. east: kill a broker (for 30000 ms, number 678)\n"
        "   3. west: promote the region (orders, number 808), faults for 1 ms\n"
        "   4. west: switch the namespace (orders, number 912), faults for 100 ms\n"
        "   5. east: publish, mostly in the active region (orders, number 136), wait 1200 ms\n";
    (void)text_judge(text);
}

Test(sim_system, refusals_name_no_loss_of_messages_that_were_set_aside) {
    static char text[] =
        "seed 6102425:\n"
        "  features: a standby, retention, replication, replicated subscriptions\n"
        "   1. west: back up the standby, and restore it (orders-eu, number 435), faults for 3000 "
        "ms\n"
        "   2. west: consume (orders-eu, number 969), wait 1200 ms\n"
        "   3. east: publish, mostly in the active region (orders, number 105)\n"
        "   4. east: back up the running region (orders, number 259)\n"
        "   5. east: publish, mostly in the active region (orders, number 876)\n"
        "   6. east: back up the standby, and restore it (orders, number 742), faults for 1000 ms\n"
        "   7. west: interrupt a switch by a fault (orders-eu, number 259), faults for 8000 ms\n"
        "   8. east: back up the standby, and restore it (orders-eu, number 337), faults for 3000 "
        "ms\n"
        "   9. east: interrupt a switch by a fault (orders, number 96), faults for 100 ms\n";
    (void)text_judge(text);
}

Test(sim_system, refusals_name_no_compacted_backlog_of_a_group_once_a_switch_has_followed) {
    static char text[] =
        "seed 7004231:\n"
        "  features: a standby, compaction, replication, replicated subscriptions, Kafka, Kafka's "
        "transactions, Kafka's compaction\n"
        "   1. west: switch the namespace (orders, number 870)\n"
        "   2. east: promote the standby during an outage (orders, number 67), faults for 8000 ms, "
        "wait 12000 ms\n"
        "   3. east: publish, mostly in the active region (orders, number 744), wait 1200 ms\n"
        "   4. east: compact (orders, number 46), wait 300 ms\n"
        "   5. east: consume all on every subscription (orders, number 723), wait 3500 ms\n"
        "   6. west: switch the namespace (orders, number 859)\n"
        "   7. west: transact by Kafka, mostly in the active region (orders, number 536)\n";
    (void)text_judge(text);
}

// East deletes below its leap while it is deposed. West has offsets in that topic, but no record.
Test(sim_system, refusals_name_no_deleted_records_if_the_clusters_have_shared_no_message) {
    static char text[] =
        "seed 8220017:\n"
        "  features: a standby, replication, replicated subscriptions, Kafka, Kafka's "
        "transactions, deletion of records\n"
        "   1. east: consume (orders, number 420)\n"
        "   2. east: switch the namespace (orders-eu, number 64), faults for 1 ms\n"
        "   3. east: promote the standby during an outage (orders, number 599), faults for 100 ms, "
        "wait 30 ms\n"
        "   4. west: transact by Kafka, mostly in the active region (orders-eu, number 971)\n"
        "   5. east: consume by Kafka (orders, number 403)\n"
        "   6. west: promote the standby during an outage (orders, number 640), faults for 3000 "
        "ms\n"
        "   7. east: consume by Kafka (orders-eu, number 259)\n";
    cr_expect_not(text_judge(text).standby_reached[STANDBY_DELETION]);
}

// A TIME TO LIVE, on a subscription without a consumer

Test(sim_system, refusals_name_no_backlog_that_had_expired_long_before_a_promotion) {
    static char text[] =
        "seed 8200455:\n"
        "  features: a standby, replication, replicated subscriptions, time to live\n"
        "   1. east: set a time to live (orders, number 518), wait 3500 ms\n"
        "   2. east: switch the namespace (orders, number 129), faults for 8000 ms\n"
        "   3. east: promote the region (orders-eu, number 722), faults for 8000 ms\n"
        "   4. east: publish, mostly in the active region (orders, number 274)\n"
        "   5. east: restart a broker (for 30000 ms, number 606)\n"
        "   6. east: publish, mostly in the active region (orders, number 535)\n"
        "   7. east: lose the active region, and restore it (orders-eu, number 248), faults for "
        "8000 ms, wait 300 ms\n"
        "   8. west: lose the active region, and restore it (orders, number 361), faults for 3000 "
        "ms\n";
    text_check(text);
}

static unsigned expired_count, taken_count;

static void fresh_take(struct audience_place place, struct rt_bytes data) {
    CHECK(oracle_identify(place, data) >= messages + expired_count);
    taken_count++;
}

static json_int_t entries_added(void) {
    CHECK(rest(EAST, "GET", NULL, TOPIC_PATH "/internalStats", "orders") == 200);
    return json_integer_value(rest_json("entriesAddedCounter", NULL));
}

static void idle_backlog_expires(bool is_apart) {
    subscribe(EAST, "idle", "");
    CHECK(takes_message(EAST));
    expired_count = message_count;
    if (is_apart) regions_separate(true);
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=3", "orders");
    time_pass(SECONDS(RECOVERY_S));
    if (is_apart) regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    // Reports expire too, which must not cause further ones.
    const json_int_t count = entries_added();
    time_pass(SECONDS(RECOVERY_S));
    CHECK(count && entries_added() == count);
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
    CHECK(takes_message(EAST) && standby_promote(WEST));
    reader_start((struct audience_place){WEST, 0, READER}, "persistent://" SPACE "/orders", "idle",
                 fresh_take);
    time_pass(SECONDS(3));
    CHECK(taken_count == message_count - expired_count);
}

static void expires_in_contact(void) {
    idle_backlog_expires(false);
}

static void expires_in_outage(void) {
    idle_backlog_expires(true);
}

Test(sim_system, refusals_find_an_expired_backlog_acknowledged_on_the_standby) {
    script_check_without_retention(expires_in_contact, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
    script_check_without_retention(expires_in_outage, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// A RESET BRINGS BACK MESSAGES THAT WERE TAKEN FROM THE REPLICATOR

Test(sim_system, refusals_end_with_a_refill_after_a_reset_to_expired_messages) {
    static char text[] =
        "seed 8310417:\n"
        "  features: a standby, retention, replication, replicated subscriptions, time to live\n"
        "   1. west: cut the regions apart (for 8000 ms, number 463)\n"
        "   2. east: back up the standby, and restore it (orders, number 884), faults for 30000 "
        "ms, wait 3500 ms\n"
        "   3. east: set a time to live (orders, number 478)\n"
        "   4. east: publish, mostly in the active region (orders, number 835)\n"
        "   5. east: reset the subscription that travels (orders, number 318), faults for 3000 "
        "ms\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_DELETION]);
}

Test(sim_system, refusals_end_with_a_refill_after_a_reset_to_evicted_messages) {
    static char text[] =
        "seed 8310417:\n"
        "  features: a standby, retention, replication, replicated subscriptions, quotas\n"
        "1. east: set a backlog quota (orders, number 3)\n"
        "2. west: cut the regions apart (for 30000 ms, number 463), wait 12000 ms\n"
        "3. east: publish, mostly in the active region (orders, number 884), wait 1200 ms\n"
        "4. east: publish, mostly in the active region (orders, number 884), wait 1200 ms\n"
        "5. east: publish, mostly in the active region (orders, number 884), wait 25000 ms\n"
        "6. east: reset the subscription that travels (orders, number 318)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_DELETION]);
}

static void next_take(struct audience_place place, struct rt_bytes data) {
    CHECK(oracle_identify(place, data) == messages + taken_count++);
}

static void outage_begin(void) {
    regions_separate(true);
    time_pass(SECONDS(RECOVERY_S));
}

static void outage_end(void) {
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
}

static void messages_withhold(void) {
    outage_begin();
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=3", "orders");
    CHECK(takes_message(EAST));
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
    outage_end();
}

static void refusal_expect(void) {
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&timeout=8") == 503);
    CHECK(shows(EAST, STATUS_PATH, "a backlog that the standby lacks"));
}

static void switch_brings_all(void) {
    time_pass(SECONDS(RECOVERY_S));
    switch_to(WEST);
    reader_start((struct audience_place){WEST, 0, READER}, "persistent://" SPACE "/orders", "idle",
                 next_take);
    time_pass(SECONDS(3));
    CHECK(taken_count == message_count);
}

static void refill_brings_all(void) {
    refusal_expect();
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders");
    switch_brings_all();
}

static unsigned neighbours;  // the messages that reach the standby
enum { EARLIER = 1, LATER = 2 };

static void reset_to_withheld(void) {
    subscribe(EAST, "idle", "");
    if (neighbours & EARLIER) CHECK(takes_message(EAST));
    messages_withhold();
    if (neighbours & LATER) CHECK(takes_message(EAST));
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/resetcursor/1", "orders", "idle");
    refill_brings_all();
}

Test(sim_system, refusals_name_a_refill_that_brings_expired_messages_after_a_reset) {
    for (neighbours = 0; neighbours <= (EARLIER | LATER); neighbours++)
        script_check(reset_to_withheld, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// Without a backlog in the gap, the switches succeed.
static void subscription_before_withheld(void) {
    CHECK(takes_message(EAST));
    messages_withhold();
    CHECK(takes_message(EAST));
    switch_to(WEST);
    switch_to(EAST);
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    time_pass(SECONDS(RECOVERY_S));
    subscribe(EAST, "idle", "");
    refill_brings_all();
}

Test(sim_system, refusals_name_expired_messages_of_a_new_subscription) {
    script_check(subscription_before_withheld, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

static void withheld_are_skipped(void) {
    CHECK(takes_message(EAST));
    messages_withhold();
    subscribe(EAST, "idle", "");
    refusal_expect();
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/skip_all", "orders", "idle");
    switch_to(WEST);
}

Test(sim_system, refusals_end_when_expired_messages_are_skipped) {
    script_check(withheld_are_skipped, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// No time to live moves the offset of a group.
static void group_before_withheld(void) {
    CHECK(takes_message(EAST));
    for (unsigned number = 400; number < 404; number++) {
        act_find("consume by Kafka")->run(&(struct step){.region = EAST, .number = number});
        time_pass(SECONDS(5));
    }
    clients_stop(EAST, 0);
    messages_withhold();
    refusal_expect();
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "?force=true", "orders");
    time_pass(SECONDS(RECOVERY_S));
    switch_to(WEST);
}

Test(sim_system, refusals_name_expired_messages_of_a_kafka_group) {
    script_check(group_before_withheld, WITHOUT_DEVICES, WITH(TIME_TO_LIVE) | WITH(KAFKA));
}

static void withheld_before_mode(void) {
    CHECK(takes_message(EAST) && roles_request(EAST, "disable") == 200);
    messages_withhold();
    CHECK(takes_message(EAST));
    subscribe(EAST, "idle", "");
    CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/enable?to=east&timeout=8") == 200);
    refill_brings_all();
}

Test(sim_system, refusals_name_messages_that_expired_before_standby_mode) {
    script_check(withheld_before_mode, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

static void evicted_before_restore(void) {
    CHECK(takes_message(EAST));
    outage_begin();
    CHECK(takes_message(EAST));
    rest_insist(EAST, "POST", "{\"limitSize\":1,\"policy\":\"consumer_backlog_eviction\"}",
                TOPIC_PATH "/backlogQuota", "orders");
    time_pass(SECONDS(5));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/backlogQuota", "orders");
    outage_end();
    CHECK(takes_message(EAST));
    snapshot_take(WEST);
    CHECK(takes_message(EAST));
    snapshot_start(WEST);
    snapshot_take(EAST);
    subscribe(EAST, "idle", "");
    refill_brings_all();
}

Test(sim_system, refusals_name_evicted_messages_after_a_partial_refill_and_a_restart) {
    script_check(evicted_before_restore, WITHOUT_DEVICES, WITH(QUOTAS));
}

// The outage takes only the report of the expiry from the replicator.
static void replicated_expire(void) {
    subscribe(EAST, "idle", "");
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=5", "orders");
    for (unsigned i = 0; i < 4; i++) CHECK(takes_message(EAST));
    outage_begin();
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
    outage_end();
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/resetcursor/1", "orders", "idle");
    switch_brings_all();
}

Test(sim_system, refusals_name_no_expired_markers_or_messages_that_had_arrived) {
    script_check(replicated_expire, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// The producer's clock is a minute behind. The reset undoes the topic's check, if that has run.
static void old_on_arrival(void) {
    subscribe(EAST, "idle", "");
    CHECK(takes_message(EAST));
    rt_sim_clock_jump(region_broker(EAST, 0), (int64_t)SECONDS(60));
    time_pass(SECONDS(2 * RECOVERY_S));  // until the topics use that time
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=30", "orders");
    CHECK(takes_message(EAST));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/resetcursor/1", "orders", "idle");
    switch_brings_all();
}

Test(sim_system, refusals_name_no_messages_that_were_too_old_on_arrival) {
    script_check(old_on_arrival, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// The end of the run brings the bookie back, and removes the time to live before the topic's check.
Test(sim_system, refusals_name_no_messages_that_grew_too_old_while_they_were_stored) {
    static char text[] =
        "seed 7:\n"
        "  features: a standby, retention, replication, replicated subscriptions, time to live\n"
        "   1. east: publish, mostly in the active region (orders, number 983), wait 1200 ms\n"
        "   2. east: set a time to live (orders, number 652)\n"
        "   3. east: a bookie loses power (for 8000 ms, number 749), wait 10 ms\n"
        "   4. east: publish, mostly in the active region (orders, number 199), wait 3500 ms\n";
    cr_expect_not(text_judge(text).standby_reached[STANDBY_DELETION]);
}

static void replicator_throttle(void) {
    rest_insist(EAST, "POST",
                "{\"dispatchThrottlingRateInMsg\":1,\"dispatchThrottlingRateInByte\":-1,"
                "\"ratePeriodInSecond\":1000}",
                TOPIC_PATH "/replicatorDispatchRate", "orders");
}

static json_int_t replication_backlog(void) {
    CHECK(rest(EAST, "GET", NULL, TOPIC_PATH "/stats", "orders") == 200);
    return json_integer_value(rest_json("replication", "west", "replicationBacklog", NULL));
}

static void single_publish(void) {
    enum { DRAWS_ONE = 9 };
    const unsigned count = message_count;
    producer_publish(EAST, 0, DRAWS_ONE, false);
    standby_note_messages();
    time_pass(MILLISECONDS(200));
    CHECK(message_count == count + 1 && messages[count].state == CONFIRMED);
}

static unsigned earlier_count;

// The kill comes before the cursor's periodic write.
static void killed_behind_gap(void) {
    for (unsigned i = 0; i < earlier_count; i++) single_publish();
    replicator_throttle();
    time_pass(SECONDS(1));
    for (unsigned i = 0; i < 3; i++) single_publish();
    time_pass(SECONDS(10));
    const json_int_t backlog = replication_backlog();
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=3", "orders");
    for (unsigned i = 0; i < 3000 && replication_backlog() >= backlog; i++)
        time_pass(MILLISECONDS(10));
    CHECK(replication_backlog() < backlog);
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "orders");
    single_publish();
    snapshot_take(EAST);
    subscribe(EAST, "idle", "");
    refill_brings_all();
}

// The first send from a ledger stores the cursor too, so the gap is tried at several places.
Test(sim_system, refusals_name_expired_messages_after_a_kill_behind_the_next_message) {
    for (earlier_count = 0; earlier_count < 3; earlier_count++)
        script_check(killed_behind_gap, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// AN OPERATOR MOVES THE REPLICATOR

#define REPLICATOR_PATH "/admin/v2/persistent/" SPACE "/orders/subscription/pulsar.repl.west"

static const char *move_path;

static void replicator_move(void) {
    outage_begin();
    CHECK(takes_message(EAST));
    rest_insist(EAST, "POST", NULL, "%s", move_path);
    outage_end();
    CHECK(takes_message(EAST));
}

static void move_makes_gap(void) {
    subscribe(EAST, "idle", "");
    CHECK(takes_message(EAST));
    replicator_move();
    refill_brings_all();
}

Test(sim_system, refusals_name_messages_that_an_operator_took_from_the_replicator) {
    static const char *const paths[] = {REPLICATOR_PATH "/skip_all", REPLICATOR_PATH "/skip/100",
                                        REPLICATOR_PATH "/resetcursor/9000000000000"};
    for (unsigned i = 0; i < COUNT_OF(paths); i++) {
        move_path = paths[i];
        script_check(move_makes_gap, WITHOUT_DEVICES, 0);
    }
}

static void move_makes_no_gap(void) {
    subscribe(EAST, "idle", "");
    CHECK(takes_message(EAST));
    replicator_move();
    switch_brings_all();
}

Test(sim_system, refusals_name_nothing_after_an_operator_has_left_the_replicator_its_backlog) {
    static const char *const paths[] = {REPLICATOR_PATH "/resetcursor/1",
                                        SPACE_PATH "/clearBacklog/pulsar.repl.west"};
    for (unsigned i = 0; i < COUNT_OF(paths); i++) {
        move_path = paths[i];
        script_check(move_makes_no_gap, WITHOUT_DEVICES, 0);
    }
}

// The standby drops a message that arrives behind a later one.
static void withheld_are_sent_again(void) {
    CHECK(takes_message(EAST));
    messages_withhold();
    if (neighbours & LATER) CHECK(takes_message(EAST));
    subscribe(EAST, "idle", "");
    refusal_expect();
    rest_insist(EAST, "POST", NULL, REPLICATOR_PATH "/resetcursor/1");
    if (neighbours & LATER) return refill_brings_all();
    switch_brings_all();
}

Test(sim_system, refusals_end_when_an_operator_sends_the_last_messages_again) {
    for (neighbours = EARLIER; neighbours <= (EARLIER | LATER); neighbours += LATER)
        script_check(withheld_are_sent_again, WITHOUT_DEVICES, WITH(TIME_TO_LIVE));
}

// A standby without any message is refilled by itself, which takes the first skip back.
static void first_is_skipped(void) {
    subscribe(EAST, "idle", "");
    rest_insist(WEST, "POST", "1", TOPIC_PATH "/maxMessageSize", "orders");
    time_pass(SECONDS(3));
    CHECK(takes_message(EAST));
    for (unsigned i = 0; i < 2; i++) {
        rest_insist(EAST, "POST", NULL, REPLICATOR_PATH "/skip_all");
        time_pass(SECONDS(RECOVERY_S));
    }
    rest_insist(WEST, "DELETE", NULL, TOPIC_PATH "/maxMessageSize", "orders");
    time_pass(SECONDS(3));
    CHECK(takes_message(EAST));
    refill_brings_all();
}

Test(sim_system, refusals_let_an_operator_skip_a_first_message_that_is_too_large) {
    script_check(first_is_skipped, WITHOUT_DEVICES, 0);
}

// The refill closes one gap, and gets another in front of it.
static void refill_is_skipped(void) {
    subscribe(EAST, "idle", "");
    CHECK(takes_message(EAST));
    snapshot_take(WEST);
    for (unsigned i = 0; i < 4; i++) CHECK(takes_message(EAST));
    move_path = REPLICATOR_PATH "/skip_all";
    replicator_move();
    refusal_expect();
    replicator_throttle();
    snapshot_start(WEST);
    rest_insist(EAST, "POST", NULL, REPLICATOR_PATH "/skip/3");
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/replicatorDispatchRate", "orders");
    time_pass(SECONDS(RECOVERY_S));
    refill_brings_all();
}

Test(sim_system, refusals_name_messages_that_an_operator_took_from_a_refill) {
    script_check(refill_is_skipped, WITHOUT_DEVICES, 0);
}

// A PROMOTION FOLLOWS A SWITCH AT ONCE

// East confirms the messages of step 3 before the switch of step 6 answers, and is then cut off.
Test(sim_system, refusals_end_before_a_switch_answers_so_its_first_messages_can_be_unsent) {
    static char text[] =
        "seed 8221005:\n"
        "  features: a standby, a distance, retention, replication, replicated subscriptions, "
        "state machines\n"
        "   1. east: publish, mostly in the active region (orders, number 504), wait 100 ms\n"
        "   2. east: switch the namespace (orders, number 82), faults for 3000 ms\n"
        "   3. east: publish, mostly in the active region (orders, number 860)\n"
        "   4. east: call state machines (orders, number 85), wait 1200 ms\n"
        "   5. east: publish, mostly in the active region (orders, number 372), wait 300 ms\n"
        "   6. west: interrupt a switch by a fault (orders, number 693), faults for 1000 ms\n"
        "   7. east: promote the standby during an outage (orders, number 635), faults for 8000 "
        "ms\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_UNSENT]);
}

// A NEW STANDBY IS PROMOTED

Test(sim_system, refusals_leave_no_unsent_value_in_a_compacted_view) {
    static char text[] =
        "seed 6102481:\n"
        "  features: a standby, retention, compaction, replication, replicated subscriptions, "
        "fetches\n"
        "   1. west: write a last value, mostly in the active region (orders, number 603)\n"
        "   2. east: publish, mostly in the active region (orders, number 586)\n"
        "   3. east: compact (orders, number 808), wait 1200 ms\n"
        "   4. west: install the standby anew (orders-eu, number 781), faults for 8000 ms\n"
        "   5. east: compact the last values (orders, number 539)\n"
        "   6. east: promote the standby during an outage (orders, number 897), faults for 3000 "
        "ms\n";
    (void)text_judge(text);
}

Test(sim_system, refusals_end_when_batches_that_were_stored_whole_are_consumed) {
    static char text[] =
        "seed 6102723:\n"
        "  features: a standby, a distance, batches, retention, replication, replicated "
        "subscriptions, retention by a global policy, two brokers\n"
        "   1. east: lose the active region, and restore it (orders, number 636), faults for 3000 "
        "ms, wait 100 ms\n"
        "   2. east: switch the namespace (orders, number 164), faults for 30000 ms\n"
        "   3. west: install the standby anew (orders, number 142), faults for 30000 ms\n"
        "   4. west: lose the active region, and restore it (orders, number 749), faults for 8000 "
        "ms\n";
    (void)text_judge(text);
}

// The subscription makes east split, and reaches west after the batches were stored there.
static void batches_before_settings(void) {
    regions_separate(true);
    rest_insist(EAST, "PUT",
                "{\"ledgerId\":-1,\"entryId\":-1,\"properties\":{\"queue.retry.max\":\"2\"}}",
                SUBSCRIPTION_PATH, "orders", "work");
    CHECK(takes_message(EAST));
    CHECK(standby_promote(WEST));
    for (unsigned i = 0; i < 12; i++) producer_publish(WEST, 0, i, false);
    CHECK(takes_message(WEST));
    regions_separate(false);
    time_pass(SECONDS(RECOVERY_S));
    switch_to(EAST);
}

Test(sim_system, refusals_name_no_batches_that_the_standby_would_split) {
    script_check(batches_before_settings, WITHOUT_DEVICES, WITH(BATCHES));
}

// A DEPOSED CLUSTER HAS TRIMMED A BACKLOG

// East trims in step 5, and is promoted without that backlog. West keeps it over the switch back.
Test(sim_system, refusals_end_with_a_refill_of_a_cluster_that_was_promoted_without_a_backlog) {
    static char text[] =
        "seed 8540170:\n"
        "  features: a standby, replication, replicated subscriptions\n"
        "   1. west: lose the active region, and restore it (orders, number 683), faults for 3000 "
        "ms\n"
        "   2. east: publish, mostly in the active region (orders, number 899), wait 1200 ms\n"
        "   3. east: promote the standby during an outage (orders, number 352), faults for 1000 "
        "ms\n"
        "   4. east: consume all on every subscription (orders, number 451)\n"
        "   5. east: promote the standby during an outage (orders, number 82), faults for 1 ms\n"
        "   6. east: switch the namespace (orders, number 571), faults for 3000 ms\n"
        "   7. east: switch the namespace (orders-eu, number 621), faults for 1 ms\n"
        "   8. east: lose the active region, and restore it (orders-eu, number 666), faults for "
        "1000 ms\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_DELETION]);
}

Test(sim_system, refusals_end_when_jobs_from_before_an_earlier_promotion_are_consumed) {
    static char text[] =
        "seed 6001790:\n"
        "  features: a standby, replication, replicated subscriptions\n"
        "   1. west: switch the namespace (orders, number 114), faults for 1000 ms\n"
        "   2. east: promote the standby during an outage (orders, number 690), faults for 1000 "
        "ms\n"
        "   3. east: interrupt a switch by a fault (orders, number 195), faults for 8000 ms\n"
        "   4. west: promote the standby during an outage (orders, number 67), faults for 30000 "
        "ms\n"
        "   5. east: unload (orders-eu, number 157), wait 3500 ms\n"
        "   6. east: switch the namespace (orders-eu, number 700), faults for 8000 ms\n";
    (void)text_judge(text);
}

// A RESTORED STANDBY HAS MESSAGES OF DEVICES that a new, promoted cluster lacks

Test(sim_system, refusals_and_retained_messages_ignore_unsent_messages_of_devices) {
    static const unsigned seeds[] = {3, 9, 15};
    for (unsigned i = 0; i < COUNT_OF(seeds); i++) {
        char text[800];
        snprintf(
            text, sizeof(text),
            "seed %u:\n"
            "  features: a standby, retention, replication, replicated subscriptions\n"
            "   1. east: publish, mostly in the active region (orders, number 535), wait 0 ms\n"
            "   2. west: back up the running region (orders-eu, number 697), wait 1 ms\n"
            "   3. east: switch the namespace (orders-eu, number 749), faults for 1 ms, wait 10 "
            "ms\n"
            "   4. east: install the standby anew (orders-eu, number 304), faults for 30000 ms, "
            "wait 100 ms\n"
            "   5. west: cut the regions apart (for 30000 ms, number 599), wait 100 ms\n"
            "   6. east: lose the active region, and restore it (orders, number 920), faults for "
            "100 ms\n",
            seeds[i]);
        text_check(text);
    }
}

// QUERIES

static const char *const no_numbers[] = {"x", "", "0x", "-1", "18446744073709551616"};

static void aborts_are_no_number(void) {
    for (size_t i = 0; i < COUNT_OF(no_numbers); i++) {
        const char *text = no_numbers[i];
        CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/switch?to=west&aborts=%s", text) == 400);
        CHECK(rest(EAST, "POST", NULL, STANDBY_PATH "/enable?to=east&aborts=%s", text) == 400);
    }
    CHECK(shows(EAST, STANDBY_PATH, "\"active\":\"east\"") && takes_message(EAST));
}

Test(sim_system, refusals_meet_a_switch_whose_aborts_are_no_number) {
    script_check(aborts_are_no_number, WITHOUT_DEVICES, 0);
}

static void barrier_is_no_number(void) {
    for (size_t i = 0; i < COUNT_OF(no_numbers); i++) {
        const char *text = no_numbers[i];
        CHECK(rest(EAST, "GET", NULL, STANDBY_PATH "/check?check=near&barrier=%s", text) == 400);
        CHECK(rest(EAST, "GET", NULL, STANDBY_PATH "/await?check=near&barrier=%s", text) == 400);
    }
}

Test(sim_system, refusals_meet_a_check_whose_barrier_is_no_number) {
    script_check(barrier_is_no_number, WITHOUT_DEVICES, 0);
}
