// One request of an operator, from its arrival to its answer. A job takes one step at a time.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_JOB_H
#define GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_JOB_H

#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/feed/catch_up.h"
#include "broker/listeners/mqtt/operating/ends.h"
#include "broker/listeners/mqtt/operating/requests.h"
#include "broker/listeners/mqtt/rules/watch.h"
#include "broker/service/documents/edit.h"
#include "broker/service/manage/steps.h"
#include "broker/service/operator_call.h"
#include "broker/service/rpc/fan_out.h"

struct mqtt_job;
typedef void mqtt_job_fn(struct mqtt_job *job);

// The end of a job frees or abandons each of its members.
struct mqtt_job {
    struct broker_steps steps;
    struct mqtt_server *server;
    struct broker_operator_call *call;
    struct rt_bytes space;  // empty: the whole cluster
    struct rt_arena arena;
    json_t *query;     // for shards: the call's arguments, and what the operation adds
    json_t *answers;   // of the shards that were asked last; one that gave none has {"failure"}
    json_t *result;    // the operation's own, like `state`
    void *state;
    struct mqtt_rules_watch watch;
    struct broker_document_edit edit;
    struct broker_permission permission;
    json_t *replaced;  // the item of former rules that `edit` has added
    struct mqtt_ends_search search;
    struct mqtt_catch_up catch_up;

    mqtt_job_fn *next;  // private from here
    struct broker_fan_out shards;
    uint32_t first_placement;
    struct rt_bytes printed_request;
    bool needs_answer;
};

struct mqtt_job *mqtt_job_new(struct mqtt_server *server, struct broker_operator_call *call);
// These two end the job. The first takes `answer`, which may be NULL.
void mqtt_job_answer(struct mqtt_job *job, json_t *answer);
#define mqtt_job_refuse(job, ...) broker_steps_refuse(&(job)->steps, __VA_ARGS__)

// STEPS. Each either calls `next` in a later turn, or refuses the job.

// Sets `watch.rules` to rules that include every earlier change.
void mqtt_job_read_rules(struct mqtt_job *job, mqtt_job_fn *next);
// `placement` may be the index of a shard. The job is refused if the shard gives no answer.
void mqtt_job_ask_shard(struct mqtt_job *job, const char *ask, uint32_t placement,
                        mqtt_job_fn *next);
void mqtt_job_ask_all_shards(struct mqtt_job *job, const char *ask, mqtt_job_fn *next);
// Asks the shard of the session that the argument `clientId` names.
void mqtt_job_ask_session(struct mqtt_job *job, const char *ask, mqtt_job_fn *next);

// Answers without a body when all shards follow the rules with this digest, or after a few seconds.
void mqtt_job_answer_when_shards_caught_up(struct mqtt_job *job, uint32_t digest);

// OPERATIONS

// documents.c
void mqtt_job_get_rules(struct mqtt_job *job);
void mqtt_job_set_rules(struct mqtt_job *job);
void mqtt_job_remove_rules(struct mqtt_job *job);
void mqtt_job_get_permissions(struct mqtt_job *job);
void mqtt_job_set_permissions(struct mqtt_job *job);
void mqtt_job_remove_permissions(struct mqtt_job *job);
// Checks and stores these members of the document, which it takes. Null removes one.
void mqtt_job_store_document_fields(struct mqtt_job *job, json_t *members);
// replicated.c
#define MQTT_RULES_KIND "mqtt-rules"
#define MQTT_PERMISSIONS_KIND "mqtt-permissions"
void mqtt_replicated_kinds_register(struct mqtt_server *server);
// contents.c
void mqtt_job_list_sessions(struct mqtt_job *job);
void mqtt_job_get_session(struct mqtt_job *job);
void mqtt_job_end_session(struct mqtt_job *job);
void mqtt_job_list_retained(struct mqtt_job *job);
void mqtt_job_get_retained(struct mqtt_job *job);
void mqtt_job_delete_retained(struct mqtt_job *job);
// decision.c
void mqtt_job_decide(struct mqtt_job *job);
// diagnosis.c
void mqtt_job_explain(struct mqtt_job *job);
void mqtt_job_get_stats(struct mqtt_job *job);
void mqtt_job_list_shards(struct mqtt_job *job);

#endif
