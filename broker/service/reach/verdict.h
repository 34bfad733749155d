// Which brokers go on serving when links are cut. Every broker computes the same answer from the
// same reports. Pure.
#ifndef GEMINGA_BROKER_SERVICE_REACH_VERDICT_H
#define GEMINGA_BROKER_SERVICE_REACH_VERDICT_H

#include "runtime/json/json.h"

// What a broker says about itself.
struct reach_report {
    const char *id;
    const json_t *unreachable;  // an array with the ids of other brokers; NULL: none
    bool lacks_bookies;         // too few bookies answer it for the default quorums, or for a topic
    bool is_aside;
    unsigned silent_bookies;  // writable ones that do not answer it
};

enum reach_verdict {
    REACH_SERVES,
    REACH_NO_BOOKIES,
    REACH_NO_BROKERS,
    REACH_NO_METADATA,
    REACH_ISOLATED,
};

bool reach_report_has_problem(const struct reach_report *report);

// The verdict for the broker of reports[0]. All reports are of brokers that run and reach the
// metadata service. A broker steps aside only in favour of one that serves.
enum reach_verdict reach_verdict_of(const struct reach_report *reports, size_t count);

#endif
