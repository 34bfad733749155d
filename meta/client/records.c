#include "meta/client/records.h"

#include <assert.h>
#include <string.h>

#include "meta/client/records_internal.h"
#include "meta/client/size_limit.h"

enum { PAGE_BYTES = 1 << 20 };  // of one page of a list

// OPENING AND CLOSING

struct meta_records *meta_records_open(struct rt_loop *loop, struct meta_client *client) {
    struct meta_records *records = RT_NEW(struct meta_records);
    records->loop = loop;
    records->away_ns = rt_loop_now(loop);
    meta_retry_queue_init(&records->retries, client);
    return records;
}

static struct meta_record_request *request_of(struct meta_retry_op *retry) {
    return rt_container_of(retry, struct meta_record_request, retry);
}

static void maybe_closed(struct meta_records *records) {
    if (!records->closed || !rt_list_is_empty(&records->retries.running)) return;
    rt_defer(records->loop, records->closed);
    rt_free(records);
}

static void request_free(struct meta_record_request *request) {
    struct meta_records *records = request->records;
    meta_retry_op_fini(&request->retry);
    rt_buf_fini(&request->path);
    rt_buf_fini(&request->data);
    rt_free(request);
    maybe_closed(records);
}

static void op_end(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, op->err);
}

void meta_record_end(struct rt_loop *loop, struct meta_record_op *op, rt_err err) {
    op->request = NULL;
    op->cancel = NULL;
    op->err = err;
    rt_task_init(&op->task, op_end, "records.end");
    rt_defer(loop, &op->task);
}

static void op_end_later(struct meta_record_request *request, rt_err err) {
    struct meta_record_op *op = request->owner;
    request->owner = NULL;
    if (!op) return;
    op->version = request->version;
    op->made_zxid = request->made_zxid;
    meta_record_end(request->records->loop, op, err);
}

void meta_request_end(struct meta_record_request *request, rt_err err) {
    op_end_later(request, err);
    request_free(request);
}

void meta_record_cancel(struct meta_record_op *op) {
    struct meta_record_request *request = op->request;
    if (op->cancel) return op->cancel(op);
    if (!request) return;
    op_end_later(request, RT_ECANCELED);
    request->retry.is_abandoned = true;
    if (request->retry.is_parked) request_free(request);
}

void meta_records_close(struct meta_records *records, struct rt_task *closed) {
    assert(!records->closed && closed);
    while (!rt_list_is_empty(&records->retries.parked)) {
        meta_request_end(
            request_of(rt_container_of(records->retries.parked.next, struct meta_retry_op, link)),
            RT_ECANCELED);
    }
    rt_list_each (node, &records->retries.running) {
        struct meta_retry_op *retry = rt_container_of(node, struct meta_retry_op, link);
        retry->is_abandoned = true;
        op_end_later(request_of(retry), RT_ECANCELED);
    }
    records->closed = closed;
    maybe_closed(records);
}

// PATHS ON OTHER SERVICES

void meta_records_mount(struct meta_records *records, struct meta_records_mount *mount) {
    records->mount = mount;
}

void meta_records_delegate(struct meta_records *records, const char *root,
                           struct meta_records *other) {
    records->delegate = other;
    records->delegated_root = rt_bytes_of(root);
}

bool meta_path_is_within(struct rt_bytes path, struct rt_bytes root) {
    return rt_bytes_starts_with(path, root) &&
           (path.size == root.size || path.data[root.size] == '/');
}

static bool is_mounted(const struct meta_records *records, struct rt_bytes path) {
    return records->mount && records->mount->has(records->mount, path);
}

bool meta_records_are_current(const struct meta_records *records, struct rt_bytes path) {
    return !is_mounted(records, path) || records->mount->is_current(records->mount);
}

// Returns false if the path is not that of a mount.
bool meta_records_mount_start(struct meta_records *records, struct meta_record_op *op,
                              const struct meta_record_arguments *arguments) {
    if (!is_mounted(records, arguments->path)) return false;
    *op = (struct meta_record_op){.done = arguments->done, .arena = arguments->arena};
    records->mount->start(records->mount, op, arguments);
    return true;
}

// REQUESTS

void meta_records_set_client(struct meta_records *records, struct meta_client *client) {
    if (!client && records->retries.client) records->away_ns = rt_loop_now(records->loop);
    meta_retry_queue_set_client(&records->retries, client);
}

bool meta_records_are_reachable(const struct meta_records *records, uint64_t *since_ns) {
    if (records->retries.client) return meta_client_is_reachable(records->retries.client, since_ns);
    if (since_ns) *since_ns = records->away_ns;
    return false;
}

bool meta_records_are_all_reachable(const struct meta_records *records) {
    return meta_records_are_reachable(records, NULL) &&
           (!records->delegate || meta_records_are_reachable(records->delegate, NULL));
}

size_t meta_records_size_max(const struct meta_records *records, struct rt_bytes path) {
    if (records->delegate && meta_path_is_within(path, records->delegated_root))
        records = records->delegate;
    return meta_client_record_size_max(records->retries.client, path);
}

static void step_take(struct meta_retry_op *retry) {
    request_of(retry)->step(request_of(retry));
}

static void step_answered(struct meta_retry_op *retry, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    request_of(retry)->answered(request_of(retry), zk_err, reply);
}

static void step_ended(struct meta_retry_op *retry, rt_err err) {
    struct meta_record_request *request = request_of(retry);
    if (err != RT_ETOOBIG || !retry->is_uncertain || !request->verify || request->is_too_big)
        return meta_request_end(request, err);
    request->is_too_big = true;
    meta_request_go(request, request->verify);
}

static const struct meta_retry_kind step_kind = {step_take, step_answered, step_ended};

static struct meta_record_request *request_new_here(struct meta_records *records,
                                                    struct meta_record_op *op, struct rt_bytes path,
                                                    meta_record_done_fn *done) {
    assert(rt_loop_is_current(records->loop) && !records->closed);
    struct meta_record_request *request = RT_NEW(struct meta_record_request);
    *op = (struct meta_record_op){.done = done, .request = request};
    request->records = records;
    request->owner = op;
    rt_buf_append(&request->path, path);
    meta_retry_op_init(&request->retry, &records->retries, &step_kind);
    return request;
}

struct meta_record_request *meta_request_new(struct meta_records *records,
                                             struct meta_record_op *op, struct rt_bytes path,
                                             meta_record_done_fn *done) {
    assert(!is_mounted(records, path));
    bool is_delegated = records->delegate && meta_path_is_within(path, records->delegated_root);
    return request_new_here(is_delegated ? records->delegate : records, op, path, done);
}

void meta_request_go(struct meta_record_request *request,
                     void (*step)(struct meta_record_request *request)) {
    request->step = step;
    request->retry.is_uncertain = false;
    step(request);
}

// READING AND LISTING

bool meta_request_owns(const struct meta_record_request *request,
                       const struct proto_zk_stat *stat) {
    return stat->ephemeral_owner &&
           stat->ephemeral_owner == meta_client_session_id(request->retry.client);
}

static void read_answered(struct meta_record_request *request, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    request->version = reply->body.stat.version;
    request->owner->is_own = meta_request_owns(request, &reply->body.stat);
    request->owner->session = reply->body.stat.ephemeral_owner;
    request->owner->made_ms = reply->body.stat.ctime_ms;
    request->made_zxid = reply->body.stat.czxid;
    request->owner->child_count = reply->body.stat.children;
    // cversion counts creations and deletions; the number of children is their difference.
    request->owner->children_made =
        ((uint32_t)reply->body.stat.cversion + (uint32_t)reply->body.stat.children) / 2;
    request->owner->children_zxid = reply->body.stat.pzxid;
    request->owner->changed_ms = reply->body.stat.mtime_ms;
    if (request->owner->arena)
        request->owner->data = rt_arena_copy(request->owner->arena, reply->body.data);
    meta_request_end(request, RT_OK);
}

static void read_step(struct meta_record_request *request) {
    request->answered = read_answered;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_get(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                    request->watch, meta_retry_op_replied);
}

void meta_record_read(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      struct rt_arena *arena, struct meta_client_watch *watch,
                      meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_READ, path, .arena = arena,
                                                    .watch = watch, .done = done};
    if (meta_records_mount_start(records, op, &arguments)) return;
    struct meta_record_request *request = meta_request_new(records, op, path, done);
    op->arena = arena;
    request->watch = watch;
    meta_request_go(request, read_step);
}

void meta_record_read_here(struct meta_records *records, struct meta_record_op *op,
                           struct rt_bytes path, struct rt_arena *arena,
                           meta_record_done_fn *done) {
    struct meta_record_request *request = request_new_here(records, op, path, done);
    op->arena = arena;
    meta_request_go(request, read_step);
}

static void stat_step(struct meta_record_request *request) {
    request->answered = read_answered;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_exists(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       NULL, meta_retry_op_replied);
}

void meta_record_stat(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_READ, path, .done = done};
    if (meta_records_mount_start(records, op, &arguments)) return;
    meta_request_go(meta_request_new(records, op, path, done), stat_step);
}

static void exists_answered(struct meta_record_request *request, int32_t zk_err,
                            const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    request->watch = NULL;  // the watch is registered now
    meta_request_go(request, read_step);
}

static void exists_step(struct meta_record_request *request) {
    request->answered = exists_answered;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_exists(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                       request->watch, meta_retry_op_replied);
}

static void sync_answered(struct meta_record_request *request, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    (void)reply;
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    meta_request_go(request, exists_step);
}

static void sync_step(struct meta_record_request *request) {
    request->answered = sync_answered;
    if (!meta_retry_op_has_client(&request->retry)) return;
    meta_client_sync(request->retry.client, &request->retry.op, rt_buf_bytes(&request->path),
                     meta_retry_op_replied);
}

void meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_arena *arena,
                        struct meta_client_watch *watch, meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_FOLLOW, path, .arena = arena,
                                                    .watch = watch, .done = done};
    if (meta_records_mount_start(records, op, &arguments)) return;
    struct meta_record_request *request = meta_request_new(records, op, path, done);
    op->arena = arena;
    request->watch = watch;
    meta_request_go(request, sync_step);
}

void meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch) {
    if (records->retries.client) meta_client_watch_cancel(records->retries.client, watch);
    if (records->mount) records->mount->unwatch(records->mount, watch);
    if (records->delegate && records->delegate->retries.client)
        meta_client_watch_cancel(records->delegate->retries.client, watch);
}

// Appends a page to the list. Pages are separate reads; if the list changes between them, the watch
// registered with the first page fires.
static void names_append(struct meta_record_request *request, const struct proto_zk_strings *page) {
    struct meta_record_op *op = request->owner;
    size_t count = op->name_count + page->count;
    struct rt_bytes *names = (struct rt_bytes *)op->names;
    if (count > request->name_room) {
        request->name_room = op->name_count > 0 ? 2 * count : count;
        names = rt_arena_zero(op->arena, request->name_room, sizeof(*names));
        if (op->name_count > 0) memcpy(names, op->names, op->name_count * sizeof(*names));
    }
    for (size_t i = 0; i < page->count; i++) {
        names[op->name_count + i] = rt_arena_copy(op->arena, page->items[i]);
    }
    op->names = names;
    op->name_count = count;
}

static void list_step(struct meta_record_request *request);

static void list_answered(struct meta_record_request *request, int32_t zk_err,
                          const struct proto_zk_reply *reply) {
    if (zk_err) return meta_request_end(request, meta_err_from_zk(zk_err));
    names_append(request, &reply->body.names);
    request->version = reply->body.stat.version;
    request->watch = NULL;  // registered with the first page
    if (reply->body.has_more) return meta_request_go(request, list_step);
    meta_request_end(request, RT_OK);
}

static void list_step(struct meta_record_request *request) {
    const struct meta_record_op *op = request->owner;
    request->answered = list_answered;
    if (!meta_retry_op_has_client(&request->retry)) return;
    struct rt_bytes after = {0};
    if (op->name_count > 0) after = op->names[op->name_count - 1];
    meta_client_children_page(request->retry.client, &request->retry.op,
                              rt_buf_bytes(&request->path), after, PAGE_BYTES, request->watch,
                              meta_retry_op_replied);
}

void meta_record_list(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      struct rt_arena *arena, struct meta_client_watch *watch,
                      meta_record_done_fn *done) {
    const struct meta_record_arguments arguments = {META_RECORD_LIST, path, .arena = arena,
                                                    .watch = watch, .done = done};
    if (meta_records_mount_start(records, op, &arguments)) return;
    struct meta_record_request *request = meta_request_new(records, op, path, done);
    op->arena = arena;
    request->watch = watch;
    meta_request_go(request, list_step);
}
