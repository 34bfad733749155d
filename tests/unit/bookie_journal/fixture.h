// A journal whose events are recorded. The bytes of a record are computed from its number and the
// run of the process that appended it. All memory belongs to the test, so it survives crashes of a
// simulated node.
#ifndef GEMINGA_TESTS_UNIT_BOOKIE_JOURNAL_FIXTURE_H
#define GEMINGA_TESTS_UNIT_BOOKIE_JOURNAL_FIXTURE_H

#include "bookie/server/journal/journal.h"

enum { FIXTURE_RECORDS_MAX = 60000, FIXTURE_FORCES_MAX = 4000 };

enum fixture_kind { FIXTURE_PLAIN, FIXTURE_DEFERRED };

struct fixture;
struct fixture_op {
    struct bookie_journal_op op;
    struct fixture *fixture;
    uint64_t number;  // of the record; for a force, number of the next record
};

struct fixture {
    struct bookie_journal_events events;
    struct bookie_journal_replay replay;
    struct bookie_journal_options options;
    struct bookie_journal *journal;
    struct rt_why why;
    size_t (*size_of)(uint64_t number);
    bool acks_lie;  // without syncs: only a force tells that records are durable

    // Records are numbered from 1.
    uint64_t next;      // to append
    uint64_t answered;  // all records before it were completed, with or without an error
    uint64_t acked;     // all records before it were acknowledged
    uint64_t durable;   // all records before it are durable
    uint64_t forces_asked, forces_answered;
    uint32_t life, lives[FIXTURE_RECORDS_MAX];
    uint8_t kinds[FIXTURE_RECORDS_MAX];
    struct fixture_op ops[FIXTURE_RECORDS_MAX];
    struct fixture_op forces[FIXTURE_FORCES_MAX];

    // A checkpoint: the records that the bookie has flushed.
    struct bookie_mark from;
    uint64_t covered;                  // it covers all records before this one
    bool absent[FIXTURE_RECORDS_MAX];  // lost in a crash, but covered by a checkpoint

    // Results of the last replay.
    uint64_t first, count;
    struct bookie_mark at_first, at_last;
    rt_err replay_stop;  // of `each` at record `stop_at`
    uint64_t stop_at;

    const char *wrong;  // the first error that was found; NULL: none
    unsigned failures, drains;
    bool is_starved;
    rt_err failure;
    char failure_text[512];
    void (*told)(struct fixture *fixture);  // after each answer and event; may be NULL
};

struct fixture *fixture_new(const char *directory);  // allocated on the test's heap
// Opens the journal and replays it from the last checkpoint. New records are numbered after the
// replayed ones.
rt_err fixture_open(struct fixture *fixture, struct rt_machine *machine, struct rt_loop *loop);
rt_err fixture_append(struct fixture *fixture, enum fixture_kind kind);
void fixture_appends(struct fixture *fixture, unsigned count);  // without options, until RT_EBUSY
rt_err fixture_force(struct fixture *fixture);
// Makes a checkpoint that covers all records appended so far.
void fixture_checkpoint(struct fixture *fixture);
// Checks that the replay returned all acknowledged records in order, and no others. Returns NULL or
// the error.
const char *fixture_check(const struct fixture *fixture, uint64_t acked);

#endif
