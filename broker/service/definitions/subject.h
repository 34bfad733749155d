// One operation of a kind whose definitions belong to topics. Private to this folder.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_SUBJECT_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_SUBJECT_H

#include "broker/service/definitions/definitions.h"
#include "broker/service/manage/manage.h"
#include "broker/service/manage/peer_request.h"
#include "broker/service/manage/steps.h"
#include "broker/service/survey.h"

struct subject;
typedef void subject_fn(struct subject *self);

// The worker's state from subject_new to subject_end.
struct subject {
    struct broker_definition_worker *worker;
    struct rt_arena arena;
    bool is_canceled, applies;

    struct broker_name name;  // results of subject_read_topic
    bool exists;
    struct broker_topic_record record;
    // The topic has no definitions: it is a queue's, or has a shorter list of clusters than its
    // namespace.
    bool is_apart;
    json_t *names;  // result of subject_list_topics: the local names of the topics

    struct broker_manage_request request;
    struct broker_peer_request http;
    bool is_asking;  // `http` is in flight
    struct broker_steps steps;
    json_t *scratch;  // released at the end
    size_t at;

    subject_fn *next;  // private from here
    struct broker_record_watch watch;
    struct broker_wholes_query wholes;
    struct broker_principal principal;
};

struct subject *subject_new(struct broker_definition_worker *worker);
void subject_end(struct subject *self, rt_err err, const char *why);  // ends the operation
void subject_cancel(struct broker_definition_worker *worker);         // the `close` of such kinds

// These call `next`, or end the operation with an error.

void subject_list_topics(struct subject *self, subject_fn *next);
// Sets `name`. Returns false if no topic with definitions can have this local name.
bool subject_set_topic_name(struct subject *self, struct rt_bytes local);
void subject_read_topic(struct subject *self, subject_fn *next);
// Runs the request for the topic with the broker's rights. `next` gets any result.
void subject_start_manage_request(struct subject *self, struct broker_manage_request request,
                                  subject_fn *next);

#endif
