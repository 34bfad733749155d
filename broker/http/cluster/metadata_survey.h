// Asks each metadata server of this broker how it is, without a session: with ZooKeeper's command
// `srvr`, and a server of Geminga also with `hlth` (meta/server/zk/four_letter_words.c).
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_METADATA_SURVEY_H
#define GEMINGA_BROKER_HTTP_CLUSTER_METADATA_SURVEY_H

#include "broker/http/call/call.h"

struct admin_survey {
    // Runs once, within 3 s, never before the start has returned. It owns `servers`, a list of one
    // object for each server. `damage` has the lines of their damage logs, and is borrowed.
    void (*done)(struct admin_survey *survey, json_t *servers, struct rt_bytes damage);
    struct admin_survey_run *run;  // private; NULL: not under way
};

void admin_survey_start(struct admin_survey *survey, const struct broker_admin_site *site);
// Stops waiting for answers; `done` follows soon. Harmless if the survey is not under way.
void admin_survey_cancel(struct admin_survey *survey);

#endif
