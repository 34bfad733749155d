// Finds the broker that owns a job's topic or one of its partitions, and sends it requests of
// Pulsar's admin API, so that the owner may also be one of Apache's brokers. Private to
// broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_OWNER_H
#define GEMINGA_BROKER_SERVICE_MANAGE_OWNER_H

#include "broker/service/manage/job.h"

// Continues with `here` on the same loop, possibly at once, if this broker owns the topic or no
// broker does. Otherwise continues with `elsewhere` on the first loop. `name` lives in the arena.
void manage_owner_find(struct manage_job *job, const struct broker_name *name, bool only_looks,
                       manage_fn *here, manage_fn *elsewhere);
// Whether this broker is known to own the topic, without a lookup.
bool manage_owner_is_self(const struct manage_job *job, const struct broker_name *name);

// The rest of this header is for use in `elsewhere`.

struct manage_peer_call {
    const char *method;
    int64_t partition;   // -1: the job's topic itself
    const char *rest;    // what follows the topic in the path, with the query
    const char *path;    // takes the place of the topic's path; may be NULL
    const json_t *body;  // NULL: none
    // The caller could make this request itself, so the owner grants it only the caller's rights.
    bool is_for_caller;
};
// `answered` finds status and body in job->peer. Redirects are followed.
void manage_owner_request(struct manage_job *job, const struct manage_peer_call *call,
                          manage_fn *answered);
// Refuses the job with the status and the reason of the answer.
void manage_owner_refuse(struct manage_job *job);
// Refuses the job, and returns false, if the reply is neither a success with JSON nor 404. `answer`
// is NULL for 404, else a new reference.
bool manage_owner_stats(struct manage_job *job, json_t **answer);
// Lets the owner carry out the whole request, and ends the job with its answer. If the caller
// redirects its clients, the job ends with BROKER_MANAGE_ELSEWHERE instead.
void manage_owner_hand_over(struct manage_job *job, const char *method, const char *rest,
                            const json_t *body);

// Returns the path of the job's topic or namespace in the admin API.
const char *manage_admin_path(const struct manage_job *job);
// Encodes a text for a query.
const char *manage_encode(const struct manage_job *job, const char *text);
// Encodes a subscription for a path, twice, as pulsar-admin does and as brokers expect.
const char *manage_encode_subscription(const struct manage_job *job, const char *name);

#endif
