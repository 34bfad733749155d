#include "broker/service/manage/stored_policies.h"

#include "broker/catalog/topic_policies/migration.h"
#include "broker/catalog/topic_policies/topic_policies.h"

// State of one operation, in the memory of the job.
struct stored_policies {
    struct manage_job *job;
    broker_change_fn *edit;
    broker_step_fn *next;
    bool is_global, changes;
    bool was_moved;         // there is a record that was moved
    bool has_record;        // there is one that was not
    struct rt_bytes event;  // before a change of the record: the policies in __change_events
    struct topic_policies_ask ask;
    struct topic_policies_change change;
};

static struct stored_policies *state_of(struct manage_job *job) {
    return job->stored_policies;
}

static struct topic_policies *events_of(const struct stored_policies *state) {
    return state->job->service->topics->policies;
}

// READING

static void on_event_policies_read(struct topic_policies_ask *ask, rt_err err) {
    struct stored_policies *state = rt_container_of(ask, struct stored_policies, ask);
    struct manage_job *job = state->job;
    if (!err && !ask->record.size) err = RT_ENOTFOUND;
    job->steps.record.data = rt_arena_copy(job->arena, rt_buf_bytes(&ask->record));
    rt_buf_fini(&ask->record);
    state->next(&job->steps, err);
}

static void events_query(struct stored_policies *state,
                         void (*done)(struct topic_policies_ask *ask, rt_err err)) {
    const struct manage_job *job = state->job;
    state->ask = (struct topic_policies_ask){.done = done,
                                             .scope = state->is_global ? TOPIC_POLICIES_GLOBAL
                                                                       : TOPIC_POLICIES_LOCAL,
                                             .is_exact = state->was_moved || state->changes};
    if (state->has_record && !state->changes)
        state->ask.unmoved = rt_arena_copy(job->arena, job->steps.record.data);
    topic_policies_get(events_of(state), job->service->loop, &job->name, &state->ask);
}

// CHANGING. After a change, a record that was moved to __change_events is obsolete, and keeps only
// its "moved" mark. It must not be deleted: a broker that is still moving it would conclude that
// the topic was deleted, and remove the policies.

static bool moved_record_clear(struct broker_steps *steps, json_t *record) {
    json_object_clear(record);
    topic_policies_mark_moved(record, steps->record.version);
    return true;
}

static void on_moved_record_cleared(struct broker_steps *steps, rt_err err) {
    state_of(manage_job_of(steps))->next(steps, err == RT_ENOTFOUND ? RT_OK : err);
}

static void on_policy_event_stored(struct topic_policies_change *change, rt_err err) {
    struct stored_policies *state = rt_container_of(change, struct stored_policies, change);
    struct manage_job *job = state->job;
    if (err || !state->was_moved) return state->next(&job->steps, err);
    broker_steps_update(&job->steps, moved_record_clear, false, on_moved_record_cleared);
}

static void event_edit(struct topic_policies_change *change, json_t *policies) {
    struct stored_policies *state = rt_container_of(change, struct stored_policies, change);
    state->edit(&state->job->steps, policies);
}

static void policies_change_by_event(struct stored_policies *state) {
    state->change = (struct topic_policies_change){.edit = state->edit ? event_edit : NULL,
                                                   .done = on_policy_event_stored,
                                                   .is_global = state->is_global};
    topic_policies_set(events_of(state), &state->job->name, &state->change);
}

static bool record_edit(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    struct stored_policies *state = state_of(job);
    if (events_of(state) && topic_policies_were_moved(
                                steps->record.data, steps->record.version)) {  // since it was read
        state->was_moved = true;
        policies_change_by_event(state);
        return false;
    }
    json_t *event = nullptr;
    if (state->event.size && !rt_json_parse(state->event, &event, nullptr))
        topic_policies_absorb(record, event);
    json_decref(event);
    if (state->edit) return state->edit(&job->steps, record);
    topic_policies_clear(record);
    return true;
}

// Topics read global policies only from __change_events.
static void on_record_changed(struct broker_steps *steps, rt_err err) {
    struct stored_policies *state = state_of(manage_job_of(steps));
    if (!err && state->is_global && state->event.size) return policies_change_by_event(state);
    state->next(steps, err);
}

static void policies_change_in_record(struct stored_policies *state) {
    broker_steps_update(&state->job->steps, record_edit, state->edit != NULL, on_record_changed);
}

// FINDING OUT where the policies are

static void on_events_checked(struct topic_policies_ask *ask, rt_err err) {
    struct stored_policies *state = rt_container_of(ask, struct stored_policies, ask);
    state->event = rt_arena_copy(state->job->arena, rt_buf_bytes(&ask->record));
    rt_buf_fini(&ask->record);
    if (err)
        state->next(&state->job->steps, err);
    else if (state->event.size && !state->has_record)
        policies_change_by_event(state);
    else
        policies_change_in_record(state);
}

static void on_policies_record_read(struct broker_steps *steps, rt_err err);

static void on_damaged_record_deleted(struct broker_steps *steps, rt_err err) {
    on_policies_record_read(steps, err ? err : RT_ENOTFOUND);
}

// The policies of a damaged record are unknown, so only the removal of all policies gets past it.
static void damaged_record_handle(struct stored_policies *state) {
    struct broker_steps *steps = &state->job->steps;
    if (state->changes && !state->edit)
        return broker_steps_delete(steps, on_damaged_record_deleted);
    broker_steps_refuse(steps, BROKER_MANAGE_FAILED,
                        "The record %s is damaged. " TOPIC_POLICIES_REMEDY, steps->path);
}

static bool is_damaged(struct rt_bytes text) {
    json_t *record = topic_policies_parse(text);
    const bool is_valid = record != nullptr;
    json_decref(record);
    return !is_valid;
}

static void on_policies_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct stored_policies *state = state_of(job);
    struct topic_policies *events = events_of(state);
    if (err && err != RT_ENOTFOUND) return state->next(&job->steps, err);
    if (!err && is_damaged(steps->record.data)) return damaged_record_handle(state);
    if (!events)
        return state->changes ? policies_change_in_record(state) : state->next(&job->steps, err);
    state->was_moved = !err && topic_policies_were_moved(steps->record.data, steps->record.version);
    state->has_record = !err && !state->was_moved;
    if (!state->changes)
        events_query(state, on_event_policies_read);
    else if (state->has_record || topic_policies_keeps_records(events))
        events_query(state, on_events_checked);
    else
        policies_change_by_event(state);
}

static void access_begin(struct manage_job *job, const struct stored_policies *wanted) {
    struct stored_policies *state = rt_arena_zero(job->arena, 1, sizeof(*state));
    *state = *wanted;
    state->job = job;
    job->stored_policies = state;
    if (manage_policies_path(job, state->is_global))
        broker_steps_read(&job->steps, on_policies_record_read);
}

void stored_policies_read(struct manage_job *job, bool is_global, broker_step_fn *next) {
    access_begin(job, &(struct stored_policies){.is_global = is_global, .next = next});
}

void stored_policies_update(struct manage_job *job, bool is_global, broker_change_fn *edit,
                            broker_step_fn *next) {
    access_begin(job, &(struct stored_policies){
                          .is_global = is_global, .edit = edit, .next = next, .changes = true});
}

const char *stored_policies_error_text(const struct manage_job *job) {
    return job->stored_policies ? job->stored_policies->change.why.text : "";
}
