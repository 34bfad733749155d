// The rules by which a recovery finds the last entry of a ledger.
#include <criterion/criterion.h>

#include "bookie/client/recovery.h"

static const struct ledger_shape triple = {3, 3, 2};

static unsigned reads_sent(struct ledger_recovery *recovery) {
    struct ledger_recovery_ask ask;
    unsigned count = 0;
    while (ledger_recovery_next_ask(recovery, &ask)) count++;
    return count;
}

// Returns a recovery that has fenced two of three bookies, knows no LAC, and has asked for the
// first entries. A lossy bookie is one that is known to have lost entries.
static struct ledger_recovery *reading(bool has_lossy_bookie) {
    static struct ledger_recovery recovery;
    struct ledger_recovery_ask ask;
    ledger_recovery_init(&recovery, &triple, 0);
    recovery.has_lossy_bookie = has_lossy_bookie;
    while (ledger_recovery_next_ask(&recovery, &ask)) continue;
    ledger_recovery_fenced(&recovery, RT_OK, 1, -1, 1);
    ledger_recovery_fenced(&recovery, RT_OK, 2, -1, 0);
    ledger_recovery_fenced(&recovery, RT_ETIMEDOUT, 0, -1, -1);
    cr_assert_eq(recovery.state, LEDGER_RECOVERY_READING);
    while (ledger_recovery_next_ask(&recovery, &ask)) continue;
    return &recovery;
}

Test(ledger_recovery, an_entry_is_written_again_as_soon_as_it_is_found) {
    struct ledger_recovery *recovery = reading(false);
    int64_t entry = -1;
    ledger_recovery_read(recovery, 0, RT_OK, 10);
    cr_assert(ledger_recovery_next_found(recovery, &entry));
    cr_assert_eq(entry, 0);
}

Test(ledger_recovery, with_a_lossy_bookie_nothing_is_written_before_the_last_entry_is_known) {
    struct ledger_recovery *recovery = reading(true);
    int64_t entry = -1;
    ledger_recovery_read(recovery, 0, RT_OK, 10);
    ledger_recovery_read(recovery, 1, RT_ENOTFOUND, 0);
    cr_assert(!ledger_recovery_next_found(recovery, &entry));
    cr_assert_eq(reads_sent(recovery), 2);  // the other replica, and the next entry
    ledger_recovery_read(recovery, 1, RT_ENOTFOUND, 0);
    cr_assert(ledger_recovery_next_found(recovery, &entry));
    cr_assert_eq(entry, 0);
    cr_assert(!ledger_recovery_next_found(recovery, &entry));
    cr_assert_eq(recovery->state, LEDGER_RECOVERY_COMPLETE);
}

Test(ledger_recovery, with_a_lossy_bookie_nothing_is_written_if_an_entry_is_lost) {
    struct ledger_recovery *recovery = reading(true);
    int64_t entry = -1;
    ledger_recovery_read(recovery, 0, RT_OK, 10);
    ledger_recovery_read(recovery, 1, RT_ENOTFOUND, 0);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_gt(reads_sent(recovery), 0);
        ledger_recovery_read(recovery, 1, RT_EUNREACHABLE, 0);
        ledger_recovery_read(recovery, 2, RT_ENOTFOUND, 0);
    }
    cr_assert(!ledger_recovery_next_found(recovery, &entry));
    cr_assert_eq(recovery->state, LEDGER_RECOVERY_FAILED);
    cr_assert_eq(recovery->err, RT_EUNREACHABLE);
}

// Fences a bookie whose last entry is 7, with 6 as its LAC.
Test(ledger_recovery, only_entries_that_a_bookie_has_and_the_one_behind_them_are_read_at_first) {
    static struct ledger_recovery recovery;
    ledger_recovery_init(&recovery, &(struct ledger_shape){2, 2, 2}, 0);
    cr_assert_eq(reads_sent(&recovery), 2);
    ledger_recovery_fenced(&recovery, RT_OK, 0, 6, 7);
    ledger_recovery_fenced(&recovery, RT_OK, 1, 6, 7);
    cr_assert_eq(reads_sent(&recovery), 2);
    ledger_recovery_read(&recovery, 7, RT_OK, 10);
    ledger_recovery_read(&recovery, 8, RT_OK, 10);  // another bookie had a newer entry
    int64_t entry;
    while (ledger_recovery_next_found(&recovery, &entry)) continue;
    cr_assert_eq(reads_sent(&recovery), 4);
}
