// The entries that a subscription has handed to its queue, and the state of each message. Pure.
//
//   FREE -> LEASED -> FINISHED
//     ^-------/  released, or the lease has ended; after the last delivery, unless leases are
//                durable, it is SPENT -> PARKING -> FINISHED
#ifndef GEMINGA_BROKER_SERVICE_LEASES_TABLE_H
#define GEMINGA_BROKER_SERVICE_LEASES_TABLE_H

#include "broker/service/leases/terms.h"
#include "runtime/err.h"
#include "runtime/list.h"
#include "runtime/slab.h"

enum lease_state {
    LEASE_FREE,
    LEASE_LEASED,
    LEASE_SPENT,
    LEASE_PARKING,
    LEASE_FINISHED,
    LEASE_STATES
};
enum { LEASE_FINISHED_MARK = 255 };  // in place of a number of failures

struct lease_message {
    uint64_t holder, end_ns;
    uint32_t failures;  // deliveries that have come back
    enum lease_state state;
};

struct lease_entry {
    int64_t offset;
    uint32_t count, counts[LEASE_STATES];
    struct rt_slice batch;
    uint64_t ordinal;              // 0: it is from the compacted ledger
    struct rt_buf earlier_chunks;  // their ordinals
    struct rt_slice original;      // of a compacted entry that may have to be parked
    // The entry must stay in the table, since the subscription cannot simply redeliver it: it was
    // leased, has failures or chunks, or is compacted.
    bool is_kept;
    struct rt_list link, changed_link;
    struct lease_message messages[];
};

struct lease_table {
    struct broker_lease_terms terms;
    struct rt_list entries;  // by offset
    uint64_t entry_count, bytes, counts[LEASE_STATES];
    uint64_t free_bytes;   // of entries with a free message
    uint64_t fresh_bytes;  // of entries that are not kept
    // Charged for a batch that a holder still references after its entry was removed. May be NULL.
    struct rt_budget *budget;
    uint64_t first_end_ns;  // no lease ends earlier; UINT64_MAX: there is none
    // Changes that the caller must store and then reset. `changed` lists entries with newly
    // finished messages.
    struct rt_list changed;
    bool have_failures_changed, have_leases_changed;
};

// Takes over the slice. All messages are free.
struct lease_entry *lease_entry_new(uint32_t count, struct rt_slice batch);
void lease_entry_free(struct lease_entry *entry);

void lease_table_init(struct lease_table *table);
void lease_table_fini(struct lease_table *table);
// Takes over the entry. It is freed if the table has its offset already.
void lease_table_add(struct lease_table *table, struct lease_entry *entry);
void lease_table_remove(struct lease_table *table, struct lease_entry *entry);  // and frees it

static inline uint64_t lease_table_count_open(const struct lease_table *table) {
    return table->counts[LEASE_FREE] + table->counts[LEASE_LEASED] + table->counts[LEASE_SPENT] +
           table->counts[LEASE_PARKING];
}
bool lease_table_may_lease(const struct lease_table *table);

struct lease_taking {
    uint64_t holder, now_ns;
    struct broker_lease_appetite *appetite;
    struct rt_buf *runs, *batches;  // get struct broker_lease_run, and held struct rt_slice
};
// Leases free messages, the lowest offsets first.
void lease_table_take(struct lease_table *table, const struct lease_taking *taking);
// `settlements` is in ascending order. Returns false, and changes nothing, unless `holder` has
// leased all their messages.
bool lease_table_settle(struct lease_table *table, uint64_t holder,
                        const struct broker_lease_settlement *settlements, size_t count,
                        uint64_t now_ns);
// Taking and settling for durable leases. `passes` is called for each free message.
enum lease_passage { LEASE_PASSES, LEASE_IS_UNWANTED, LEASE_IS_UNDECIDED };
typedef enum lease_passage lease_passes_fn(void *context, struct rt_bytes single);
// Gives a run and a slice for each message. Unwanted messages are finished, and an undecided one
// ends the taking.
void lease_table_take_singles(struct lease_table *table, const struct lease_taking *taking,
                              lease_passes_fn *passes, void *context);
struct lease_claim {
    int64_t offset;
    uint64_t holder;
    uint64_t end_ns;  // of the renewed lease; 0: the message is finished
};
// Fails with RT_ENOTFOUND if the table lacks the message, and with RT_EACCESS if it was leased to a
// later holder.
rt_err lease_table_settle_single(struct lease_table *table, const struct lease_claim *claim);
// Releases the leases that have ended, and those of `holder` (0: none).
void lease_table_release(struct lease_table *table, uint64_t holder, uint64_t now_ns);
// Offers each spent message to `parks`, which must not use the table. If it returns true, the
// message waits for lease_table_finish_parked(). Otherwise it is finished.
typedef bool lease_parks_fn(void *context, const struct lease_entry *entry, uint32_t index);
void lease_table_park_exhausted(struct lease_table *table, lease_parks_fn *parks, void *context);
void lease_table_finish_parked(struct lease_table *table, int64_t offset);
void lease_table_finish_free_below(struct lease_table *table, struct lease_entry *entry,
                                   int64_t offset);
// Appends a struct broker_lease_run for each run of unfinished messages with equal failure counts,
// unless leases are durable. Also appends one with LEASE_FINISHED_MARK for each run of finished
// messages of the compacted ledger.
void lease_table_list_failures(const struct lease_table *table, struct rt_buf *runs);

#endif
