// One step of a search. It matches the messages of a walk until the answer is full or the step's
// work budget is used up. Then it narrows the query's bounds to the remaining messages.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_HTTP_SEARCH_STEP_H
#define GEMINGA_BROKER_HTTP_SEARCH_STEP_H

#include "broker/http/search/chunks.h"
#include "broker/http/search/found.h"
#include "broker/http/search/walk.h"

struct search_step {
    struct search_query query;
    struct search_walk walk;  // the caller sets its source and its range
    size_t plain_max;         // of a payload that is expanded or put together
    // `failure` is a static text, or NULL. A step that made progress before a failure succeeds, and
    // the next step hits the failure again.
    void (*done)(struct search_step *step, const char *failure);

    json_t *found;  // the results from here
    uint64_t searched_entries, searched_messages;
    uint64_t reached_ms;  // the publish time of the last entry that was looked at; 0: none
    // The number of messages or entries that could not be checked, and the first of them.
    uint64_t unjudged;
    struct proto_ml_position unjudged_at;
    const char *unjudged_why;

    struct broker_entry_facts facts;  // private from here
    struct broker_entry_messages messages;
    uint32_t low, high;  // the messages of the open entry that are left, without `high`
    struct search_chunks chunks;
    struct search_walk chunk_walk;
    bool is_joining, has_advanced;
    uint64_t work, deadline_ns;
    size_t found_bytes;
    size_t charged_bytes;  // to the machine's budget
    struct rt_task turn;
};

void search_step_start(struct search_step *step);
// Also frees the query's filter. The step need not have started.
void search_step_fini(struct search_step *step);

#endif
