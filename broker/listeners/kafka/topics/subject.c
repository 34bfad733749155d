#include "broker/listeners/kafka/topics/subject.h"

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/internal_topic.h"
#include "broker/service/identity/further.h"
#include "proto/kafka/errors.h"

// ENDING

void kafka_subject_end(struct kafka_subject *subject, int16_t error, const char *message) {
    subject->ended(subject, error, message);
    broker_manage_fini(&subject->managing);
    json_decref(subject->properties);
    subject->properties = NULL;
}

void kafka_subject_succeed(struct kafka_subject *subject) {
    kafka_subject_end(subject, PROTO_KAFKA_NONE, NULL);
}

void kafka_subject_deny(struct kafka_subject *subject) {
    kafka_subject_end(subject, PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      "The role has no ACL for this, and is no administrator of the tenant");
}

static void subject_end_as_timed_out(struct kafka_subject *subject) {
    kafka_subject_end(subject, PROTO_KAFKA_REQUEST_TIMED_OUT,
                      "The records of the topic cannot be read from the metadata service now");
}

bool kafka_subject_require_topic(struct kafka_subject *subject) {
    if (subject->topic.presence == KAFKA_TOPIC_EXISTS) return true;
    kafka_subject_end(subject, PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The topic does not exist");
    return false;
}

// FINDING

const json_t *kafka_subject_space_properties(const struct kafka_subject *subject) {
    return broker_survey_namespace_properties(subject->request->server->service,
                                              &subject->topic.name);
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct kafka_subject *subject = rt_container_of(watch, struct kafka_subject, reading);
    broker_record_watch_end(watch);
    if (err && err != RT_ENOTFOUND) return subject_end_as_timed_out(subject);
    subject->topic.presence = KAFKA_TOPIC_ABSENT;
    if (!err)
        kafka_topic_describe(&subject->topic, record, kafka_subject_space_properties(subject));
    if (err) kafka_internal_topic_describe(subject->request->server, &subject->topic);
    if (subject->topic.is_internal) {
        subject->topic.presence = KAFKA_TOPIC_EXISTS;
        subject->properties = kafka_internal_topic_properties();
        return subject->next(subject);
    }
    subject->properties =
        json_is_object(record->properties) ? json_incref(record->properties) : json_object();
    subject->next(subject);
}

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct kafka_subject *subject = rt_container_of(defaults, struct kafka_subject, defaults);
    if (err == RT_ENOTFOUND)
        return kafka_subject_end(subject, PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                 "The namespace of the topic does not exist");
    if (err) return subject_end_as_timed_out(subject);
    subject->reading.read = on_topic_record_read;
    broker_record_watch_start(&subject->reading, subject->request->server->service,
                              &subject->topic.name);
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct kafka_subject *subject = rt_container_of(permission, struct kafka_subject, permission);
    if (err == RT_EACCESS || err == RT_ENOTFOUND) return kafka_subject_deny(subject);
    if (err || subject->request->server->is_stopping) return subject_end_as_timed_out(subject);
    subject->also.topic = &subject->topic.name;
    err = RT_EACCESS;
    if (subject->also.query.operation)
        err = broker_permission_decide_further(permission, &subject->request->conn->principal,
                                               &subject->also);
    if (err && err != RT_EACCESS) return subject_end_as_timed_out(subject);
    subject->is_also_permitted = !err;
    subject->defaults.done = on_namespace_defaults_read;
    subject->defaults.asks_for_store = true;
    broker_survey_defaults(subject->request->server->service, &subject->topic.name,
                           &subject->defaults);
}

void kafka_subject_find(struct kafka_subject *subject, struct rt_bytes name,
                        kafka_subject_fn *next) {
    struct kafka_request *request = subject->request;
    subject->access.topic = &subject->topic.name;
    subject->topic = (struct kafka_topic){0};
    subject->next = next;
    if (!kafka_topic_name_resolve(request->conn->space, name, &request->arena,
                                  &subject->topic.name))
        return kafka_subject_end(subject, PROTO_KAFKA_INVALID_TOPIC_EXCEPTION,
                                 "A topic's name has 1 to 249 letters, digits, '.', '_' and '-'. "
                                 "It cannot be that of a system topic");
    if (broker_service_lacks_metadata(request->server->service))
        return subject_end_as_timed_out(subject);
    broker_permission_check(&subject->permission, &request->conn->principal, &subject->access,
                            on_permission_checked);
}

struct kafka_config *kafka_subject_configs(const struct kafka_subject *subject) {
    const struct kafka_config_layers layers = {
        kafka_default_message_bytes(subject->request->server), &subject->defaults,
        subject->properties, kafka_subject_space_properties(subject)};
    return kafka_topic_configs(&layers, &subject->request->arena);
}

bool kafka_subject_check_message_bytes(struct kafka_subject *subject, const json_t *patch,
                                       const json_t *present) {
    struct rt_why why = {{0}};
    if (!kafka_message_bytes_check(subject->request->server, patch, present, &why)) return true;
    kafka_subject_end(subject, PROTO_KAFKA_INVALID_CONFIG, why.text);
    return false;
}

// MANAGING

// Drops the topic from the cache after a change: the client's next request must see it, and the
// cache's watch may be slower.
static void on_manage_request_done(struct broker_manage_request *managing) {
    struct kafka_subject *subject = rt_container_of(managing, struct kafka_subject, managing);
    if (managing->action != BROKER_MANAGE_READ_POLICIES)
        kafka_cache_forget(kafka_directory_of(subject->request->server), subject->topic.name.full);
    int16_t error = kafka_error_of_manage(managing->result.error);
    if (subject->audits)
        kafka_change_audit(subject->request, "topic", subject->topic.name.full, NULL, error);
    if (!error) return subject->next(subject);
    kafka_subject_end(subject, error, managing->result.why);
}

void kafka_subject_manage(struct kafka_subject *subject,
                          const struct broker_manage_request *managing, kafka_subject_fn *next) {
    broker_manage_fini(&subject->managing);
    subject->managing = *managing;
    if (subject->topic.is_internal && managing->action == BROKER_MANAGE_READ_POLICIES)
        return next(subject);
    if (subject->topic.is_internal)
        return kafka_subject_end(subject, PROTO_KAFKA_POLICY_VIOLATION,
                                 "__consumer_offsets shows the groups, and cannot be changed");
    subject->managing.topic = subject->topic.name.full;
    subject->managing.is_vouched = true;
    subject->managing.done = on_manage_request_done;
    subject->next = next;
    broker_manage_start(&subject->managing, &subject->request->conn->principal);
}
