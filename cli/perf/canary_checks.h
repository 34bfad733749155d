// The canary's regular check over the admin API, one request after the other. It creates the
// namespace, lists the brokers, adds probes until there is one for each broker, looks up their
// owners, and moves one spare probe to a broker that has none.
//
// Loop: that of the run.
#ifndef GEMINGA_CLI_PERF_CANARY_CHECKS_H
#define GEMINGA_CLI_PERF_CANARY_CHECKS_H

#include "cli/perf/canary.h"
#include "client/credentials.h"
#include "runtime/http/http_client.h"

struct canary_checks {
    struct canary *canary;
    struct rt_timer timer;  // until the next check
    struct client_credentials_request credentials;
    struct rt_http_client http;
    bool is_asking;  // `http` is under way
    // The request. `answered` gets the status, or 0 if there is no answer.
    const char *method, *body;
    struct rt_buf target;
    void (*answered)(struct canary_checks *self, int status, const char *body);
    uint64_t first_host;

    bool has_failed;     // in this check
    bool has_succeeded;  // in any check
    unsigned broker_count, probe_count;
    unsigned candidate;  // the number of the next topic that may become a probe
    unsigned misses;     // candidates of this check whose bundle has a probe
    struct canary_probe *probe;
    struct canary_broker *destination;
    unsigned moves;
};

void canary_checks_start(struct canary_checks *self, struct canary *canary);
// Stops the checks. A request under way keeps the canary alive.
void canary_checks_stop(struct canary_checks *self);

#endif
