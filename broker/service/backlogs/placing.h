// Assigns a topic to a queue, and undoes this. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_PLACING_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_PLACING_H

#include "broker/service/manage/manage.h"
#include "broker/service/service.h"
#include "broker/topic/queue_topic.h"

// "LEDGER:ENTRY": where the topic ended when its queue was to be deleted as empty.
#define BACKLOG_END_PROPERTY "geminga.queueEnd"

enum { BACKLOG_PLACING_PROPERTIES = 9, BACKLOG_NUMBER_SIZE = 24 };

struct backlog_placing {
    uint64_t queue_id;  // the queue that is to get the topic; 0: none
    uint64_t dead_id;   // the queue whose messages are to be deleted; 0: none
    uint8_t priority_max;
    struct rt_buf source;  // as in struct broker_backlog_options
    struct rt_buf limits;  // of a stream, which gets no subscription; empty: it is a queue
    // Runs in a later turn. Fails with RT_EEXIST if the topic belongs to the queue `found_id`.
    void (*done)(struct backlog_placing *placing, rt_err err);
    void *context;

    struct broker_topic *placed;  // results; the first two are valid during `done`
    struct broker_subscription *subscription;
    uint64_t found_id;
    bool is_new;

    struct broker_service *service;  // private from here
    struct rt_buf full;
    struct broker_topic *topic;  // held, or NULL
    unsigned loads;
    uint64_t cleaned_id;  // the dead queue whose schema, policies and grants are deleted
    struct broker_manage_request cleanup;
    struct rt_task start;
    struct broker_wait wait;
    struct broker_ending ending;
    struct managed_op op;
    struct proto_ml_property properties[BACKLOG_PLACING_PROPERTIES];
    char id_text[BACKLOG_NUMBER_SIZE], priority_text[BACKLOG_NUMBER_SIZE];
    char wide_text[BACKLOG_NUMBER_SIZE];
};

// Whether the messages of the topic are or were those of a queue, so that a stream may remove them.
bool backlog_topic_is_made_for_queue(const struct broker_topic *topic);

struct backlog_placing *backlog_placing_new(struct broker_service *service, struct rt_bytes topic);
void backlog_placing_start(struct backlog_placing *self);  // also again, after `done`
void backlog_placing_free(struct backlog_placing *self);   // NULL is permitted

#endif
