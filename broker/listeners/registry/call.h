// One operation on a registry, from the moment at which its caller is permitted. Each step of it
// ends with one of the functions below that answer, write or wait.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_CALL_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_CALL_H

#include "broker/listeners/registry/formats/schema.h"
#include "broker/listeners/registry/server.h"
#include "broker/service/manage/steps.h"

// Confluent's error codes. The status of HTTP is their first three digits.
enum registry_error {
    REGISTRY_BAD_REQUEST = 400,
    REGISTRY_NOT_FOUND = 404,
    REGISTRY_INCOMPATIBLE = 409,
    REGISTRY_UNPROCESSABLE = 422,
    REGISTRY_UNAVAILABLE = 503,
    REGISTRY_FORBIDDEN = 40301,
    REGISTRY_NO_SUBJECT = 40401,
    REGISTRY_NO_VERSION = 40402,
    REGISTRY_NO_SCHEMA = 40403,
    REGISTRY_SUBJECT_IS_DELETED = 40404,
    REGISTRY_SUBJECT_IS_NOT_DELETED = 40405,
    REGISTRY_VERSION_IS_DELETED = 40406,
    REGISTRY_VERSION_IS_NOT_DELETED = 40407,
    REGISTRY_NO_CONFIG = 40408,
    REGISTRY_NO_MODE = 40409,
    REGISTRY_INVALID_SCHEMA = 42201,
    REGISTRY_INVALID_VERSION = 42202,
    REGISTRY_INVALID_LEVEL = 42203,
    REGISTRY_INVALID_MODE = 42204,
    REGISTRY_NOT_PERMITTED = 42205,
    REGISTRY_IS_REFERENCED = 42206,
    REGISTRY_INVALID_SUBJECT = 42208,
    REGISTRY_STORE_FAILED = 50001,
    REGISTRY_TIMED_OUT = 50002
};

struct registry_call;
typedef void registry_step(struct registry_call *call);

struct registry_call {
    struct broker_steps steps;

    // Set by the caller before the start. Texts are in `arena`.
    const char *subject;  // "": the whole registry
    const char *item;     // a version, an id or a guid in the path
    const char *query;
    json_t *body;
    bool is_of_java;  // the client's User-Agent says so
    bool is_raw;  // the answer is the text of the schema alone
    // Called once, perhaps within the start. The call is freed afterwards. `answer` is borrowed.
    void (*reply)(void *caller, int status, json_t *answer);
    void *caller;

    struct registry_server *server;
    bool is_repaired;  // quotes were added to the text of the candidate
    struct registry_store *store;
    const struct registry_model *model;
    struct rt_arena arena;

    // Working state of the steps. It is released before a writer's operation runs again. While a
    // worker runs, only the worker may use these values and `why`.
    json_t *answer;
    json_t *sources;  // as from registry_sources_of
    json_t *pending;  // a list of what is still to be done
    json_t *meaning;  // of the schema in the body (matching.h)
    struct registry_schema schema;
    rt_err err;
    struct rt_why why;
    const char *level;  // in `arena`

    registry_step *run, *job, *then;  // private from here
    struct rt_list link;
    struct rt_fair_queue_member queued;
    struct registry_wait wait;
    uint64_t repeat_end_ns;  // 0: it was not repeated yet
};

struct registry_call *registry_call_new(struct registry_server *server, const char *space);
// Like registry_call_new(), for a request of the admin API, which gets the reply.
struct registry_call *registry_call_for_operator(struct registry_server *server,
                                                 struct broker_operator_call *passed);
enum registry_need {
    REGISTRY_AT_ONCE,  // the model may be outdated, or not loaded
    REGISTRY_SYNCED,
    REGISTRY_TURN  // `run` may write, and runs again if another broker was first
};
void registry_call_start(struct registry_call *call, enum registry_need need, registry_step *run);
// Ends all calls, and defers `idle` when no worker runs.
void registry_calls_stop(struct registry_server *server, struct rt_task *idle);

json_t *registry_error_json(int code, const char *message);
static inline int registry_error_status(int code) {
    return code >= 10000 ? code / 100 : code;
}

// ENDS OF A STEP

void registry_answer(struct registry_call *call, json_t *answer);  // takes the answer
void registry_refuse(struct registry_call *call, enum registry_error code, const char *format, ...)
    RT_PRINTF(3, 4);
// Takes both values. The answer is given when the changes are stored.
void registry_commit(struct registry_call *call, json_t *changes, json_t *answer);
// Runs `job` on a worker, then `then`. The model may have changed by then. If other calls use the
// worker first, the job finds `schema` zeroed.
void registry_work_submit(struct registry_call *call, registry_step *job, registry_step *then);
// For a call that does not hold the writer's turn (REGISTRY_TURN): reruns its operation after a
// pause and a sync. Returns false instead once it has been retried for `limit_ms`.
bool registry_retry(struct registry_call *call, uint64_t limit_ms);

// HELP FOR STEPS. A function that returns false or NULL has refused the call.

const char *registry_query(struct registry_call *call, const char *name);  // NULL: absent
bool registry_has_flag(struct registry_call *call, const char *flag);
// Takes the record, and puts it into the changes under its key.
void registry_change_add(json_t *changes, json_t *record);
bool registry_is_writable(struct registry_call *call);  // by the mode of its subject
bool registry_subject_exists(struct registry_call *call, bool counts_deleted);
// Reads the version in the path: a number, or -1 for "latest".
bool registry_number_read(struct registry_call *call, json_int_t *number);
json_t *registry_version_get(struct registry_call *call, bool counts_deleted);  // that in the path
// Returns the sources of the schema that a version names, as a new list.
json_t *registry_sources_get(struct registry_call *call, const json_t *version);
// For a worker: parses such a list.
rt_err registry_sources_load(const json_t *sources, struct registry_schema *schema,
                             struct rt_why *why);

#endif
