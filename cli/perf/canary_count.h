// Judges the numbered messages of one topic of the canary, in the order in which they arrive. Pure.
#ifndef GEMINGA_CLI_PERF_CANARY_COUNT_H
#define GEMINGA_CLI_PERF_CANARY_COUNT_H

#include "client/client.h"

// Starts zeroed.
struct canary_count {
    uint64_t next;            // the number that has to come next
    struct client_id latest;  // the highest id that has come; valid if `next` is not 0
    // Sends of the numbers in [doubt_from, doubt_end) may have failed, so these may be missing.
    uint64_t doubt_from, doubt_end;
};

enum canary_arrival {
    CANARY_NEW,
    CANARY_REDELIVERED,  // the same stored message came before
    CANARY_COPY          // a number that is not the newest was stored again, or out of order
};

// `missing` gets the number of skipped messages, not counting those whose sends failed.
enum canary_arrival canary_count_arrival(struct canary_count *count, uint64_t number,
                                         const struct client_id *id, uint64_t *missing);
void canary_count_failure(struct canary_count *count, uint64_t number);

#endif
