// Runs a survey of broker/health: asks this broker within its process, and the others over HTTP.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_SURVEY_RUN_H
#define GEMINGA_BROKER_HTTP_CLUSTER_SURVEY_RUN_H

#include "broker/health/survey.h"
#include "broker/http/call/call.h"

struct admin_survey_request;

struct admin_survey {
    // Set by the caller, and borrowed until `done`.
    struct broker_admin *admin;
    // The client's headers, used if this broker has no credentials for other brokers; NULL: none.
    const char *authorization, *principal;
    // Runs once, in a later turn, and owns the report, which is NULL if the survey was canceled.
    void (*done)(struct admin_survey *survey, json_t *report);

    struct health_survey plan;  // private from here
    struct admin_survey_request *requests;
    struct rt_arena arena;
    struct rt_timer timer;  // begins a round, or times out
    size_t left;
    bool is_canceled;
};

void admin_survey_start(struct admin_survey *self);
void admin_survey_cancel(struct admin_survey *self);

#endif
