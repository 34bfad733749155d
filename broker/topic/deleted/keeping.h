// Keeps the log of a topic that is being deleted (broker/storage/log/kept/kept.h).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_DELETED_KEEPING_H
#define GEMINGA_BROKER_TOPIC_DELETED_KEEPING_H

#include "broker/records/queues.h"
#include "broker/topic/topic.h"
#include "runtime/json/json.h"

// The groups of a topic that is being deleted. Their mirrors may lag behind their commits.
struct broker_keeping_groups {
    struct broker_topic *topic;
    json_t *offsets, *unconfirmed;  // `groups` and `unconfirmedGroups` of the kept record
    void (*done)(struct broker_keeping_groups *groups);
};

struct broker_auth;
struct broker_keeping_rules {
    uint64_t keep_ms;
    const struct broker_queue_records *queues;                                 // static
    const struct broker_auth *(*auth_of)(const struct broker_topics *topics);  // may return NULL
    // Gives the unconfirmed groups their last commits, within seconds. Returns false if there is no
    // coordinator to ask; then `done` is not called.
    bool (*groups_confirm)(struct broker_keeping_groups *groups);
};
// Until this is called nothing is kept.
void broker_keeping_configure(struct broker_topics *topics, struct broker_keeping_rules rules);
uint64_t broker_keeping_ms(const struct broker_topics *topics);  // 0: nothing is kept
const struct broker_queue_records *broker_keeping_queues(const struct broker_topics *topics);

// Called before the topic closes. Sets topic->keeping if the topic is worth keeping; its cursors
// are then stored instead of deleted.
void broker_keeping_begin(struct broker_topic *topic);
// Called after the cursors have closed. With RT_OK the topic's records are gone. Fails with
// RT_EUNSUPPORTED if it is not kept after all, so the caller deletes its cursors and its log, and
// with RT_ELOCKED if another broker owns it.
void broker_keeping_finish(struct broker_topic *topic, struct managed_op *op,
                           managed_op_done_fn *done);

#endif
