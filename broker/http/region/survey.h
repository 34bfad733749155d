// Finds out what would be lost with this region. It asks each broker about its topics. Then it
// reads the records of all namespaces, and of the replicated topics that no broker has reported. It
// changes and loads nothing. Private to this folder; README.md describes the result.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_REGION_SURVEY_H
#define GEMINGA_BROKER_HTTP_REGION_SURVEY_H

#include "broker/http/call/call.h"

#define REGION_SHARE_PATH "/admin/v2/region/share"

struct region_survey;
struct region_survey_request {
    // Set by the caller, and borrowed until done.
    struct broker_admin *admin;
    const struct broker_admin_site *site;
    // The client's headers, for brokers without credentials of their own; may be NULL.
    const char *authorization, *principal;
    bool needs_peer;  // the result has no namespaces if no other cluster is known
    // Runs once, in a later turn, and gets the reference to `status`. That is NULL after an error:
    // RT_ETIMEDOUT, RT_ECANCELED, or one of the metadata service.
    void (*done)(struct region_survey_request *request, json_t *status, rt_err err);
    struct region_survey *survey;  // private; NULL: none is under way
};
void region_survey_start(struct region_survey_request *request);
void region_survey_cancel(struct region_survey_request *request);  // ends it soon

#endif
