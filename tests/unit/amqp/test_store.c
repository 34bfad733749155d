// The pure parts of stored queues.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/backlog/backlogs.h"
#include "broker/service/backlogs/chains.h"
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

// All chunks have the ordinal 1.
static struct broker_acks chunk_acks;

static enum backlog_chunk_role chunk_add(struct backlog_chain **chains, uint32_t message,
                                         uint32_t index) {
    const struct broker_chunk chunk = {.key = {.uuid_hashes = {message}, .count = 3},
                                       .index = index};
    return backlog_chains_add(chains, &chunk_acks, 1, &chunk);
}

Test(amqp_store, only_a_last_chunk_behind_all_others_completes_a_message) {
    static const struct {
        const char *indexes;
        enum backlog_chunk_role role;  // of the last
    } cases[] = {{"012", BACKLOG_CHUNK_COMPLETES},   {"0112", BACKLOG_CHUNK_COMPLETES},
                 {"01012", BACKLOG_CHUNK_COMPLETES}, {"012012", BACKLOG_CHUNK_COMPLETES},
                 {"0122", BACKLOG_CHUNK_STRAY},      {"12", BACKLOG_CHUNK_STRAY},
                 {"0102", BACKLOG_CHUNK_STRAY},      {"01", BACKLOG_CHUNK_INNER}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct backlog_chain *chains = NULL;
        enum backlog_chunk_role role = BACKLOG_CHUNK_INNER;
        for (const char *at = cases[i].indexes; *at; at++)
            role = chunk_add(&chains, 7, (uint32_t)(*at - '0'));
        cr_assert_eq(role, cases[i].role, "%s", cases[i].indexes);
        backlog_chains_clear(&chains);
    }
}

Test(amqp_store, the_oldest_incomplete_message_is_forgotten) {
    struct backlog_chain *chains = NULL;
    for (uint32_t index = 0; index < 2; index++) {
        for (uint32_t message = 0; message <= BROKER_INCOMPLETE_MAX; message++)
            cr_assert_eq(chunk_add(&chains, message, index), BACKLOG_CHUNK_INNER);
    }
    cr_assert_eq(chunk_add(&chains, 0, 2), BACKLOG_CHUNK_STRAY);
    for (uint32_t message = 1; message <= BROKER_INCOMPLETE_MAX; message++)
        cr_assert_eq(chunk_add(&chains, message, 2), BACKLOG_CHUNK_COMPLETES);
    cr_assert_null(chains);
}

Test(amqp_store, no_chunk_completes_a_message_that_was_acknowledged_meanwhile) {
    struct backlog_chain *chains = NULL;
    for (uint32_t index = 0; index < 2; index++) (void)chunk_add(&chains, 7, index);
    broker_acks_init(&chunk_acks, 1);
    cr_assert_eq(chunk_add(&chains, 7, 2), BACKLOG_CHUNK_STRAY);
    cr_assert_null(chains);
    broker_acks_fini(&chunk_acks);
}
