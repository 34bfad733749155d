// Compactions, by Pulsar's rules and by Kafka's, of chunks that were sent again or reuse a uuid.
// Gaps and log starts between chunks.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/chunk_ranges.h"
#include "broker/features/offsets/state.h"
#include "broker/storage/log/managed_stats.h"
#include "tests/sim/kafka/chunking.h"
#include "tests/sim/kafka/reading.h"

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void begin(bool has_policy) {
    static const char policy[] = "{\"kafka.cleanup.policy\":\"compact\"}";
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL);
    if (!has_policy) return;
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", policy), 204);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);  // a compaction needs the offsets
}

static const struct broker_compacted *compact(void) {
    uint64_t before = broker_compaction_stats(the_topic()).successes;
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(5000);
    cr_assert_gt(broker_compaction_stats(the_topic()).successes, before);
    return broker_compaction_of(the_topic())->compacted;
}

// Fetches up to the end of the log, where a batch without records may stand for a gap.
static const char *all_records(void) {
    static char text[CLUSTER_TEXT_SIZE];
    int size = 0;
    for (int64_t offset = 0, end = reading_offset_at(SIM_KAFKA_LATEST); offset < end;) {
        const char *word = reading_from(offset);
        char *colon;
        if (!*word) break;
        int64_t found = strtoll(word, &colon, 10);
        cr_assert(*colon == ':' && found >= offset, "%s", word);
        size += snprintf(text + size, sizeof(text) - (size_t)size, " %.*s", (int)strcspn(word, " "),
                         word);
        cr_assert_lt((size_t)size, sizeof(text));
        offset = found + 1;
    }
    return size ? text + 1 : "";
}

Test(sim_compacted_chunks, a_compaction_that_ends_within_a_second_copy_keeps_its_beginning) {
    for (int has_policy = 0; has_policy < 2; has_policy++) {
        begin(has_policy);
        chunks_store('a', "012");
        publish("a=x");
        chunks_store('a', "01");
        cr_expect_eq(compact()->count, 3);
        chunks_store('a', "2");
        cr_expect_eq(compact()->count, CHUNKS);
        if (has_policy) cr_expect_str_eq(all_records(), "6:012");
        reading_close();
    }
}

Test(sim_compacted_chunks, a_message_outlasts_a_later_one_with_its_uuid_and_another_key) {
    for (int has_policy = 0; has_policy < 2; has_policy++) {
        begin(has_policy);
        chunks_store('a', "012");
        chunks_store('b', "012");
        publish("b=x");
        cr_expect_eq(compact()->count, CHUNKS + 1);
        if (has_policy) cr_expect_str_eq(all_records(), "2:012 6:x");
        reading_close();
    }
}

Test(sim_compacted_chunks, chunks_without_their_beginning_replace_no_message) {
    for (int has_policy = 0; has_policy < 2; has_policy++) {
        begin(has_policy);
        chunks_store('a', "012");
        publish("a=x");
        cr_expect_eq(compact()->count, 1);
        replicated_store('a', "12");
        cr_expect_eq(compact()->count, 1);
        if (has_policy) cr_expect_str_eq(all_records(), "3:x");
        reading_close();
    }
}

Test(sim_compacted_chunks, chunks_without_their_beginning_are_a_gap) {
    begin(false);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    replicated_store('a', "12");
    publish("a=x");
    cr_expect_str_eq(all_records(), "2:x");
    reading_close();
}

Test(sim_compacted_chunks, a_message_whose_end_was_sent_again_stays_whole) {
    for (int has_policy = 0; has_policy < 2; has_policy++) {
        begin(has_policy);
        chunks_store('a', "0121");
        cr_expect_eq(compact()->count, 4);
        chunks_store('a', "2");
        cr_expect_eq(compact()->count, 5);
        if (has_policy) cr_expect_str_eq(all_records(), "2:012 4:012");
        reading_close();
    }
}

Test(sim_compacted_chunks, a_gap_is_a_marker_from_version_11_on) {
    begin(true);
    chunks_store('a', "01");
    cr_assert_str_eq(reading_from(0), "");
    for (int16_t version = 10; version <= 12; version++) {
        const struct proto_kafka_fetch_response_partition *result =
            reading_partition(SIM_KAFKA_CALL(&reading, fetch, version, reading_request(0)));
        cr_expect_gt(result->records.bytes.size, 0);
        cr_expect_str_eq(reading_text(result), version >= 11 ? "1:-" : "");
    }
    reading_close();
}

Test(sim_compacted_chunks, a_deletion_of_records_hides_a_message_only_with_its_last_chunk) {
    begin(false);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    publish("x");
    chunks_store('a', "012");
    publish("y");
    for (int64_t start = 1; start <= CHUNKS; start++) {
        cr_assert_eq(reading_delete_below(start), start);
        cr_assert_str_eq(reading_from(start), "3:012 4:y");
        expect_words(fetch_here(EARLIEST()), " 012 y");
        cluster_pass_ms(11000);  // frees the scan, at whose end the next fetch would stop
    }
    cr_assert_eq(reading_delete_below(CHUNKS + 1), CHUNKS + 1);
    expect_words(fetch_here(EARLIEST()), "y");
    reading_close();
}

Test(sim_compacted_chunks, a_deletion_of_all_records_spares_a_message_that_ends_later) {
    begin(false);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    chunks_store('a', "01");
    cr_assert_eq(reading_delete_below(-1), 2);
    chunks_store('a', "2");
    expect_words(fetch_here(EARLIEST()), " 012");
    reading_close();
}

// TRIMMING

enum { LEDGER_ENTRIES = 10, TRIM_MS = 150000, GIVEN_UP_MS = 800000 };

static void numbered_begin(unsigned entries) {
    begin(false);
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
    publish_numbers(0, entries);
}

static uint64_t entries_kept_after(uint64_t ms) {
    cluster_pass_ms(ms);
    const struct broker_ledger_list *spans = managed_ledger_spans(the_topic()->log);
    return broker_ledger_list_last(spans) - broker_ledger_list_first(spans);
}

static void owner_crash(void) {
    const unsigned owner = cluster_owner(TOPIC);
    cluster_pass_ms(1000);
    cluster_kill(owner);
    cluster_start(owner);
    cluster_pass_ms(100000);
}

Test(sim_compacted_chunks, a_deletion_of_records_keeps_the_ledger_with_the_first_chunks) {
    for (int is_counted = 0; is_counted < 2; is_counted++) {
        begin(false);
        if (!is_counted) cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
        publish_numbers(0, 2 * LEDGER_ENTRIES - 1);
        chunks_store('a', "012");
        cr_assert_eq(reading_delete_below(21), 21);
        cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 12);
        cr_expect_str_eq(reading_from(21), "21:012");
        cr_expect_str_eq(reading_from(20), "error 1");
        expect_words(fetch_here(EARLIEST()), " 012");
        cr_assert_eq(reading_delete_below(22), 22);
        cr_expect_leq(entries_kept_after(TRIM_MS), 2);
        reading_close();
    }
}

Test(sim_compacted_chunks, the_first_chunks_outlast_a_crash_at_any_point) {
    for (int point = 0; point < 3; point++) {
        numbered_begin(3);
        chunks_store('a', "0");
        publish("x");
        if (point == 0) owner_crash();
        publish_numbers(5, 2 * LEDGER_ENTRIES);
        cr_assert_eq(reading_delete_below(25), 25);
        if (point == 1) owner_crash();
        cluster_pass_ms(TRIM_MS);
        chunks_store('a', "12");
        publish("y");
        if (point == 2) owner_crash();
        cluster_pass_ms(GIVEN_UP_MS);
        cr_expect_str_eq(reading_from(26), "26:012 27:y", "point %d", point);
        cr_assert_eq(reading_delete_below(-1), 28);
        cr_expect_lt(entries_kept_after(TRIM_MS), LEDGER_ENTRIES);
        reading_close();
    }
}

Test(sim_compacted_chunks, a_first_chunk_stays_although_the_next_owner_has_not_seen_it) {
    numbered_begin(1);
    chunks_store('a', "012");
    cluster_pass_ms(1000);
    cr_assert_eq(reading_delete_below(1), 1);  // stores the ties
    publish("x");
    chunks_store('a', "0");
    publish("y");
    owner_crash();
    publish("z");
    cr_assert_eq(reading_delete_below(-1), 8);
    cluster_pass_ms(TRIM_MS);
    chunks_store('a', "12");
    cluster_pass_ms(GIVEN_UP_MS);
    cr_expect_str_eq(reading_from(9), "9:012");
    reading_close();
}

Test(sim_compacted_chunks, a_first_chunk_in_a_later_ledger_stays_without_a_write_of_the_record) {
    numbered_begin(1);
    chunks_store('a', "012");
    publish_numbers(4, LEDGER_ENTRIES - 3);
    cluster_pass_ms(1000);
    broker_offsets_of(the_topic())->is_at_page = true;  // delays the next write
    publish("x");
    chunks_store('a', "0");
    publish("y");
    owner_crash();
    publish("z");
    cr_assert_eq(reading_delete_below(-1), 15);
    cluster_pass_ms(TRIM_MS);
    chunks_store('a', "12");
    cr_expect_str_eq(reading_from(16), "16:012");
    cr_assert_eq(reading_delete_below(-1), 17);
    cr_expect_leq(entries_kept_after(GIVEN_UP_MS), 3);
    reading_close();
}

Test(sim_compacted_chunks, chunks_that_are_sent_again_keep_no_ledger_in_front_of_their_message) {
    numbered_begin(3 * LEDGER_ENTRIES - 1);
    chunks_store('a', "01212");
    cr_assert_eq(reading_delete_below(33), 33);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 14);
    cr_expect_str_eq(reading_from(33), "33:012");
    reading_close();
}

Test(sim_compacted_chunks, a_message_that_never_ends_keeps_its_ledger_only_for_a_while) {
    numbered_begin(LEDGER_ENTRIES - 1);
    chunks_store('a', "01");
    cr_assert_eq(reading_delete_below(-1), 11);
    cr_expect_eq(entries_kept_after(TRIM_MS), 11);
    cr_expect_leq(entries_kept_after(GIVEN_UP_MS), 1);
    reading_close();
}

Test(sim_compacted_chunks, the_rest_of_a_message_whose_beginning_was_given_up_is_refused) {
    for (int i = 0; i < 4; i++) {
        numbered_begin(i < 2 ? LEDGER_ENTRIES - 1 : 1);  // the first chunk is trimmed, or hidden
        chunks_store('a', "01");
        cr_assert_gt(reading_delete_below(-1), 0);
        cr_assert_leq(entries_kept_after(GIVEN_UP_MS), 3);
        const int64_t age_ms = i % 2 ? -GIVEN_UP_MS : GIVEN_UP_MS;
        cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '2', .age_ms = age_ms}),
                     RT_EREFUSED, "case %d", i);
        reading_close();
    }
}

Test(sim_compacted_chunks, a_late_chunk_is_stored_while_the_topic_has_the_first_one) {
    numbered_begin(LEDGER_ENTRIES - 1);
    chunks_store('a', "01");
    owner_crash();
    publish("x");
    cluster_pass_ms(GIVEN_UP_MS);
    cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '2', .age_ms = GIVEN_UP_MS}),
                 RT_OK);
    cr_assert_eq(reading_delete_below(12), 12);
    cluster_pass_ms(GIVEN_UP_MS);
    cr_expect_str_eq(reading_from(12), "12:012");
    reading_close();
}

Test(sim_compacted_chunks, a_deletion_hides_the_given_up_chunks_right_below_the_log_start) {
    numbered_begin(1);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/idle", NULL), 204);
    chunks_store('a', "01");
    cr_assert_eq(reading_delete_below(-1), 3);
    cluster_pass_ms(GIVEN_UP_MS);
    publish("x");
    const struct fetching *got = fetch_here(EARLIEST());
    expect_words(got, "x");
    cr_expect_eq(got->fetched.count, 1);
    reading_close();
}

Test(sim_compacted_chunks, a_hidden_message_stays_given_up_within_the_stored_tie_of_another) {
    numbered_begin(1);
    cr_assert_eq(
        chunk_store((struct chunk){.key = 'b', .digit = '0', .uuid = 'v', .is_replicated = true}),
        RT_OK);
    chunks_store('a', "01");
    cr_assert_eq(reading_delete_below(-1), 4);
    cluster_pass_ms(GIVEN_UP_MS);
    owner_crash();
    publish("x");
    cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '2'}), RT_EREFUSED);
    reading_close();
}

// The skip stands for a group that has given the first chunks up, or has consumed the message.
Test(sim_compacted_chunks, a_late_chunk_is_refused_if_a_subscription_would_miss_its_message) {
    for (int is_complete = 0; is_complete < 2; is_complete++) {
        numbered_begin(1);
        cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
        chunks_store('a', is_complete ? "012" : "01");
        cluster_pass_ms(GIVEN_UP_MS);
        cr_assert_eq(owner_admin("POST", TOPIC_PATH "/subscription/s/skip_all", NULL), 204);
        cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '2'}),
                     is_complete ? RT_OK : RT_EREFUSED);
        reading_close();
    }
}

Test(sim_compacted_chunks, a_complete_replicated_message_keeps_no_ledger_for_long_after_a_crash) {
    numbered_begin(1);
    cluster_pass_ms(1000);
    replicated_store('a', "012");
    publish("x");
    owner_crash();
    publish_numbers(5, 2 * LEDGER_ENTRIES);
    cr_assert_eq(reading_delete_below(-1), 25);
    cr_expect_leq(entries_kept_after(GIVEN_UP_MS), LEDGER_ENTRIES);
    reading_close();
}

Test(sim_compacted_chunks, a_replicated_message_outlasts_an_outage_and_a_crash) {
    for (int crash = 0; crash < 3; crash++) {
        numbered_begin(LEDGER_ENTRIES - 3);
        cluster_pass_ms(1000);
        broker_offsets_of(the_topic())->is_at_page = crash == 1;  // delays the next write
        replicated_store('a', "01");
        publish("x");
        if (crash == 1) owner_crash();
        publish("y");
        cr_assert_eq(reading_delete_below(-1), 11);
        if (crash == 2) owner_crash();
        publish("z");
        cluster_pass_ms(2 * GIVEN_UP_MS);
        replicated_store('a', "2");
        cluster_pass_ms(TRIM_MS);
        cr_expect_str_eq(reading_from(12), "12:012", "crash %d", crash);
        reading_close();
    }
}

Test(sim_compacted_chunks, a_replicated_message_is_given_up_while_its_origin_is_connected) {
    numbered_begin(LEDGER_ENTRIES - 1);
    replicated_store('a', "01");
    cr_assert_eq(reading_delete_below(-1), 11);
    cr_expect_eq(entries_kept_after(5 * GIVEN_UP_MS), 11);
    the_topic()->admission.named->is_replicator = true;
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 11);
    cr_expect_leq(entries_kept_after(4 * GIVEN_UP_MS), 1);
    the_topic()->admission.named->is_replicator = false;
    reading_close();
}

Test(sim_compacted_chunks, retention_keeps_the_first_chunks_as_long_as_the_last_one) {
    static const char limit[] = "{\"retentionTimeInMinutes\":8,\"retentionSizeInMB\":-1}";
    numbered_begin(LEDGER_ENTRIES - 1);
    replicated_store('a', "01");
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", limit), 204);
    cluster_pass_ms(GIVEN_UP_MS);
    replicated_store('a', "2");
    publish_numbers(0, LEDGER_ENTRIES - 1);
    cluster_pass_ms(TRIM_MS);
    cr_expect_eq(strncmp(reading_from(11), "11:012", 6), 0);
    cr_expect_leq(entries_kept_after(GIVEN_UP_MS), 1);
    reading_close();
}

Test(sim_compacted_chunks, an_old_message_is_stored_while_its_chunks_follow_each_other) {
    numbered_begin(1);
    for (const char *digit = "012"; *digit; digit++)
        cr_expect_eq(
            chunk_store((struct chunk){.key = 'a', .digit = *digit, .age_ms = GIVEN_UP_MS}), RT_OK);
    cr_expect_str_eq(reading_from(1), "3:012");
    reading_close();
}

Test(sim_compacted_chunks, a_compacted_topic_refuses_a_message_that_no_group_could_get) {
    begin(true);
    cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '0', .size = (256 << 20) + 1}),
                 RT_EREFUSED);
    cr_expect_eq(chunk_store((struct chunk){.key = 'a', .digit = '0', .size = 256 << 20}), RT_OK);
    reading_close();
}

Test(sim_compacted_chunks, the_first_chunks_stay_in_more_ledgers_than_there_are_ties) {
    enum { LEDGERS = 40 };
    numbered_begin(2);
    for (int i = 0; i < LEDGERS; i++) {
        publish_numbers(0, LEDGER_ENTRIES - CHUNKS);
        chunks_store('a', "012");
    }
    owner_crash();
    for (int i = 1; i <= LEDGERS; i++) {
        const int start = i * LEDGER_ENTRIES + 1;
        cr_assert_eq(reading_delete_below(start), start);
        cr_assert_leq(entries_kept_after(1000), (uint64_t)(LEDGERS - i + 3) * LEDGER_ENTRIES);
        cr_assert_eq(strncmp(strchr(reading_from(start), ':'), ":012", 4), 0, "at %d", start);
    }
    reading_close();
}

static const char no_retention[] = "{\"retentionTimeInMinutes\":0,\"retentionSizeInMB\":0}";

static void group_commit(int64_t offset) {
    const struct sim_kafka_partition partition = {"t", 0};
    struct sim_kafka_client client = {0};
    for (int error = 1, attempt = 0; error; attempt++) {
        cr_assert_lt(attempt, 20, "error %d", error);
        sim_kafka_find_coordinator(&client, SIM_KAFKA_OF_GROUP, "g");
        const void *request = sim_kafka_offset_commit(&client.arena, "g", partition, offset);
        error = SIM_KAFKA_CALL(&client, offset_commit, 8, request)->topics->partitions->error_code;
        cluster_pass_ms(10000);
    }
    sim_kafka_close(&client);
}

Test(sim_compacted_chunks, a_group_that_commits_between_chunks_keeps_the_first_ones) {
    numbered_begin(2 * LEDGER_ENTRIES - 1);
    chunks_store('a', "012");
    group_commit(21);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", no_retention), 204);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 12);
    cr_expect_str_eq(reading_from(21), "21:012");
    group_commit(22);
    cr_expect_leq(entries_kept_after(TRIM_MS), 2);
    reading_close();
}

// CHUNKS THAT THE RECORD DOES NOT KNOW

Test(sim_compacted_chunks, the_first_chunk_of_an_owner_stays_without_a_write_of_the_record) {
    numbered_begin(1);
    cluster_pass_ms(1000);
    broker_offsets_of(the_topic())->is_at_page = true;  // delays the next write
    publish("x");
    chunks_store('a', "0");
    publish("y");
    owner_crash();
    publish("z");
    cr_assert_eq(reading_delete_below(-1), 5);
    cluster_pass_ms(TRIM_MS);
    chunks_store('a', "12");
    cr_expect_str_eq(reading_from(6), "6:012");
    cr_assert_eq(reading_delete_below(-1), 7);
    cr_expect_leq(entries_kept_after(GIVEN_UP_MS), 3);
    reading_close();
}

static bool ties_drop(struct managed_op *op, struct managed_draft *draft) {
    (void)op;
    struct proto_ml_info *next = &draft->next;
    struct proto_ml_property *all = rt_arena_zero(draft->arena, next->property_count, sizeof(*all));
    for (size_t i = 0; i < next->property_count; i++) {
        all[i] = next->properties[i];
        if (!rt_bytes_equal(all[i].key, RT_BYTES_LITERAL(BROKER_OFFSETS_MARK))) continue;
        const uint8_t *end = memchr(all[i].value.data, ';', all[i].value.size);
        all[i].value.size = (size_t)(end - all[i].value.data) + 1;
    }
    next->properties = all;
    return true;
}

static void on_ties_dropped(struct managed_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    rt_free(op);
}

static void ties_drop_start(void *log) {
    managed_ledger_change(log, RT_NEW(struct managed_op), ties_drop, on_ties_dropped);
}

// Release 0.3 and a salvage write only the frontier. The owner after the next one takes over.
static void bare_frontier_leave(void) {
    cr_assert_eq(reading_delete_below(1), 1);  // moves the frontier to the end
    cluster_pass_ms(1000);
    cluster_run(the_topic()->loop, ties_drop_start, the_topic()->log);
    owner_crash();
    publish("z");
    owner_crash();
}

Test(sim_compacted_chunks, a_bare_frontier_makes_a_deletion_look_for_chunks) {
    numbered_begin(3 * LEDGER_ENTRIES - 1);
    chunks_store('a', "0");
    publish("x");
    chunks_store('a', "12");
    bare_frontier_leave();
    cr_assert_eq(reading_delete_below(11), 11);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 24);
    cr_assert_eq(reading_delete_below(32), 32);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 14);
    cr_expect_eq(strncmp(reading_from(32), "32:012", 6), 0);
    cr_assert_eq(reading_delete_below(-1), 34);
    cr_expect_leq(entries_kept_after(TRIM_MS), 1);
    reading_close();
}

Test(sim_compacted_chunks, a_bare_frontier_keeps_the_first_chunks_for_a_log_start_and_a_group) {
    for (int has_group = 0; has_group < 2; has_group++) {
        numbered_begin(2 * LEDGER_ENTRIES - 1);
        chunks_store('a', "012");
        bare_frontier_leave();
        if (has_group) {
            group_commit(21);
            cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", no_retention), 204);
        } else {
            cr_assert_eq(reading_delete_below(21), 21);
        }
        cluster_pass_ms(GIVEN_UP_MS);
        cr_expect_eq(strncmp(reading_from(21), "21:012", 6), 0, "group %d", has_group);
        if (has_group)
            group_commit(22);
        else
            cr_assert_eq(reading_delete_below(22), 22);
        cr_expect_leq(entries_kept_after(TRIM_MS), 1);
        reading_close();
    }
}

Test(sim_compacted_chunks, an_idle_group_at_a_bare_frontier_keeps_no_consumed_ledger) {
    numbered_begin(4 * LEDGER_ENTRIES);
    bare_frontier_leave();
    group_commit(25);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", no_retention), 204);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 21);
    reading_close();
}

static void idle_subscription_leave(void) {
    numbered_begin(3 * LEDGER_ENTRIES + 5);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/idle", NULL), 204);
    publish_numbers(0, LEDGER_ENTRIES);
    bare_frontier_leave();
    cr_assert_eq(entries_kept_after(GIVEN_UP_MS), 46);
    cr_assert_eq(broker_offsets_of(the_topic())->unnoted.upto, 0, "it has read without need");
}

Test(sim_compacted_chunks, an_idle_subscription_at_a_bare_frontier_lets_old_ledgers_go) {
    static const char minute[] = "{\"kafka.retention.ms\":\"60000\"}";
    idle_subscription_leave();
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", minute), 204);
    cr_expect_eq(entries_kept_after(TRIM_MS), 16);
    reading_close();
}

Test(sim_compacted_chunks, a_failed_search_for_chunks_frees_nothing_and_is_repeated) {
    idle_subscription_leave();
    cluster.sought = "a search for chunks failed";
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.sim_nodes[i]);
    cr_assert_eq(reading_delete_below(20), 20);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 46);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.sim_nodes[i]);
    cr_expect_eq(entries_kept_after(GIVEN_UP_MS), 26);
    cr_expect_eq(cluster.sought_count, 1);
    reading_close();
}

static void on_ledger_lost(struct ledger_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
}

static void fourth_ledger_lose(void *argument) {
    static struct ledger_op deletion;
    const struct broker_topic *topic = argument;
    const int64_t id = broker_position_of(managed_ledger_spans(topic->log), 35).ledger;
    ledger_delete(topic->topics->storage->context.ledgers, &deletion, id, on_ledger_lost);
}

Test(sim_compacted_chunks, an_unreadable_ledger_keeps_only_the_messages_that_may_end_in_it) {
    for (unsigned is_complete = 0; is_complete < 2; is_complete++) {
        numbered_begin(LEDGER_ENTRIES + 2);
        chunks_store('a', is_complete ? "012" : "001");
        publish_numbers(0, 3 * LEDGER_ENTRIES);
        bare_frontier_leave();
        cluster_run(the_topic()->loop, fourth_ledger_lose, the_topic());
        cluster_pass_ms(1000);
        owner_crash();
        const int64_t start = reading_offset_at(SIM_KAFKA_LATEST) - 21;
        cr_assert_eq(reading_delete_below(start), start);
        cr_expect_eq(entries_kept_after(GIVEN_UP_MS), is_complete ? 26 : 36);
        reading_close();
    }
}

static void save_and_search(void *topic) {
    struct broker_offsets *offsets = broker_offsets_of(topic);
    offsets->wants_save = true;
    rt_timer_after(&offsets->timer, 0);
    broker_chunk_ranges_search(offsets, 42);
}

Test(sim_compacted_chunks, a_search_that_ends_during_a_save_is_stored_too) {
    idle_subscription_leave();
    struct broker_topic *topic = the_topic();
    (void)reading_from(42);  // opens the ledger, which needs the metadata service
    rt_sim_pause(cluster.world.service.sim_node);
    cluster_run(topic->loop, save_and_search, topic);
    cluster_pass_ms(1000);
    cr_assert(broker_offsets_of(topic)->save);
    cr_assert_eq(broker_offsets_of(topic)->unnoted.last, 42);
    rt_sim_resume(cluster.world.service.sim_node);
    owner_crash();
    publish("x");
    cr_expect_eq(broker_offsets_of(the_topic())->unnoted.last, 42);
    reading_close();
}

Test(sim_compacted_chunks, a_deletion_in_front_of_an_idle_subscription_follows_a_limit_of_size) {
    char limit[64];
    idle_subscription_leave();
    (void)snprintf(limit, sizeof(limit), "{\"kafka.retention.bytes\":\"%u\"}",
                   (unsigned)managed_ledger_bytes_behind(the_topic()->log, LEDGER_ENTRIES + 5));
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", limit), 204);
    cr_expect_eq(entries_kept_after(TRIM_MS), 36);
    cr_assert_eq(reading_delete_below(21), 21);
    cr_expect_eq(entries_kept_after(TRIM_MS), 26);
    reading_close();
}

Test(sim_compacted_chunks, a_bare_frontier_keeps_an_incomplete_message) {
    numbered_begin(2);
    chunks_store('a', "0");
    publish("x");
    bare_frontier_leave();
    cr_assert_eq(reading_delete_below(-1), 5);
    cluster_pass_ms(TRIM_MS);
    chunks_store('a', "12");
    cluster_pass_ms(GIVEN_UP_MS);
    cr_expect_str_eq(reading_from(6), "6:012");
    reading_close();
}

// Leaves the state of a large topic whose count has not got far yet.
static void count_stall(void *topic) {
    (void)broker_offsets_require(topic);
    struct broker_offsets *offsets = broker_offsets_of(topic);
    offsets->next = BROKER_OFFSETS_WIDE_GAP;
    offsets->segments.end = (struct broker_offset_point){offsets->survey_goal, offsets->next};
    offsets->is_known = offsets->is_at_page = true;
    offsets->is_unrecorded = false;
    offsets->trimmable = offsets->survey_goal;
}

Test(sim_compacted_chunks, a_first_chunk_stays_while_the_topic_is_counted_backwards) {
    const int64_t start = BROKER_OFFSETS_WIDE_GAP + 1;
    begin(false);
    publish_numbers(0, LEDGER_ENTRIES - 1);
    chunks_store('a', "0");
    cluster_run(the_topic()->loop, count_stall, the_topic());
    publish("x");
    group_commit(start);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/retention", no_retention), 204);
    cr_expect_eq(entries_kept_after(TRIM_MS), 11);
    broker_offsets_of(the_topic())->is_at_page = false;
    chunks_store('a', "12");
    cluster_pass_ms(GIVEN_UP_MS);
    cr_expect_not_null(strstr(reading_from(start + 1), ":012"));
    group_commit(start + 2);
    cr_expect_leq(entries_kept_after(TRIM_MS), 3);
    reading_close();
}
