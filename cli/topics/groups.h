// The groups of all protocols: subscriptions, groups of Kafka, RocketMQ and MQTT, and AMQP's
// queues.
//
// A group is an object with `name`, `kind`, `namespace`, `topics`, and where they apply `lag`,
// `lagUnit`, `state` and `blocked`. `cursors` has its rows of the survey, each with `topic` and
// `partition`.
// Subscriptions of the same name on different topics are different groups.
#ifndef GEMINGA_CLI_TOPICS_GROUPS_H
#define GEMINGA_CLI_TOPICS_GROUPS_H

#include "cli/topics/survey.h"

enum group_kind {
    GROUP_ANY,
    GROUP_SUBSCRIPTION,
    GROUP_KAFKA,
    GROUP_KAFKA_SHARE,
    GROUP_ROCKETMQ,
    GROUP_ROCKETMQ_POP,
    GROUP_QUEUE,
    GROUP_MQTT,
    GROUP_KINDS
};
extern const char *const group_kinds[GROUP_KINDS + 1];  // NULL follows
enum group_kind group_kind_of(const json_t *group);
enum group_kind group_kind_of_cursor(const json_t *cursor);  // GROUP_ANY: the broker's own
bool group_is_of_kafka(const json_t *group);

#define GROUP_KIND_OPTION \
    CHOICE_OPTION("kind", VIEW_AT(kind), "any", group_kinds, "Only groups of this kind.")
#define GROUP_CHOICE_OPTIONS                                                        \
    TEXT_OPTION("namespace", VIEW_AT(space), "",                                    \
                "-n: the group's TENANT/NAMESPACE, instead of public/default."),    \
        TEXT_OPTION("topic", VIEW_AT(topic), "",                                    \
                    "-t: the topic, if several have a subscription of this name."), \
        GROUP_KIND_OPTION

// Returns the groups in the result of a fan-out query that --kind permits, sorted by name.
json_t *groups_of(struct view *view, const struct survey *survey);
// Runs the fan-out query that the flags describe, and returns its groups; NULL after printing an
// error. Without flags it covers all namespaces if `is_wide`, and otherwise the default one.
json_t *groups_fetch(struct view *view, bool is_wide);
// Returns the one group of this name, or NULL after printing an error.
json_t *group_choose(struct view *view, const json_t *groups, const char *name);
// Returns the admin API path of the group's listener that ends in `last`, with the group's name in
// the query parameter `key`.
const char *group_listener_path(struct view *view, const json_t *group, const char *last,
                                const char *key);
json_t *group_lag_cell(const json_t *row);  // of an object with `lag` and `lagUnit`
void groups_print(const json_t *groups);    // as a table

#endif
