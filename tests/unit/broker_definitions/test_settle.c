// One definition in three clusters, whose records are exchanged in any order.
#include <criterion/criterion.h>

#include "broker/service/definitions/settle.h"
#include "runtime/mem.h"
#include "runtime/random.h"

enum { EAST, WEST, NORTH, CLUSTERS, NONE = 0, MINUTE_MS = 60000 };
static const char *const names[CLUSTERS] = {"east", "west", "north"};

struct cluster {
    struct broker_definition record;
    int value;        // NONE: there is none
    int64_t made_ms;  // of its subject; 0: the kind has no subjects
    int64_t clock_ms;
    bool lacks_subject, is_copy, lists_nobody;
    int64_t period_ms;  // earlier records are late
};
static struct cluster clusters[CLUSTERS];
static int64_t now_ms = 100 * MINUTE_MS;

static void setup(void) {
    for (int i = 0; i < CLUSTERS; i++)
        clusters[i].record = (struct broker_definition){
            .kind = rt_strdup("kind"), .key = rt_strdup("key"), .digest = BROKER_DIGEST_ABSENT};
}

static void teardown(void) {
    for (int i = 0; i < CLUSTERS; i++) broker_definition_fini(&clusters[i].record);
}

TestSuite(definition_settle, .init = setup, .fini = teardown);

// Returns whether it has applied a value. A record without a version is not stored.
static bool step(int at, bool is_explicit) {
    struct cluster *self = &clusters[at];
    json_t *value = self->value && !self->lacks_subject ? json_integer(self->value) : NULL;
    const struct definition_view view = {.value = value,
                                         .made_ms = self->made_ms,
                                         .lacks_subject = self->lacks_subject,
                                         .is_copy = self->is_copy,
                                         .is_explicit = is_explicit,
                                         .publishes = !self->lists_nobody,
                                         .is_late = self->record.local_ms < self->period_ms,
                                         .is_recent = self->record.local_ms >= self->period_ms,
                                         .cluster = names[at],
                                         .now_ms = ++now_ms + self->clock_ms};
    bool applies = definition_reconcile(&self->record, &view) == DEFINITION_APPLY;
    if (!self->record.version) self->record.here = (struct broker_definition_here){0};
    if (applies) self->value = (int)json_integer_value(self->record.value);
    json_decref(value);
    return applies;
}

static void settle(int at) {
    if (step(at, false)) cr_assert(!step(at, false));
}

static void set(int at, int value) {
    clusters[at].value = value;
    cr_assert(!step(at, true) || !value);
}

static bool send(int from, int to) {
    struct broker_definition *record = &clusters[to].record;
    struct broker_definition_here here = record->here;
    if (!broker_definition_is_newer(&clusters[from].record, record)) return false;
    broker_definition_fini(record);
    broker_definition_copy(record, &clusters[from].record);
    record->here = here;
    record->here.is_pending = true;
    return true;
}

// Fails if records go back and forth for ever.
static void exchange(void) {
    for (int round = 0, sent = 1; sent; round++) {
        cr_assert_lt(round, 10);
        sent = 0;
        for (int i = 0; i < CLUSTERS * CLUSTERS; i++) {
            settle(i / CLUSTERS);
            if (!clusters[i / CLUSTERS].lists_nobody) sent += send(i / CLUSTERS, i % CLUSTERS);
        }
    }
}

static void values_are(int east, int west, int north) {
    exchange();
    cr_assert(clusters[EAST].value == east && clusters[WEST].value == west &&
                  clusters[NORTH].value == north,
              "%d %d %d", clusters[EAST].value, clusters[WEST].value, clusters[NORTH].value);
}

static void subjects_make(int east, int west, int north) {
    const int values[] = {east, west, north};
    for (int i = 0; i < CLUSTERS; i++) {
        clusters[i].value = values[i];
        clusters[i].made_ms = 1;
        settle(i);
    }
    exchange();
}

Test(definition_settle, later_change_wins_although_its_clock_is_a_minute_behind) {
    clusters[WEST].clock_ms = -MINUTE_MS;
    set(EAST, 1);
    values_are(1, 1, 1);
    set(WEST, 2);
    values_are(2, 2, 2);
    set(WEST, NONE);
    values_are(NONE, NONE, NONE);
}

Test(definition_settle, values_that_differed_at_first_stay_until_they_are_made_equal) {
    subjects_make(1, 2, 2);
    values_are(1, 2, 2);
    cr_expect(definition_is_in_conflict(&clusters[EAST].record));
    set(WEST, 3);
    set(EAST, 4);
    values_are(4, 3, 3);
    set(EAST, 3);
    cr_expect(!definition_is_in_conflict(&clusters[EAST].record));
    set(EAST, 5);
    values_are(5, 5, 5);
}

Test(definition_settle, cluster_that_is_upgraded_late_keeps_its_own_value) {
    for (int i = 0; i < CLUSTERS; i++) clusters[i].made_ms = 1;
    clusters[EAST].value = clusters[NORTH].value = 1;
    clusters[WEST].value = 2;
    settle(EAST);
    set(EAST, 3);
    values_are(3, 2, 3);
}

Test(definition_settle, value_that_was_equal_when_its_cluster_joined_follows_later_changes) {
    for (int i = 0; i < CLUSTERS; i++) clusters[i].made_ms = 1;
    clusters[EAST].value = 1;
    settle(EAST);
    set(EAST, 2);
    clusters[WEST].value = clusters[NORTH].value = 2;
    clusters[WEST].period_ms = ++now_ms;
    set(EAST, 3);
    set(EAST, 4);
    clusters[NORTH].period_ms = ++now_ms;
    values_are(4, 4, 2);
}

Test(definition_settle, receiver_of_one_way_replication_follows_until_it_sets_its_own) {
    clusters[WEST].lists_nobody = true;
    subjects_make(1, 1, 1);
    set(EAST, 2);
    values_are(2, 2, 2);
    set(WEST, 3);
    set(EAST, 4);
    values_are(4, 3, 4);
}

Test(definition_settle, subject_that_is_lost_and_made_again_erases_nothing_elsewhere) {
    subjects_make(1, 1, 1);
    set(EAST, 2);
    exchange();
    clusters[WEST].lacks_subject = true;
    settle(WEST);
    clusters[WEST].lacks_subject = false;
    clusters[WEST].made_ms++;
    clusters[WEST].value = 9;
    values_are(2, 9, 2);
}

Test(definition_settle, removal_from_before_a_cluster_returned_is_taken_back) {
    set(EAST, 1);
    exchange();
    set(EAST, NONE);
    clusters[WEST].period_ms = ++now_ms;
    values_are(1, 1, 1);
    set(EAST, NONE);
    values_are(NONE, NONE, NONE);
}

Test(definition_settle, record_ends_when_no_cluster_has_the_subject) {
    subjects_make(1, 1, 1);
    for (int i = 0; i < CLUSTERS; i++) {
        clusters[i].lacks_subject = true;
        exchange();
        cr_expect_eq(clusters[EAST].record.value != NULL, i < CLUSTERS - 1);
    }
}

Test(definition_settle, value_applied_before_a_kill_does_not_undo_a_newer_one) {
    set(EAST, 1);
    exchange();
    set(EAST, 2);
    send(EAST, WEST);
    cr_assert(step(WEST, false));
    set(EAST, 3);
    send(EAST, WEST);
    values_are(3, 3, 3);
}

// A restore brings back a cluster's record together with its value.
Test(definition_settle, clusters_end_equal_after_any_changes_kills_and_restores) {
    struct rt_random random;
    struct cluster backup;
    rt_random_seed(&random, 1);
    set(EAST, 1);
    for (int run = 0; run < 3000; run++) {
        int saved = (int)rt_random_below(&random, CLUSTERS);
        exchange();
        backup = clusters[saved];
        broker_definition_copy(&backup.record, &clusters[saved].record);
        for (int i = 0; i < 20; i++) {
            int at = (int)rt_random_below(&random, CLUSTERS);
            uint64_t draw = rt_random_below(&random, 8);
            clusters[at].clock_ms = (int64_t)rt_random_below(&random, 3) * MINUTE_MS - MINUTE_MS;
            if (draw < 2) clusters[at].value = (int)rt_random_below(&random, 4);
            if (draw < 2 || draw > 4) step(at, draw == 0);
            if (draw >= 2 && draw <= 4) send((int)rt_random_below(&random, CLUSTERS), at);
        }
        broker_definition_fini(run % 2 ? &clusters[saved].record : &backup.record);
        if (run % 2) clusters[saved] = backup;
        exchange();
        values_are(clusters[EAST].value, clusters[EAST].value, clusters[EAST].value);
    }
}
