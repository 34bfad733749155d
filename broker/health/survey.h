// The requests to the admin API from whose answers a cluster is judged. They come in rounds. The
// caller asks those of a round at once:
//
//     health_survey_init(&survey, own_id);
//     while (health_survey_next(&survey)) wait survey.pause_ms, then answer survey.queries;
//     report = health_survey_end(&survey, now_ms);
//
// Pure.
#ifndef GEMINGA_BROKER_HEALTH_SURVEY_H
#define GEMINGA_BROKER_HEALTH_SURVEY_H

#include "broker/health/health.h"
#include "runtime/arena.h"

// The timeout of one round. Brokers wait up to 4 s for other servers.
enum { HEALTH_TIMEOUT_MS = 5000 };

struct health_subject;

struct health_request {
    const char *broker;    // NULL: the one that judges
    const json_t *record;  // of `broker`, with its addresses as in a registration
    const char *path;      // of a GET request, with the query
    // Set by the caller.
    int status;      // 0: there was no answer
    bool is_late;    // the timeout has expired
    json_t *answer;  // of a status of 200; the survey releases it

    const struct health_subject *subject;  // private from here
    size_t group;
};

struct health_survey {
    struct health_request *queries;
    size_t count;
    unsigned pause_ms;

    struct health_facts facts;  // private from here
    struct rt_arena arena;
    const char *own_id;
    json_t *records;   // of all brokers that were asked, by id
    json_t *counts;    // of their topics, by id
    json_t *failures;  // for each broker that did not list its topics, the reason
    size_t capacity;
    unsigned phase, waited_ms;
};

// `own_id` is the id of the broker that makes the report, or NULL if it is not known. It is
// borrowed.
void health_survey_init(struct health_survey *self, const char *own_id);
// Processes the responses of the last round. Returns false if there is no further round.
bool health_survey_next(struct health_survey *self);
// Returns the report, and releases the survey. May be called after any round.
json_t *health_survey_end(struct health_survey *self, uint64_t now_ms);

#endif
