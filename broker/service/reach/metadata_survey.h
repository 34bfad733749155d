// Asks each metadata server of this broker how it is, without a session: with ZooKeeper's command
// `srvr`, and a server of Geminga also with `hlth` (meta/server/zk/four_letter_words.c).
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_REACH_METADATA_SURVEY_H
#define GEMINGA_BROKER_SERVICE_REACH_METADATA_SURVEY_H

#include "broker/service/service.h"
#include "runtime/json/json.h"

struct broker_metadata_survey {
    // Runs once, within 3 s, never before the start has returned. It owns `servers`, a list of one
    // object for each server. `damage` has the lines of their damage logs, and is borrowed.
    void (*done)(struct broker_metadata_survey *survey, json_t *servers, struct rt_bytes damage);
    struct metadata_survey_run *run;  // private; NULL: not under way
};

void broker_metadata_survey_start(struct broker_metadata_survey *survey,
                                  const struct broker_service *service);
// Stops waiting for replies; `done` follows soon. Harmless if the query is not under way.
void broker_metadata_survey_cancel(struct broker_metadata_survey *survey);

#endif
