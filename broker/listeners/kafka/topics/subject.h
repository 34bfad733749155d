// The topic that an administrative request acts on. Each step either calls its `next`, or ends the
// work on the topic with an error. The topic's record is always read afresh. Private to this
// folder.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_SUBJECT_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_SUBJECT_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/topics/cache.h"
#include "broker/service/manage/manage.h"

struct kafka_subject;
typedef void kafka_subject_fn(struct kafka_subject *subject);

struct kafka_subject {
    struct kafka_request *request;
    // `message` is borrowed for the call, and may be NULL. The subject can be used again a turn
    // later.
    void (*ended)(struct kafka_subject *subject, int16_t error, const char *message);

    struct broker_access access;  // for each topic, without the topic
    // A second access to check, unless it is zeroed. Its result is `is_also_permitted`.
    struct broker_access also;
    bool audits;  // a change goes to the audit log

    struct kafka_topic topic;  // results of kafka_subject_find
    bool is_also_permitted;
    json_t *properties;  // an object, which the caller may change
    struct broker_defaults_query defaults;
    struct broker_manage_request managing;  // has the result of kafka_subject_manage

    struct broker_permission permission;  // private from here
    struct broker_record_watch reading;
    kafka_subject_fn *next;
};

// Checks the name and the permission, and reads the namespace and the topic, which may be absent.
void kafka_subject_find(struct kafka_subject *subject, struct rt_bytes name,
                        kafka_subject_fn *next);
// Returns false after ending the work, if the topic is absent.
bool kafka_subject_require_topic(struct kafka_subject *subject);
// Runs `managing` on the topic. The caller need not set its `topic` or `done`.
void kafka_subject_manage(struct kafka_subject *subject,
                          const struct broker_manage_request *managing, kafka_subject_fn *next);
// Returns the namespace's properties, which hold the defaults of configs, or NULL. Valid during
// this turn.
const json_t *kafka_subject_space_properties(const struct kafka_subject *subject);
// Returns the topic's KAFKA_TOPIC_CONFIGS configs, derived from `properties`.
struct kafka_config *kafka_subject_configs(const struct kafka_subject *subject);
// Returns false after ending the work, if `patch` changes max.message.bytes to more than the broker
// can store. `present` may be NULL.
bool kafka_subject_check_message_bytes(struct kafka_subject *subject, const json_t *patch,
                                       const json_t *present);
void kafka_subject_end(struct kafka_subject *subject, int16_t error, const char *message);
void kafka_subject_deny(struct kafka_subject *subject);
void kafka_subject_succeed(struct kafka_subject *subject);

#endif
