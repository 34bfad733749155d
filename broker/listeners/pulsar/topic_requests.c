// GET_TOPICS_OF_NAMESPACE. See docs/protocols/pulsar-wire-behaviour.md, 17.
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/role_share.h"
#include "broker/listeners/pulsar/topic_jobs.h"
#include "broker/service/resolve.h"

struct topics_request {
    struct topic_job job;
    struct broker_list_query query;
    struct conn_request pending;
    uint64_t request;
    size_t charged_bytes;
    struct rt_buf hash;
};

static void request_end(struct conn_request *pending) {
    struct topics_request *self = rt_container_of(pending, struct topics_request, pending);
    struct broker_conn *conn = self->job.conn;
    rt_list_remove(&pending->link);
    topic_job_stop(&self->job);
    topic_selection_fini(&self->job.selection);
    broker_resolve_list_end(&self->query);
    broker_principal_release(&conn->principal, self->charged_bytes);
    rt_buf_fini(&self->hash);
    rt_free(self);
    broker_conn_drop(conn);
}

static void topics_answer(struct topics_request *self) {
    const struct topic_selection *selection = &self->job.selection;
    struct rt_arena arena = {0};
    struct rt_bytes hash = topic_selection_hash(selection, &arena);
    bool is_same = rt_bytes_equal(hash, rt_buf_bytes(&self->hash));
    struct broker_topic_names names = topic_selection_names(selection, &arena);
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE,
        .topics_response = {.request_id = self->request,
                            .topics = names.items,
                            .topics_count = is_same ? 0 : names.count,
                            .filtered = selection->pattern != NULL,
                            .has_filtered = true,
                            .topics_hash = hash,
                            .has_topics_hash = true,
                            .changed = !is_same,
                            .has_changed = true}};
    broker_conn_send(self->job.conn, &command);
    rt_arena_fini(&arena);
}

// If the pattern is too costly here, the client gets all names and applies it itself.
static void on_topics_selected(struct topic_job *job, bool is_complete) {
    struct topics_request *self = rt_container_of(job, struct topics_request, job);
    if (is_complete) {
        topics_answer(self);
        return request_end(&self->pending);
    }
    topic_selection_fini(&job->selection);
    topic_job_start(job, self->query.snapshot);
}

static void on_topics_listed(struct broker_list_query *query, rt_err err) {
    struct topics_request *self = rt_container_of(query, struct topics_request, query);
    if (!err) return topic_job_start(&self->job, query->snapshot);
    broker_conn_error(self->job.conn, self->request, PROTO_PULSAR_ERR_METADATA_ERROR, query->why);
    request_end(&self->pending);
}

static unsigned kinds_of(enum proto_pulsar_topics_mode mode) {
    if (mode == PROTO_PULSAR_TOPICS_PERSISTENT) return BROKER_LIST_PERSISTENT;
    if (mode == PROTO_PULSAR_TOPICS_NON_PERSISTENT) return BROKER_LIST_NON_PERSISTENT;
    return BROKER_LIST_PERSISTENT | BROKER_LIST_NON_PERSISTENT;
}

rt_err on_topics(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_topics *request = &command->topics;
    struct rt_pattern *pattern = NULL;
    // If the broker cannot parse the pattern, the client applies it.
    if (request->has_topics_pattern)
        RT_IGNORE(topic_pattern_open(request->topics_pattern, &pattern));
    size_t bytes = sizeof(struct topics_request) + request->topics_hash.size +
                   (pattern ? rt_pattern_size(pattern) : 0);
    if (!conn_role_memory_admit(conn, bytes, request->request_id,
                                PROTO_PULSAR_ERR_TOO_MANY_REQUESTS)) {
        rt_pattern_free(pattern);
        return RT_OK;
    }
    struct topics_request *self = RT_NEW(struct topics_request);
    self->job =
        (struct topic_job){.selection.pattern = pattern, .conn = conn, .done = on_topics_selected};
    self->request = request->request_id;
    self->charged_bytes = bytes;
    self->query =
        (struct broker_list_query){.kinds = kinds_of(request->mode), .done = on_topics_listed};
    rt_buf_append(&self->hash, request->topics_hash);
    broker_principal_charge(&conn->principal, bytes);
    broker_conn_request_add(conn, &self->pending, request_end);
    broker_resolve_list(conn->server->service, request->namespace, &self->query);
    return RT_OK;
}
