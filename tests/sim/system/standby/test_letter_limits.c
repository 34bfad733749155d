// Plans in which a limit removes dead letters in one region, while a backlog of the other one has
// them.
#include <criterion/criterion.h>

#include "tests/sim/system/standby/script.h"

#define LETTERS_EXPIRE "1. east: back up the standby, and restore it (orders-eu, number 675)"
#define PROMOTION "4. east: promote the standby during an outage (orders-eu, number 866)\n"

static unsigned refills_after(const char *features, const char *steps) {
    char text[1600];
    snprintf(text, sizeof(text),
             "seed 9600064:\n"
             "  features: a standby, retention, replication, replicated subscriptions, queues, "
             "split, expiry, expired messages as dead letters, retries, %s\n%s",
             features, steps);
    return text_judge(text).standby_reached[STANDBY_DELETION];
}

Test(sim_system, moves_of_evicted_letters_need_a_refill_for_a_new_reader) {
    static const char steps[] = LETTERS_EXPIRE
        "\n"
        "2. west: switch the namespace (orders, number 709)\n"
        "3. west: set a backlog quota (orders, number 630)\n"
        "4. east: back up the running region (orders-eu, number 990)\n"
        "5. east: read dead letters (orders-eu, number 266)\n"
        "6. east: switch the namespace (orders, number 77)\n";
    cr_expect(refills_after("retention by a global policy, quotas", steps));
    cr_expect_eq(refills_after("quotas", steps), 0);
}

Test(sim_system, moves_of_evicted_letters_need_a_refill_after_a_promotion) {
    static const char steps[] = LETTERS_EXPIRE
        ", wait 3000 ms\n"
        "2. west: set a backlog quota (orders, number 630), wait 3000 ms\n"
        "3. west: switch the namespace (orders, number 709), wait 1200 ms\n" PROMOTION;
    cr_expect(refills_after("retention by a global policy, quotas", steps));
}

Test(sim_system, moves_of_expired_letters_need_a_refill_after_a_promotion) {
    static const char steps[] = LETTERS_EXPIRE
        ", wait 3000 ms\n"
        "2. west: cut the regions apart (for 30000 ms, number 463)\n"
        "3. east: set a time to live (orders, number 1), wait 6000 ms\n" PROMOTION;
    cr_expect(refills_after("retention by a global policy, time to live", steps));
}

Test(sim_system, moves_of_evicted_half_messages_need_a_refill_after_a_promotion) {
    static char text[] =
        "seed 9600064:\n"
        "  features: a standby, retention, replication, replicated subscriptions, retention by a "
        "global policy, queues, split, expiry, quotas, half messages\n"
        "1. east: prepare, mostly in the active region (orders, number 958), wait 10 ms\n"
        "2. east: prepare, mostly in the active region (orders, number 963), wait 10 ms\n"
        "3. east: prepare, mostly in the active region (orders, number 968), wait 10 ms\n"
        "4. east: prepare, mostly in the active region (orders, number 973), wait 10 ms\n"
        "5. east: prepare, mostly in the active region (orders, number 978), wait 10 ms\n"
        "6. east: prepare, mostly in the active region (orders, number 983), wait 10 ms\n"
        "7. east: answer checks, mostly in the active region (orders, number 751), wait 40000 ms\n"
        "8. east: set a backlog quota (orders, number 630), wait 3000 ms\n"
        "9. east: promote the standby during an outage (orders-eu, number 866)\n";
    cr_expect(text_judge(text).standby_reached[STANDBY_DELETION]);
}
