// Options of the handles of broker/service that the topic has to know, at each place of the stage.
#include <string.h>

#include "tests/sim/handles/places.h"

Test(sim_handles,
     a_writer_with_a_known_name_goes_on_behind_its_last_sequence_id_or_is_a_duplicate) {
    stage_open(test_seed(), false, FLAGS(DEDUPLICATES));
    EACH_PLACE (i) {
        writer_open(i, &(struct test_writer){.wanted = 3, .options.name = "p"});
        AWAIT(writers[i].stored == 3);
        cr_assert_eq(broker_writer_last_sequence(writers[i].handle), 3 * i + 2);
        cr_assert(!writers[i].writes[0].result.is_duplicate);
        writer_close(i);
        writer_open(i, &(struct test_writer){
                           .wanted = 1, .options = {.name = "p", .has_first_sequence_id = true}});
        AWAIT(writers[i].stored == 1);
        const struct broker_write_result *again = &writers[i].writes[0].result;
        cr_assert(again->is_duplicate && !again->has_index);
        writer_close(i);
    }
    all_close();
}

Test(sim_handles, a_late_receipt_is_not_taken_for_a_later_message_with_the_same_sequence_id) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.acks = true});
    writers_open(&(struct test_writer){
        .wanted = 1, .repeats_sequence_id = true, .options.timeout_ms = 1000});
    writers_await();
    stage_pause_bookies(true);
    EACH_PLACE (i) test_writer_add(&writers[i], 1);
    EACH_PLACE (i) AWAIT(writers[i].completed == 2);
    EACH_PLACE (i) test_writer_add(&writers[i], 1);
    stage_run(300);
    stage_pause_bookies(false);
    EACH_PLACE (i) AWAIT(writers[i].stored == 2);
    AWAIT(subscribers[0].distinct == PLACES * 3);
    for (unsigned i = 0; i < subscribers[0].count; i++) {
        const struct test_delivery *got = &subscribers[0].deliveries[i];
        if (got->number == 2)
            cr_assert_eq(writers[got->from].writes[2].result.id.entry, got->id.entry);
    }
    all_close();
}

Test(sim_handles, writers_get_exclusive_access_in_turn_and_are_fenced) {
    stage_open(test_seed(), false, NULL);
    EACH_PLACE (i) {
        writer_open(i, &(struct test_writer){.wanted = 1,
                                             .options.access = BROKER_ACCESS_WAIT_FOR_EXCLUSIVE});
        stage_run(1000);
    }
    stage_run(40000);  // longer than a request may take
    EACH_PLACE (i) {
        AWAIT(writers[i].stored == 1);
        stage_run(1000);
        cr_assert(i + 1 == PLACES || !writers[i + 1].state.has_opened);
        writer_close(i);
    }
    EACH_PLACE (i) {
        writer_open(i, &(struct test_writer){
                           .wanted = 1, .options.access = BROKER_ACCESS_EXCLUSIVE_WITH_FENCING});
        AWAIT(writers[i].stored == 1);
        if (i == 0) continue;
        AWAIT(writers[i - 1].state.has_ended);
        cr_assert_eq(writers[i - 1].state.ended, BROKER_HANDLE_FENCED);
    }
    all_close();
}

Test(sim_handles, a_schema_is_checked_or_adopted) {
    static const struct proto_pulsar_schema text = {.type = PROTO_PULSAR_SCHEMA_STRING},
                                            number = {.type = PROTO_PULSAR_SCHEMA_INT32};
    stage_open(test_seed(), false, FLAGS("--isSchemaValidationEnforced=true"));
    writers_open(&(struct test_writer){.options.schema = &text});
    EACH_PLACE (i) {
        writer_close(i);
        writer_open(i, &(struct test_writer){.options.schema = &number});
        subscriber_open(i, &(struct test_subscriber){.options.schema = &number});
        AWAIT(writers[i].state.has_opened && subscribers[i].state.has_opened);
        cr_assert_eq(writers[i].state.opened, BROKER_HANDLE_SCHEMA);
        cr_assert_eq(subscribers[i].state.opened, BROKER_HANDLE_SCHEMA);
        writer_close(i);
    }
    writers_open(&(struct test_writer){.wanted = 1, .options.adopts_schema = true});
    writers_await();
    all_close();
}

Test(sim_handles, a_reader_starts_at_or_after_a_message_of_a_batch) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){0});
    writer_open(0, &(struct test_writer){.wanted = 10,
                                         .options = {.batches = true, .batch_messages_max = 4}});
    AWAIT(writers[0].stored == 10);
    for (unsigned round = 0; round < 2 * PLACES; round++) {
        struct test_subscriber *reader = &subscribers[round % PLACES];
        bool is_after = round / PLACES;
        subscriber_close(round % PLACES);
        *reader = (struct test_subscriber){
            .place = round % PLACES,
            .options = {.start = is_after ? BROKER_START_AFTER_ID : BROKER_START_AT_ID,
                        .start_id = writers[0].writes[5].result.id}};
        test_subscriber_open(reader);
        AWAIT(reader->copies[0][9]);
        cr_assert_eq(reader->deliveries[0].number, 5 + is_after);
    }
    all_close();
}

Test(sim_handles, a_message_that_is_given_back_too_often_becomes_a_dead_letter) {
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.options = {.type = BROKER_SUB_SHARED,
                                                           .give_back_delay_ms = 500,
                                                           .redeliveries_max = 1,
                                                           .dead_letter_topic = TOPIC "-dead"}});
    writer_open(0, &(struct test_writer){.wanted = 1});
    EACH_PLACE (i) {
        AWAIT(subscribers[i].count == 1);
        test_subscriber_act(&subscribers[i], TEST_GIVE_BACK_LATER, 0);
        AWAIT(subscribers[i].count == 2);
        cr_assert_eq(subscribers[i].deliveries[1].redeliveries, 1);
        test_subscriber_act(&subscribers[i], TEST_GIVE_BACK_LATER, 1);
    }
    stage_run(3000);
    EACH_PLACE (i) cr_assert_eq(subscribers[i].count, 2);
    admin_expect("GET", TOPIC_PATH "-dead/internalStats", "");
    cr_assert(strstr(stage_response(), "\"numberOfEntries\":4"), "%s", stage_response());
    all_close();
}

Test(sim_handles, a_non_persistent_topic_reaches_the_subscribers_that_have_credits) {
    static const char *const topic = "non-persistent://public/one/t";
    stage_open(test_seed(), false, NULL);
    subscribers_open(&(struct test_subscriber){.options = {.topics = &topic, .topic_count = 1}});
    stage_run(100);
    EACH_PLACE (i) {
        writer_open(i, &(struct test_writer){.wanted = 5, .pace_ms = 50, .options.topic = topic});
        AWAIT(writers[i].stored == 5);
        cr_assert(!writers[i].writes[0].result.is_duplicate);
    }
    EACH_PLACE (i) AWAIT(subscribers[i].distinct == PLACES * 5);
    all_close();
}
