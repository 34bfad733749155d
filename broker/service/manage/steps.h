// Runs one administrative request in steps, one after the other. A step uses the metadata, runs on
// a worker thread, pauses before a repeat, or waits for operations that the request has started.
// Unlike meta_record_*, a step on the metadata ends after 30 s at the latest, after 5 s without a
// session, and when the broker stops.
//
// The jobs of this folder and the calls of broker/http live in their caller's arena; they set the
// first four members and use only steps on the metadata. Other requests use broker_steps_open.
//
// Loop: that of `service`, which is the broker's first. Refusals may be made on any loop.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_STEPS_H
#define GEMINGA_BROKER_SERVICE_MANAGE_STEPS_H

#include <stdarg.h>

#include "broker/auth/auth.h"
#include "broker/service/manage/errors.h"
#include "broker/service/service.h"
#include "runtime/work.h"

struct broker_operator_call;
struct broker_steps;
struct meta_record_arguments;
// Runs once, never before the function that began the step has returned. Gets RT_ETIMEDOUT if the
// metadata service did not reply, RT_ECANCELED if the broker is stopping, and RT_EREADONLY if
// policies are frozen.
typedef void broker_step_fn(struct broker_steps *steps, rt_err err);
typedef void broker_steps_fn(struct broker_steps *steps);
// Changes the JSON object of a record. Returns false if it has refused the request, or has gone on
// with it in another way.
typedef bool broker_change_fn(struct broker_steps *steps, json_t *record);

struct broker_steps {
    struct broker_service *service;
    struct rt_arena *arena;
    const bool *is_stopping;
    // Ends the request. `why` is borrowed for the call.
    void (*refused)(struct broker_steps *steps, enum broker_manage_error error, const char *why);
    char *path;  // of the record for the next step
    // Results of the steps: version, data (broker_steps_read), names (broker_steps_list).
    struct meta_record_op record;
    struct broker_decision decision;  // of broker_steps_permit; its rule is valid during `next`
    bool is_running;                  // a step on the metadata is under way

    bool has_timed_out, creates, has_ended, is_due;  // private from here
    unsigned tries, repeats;
    size_t awaited;
    struct broker_operator_call *call;
    struct broker_permit *permit;
    struct meta_record_arguments *pending;  // a change that waits for the flag of frozen policies
    struct broker_deadline deadline, request_deadline;
    struct rt_task task;
    struct rt_timer timer;
    struct rt_work work;
    broker_step_fn *next, *updated, *expired;
    broker_steps_fn *job, *release;
    broker_change_fn *change;
};

// THE LIFE OF A REQUEST

// `steps` is the first member of a zeroed allocation, which also holds `arena`. The request keeps
// the service open. `release` drops what else the request holds, and may be NULL.
void broker_steps_open(struct broker_steps *steps, struct broker_service *service,
                       struct rt_arena *arena, broker_steps_fn *release);
// No further step runs. When no step uses the request any more, which may be at once, `release`
// runs, and the arena and the allocation are freed.
void broker_steps_end(struct broker_steps *steps);
// Calls `expired` as a broker_deadline does, unless the request has ended by then.
void broker_steps_set_deadline(struct broker_steps *steps, uint64_t limit_ms,
                               broker_step_fn *expired);
// Binds the request to `call`: a refusal becomes the call's reply, and abandoning the call ends the
// request.
void broker_steps_serve(struct broker_steps *steps, struct broker_operator_call *call);
// Ends such a request, and completes its call. Takes `answer`, which may be NULL.
void broker_steps_reply(struct broker_steps *steps, enum broker_manage_error error, const char *why,
                        json_t *answer);

void broker_steps_refuse(struct broker_steps *steps, enum broker_manage_error error,
                         const char *format, ...) RT_PRINTF(3, 4);
// `not_found` is the reason for RT_ENOTFOUND; the reasons for other errors are built in.
void broker_steps_refuse_err(struct broker_steps *steps, rt_err err, const char *not_found);

// STEPS THAT WAIT

// For operations that cannot be abandoned. Each broker_steps_await needs one broker_steps_arrive,
// and keeps the request alive until then. `next` runs in the turn after the last arrival.
void broker_steps_await(struct broker_steps *steps, broker_step_fn *next);
void broker_steps_arrive(struct broker_steps *steps);
// Runs `job` on a worker thread, as one awaited operation.
void broker_steps_work(struct broker_steps *steps, broker_steps_fn *job, broker_step_fn *next);
// For an operation that can be abandoned. `next` gets RT_OK from broker_steps_resume, or
// RT_ETIMEDOUT after `limit_ms`. After a timeout `next` must abandon the operation or end the
// request.
void broker_steps_wait(struct broker_steps *steps, uint64_t limit_ms, broker_step_fn *next);
void broker_steps_resume(struct broker_steps *steps);
// Runs `again` after a pause, with backoff. Returns false instead if `end_ns` has passed.
bool broker_steps_repeat(struct broker_steps *steps, uint64_t end_ns, broker_steps_fn *again);

// STEPS ON THE METADATA

// These set `path`. They refuse the request, and return false, if a part of the path is invalid
// ("..", "").
bool broker_steps_path(struct broker_steps *steps, const char *format, ...) RT_PRINTF(2, 3);
bool broker_steps_path_v(struct broker_steps *steps, const char *format, va_list args)
    RT_PRINTF(2, 0);

void broker_steps_read(struct broker_steps *steps, broker_step_fn *next);
// Like broker_steps_read, but the result includes every change that another broker has made so far.
void broker_steps_read_current(struct broker_steps *steps, broker_step_fn *next);
void broker_steps_list(struct broker_steps *steps, broker_step_fn *next);
void broker_steps_create(struct broker_steps *steps, struct rt_bytes record, broker_step_fn *next);
// Like broker_steps_create, for a topic. Fails with RT_ENOTFOUND if its namespace is deleted, or
// being deleted.
void broker_steps_create_topic(struct broker_steps *steps, struct rt_bytes record,
                               broker_step_fn *next);
// Creates an empty record that ends with the session. Not for the paths of a shared store.
void broker_steps_create_ephemeral(struct broker_steps *steps, broker_step_fn *next);
// A value of NULL makes an empty record.
void broker_steps_create_json(struct broker_steps *steps, const json_t *value,
                              broker_step_fn *next);
void broker_steps_delete(struct broker_steps *steps, broker_step_fn *next);
// Reads a record, calls `change` with its JSON object and writes it. If the record was changed
// meanwhile, everything is repeated. With `creates`, a missing record is made from {}.
void broker_steps_update(struct broker_steps *steps, broker_change_fn *change, bool creates,
                         broker_step_fn *next);
// `next` gets the result of broker_permit_ask. The permit is copied; what it points to lives in the
// arena.
void broker_steps_permit(struct broker_steps *steps, const struct broker_permit *permit,
                         broker_step_fn *next);
// Ends the step on the metadata, if one is under way, with RT_ECANCELED.
void broker_steps_cancel(struct broker_steps *steps);

// Returns the record that was read, to be released by the caller. If it is no JSON object, refuses
// the request and returns NULL.
json_t *broker_steps_record(struct broker_steps *steps);
json_t *broker_steps_names(struct broker_steps *steps);  // the listed names, decoded and sorted
// Converts the result of reading a namespace's record: RT_ENOTFOUND becomes RT_OK and an empty
// record for namespaces that need none.
rt_err broker_steps_namespace_err(struct broker_steps *steps, const char *space, rt_err err);

#endif
