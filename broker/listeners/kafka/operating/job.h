// A request of the admin API that is answered as Kafka's own tools would do it: by rounds of Kafka
// requests. These run with the user's rights, at the coordinator or at the owners of partitions.
// Each step ends by starting one further step, or by ending the job.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_JOB_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_JOB_H

#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/manage/steps.h"
#include "broker/service/operator_call.h"
#include "broker/service/rpc/brokers.h"
#include "broker/service/rpc/fan_out.h"
#include "proto/kafka/errors.h"
#include "runtime/json/json.h"

struct kafka_job;
typedef void kafka_job_step(struct kafka_job *job);

// Requests of one API to numbered destinations. Those with a temporary error are retried for some
// seconds.
struct kafka_round {
    const struct proto_kafka_api *api;  // NULL: KAFKA_ASK_GROUP, with JSON as the response
    int16_t version;
    // Fills in `body`, which starts with its defaults. May route the call by setting its `topic`
    // (to that topic's owner) or its `broker`. Otherwise it goes to this broker.
    void (*prepare)(struct kafka_job *job, size_t index, void *body,
                    struct broker_remote_call *call, struct rt_arena *arena);
    int16_t (*take)(struct kafka_job *job, size_t index, void *response);  // returns Kafka's error
};

struct kafka_job {
    struct broker_steps steps;
    struct kafka_server *server;
    struct rt_arena arena;
    const char *space;
    const char *group, *topic;  // the arguments; NULL: absent
    json_t *answer;             // an object, which kafka_job_answer() sends
    json_t *kept;               // an object for what the steps pass on
    void *state;                // of the operation, in the arena
    bool tolerates_errors;      // An error in a round does not end the job.
    int16_t *errors;            // of the last round, by index
    const char *note;           // follows the text of Kafka's error in a refusal; may be NULL

    // partitions.c
    json_t *rows;             // objects with `topic` and `partition`
    struct rt_bytes *owners;  // by row: the full name; empty: the partition was not found
    struct kafka_lookup lookup;
    const char *member;
    int64_t timestamp;
    kafka_job_step *located;

    kafka_job_step *found;  // groups.c

    const char **brokers;  // result of kafka_job_list_brokers
    size_t broker_count;

    const json_t *arguments;  // private from here
    struct rt_bytes asker;
    const struct kafka_round *round;
    kafka_job_step *then;
    struct broker_fan_out fan_out;
    struct broker_remote_brokers broker_query;
    uint64_t end_ns;
    int16_t final_error;
    const char *why;  // of the last refusal on the way
};

void kafka_job_start(struct kafka_server *server, struct broker_operator_call *call,
                     kafka_job_step *first);
// Returns NULL if it is absent.
const char *kafka_job_argument(const struct kafka_job *job, const char *name);

// `then` may run before these return.
void kafka_job_send_requests(struct kafka_job *job, const struct kafka_round *round, size_t count,
                             kafka_job_step *then);
void kafka_job_list_brokers(struct kafka_job *job, kafka_job_step *then);

// Each of these ends and frees the job.
void kafka_job_answer(struct kafka_job *job);
void kafka_job_answer_empty(struct kafka_job *job);
void kafka_job_refuse(struct kafka_job *job, enum broker_manage_error error, const char *why);
void kafka_job_fail(struct kafka_job *job, int16_t error);  // with one of Kafka's

#endif
