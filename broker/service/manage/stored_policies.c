#include "broker/service/manage/stored_policies.h"

#include "broker/catalog/topic_policies/migration.h"
#include "broker/catalog/topic_policies/topic_policies.h"

// State of one operation, in the memory of the job.
struct stored_policies {
    struct manage_job *job;
    broker_change_fn *edit;
    broker_step_fn *next;
    bool is_global, changes;
    bool was_moved;  // there is a record that was moved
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
    if (state->edit) return state->edit(&job->steps, record);
    topic_policies_clear(record);
    return true;
}

static void policies_change_in_record(struct stored_policies *state) {
    broker_steps_update(&state->job->steps, record_edit, state->edit != NULL, state->next);
}

// FINDING OUT where the policies are

// A new record would hide the policies that the topic has in __change_events.
static void on_events_checked(struct topic_policies_ask *ask, rt_err err) {
    struct stored_policies *state = rt_container_of(ask, struct stored_policies, ask);
    const bool has_event = ask->record.size != 0;
    rt_buf_fini(&ask->record);
    if (err)
        state->next(&state->job->steps, err);
    else if (has_event)
        policies_change_by_event(state);
    else
        policies_change_in_record(state);
}

static void on_policies_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct stored_policies *state = state_of(job);
    struct topic_policies *events = events_of(state);
    if (err && err != RT_ENOTFOUND) return state->next(&job->steps, err);
    state->was_moved =
        !err && events && topic_policies_were_moved(steps->record.data, steps->record.version);
    bool is_in_record = !events || (!err && !state->was_moved);
    if (state->changes && is_in_record)
        policies_change_in_record(state);
    else if (state->changes && topic_policies_keeps_records(events))
        events_query(state, on_events_checked);
    else if (state->changes)
        policies_change_by_event(state);
    else if (is_in_record)
        state->next(&job->steps, err);
    else
        events_query(state, on_event_policies_read);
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
