// Which topics a client may consume in a group, by name or by pattern.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_TOPIC_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_TOPIC_ACCESS_H

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/sets.h"
#include "broker/listeners/kafka/topics/directory.h"

// Returns the access to a group's topic. An invalid topic name needs only the permission for the
// group.
struct broker_access kafka_group_topic_access(struct kafka_request *request, struct rt_bytes group,
                                              struct rt_bytes topic,
                                              enum broker_operation operation);
// What a request does with the topics of a group. KAFKA_TOPICS_FILTERED is for topics that the
// request does not list itself.
enum kafka_topic_use { KAFKA_TOPICS_READ, KAFKA_TOPICS_DESCRIBED, KAFKA_TOPICS_FILTERED };
// As kafka_request_check_access(), with a verdict for each name.
void kafka_group_topics_check(struct kafka_request *request, struct rt_bytes group,
                              struct kafka_name_set names, enum kafka_topic_use use,
                              kafka_verdicts_fn *done);
// Returns the error of a coordinator's API for these verdicts, or 0.
int16_t kafka_group_topics_error(const enum kafka_verdict *verdicts, size_t count);

// Lists the topics of the namespace whose names match a pattern. It checks no permission.
struct kafka_topic_match {
    struct kafka_request *request;
    void (*done)(struct kafka_request *request);  // in a later turn
    struct kafka_name_set names;                  // the result; `items` NULL: it is not known

    struct rt_pattern *pattern;  // private from here
    struct kafka_lookup lookup;
    struct rt_task task;
    size_t next;
    bool is_within_name;
};
// Fails with RT_EINVAL if the pattern is invalid; `done` is not called then.
rt_err kafka_topic_match_start(struct kafka_topic_match *match, struct rt_bytes pattern,
                               struct rt_why *why);

#endif
