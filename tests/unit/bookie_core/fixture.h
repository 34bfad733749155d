// A core on a fake store and fake journals, on a simulated node. Calls are numbered; what is
// answered is a line of text: "number:CODE", then of what there is "=payload", ",payload" for each
// further one, "@entry" where that is not the asked one, "lac=max LAC", and so on.
#ifndef GEMINGA_TESTS_UNIT_BOOKIE_CORE_FIXTURE_H
#define GEMINGA_TESTS_UNIT_BOOKIE_CORE_FIXTURE_H

#include "bookie/server/core/core.h"
#include "runtime/sim/sim.h"
#include "tests/unit/bookie_core/fake_journal.h"
#include "tests/unit/bookie_core/fake_store.h"

enum { FIXTURE_CALLS = 256, FIXTURE_JOURNALS = 2, FIXTURE_LOG = 1 << 16, FIXTURE_KEY = 20 };

struct fixture_call {
    struct bookie_call call;
    struct fixture *fixture;
    unsigned number;
    bool is_used;
};

struct fixture {
    struct rt_sim_program program;
    struct rt_sim *sim;
    struct rt_sim_node *node;
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct bookie_store store;
    struct bookie_journal journals[FIXTURE_JOURNALS];
    struct bookie_journal *journal_table[FIXTURE_JOURNALS];
    struct bookie_core_options options;  // may be changed before fixture_open
    struct bookie_core *core;
    struct bookie_core_events events;
    struct rt_task closed;
    bool is_closed;
    bool drains_before_call;  // the store reports room directly before each request
    struct fixture_call calls[FIXTURE_CALLS];
    unsigned answers;
    void (*answered)(struct fixture *fixture,
                     struct fixture_call *call);  // called for each response; may be NULL
    char log[FIXTURE_LOG];
    size_t log_size;
};

struct fixture *fixture_new(void);            // not opened yet: options may still be changed
struct fixture *fixture_open(void);           // new and started
void fixture_start(struct fixture *fixture);  // creates the core
void fixture_stop(struct fixture *fixture);   // closes the core; store and journals stay
void fixture_close(struct fixture *fixture);  // checks that nothing is held any more, and frees

void fixture_act(
    struct fixture *fixture,
    void (*run)(struct fixture *fixture));  // runs on the loop, then until nothing is left to do
void fixture_run(struct fixture *fixture, uint64_t ms);
void fixture_journals_release(struct fixture *fixture);
void fixture_store_release(struct fixture *fixture);
void fixture_drained(struct fixture *fixture);  // tells the core that there is room again

// Compares the responses since the last call with this text.
void fixture_expect(struct fixture *fixture, const char *expected);
void fixture_expect_journal(struct fixture *fixture, unsigned journal, const char *expected);

// CALLS. The key is KEY unless the request has one.
void fixture_ask(struct fixture *fixture, unsigned number, const struct proto_bk_request *request);
void fixture_abandon(struct fixture *fixture, unsigned number);
struct rt_bytes fixture_key(char letter);  // a key of twenty such letters
void fixture_add(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                 unsigned flags);
void fixture_add_lac(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                     int64_t lac);
void fixture_add_key(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                     struct rt_bytes key);
void fixture_read(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry);
void fixture_fence(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry);
void fixture_batch(struct fixture *fixture, unsigned number, int64_t ledger, int64_t entry,
                   int32_t count, int64_t size);
void fixture_simple(struct fixture *fixture, unsigned number, enum proto_bk_kind kind,
                    int64_t ledger);
void fixture_write_lac(struct fixture *fixture, unsigned number, int64_t ledger, int64_t lac);
void fixture_poll(struct fixture *fixture, unsigned number, int64_t ledger, int64_t previous_lac,
                  int64_t timeout_ms, unsigned flags);
// The body of an entry: ids, LAC, then "e<entry>".
struct rt_bytes fixture_body(int64_t ledger, int64_t entry, int64_t lac, struct rt_buf *buf);

#endif
