// WATCH_TOPIC_LIST returns the topics of a namespace and reports changes. See
// docs/protocols/pulsar-wire-behaviour.md, 17.
//
// When the list of the namespace has changed, each watcher is told which of the topics that match
// its pattern are new and which were deleted.
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/role_share.h"
#include "broker/listeners/pulsar/topic_jobs.h"

enum { WATCHES_MAX = 1000 };
// CHOICES_BYTES: the charge for a watcher's bitmap, with one bit per topic; enough for 131,072
// topics.
enum { HASH_SIZE = 8, CHOICES_BYTES = 16 << 10 };

struct conn_watch {
    uint64_t id;
    UT_hash_handle hh;
    struct topic_job job;
    struct broker_list_watch list;
    size_t charged_bytes;
    uint64_t request;
    struct rt_buf hash;               // hash of the names that the client has
    struct broker_deadline deadline;  // runs until the client has got the whole list
    bool has_list;                    // the client has got it
};

// ANSWERS

// Sends the whole list, or no names if the client has the same list already.
static void send_list(struct conn_watch *watch, struct rt_arena *arena) {
    struct broker_topic_names names = topic_selection_names(&watch->job.selection, arena);
    struct rt_bytes hash = topic_selection_hash(&watch->job.selection, arena);
    bool is_same = rt_bytes_equal(hash, rt_buf_bytes(&watch->hash));
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_WATCH_TOPIC_LIST_SUCCESS,
        .watch_topics_success = {.request_id = watch->request,
                                 .watcher_id = watch->id,
                                 .topics_hash = hash,
                                 .topic = names.items,
                                 .topic_count = is_same ? 0 : names.count}};
    broker_conn_send(watch->job.conn, &command);
    watch->has_list = true;
    broker_deadline_stop(&watch->deadline);
}

static void send_changes(struct conn_watch *watch, struct rt_arena *arena) {
    const struct topic_selection *selection = &watch->job.selection;
    struct broker_topic_names added = topic_selection_added(selection, arena);
    struct broker_topic_names gone = topic_selection_gone(selection, arena);
    if (!added.count && !gone.count) return;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_WATCH_TOPIC_UPDATE,
        .watch_topics_update = {.watcher_id = watch->id,
                                .topics_hash = topic_selection_hash(selection, arena),
                                .new_topics = added.items,
                                .new_topics_count = added.count,
                                .deleted_topics = gone.items,
                                .deleted_topics_count = gone.count}};
    broker_conn_send(watch->job.conn, &command);
}

// Does nothing while the watcher is busy with an older list. It is called again afterwards.
static void watch_update(struct conn_watch *watch) {
    struct broker_topic_snapshot *newest = broker_list_watch_snapshot(&watch->list);
    bool is_current = watch->has_list && watch->job.selection.now.snapshot == newest;
    if (newest && !is_current && !watch->job.turn.group) topic_job_start(&watch->job, newest);
}

static void on_topic_list_changed(struct broker_list_watch *list) {
    watch_update(rt_container_of(list, struct conn_watch, list));
}

// WATCHERS

static void watch_free(struct conn_watch *watch) {
    HASH_DEL(watch->job.conn->watches, watch);
    broker_deadline_stop(&watch->deadline);
    broker_list_watch_end(&watch->list);
    topic_job_stop(&watch->job);
    topic_selection_fini(&watch->job.selection);
    broker_principal_release(&watch->job.conn->principal, watch->charged_bytes);
    rt_buf_fini(&watch->hash);
    rt_free(watch);
}

void conn_watches_end(struct broker_conn *conn) {
    struct conn_watch *watch, *next;
    HASH_ITER (hh, conn->watches, watch, next) watch_free(watch);
}

// The client asks for the watcher again after this error.
static void on_metadata_deadline(struct broker_deadline *deadline, rt_err err) {
    struct conn_watch *watch = rt_container_of(deadline, struct conn_watch, deadline);
    (void)err;  // the deadline has no limit
    broker_conn_error(watch->job.conn, watch->request, PROTO_PULSAR_ERR_METADATA_ERROR,
                      broker_no_metadata);
    watch_free(watch);
}

static void on_topics_selected(struct topic_job *job, bool is_complete) {
    struct conn_watch *watch = rt_container_of(job, struct conn_watch, job);
    struct rt_arena arena = {0};
    if (!is_complete) {
        broker_conn_error(job->conn, watch->request, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                          "The topics pattern takes too many steps to match");
        return watch_free(watch);
    }
    if (watch->has_list)
        send_changes(watch, &arena);
    else
        send_list(watch, &arena);
    rt_arena_fini(&arena);
    topic_selection_drop_previous(&job->selection);
    watch_update(watch);
}

// A hash longer than HASH_SIZE is not kept, since it cannot match the broker's.
static void watch_apply_request(struct conn_watch *watch,
                                const struct proto_pulsar_watch_topics *request) {
    watch->request = request->request_id;
    watch->has_list = false;
    rt_buf_clear(&watch->hash);
    if (request->topics_hash.size <= HASH_SIZE) rt_buf_append(&watch->hash, request->topics_hash);
    watch_update(watch);
}

static void watch_new(struct broker_conn *conn, const struct proto_pulsar_watch_topics *request,
                      struct rt_pattern *pattern) {
    size_t bytes = sizeof(struct conn_watch) + rt_pattern_size(pattern) + CHOICES_BYTES;
    if (!conn_role_memory_admit(conn, bytes, request->request_id,
                                PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR))
        return rt_pattern_free(pattern);
    struct conn_watch *watch = RT_NEW(struct conn_watch);
    watch->id = request->watcher_id;
    watch->job =
        (struct topic_job){.selection.pattern = pattern, .conn = conn, .done = on_topics_selected};
    watch->charged_bytes = bytes;
    broker_principal_charge(&conn->principal, bytes);
    broker_deadline_start(&watch->deadline, conn->server->service, 0, on_metadata_deadline);
    watch->list.changed = on_topic_list_changed;
    broker_list_watch_start(&watch->list, conn->server->service, request->namespace);
    HASH_ADD(hh, conn->watches, id, sizeof(watch->id), watch);
    watch_apply_request(watch, request);
}

rt_err on_watch_topics(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_watch_topics *request = &command->watch_topics;
    struct conn_watch *watch = NULL;
    struct rt_pattern *pattern = NULL;
    HASH_FIND(hh, conn->watches, &request->watcher_id, sizeof(request->watcher_id), watch);
    bool is_over = HASH_COUNT(conn->watches) >= WATCHES_MAX || conn->server->closed;
    if (watch && watch->has_list)
        watch_apply_request(watch, request);
    else if (watch || is_over)
        broker_conn_error(conn, request->request_id, PROTO_PULSAR_ERR_SERVICE_NOT_READY,
                          watch ? "Topic list watcher is already present on the connection"
                                : "The connection has the maximum number of topic list watchers");
    else if (!broker_namespace_is_valid(request->namespace) ||
             topic_pattern_open(request->topics_pattern, &pattern))
        broker_conn_error(conn, request->request_id, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                          "Invalid namespace or topics pattern");
    else
        watch_new(conn, request, pattern);
    return RT_OK;
}

rt_err on_watch_close(struct broker_conn *conn, struct proto_pulsar_command *command) {
    uint64_t id = command->watch_topics_close.watcher_id;
    struct conn_watch *watch = NULL;
    HASH_FIND(hh, conn->watches, &id, sizeof(id), watch);
    if (watch) watch_free(watch);
    broker_conn_success(conn, command->watch_topics_close.request_id);
    return RT_OK;
}
