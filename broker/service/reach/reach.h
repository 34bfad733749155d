// Detects that this broker is cut off from bookies, the metadata service or other brokers while the
// others can serve. The broker then "steps aside": it gives up its bundles and clients until the
// links work again. README.md has the rules.
//
// Loop: the broker's first. `first` is that loop's service.
#ifndef GEMINGA_BROKER_SERVICE_REACH_REACH_H
#define GEMINGA_BROKER_SERVICE_REACH_REACH_H

#include "broker/service/service.h"
#include "runtime/json/json.h"

struct broker_reach_options {
    const char *id, *web_url;  // of this broker; borrowed
    // Called when the broker has to step aside, or to serve again.
    void (*changed)(void *context, bool is_aside);
    void *context;
};

// Called on every loop. Answers the probes of other brokers.
void broker_reach_serve(struct broker_service *service);
// Called once the broker listens. The state is freed when the service closes.
void broker_reach_start(struct broker_service *first, const struct broker_reach_options *options);
// After this, `changed` is not called any more. Harmless without a start, like the functions below.
void broker_reach_stop(struct broker_service *first);

// Returns a sentence that says why the broker has stepped aside. NULL: it serves.
const char *broker_reach_problem(const struct broker_service *first);
// Returns a new object. `brokers` are the others that take part, as they were last known:
//
//   {"steppedAside": null, "unreachableBrokers": ["b:8080"],
//    "brokers": [{"id": "b:8080", "webUrl": "http://b:8080", "steppedAside": true,
//                 "refusesLogin": false}]}
json_t *broker_reach_describe(const struct broker_service *first);

#endif
