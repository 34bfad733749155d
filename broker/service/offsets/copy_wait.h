// Readers of one entry share its memory, but each answer in another format is a copy. One large
// message may complete thousands of long polls, so their answers take turns while memory is over
// the limit.
//
// Loop: any, the same for all calls about one wait.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_COPY_WAIT_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_COPY_WAIT_H

#include "runtime/account.h"
#include "runtime/loop.h"

// Whether entries of this size may be copied now. Small ones always may.
bool broker_copy_has_memory(const struct rt_budget *flight, size_t bytes);

struct broker_copy_wait {
    struct rt_account *account;  // the caller holds it
    size_t bytes;
    // Runs once, in a later turn. With `has_room` the callback must copy at once, since the next
    // waiter follows. Otherwise it must drop its entries, since the waiters' entries may be what
    // fills the memory.
    void (*done)(struct broker_copy_wait *wait, bool has_room);

    // private
    struct rt_account_wait memory;
    struct rt_timer timer;
    uint64_t end_ns;
};
void broker_copy_wait_start(struct broker_copy_wait *wait,
                            struct rt_loop *loop);            // lasts up to 1 s
void broker_copy_wait_cancel(struct broker_copy_wait *wait);  // harmless if it does not wait

#endif
