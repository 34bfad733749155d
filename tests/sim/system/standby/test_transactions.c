// Transactions that are open in a backup of the active cluster, and have ended since.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/forms/entry_facts.h"
#include "broker/storage/log/managed_internal.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/script.h"

enum { KEEPS = 1, COMMITS = 183, ABORTS = 188 };  // numbers for worker_transact

static unsigned ending, rounds, counts[2][MESSAGES_MAX];
static unsigned backed_up;  // so many messages are in the backup
static bool is_cut_off;     // the restored cluster aborts before it can ask
static bool is_deposed;     // and becomes the standby then

static void message_count_in(struct audience_place place, struct rt_bytes data) {
    counts[place.region][oracle_identify(place, data) - messages]++;
}

static void topics_check(void) {
    for (unsigned r = 0; r < 2; r++) {
        subscribe(r, region_names[r], "");
        reader_start((struct audience_place){r, 0, READER}, "persistent://" SPACE "/orders",
                     region_names[r], message_count_in);
    }
    time_pass(SECONDS(5));
    for (unsigned i = 0; i < 2 * message_count; i++) {
        const struct message *message = &messages[i / 2];
        const unsigned copies = is_cut_off && i % 2 == WEST && i / 2 < backed_up ? 2 : 1;
        if (counts[i % 2][i / 2] != (!message->txn ? 1 : ending == COMMITS ? copies : 0))
            rule_broken("the script", "%s has %s %u times", region_names[i % 2],
                        message_text(message), counts[i % 2][i / 2]);
    }
}

static void open_transaction_restore(void) {
    if (rounds) CHECK(takes_message(EAST));
    worker_transact(EAST, 0, KEEPS);
    producer_publish(EAST, 0, 1, false);
    time_pass(MILLISECONDS(500));
    CHECK(backup_take(EAST));
    backed_up = message_count;
    worker_transact(EAST, 0, ending);
    time_pass(SECONDS(3));
    CHECK(messages[message_count - 1].txn->state ==
          (ending == COMMITS ? TXN_COMMITTED : TXN_ABORTED));
    backup_start(EAST);
}

// The transaction times out in the restored cluster while that cannot reach the promoted one.
static void restored_with_open_transaction(void) {
    open_transaction_restore();
    CHECK(roles_request(WEST, "promote?force=true") == 200);
    for (unsigned i = 0; i < rounds; i++) CHECK(takes_message(WEST));
    adopt(EAST);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(rest(WEST, "GET", NULL, TOPIC_PATH "/copiedTransactions?range=1", "orders") == 400);
    switch_to(EAST);
    topics_check();
}

// With many later ledgers the search takes several steps.
Test(sim_system, restored_transactions_end_as_they_did_after_the_backup) {
    for (unsigned i = 0; i < 4; i++) {
        ending = i % 2 ? ABORTS : COMMITS;
        rounds = i / 2 * 20;
        script_check(restored_with_open_transaction, WITHOUT_DEVICES, WITH(TRANSACTIONS));
    }
}

static void unsent_count_in(void) {
    if (ending == ABORTS)
        CHECK(rest(EAST, "GET", NULL, TOPIC_PATH "/stats", "orders-unsent") == 404);
    for (unsigned r = 0; r < 2 && ending == COMMITS; r++) {
        rest_insist(r, "PUT", "{\"ledgerId\":-1,\"entryId\":-1}", SUBSCRIPTION_PATH,
                    "orders-unsent", region_names[r]);
        reader_start((struct audience_place){r, 0, READER}, "persistent://" SPACE "/orders-unsent",
                     region_names[r], message_count_in);
    }
}

static void promoted_with_open_transaction(void) {
    open_transaction_restore();
    adopt(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(takes_message(EAST));
    switch_to(WEST);
    unsent_count_in();
    topics_check();
}

Test(sim_system, restored_transactions_end_as_they_did_if_the_restored_cluster_is_promoted) {
    for (unsigned i = 0; i < 2; i++) {
        ending = i ? ABORTS : COMMITS;
        script_check(promoted_with_open_transaction, WITHOUT_DEVICES, WITH(TRANSACTIONS));
    }
}

static void (*replicator_move)(void);  // NULL: it stays in front of the transaction

// A copy cannot ask, and after the restart only its log knows of the transaction.
static void aborted_without_asking(void) {
    open_transaction_restore();
    CHECK(roles_request(EAST, "promote") == 200);
    if (replicator_move) replicator_move();
    CHECK(takes_message(EAST));
    time_pass(SECONDS(2 * RECOVERY_S));
    CHECK(shows(EAST, "/admin/v2/persistent/" SPACE "/orders/stats", "\"ongoingTxnCount\":0"));
    halt(EAST, DISKS_BACK_UP);
    if (is_deposed) CHECK(roles_request(WEST, "promote?force=true") == 200);
    start(EAST);
    adopt(EAST);
    time_pass(SECONDS(RECOVERY_S));
    switch_to(is_deposed ? EAST : WEST);
    unsent_count_in();
    topics_check();
}

static void aborts_check(uint64_t features) {
    is_cut_off = true;
    for (unsigned i = 0; i < 3; i++) {
        ending = i < 2 ? COMMITS : ABORTS;
        is_deposed = i == 1;
        script_check(aborted_without_asking, WITHOUT_DEVICES, WITH(TRANSACTIONS) | features);
    }
}

Test(sim_system, restored_transactions_that_were_aborted_are_unsent_if_they_had_been_committed) {
    aborts_check(0);
}

static void backlog_expire(void) {
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/messageTTL?messageTTL=3", "orders");
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/messageTTL", "orders");
}

Test(sim_system, restored_transactions_are_unsent_although_they_have_expired) {
    replicator_move = backlog_expire;
    aborts_check(WITH(TIME_TO_LIVE));
}

static void backlog_evict(void) {
    rest_insist(EAST, "POST", "{\"limitSize\":1,\"policy\":\"consumer_backlog_eviction\"}",
                TOPIC_PATH "/backlogQuota", "orders");
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "DELETE", NULL, TOPIC_PATH "/backlogQuota", "orders");
}

Test(sim_system, restored_transactions_are_unsent_although_they_were_evicted) {
    replicator_move = backlog_evict;
    aborts_check(WITH(QUOTAS));
}

// The backlogs of the subscriptions would hold the switch up.
static void backlog_skip(void) {
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/skip_all", "orders", "pulsar.repl.west");
    rest_insist(EAST, "POST", NULL, TOPIC_PATH "/all_subscription/expireMessages/1", "orders");
}

Test(sim_system, restored_transactions_are_unsent_although_they_were_skipped) {
    replicator_move = backlog_skip;
    aborts_check(0);
}

// A refill begins if the standby has lost a message of its own. It passes what that has of east's.
static void refill_passes_transaction(void) {
    switch_to(WEST);
    snapshot_take(WEST);
    CHECK(takes_message(WEST));
    switch_to(EAST);
    worker_transact(EAST, 0, KEEPS);
    time_pass(MILLISECONDS(500));
    CHECK(backup_take(EAST));
    backed_up = message_count;
    worker_transact(EAST, 0, COMMITS);
    time_pass(SECONDS(3));
    snapshot_start(WEST);
    backup_start(EAST);
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(2 * RECOVERY_S));
    adopt(EAST);
    time_pass(SECONDS(2 * RECOVERY_S));
    unsent_count_in();
    time_pass(SECONDS(5));
    for (unsigned i = 0; i < message_count; i++) CHECK(!messages[i].txn || counts[EAST][i] == 1);
}

Test(sim_system, restored_transactions_are_unsent_although_a_refill_has_passed_them) {
    ending = COMMITS;
    script_check(refill_passes_transaction, WITHOUT_DEVICES, WITH(TRANSACTIONS));
}

static json_int_t entry_count(void) {
    CHECK(rest(EAST, "GET", NULL, TOPIC_PATH "/internalStats", "orders") == 200);
    return json_integer_value(rest_json("numberOfEntries", NULL));
}

static void doubt_expires_in_outage(void) {
    regions_separate(true);
    worker_transact(EAST, 0, KEEPS);
    time_pass(MILLISECONDS(500));
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    for (unsigned i = 0; i < 4; i++) CHECK(takes_message(EAST));
    time_pass(SECONDS(2 * RECOVERY_S));
    const json_int_t count = entry_count();
    backlog_expire();
    time_pass(SECONDS(RECOVERY_S));
    CHECK(entry_count() < count / 2);
}

Test(sim_system, restored_transactions_in_doubt_keep_no_expired_backlog_during_an_outage) {
    script_check_without_retention(doubt_expires_in_outage, WITHOUT_DEVICES,
                                   WITH(TRANSACTIONS) | WITH(TIME_TO_LIVE));
}

static void backlog_is_skipped_beside_a_hanging_store(void) {
    regions_separate(true);
    worker_transact(EAST, 0, COMMITS);
    for (unsigned i = 0; i < 12; i++) CHECK(takes_message(EAST));
    time_pass(SECONDS(RECOVERY_S));
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH "/unload", "orders");
    const json_int_t count = entry_count();
    time_pass(SECONDS(5));
    store_set(STORE_HANGS);
    rest_insist(EAST, "POST", NULL, SPACE_PATH "/clearBacklog");
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/skip_all", "orders", "pulsar.repl.west");
    time_pass(SECONDS(10));
    CHECK(entry_count() >= count);
    time_pass(SECONDS(RECOVERY_S));
    CHECK(entry_count() < count / 2);
}

Test(sim_system, restored_transactions_hold_trimming_only_briefly_if_the_store_hangs) {
    script_check_without_retention(backlog_is_skipped_beside_a_hanging_store, WITHOUT_DEVICES,
                                   WITH(TRANSACTIONS) | WITH(OFFLOAD));
}

static uint64_t damaged_upto;  // ordinal; of messages in "orders" where they were published

static bool is_damaged(const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    return entry->ordinal <= damaged_upto &&
           !broker_entry_facts(rt_slice_bytes(entry->payload), &facts) && !facts.is_marker &&
           !facts.is_replicated;
}

// A read ends in front of a damaged entry, or fails if that is its first.
WRAPPED(managed_absence_judge);
rt_err wrap_managed_absence_judge(struct managed_read *read, rt_err err) {
    if (err || !damaged_upto || !read->count ||
        strcmp(read->ledger->name, SPACE "/persistent/orders") != 0)
        return real_managed_absence_judge(read, err);
    unsigned whole = 0;
    while (whole < read->count && !is_damaged(&read->entries[whole])) whole++;
    while (read->count > whole) rt_slice_drop(&read->entries[--read->count].payload);
    if (!whole) managed_read_fini(read);
    return real_managed_absence_judge(read, whole ? RT_OK : RT_ECORRUPT);
}

static void damage_is_skipped(void) {
    CHECK(takes_message(EAST));
    const json_int_t count = entry_count();
    open_transaction_restore();
    CHECK(roles_request(EAST, "promote") == 200);
    time_pass(SECONDS(3 * RECOVERY_S));
    rest_insist(EAST, "POST", "{\"ledgerId\":-1,\"entryId\":-1}", SUBSCRIPTION_PATH "/resetcursor",
                "orders", "pulsar.repl.west");
    damaged_upto = (uint64_t)count;
    rest_insist(EAST, "POST", NULL, SUBSCRIPTION_PATH "/skip_all", "orders", "pulsar.repl.west");
    adopt(EAST);
    time_pass(SECONDS(2 * RECOVERY_S));
    unsent_count_in();
    time_pass(SECONDS(5));
    for (unsigned i = 0; i < message_count; i++) CHECK(!messages[i].txn || counts[EAST][i] == 1);
}

Test(sim_system, restored_transactions_are_unsent_although_they_lie_behind_a_damaged_entry) {
    ending = COMMITS;
    script_check(damage_is_skipped, WITHOUT_DEVICES, WITH(TRANSACTIONS));
}

Test(sim_system, restored_transactions_of_kafka_are_not_aborted_by_a_switch) {
    char text[] =
        "seed 8312309\n"
        "  features: a standby, replication, replicated subscriptions, two loops, Kafka, "
        "Kafka's transactions\n"
        "   1. east: lose the active region, and restore it (orders, number 396), faults for "
        "3000 ms, wait 3500 ms\n"
        "   2. east: switch the namespace (orders-eu, number 86), faults for 1000 ms, wait 3500"
        " ms\n"
        "   3. east: promote the standby during an outage (orders, number 353), faults for 8000"
        " ms, wait 100 ms\n"
        "   4. west: cut a broker from the metadata (for 1 ms, number 657)\n"
        "   5. west: publish by Kafka, mostly in the active region (orders, number 528), wait "
        "1200 ms\n"
        "   6. east: consume (orders, number 359)\n"
        "   7. east: back up the standby, and restore it (orders, number 103), faults for 30000"
        " ms, wait 3500 ms\n"
        "   8. east: reset the subscription that travels (orders, number 469), faults for 30000"
        " ms, wait 3500 ms\n"
        "   9. east: transact by Kafka, mostly in the active region (orders-eu, number 836), "
        "wait 1200 ms\n"
        "  10. west: transact by Kafka, mostly in the active region (orders-eu, number 722), "
        "wait 10 ms\n"
        "  11. east: lose the active region, and restore it (orders, number 988), faults for "
        "30000 ms, wait 300 ms\n";
    text_check(text);
}
