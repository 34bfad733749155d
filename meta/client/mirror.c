// Handles operations on mirrored paths: reads come from the copy, and changes go to the remote
// service.
#include "meta/client/mirror.h"

#include <assert.h>

#include "meta/client/mirror_copy.h"
#include "proto/zookeeper/zookeeper_path.h"

enum {
    // Polled because the client does not announce that its connection is lost or back.
    CONNECTION_POLL_MS = 100,
    TIMEOUT_MS = 5000  // a change waits so long for the service, which outlasts an election
};

struct meta_mirror {
    struct meta_records_mount mount;
    struct mirror_copy copy;
    struct rt_loop *loop;
    bool (*has)(struct rt_bytes path);
    struct rt_list calls;      // all that wait
    struct rt_list unscanned;  // lists that wait for the scan
    struct rt_timer check;
    struct rt_task copy_closed, *closed;
    bool is_copy_closed;
};

// An operation that cannot be answered at once.
struct mirror_call {
    struct meta_mirror *mirror;
    struct meta_record_op *owner;  // NULL: answered, while `change` is still under way
    struct rt_list link, waiting;  // in mirror->calls; in the list of a fetch or of the scan
    struct meta_record_arguments arguments;
    struct rt_buf path, data;
    struct meta_record_op change;
    bool is_sent;
};

static bool is_write_op(const struct meta_record_arguments *arguments) {
    return arguments->verb >= META_RECORD_CREATE;
}

static bool is_reachable(const struct meta_mirror *mirror) {
    return meta_records_are_reachable(mirror->copy.records, NULL);
}

// READING THE COPY

static void names_copy(const struct mirror_node *node, struct meta_record_op *op,
                       struct rt_arena *arena) {
    size_t count = 0;
    rt_list_each (link, &node->children) count++;
    struct rt_bytes *names = rt_arena_zero(arena, count + 1, sizeof(*names));
    op->names = names;
    rt_list_each (link, &node->children) {
        const struct mirror_node *child = rt_container_of(link, struct mirror_node, sibling);
        if (!child->exists) continue;
        struct rt_bytes name = proto_zk_path_name(RT_BYTES(child->path, child->path_size));
        names[op->name_count++] = rt_arena_copy(arena, name);
    }
}

static rt_err read_from_local_copy(struct meta_mirror *mirror, struct meta_record_op *op,
                                   const struct meta_record_arguments *arguments) {
    const struct mirror_node *node = mirror_copy_find(&mirror->copy, arguments->path);
    bool exists = node && node->exists, is_list = arguments->verb == META_RECORD_LIST;
    if (exists && node->err) return node->err;
    if (arguments->watch && (exists || arguments->verb == META_RECORD_FOLLOW))
        meta_client_watches_add(&mirror->copy.watches, arguments->path,
                                is_list ? META_CLIENT_WATCH_CHILD : META_CLIENT_WATCH_DATA,
                                arguments->watch);
    if (!exists) return RT_ENOTFOUND;
    op->version = node->version;
    op->made_ms = node->made_ms;
    op->made_zxid = node->made_zxid;
    if (is_list)
        names_copy(node, op, arguments->arena);
    else if (arguments->arena)
        op->data = rt_arena_copy(arguments->arena, rt_buf_bytes(&node->data));
    return RT_OK;
}

// Reads from the possibly outdated copy. Fails with RT_ETIMEDOUT for a record that was announced
// but never fetched, since it may well exist.
static rt_err last_known_read(struct meta_mirror *mirror, struct meta_record_op *op,
                              const struct meta_record_arguments *arguments) {
    const struct mirror_node *node = mirror_copy_find(&mirror->copy, arguments->path);
    if (node && !node->exists && node->is_announced) return RT_ETIMEDOUT;
    return read_from_local_copy(mirror, op, arguments);
}

// OPERATIONS THAT WAIT

static void free_if_idle(struct meta_mirror *mirror) {
    if (!mirror->is_copy_closed || !rt_list_is_empty(&mirror->calls)) return;
    rt_defer(mirror->loop, mirror->closed);
    rt_free(mirror);
}

static void call_end(struct mirror_call *call, rt_err err) {
    if (call->owner) meta_record_end(call->mirror->loop, call->owner, err);
    call->owner = NULL;
    if (call->is_sent) return meta_record_cancel(&call->change);
    rt_list_remove(&call->link);
    rt_list_remove(&call->waiting);
    rt_buf_fini(&call->path);
    rt_buf_fini(&call->data);
    rt_free(call);
}

static void call_cancel(struct meta_record_op *op) {
    call_end(op->mounted, RT_ECANCELED);
}

static struct mirror_call *call_new(struct meta_mirror *mirror, struct meta_record_op *op,
                                    const struct meta_record_arguments *arguments) {
    struct mirror_call *call = RT_NEW(struct mirror_call);
    *call = (struct mirror_call){.mirror = mirror, .owner = op, .arguments = *arguments};
    rt_buf_append(&call->path, arguments->path);
    rt_buf_append(&call->data, arguments->data);
    call->arguments.path = rt_buf_bytes(&call->path);
    call->arguments.data = rt_buf_bytes(&call->data);
    rt_list_init(&call->waiting);
    if (rt_list_is_empty(&mirror->calls))
        rt_timer_after(&mirror->check, CONNECTION_POLL_MS * RT_NS_PER_MS);
    rt_list_push_back(&mirror->calls, &call->link);
    op->mounted = call;
    op->cancel = call_cancel;
    return call;
}

static void waiting_reads_answer(struct meta_mirror *mirror, struct rt_list *waiting, rt_err err) {
    while (!rt_list_is_empty(waiting)) {
        struct mirror_call *call =
            rt_container_of(rt_list_pop_front(waiting), struct mirror_call, waiting);
        call_end(call, err ? err : read_from_local_copy(mirror, call->owner, &call->arguments));
    }
}

static void on_node_fetched(struct mirror_copy *copy, struct mirror_fetch *fetch, rt_err err) {
    waiting_reads_answer(rt_container_of(copy, struct meta_mirror, copy), &fetch->waiting, err);
}

// Returns the fetch that a read has to wait for, or NULL.
static struct mirror_fetch *pending_fetch(const struct meta_mirror *mirror,
                                          const struct meta_record_arguments *arguments) {
    const struct mirror_node *node = mirror_copy_find(&mirror->copy, arguments->path);
    if (!node) return NULL;
    return arguments->verb == META_RECORD_LIST && node->child_fetch ? node->child_fetch
                                                                    : node->fetch;
}

static void on_tree_scanned(struct mirror_copy *copy) {
    struct meta_mirror *mirror = rt_container_of(copy, struct meta_mirror, copy);
    rt_list_each_safe (link, &mirror->unscanned) {
        struct mirror_call *call = rt_container_of(link, struct mirror_call, waiting);
        struct mirror_fetch *fetch = pending_fetch(mirror, &call->arguments);
        if (!fetch) continue;
        rt_list_remove(link);
        rt_list_push_back(&fetch->waiting, link);
    }
    waiting_reads_answer(mirror, &mirror->unscanned, RT_OK);
}

static void read_start(struct meta_mirror *mirror, struct meta_record_op *op,
                       const struct meta_record_arguments *arguments) {
    struct mirror_copy *copy = &mirror->copy;
    if (proto_zk_path_check(arguments->path))
        return meta_record_end(mirror->loop, op, RT_ENOTFOUND);
    if (copy->was_scanned && !is_reachable(mirror))
        return meta_record_end(mirror->loop, op, last_known_read(mirror, op, arguments));
    if (!copy->is_scanned && arguments->verb == META_RECORD_LIST)
        return rt_list_push_back(&mirror->unscanned, &call_new(mirror, op, arguments)->waiting);
    struct mirror_fetch *fetch = pending_fetch(mirror, arguments);
    if (!fetch && !copy->is_scanned) fetch = mirror_copy_fetch(copy, arguments->path, false);
    if (!fetch)
        return meta_record_end(mirror->loop, op, read_from_local_copy(mirror, op, arguments));
    rt_list_push_back(&fetch->waiting, &call_new(mirror, op, arguments)->waiting);
}

// CHANGES

// Refetches the record even if the change was refused. A refusal shows that the copy is outdated,
// and the caller will read again.
static void on_write_done(struct meta_record_op *change, rt_err err) {
    struct mirror_call *call = rt_container_of(change, struct mirror_call, change);
    struct meta_mirror *mirror = call->mirror;
    call->is_sent = false;
    if (!mirror->closed && !proto_zk_path_check(call->arguments.path))
        mirror_copy_fetch(&mirror->copy, call->arguments.path, true);
    if (call->owner) call->owner->version = change->version;
    if (call->owner) call->owner->made_zxid = change->made_zxid;
    call_end(call, err);
    free_if_idle(mirror);
}

static void change_send(struct mirror_call *call) {
    call->is_sent = true;
    meta_record_change(call->mirror->copy.records, &call->change, &call->arguments, on_write_done);
}

// While the service is unreachable, creating a record that the copy has fails at once with
// RT_EEXIST. Callers create some records each time that they need them, and should not wait.
static void change_start(struct meta_mirror *mirror, struct meta_record_op *op,
                         const struct meta_record_arguments *arguments) {
    const struct mirror_node *node = mirror_copy_find(&mirror->copy, arguments->path);
    if (is_reachable(mirror)) return change_send(call_new(mirror, op, arguments));
    if (arguments->verb == META_RECORD_CREATE && node && node->exists)
        return meta_record_end(mirror->loop, op, RT_EEXIST);
    call_new(mirror, op, arguments);
}

// WHILE THE SERVICE IS AWAY

static void on_pending_calls_timer(struct rt_timer *timer) {
    struct meta_mirror *mirror = rt_container_of(timer, struct meta_mirror, check);
    uint64_t since_ns = 0;
    bool is_away = !meta_records_are_reachable(mirror->copy.records, &since_ns);
    bool is_late = is_away && rt_loop_now(mirror->loop) - since_ns >= TIMEOUT_MS * RT_NS_PER_MS;
    rt_list_each_safe (link, &mirror->calls) {
        struct mirror_call *call = rt_container_of(link, struct mirror_call, link);
        if (!is_write_op(&call->arguments)) {
            if (is_away && mirror->copy.was_scanned)
                call_end(call, last_known_read(mirror, call->owner, &call->arguments));
        } else if (is_late) {
            call_end(call, RT_ETIMEDOUT);
        } else if (!is_away && !call->is_sent) {
            change_send(call);
        }
    }
    if (!rt_list_is_empty(&mirror->calls)) rt_timer_after(timer, CONNECTION_POLL_MS * RT_NS_PER_MS);
}

// THE MOUNT

static bool mount_covers_path(const struct meta_records_mount *mount, struct rt_bytes path) {
    return rt_container_of(mount, struct meta_mirror, mount)->has(path);
}

static void mount_start(struct meta_records_mount *mount, struct meta_record_op *op,
                        const struct meta_record_arguments *arguments) {
    struct meta_mirror *mirror = rt_container_of(mount, struct meta_mirror, mount);
    if (mirror->closed) return meta_record_end(mirror->loop, op, RT_ECANCELED);
    if (is_write_op(arguments)) return change_start(mirror, op, arguments);
    read_start(mirror, op, arguments);
}

static void mount_unwatch(struct meta_records_mount *mount, struct meta_client_watch *watch) {
    struct meta_mirror *mirror = rt_container_of(mount, struct meta_mirror, mount);
    meta_client_watches_cancel(&mirror->copy.watches, watch);
    rt_list_each (link, &mirror->calls) {
        struct mirror_call *call = rt_container_of(link, struct mirror_call, link);
        if (call->arguments.watch == watch) call->arguments.watch = NULL;
    }
}

static bool mount_is_current(const struct meta_records_mount *mount) {
    const struct meta_mirror *mirror = rt_container_of(mount, struct meta_mirror, mount);
    return !mirror->closed && is_reachable(mirror);
}

struct meta_records_mount *meta_mirror_mount(struct meta_mirror *mirror) {
    return &mirror->mount;
}

// OPENING AND CLOSING

rt_err meta_mirror_open(struct rt_loop *loop, const struct meta_mirror_options *options,
                        struct meta_mirror **opened, struct rt_why *why) {
    struct meta_mirror *mirror = RT_NEW(struct meta_mirror);
    *mirror = (struct meta_mirror){
        .mount = {mount_covers_path, mount_start, mount_unwatch, mount_is_current},
        .copy = {.fetched = on_node_fetched, .scanned = on_tree_scanned},
        .loop = loop,
        .has = options->has};
    rt_err err = mirror_copy_open(&mirror->copy, loop, options, why);
    if (err) {
        rt_free(mirror);
        return err;
    }
    rt_list_init(&mirror->calls);
    rt_list_init(&mirror->unscanned);
    rt_timer_init(&mirror->check, loop, on_pending_calls_timer, "mirror.check");
    *opened = mirror;
    return RT_OK;
}

static void on_copy_closed(struct rt_task *task) {
    struct meta_mirror *mirror = rt_container_of(task, struct meta_mirror, copy_closed);
    mirror->is_copy_closed = true;
    free_if_idle(mirror);
}

void meta_mirror_close(struct meta_mirror *mirror, struct rt_task *closed) {
    assert(!mirror->closed && closed);
    mirror->closed = closed;
    rt_timer_cancel(&mirror->check);
    rt_list_each_safe (link, &mirror->calls) {
        call_end(rt_container_of(link, struct mirror_call, link), RT_ECANCELED);
    }
    rt_task_init(&mirror->copy_closed, on_copy_closed, "mirror.closed");
    mirror_copy_close(&mirror->copy, &mirror->copy_closed);
}
