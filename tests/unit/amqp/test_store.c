// The pure parts of stored queues.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/service/backlogs/identities.h"
#include "broker/service/backlogs/publishers.h"
#include "broker/service/backlogs/taken.h"
#include "broker/service/backlogs/unpacking.h"

Test(amqp_store, a_refused_message_is_not_taken_for_stored_because_a_later_one_is) {
    struct backlog_publisher *table = NULL;
    backlog_publishers_add(&table, 7, 1);
    backlog_publishers_add(&table, 7, 3);
    backlog_publishers_add(&table, 7, 4);
    cr_assert_eq(backlog_publishers_judge(table, 7, 2), BACKLOG_UNKNOWN);
    cr_assert_eq(backlog_publishers_judge(table, 7, 3), BACKLOG_STORED);
    cr_assert_eq(backlog_publishers_judge(table, 7, 5), BACKLOG_NEW);
    cr_assert_eq(backlog_publishers_judge(table, 8, 3), BACKLOG_UNKNOWN);
    backlog_publishers_clear(&table);
}

Test(amqp_store, the_table_of_publishers_forgets_the_oldest) {
    struct backlog_publisher *table = NULL;
    for (uint64_t id = 0; id <= BACKLOG_PUBLISHERS_MAX; id++) backlog_publishers_add(&table, id, 1);
    cr_assert_eq(backlog_publishers_judge(table, 0, 1), BACKLOG_UNKNOWN);
    cr_assert_eq(backlog_publishers_judge(table, 1, 1), BACKLOG_STORED);
    backlog_publishers_clear(&table);
}

Test(amqp_store, an_entry_names_its_publisher) {
    char name[BROKER_BACKLOG_NAME_SIZE];
    const struct broker_entry_facts facts = {
        .producer = broker_backlog_producer_name(0x0123456789abcdef, name)};
    uint64_t publisher = 0;
    cr_assert(rt_bytes_equal(facts.producer, rt_bytes_of("geminga.own.amqp-0123456789abcdef")));
    cr_assert(backlog_entry_publisher(&facts, &publisher));
    cr_assert_eq(publisher, 0x0123456789abcdef);
}

Test(amqp_store, messages_of_a_batch_are_taken_one_by_one) {
    const struct backlog_key single = {5, 0, 0}, first = {9, 0, 70}, last = {9, 69, 70};
    const struct backlog_key beyond = {9, 500, 600};
    struct backlog_taken taken = {0};
    cr_assert(backlog_taken_add(&taken, single) && backlog_taken_add(&taken, last));
    cr_assert(!backlog_taken_add(&taken, last) && !backlog_taken_add(&taken, beyond));
    cr_assert(!backlog_taken_remove(&taken, first) && backlog_taken_add(&taken, first));
    cr_assert(backlog_taken_remove(&taken, last) && backlog_taken_has(&taken, first));
    backlog_taken_remove_upto(&taken, 8);
    cr_assert_eq(taken.count, 1);
    cr_assert_eq(backlog_taken_last(&taken), 9);
    backlog_taken_fini(&taken);
}

Test(amqp_store, only_the_acknowledged_messages_of_a_batch_are_withdrawn) {
    const struct backlog_key first = {9, 0, 70}, second = {9, 1, 70}, last = {9, 69, 70};
    const uint64_t left = 2, none = 0;
    struct backlog_taken taken = {0};
    cr_assert(backlog_taken_add(&taken, first) && backlog_taken_add(&taken, second));
    cr_assert(backlog_taken_add(&taken, last));
    backlog_taken_keep_only(&taken, taken.batches, &left, 1);
    cr_assert(taken.count == 1 && taken.withdrawals == 1 && backlog_taken_has(&taken, second));
    backlog_taken_keep_only(&taken, taken.batches, &left, 1);
    cr_assert_eq(taken.withdrawals, 1);
    backlog_taken_keep_only(&taken, taken.batches, &none, 1);
    cr_assert(!taken.count && !taken.batches && !backlog_taken_last(&taken));
    backlog_taken_fini(&taken);
}

Test(amqp_store, levels_keep_the_order_of_priorities) {
    for (unsigned max = 1; max <= UINT8_MAX; max++) {
        uint8_t below = 0;
        for (unsigned priority = 1; priority <= UINT8_MAX; priority++) {
            uint8_t level = amqp_priority_level((uint8_t)priority, (uint8_t)max);
            bool is_strict = priority <= max && (priority <= 16 || priority == max || max < 32);
            cr_assert(level >= below + is_strict && level <= BROKER_BACKLOG_PRIORITY_MAX);
            below = level;
        }
    }
}

Test(amqp_identities, a_full_generation_stays_until_its_time_is_over) {
    struct backlog_identities set = {0};
    for (uint64_t identity = 1; identity <= BACKLOG_IDENTITIES_KEPT + 2; identity++)
        backlog_identities_add_at(&set, identity, 1);
    cr_expect(backlog_identities_have(&set, BACKLOG_IDENTITIES_KEPT));
    backlog_identities_clear(&set);
}
