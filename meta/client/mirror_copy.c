#include "meta/client/mirror_copy.h"

#include <assert.h>
#include <string.h>

#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    SCAN_FETCHES_MAX = 1024  // at 100 ms for a round trip, a scan reads 10,000 records a second
};

// NODES

static struct rt_bytes path_of(const struct mirror_node *node) {
    return RT_BYTES(node->path, node->path_size);
}

static struct mirror_node *node_find(const struct mirror_copy *copy, struct rt_bytes path) {
    struct mirror_node *node = NULL;
    HASH_FIND(hh, copy->nodes, path.data, path.size, node);
    return node;
}

const struct mirror_node *mirror_copy_find(const struct mirror_copy *copy, struct rt_bytes path) {
    return node_find(copy, path);
}

static struct mirror_node *node_new(struct mirror_copy *copy, struct rt_bytes path) {
    struct mirror_node *node = rt_alloc_zero(1, sizeof(*node) + path.size);
    rt_list_init(&node->children);
    rt_list_init(&node->sibling);
    rt_list_init(&node->unscanned);
    node->path_size = path.size;
    memcpy(node->path, path.data, path.size);
    HASH_ADD_KEYPTR(hh, copy->nodes, node->path, path.size, node);
    return node;
}

// Adds the node and its ancestors up to the root of the subtree, if they are missing.
static struct mirror_node *node_find_or_add(struct mirror_copy *copy, struct rt_bytes path) {
    struct mirror_node *found = node_find(copy, path);
    if (found) return found;
    found = node_new(copy, path);
    for (struct mirror_node *child = found; child;) {
        path = proto_zk_path_parent(path);
        if (!copy->options.has(path)) break;
        struct mirror_node *known = node_find(copy, path);
        child->parent = known ? known : node_new(copy, path);
        rt_list_push_back(&child->parent->children, &child->sibling);
        child = known ? NULL : child->parent;
    }
    return found;
}

static void node_free(struct mirror_copy *copy, struct mirror_node *node) {
    HASH_DEL(copy->nodes, node);
    rt_buf_fini(&node->data);
    rt_free(node);
}

static void node_free_if_unused(struct mirror_copy *copy, struct mirror_node *node) {
    while (node && !node->exists && !node->fetch_count && rt_list_is_empty(&node->children) &&
           rt_list_is_empty(&node->unscanned)) {
        struct mirror_node *parent = node->parent;
        rt_list_remove(&node->sibling);
        node_free(copy, node);
        node = parent;
    }
}

static void watches_fire(struct mirror_copy *copy, struct rt_bytes path, int32_t type) {
    struct proto_zk_event event = {
        .type = type, .state = PROTO_ZK_STATE_SYNC_CONNECTED, .path = path};
    meta_client_watches_fire(&copy->watches, path, &event);
    if (type == PROTO_ZK_EVENT_NODE_DATA_CHANGED) return;
    event.type = PROTO_ZK_EVENT_NODE_CHILDREN_CHANGED;
    event.path = proto_zk_path_parent(path);
    meta_client_watches_fire(&copy->watches, event.path, &event);
}

// Stores the result of a read. Returns the type of the change, or PROTO_ZK_EVENT_NONE.
static int32_t node_update(struct mirror_node *node, const struct meta_record_op *op, rt_err err) {
    bool existed = node->exists;
    bool is_same = node->err == err && node->made_zxid == op->made_zxid &&
                   node->version == op->version &&
                   rt_bytes_equal(op->data, rt_buf_bytes(&node->data));
    node->exists = err != RT_ENOTFOUND;
    if (node->exists == existed && (is_same || !existed)) return PROTO_ZK_EVENT_NONE;
    node->err = err;
    node->version = op->version;
    node->made_ms = op->made_ms;
    node->made_zxid = op->made_zxid;
    rt_buf_fini(&node->data);
    rt_buf_append(&node->data, op->data);
    if (!node->exists) return PROTO_ZK_EVENT_NODE_DELETED;
    return existed ? PROTO_ZK_EVENT_NODE_DATA_CHANGED : PROTO_ZK_EVENT_NODE_CREATED;
}

// FETCHING

static void scan_continue(struct mirror_copy *copy);
static void close_if_idle(struct mirror_copy *copy);

// Abandons the scan. The copy lacks something, so it is not trusted until another scan is complete.
static void scan_abandon(struct mirror_copy *copy, struct rt_bytes path, rt_err err) {
    if (copy->closed) return;
    rt_log_error(copy->options.name, "records cannot be copied; trying again path=%.*s err=%s",
                 (int)path.size, (const char *)path.data, rt_err_name(err));
    copy->is_scanning = copy->is_scanned = false;
    rt_timer_retry(&copy->retry, RT_RETRY_LONG);
}

static void scan_enqueue(struct mirror_copy *copy, struct mirror_node *node) {
    if (node->scan == copy->scan) return;
    node->scan = copy->scan;
    if (rt_list_is_empty(&node->unscanned)) rt_list_push_back(&copy->unscanned, &node->unscanned);
}

static void fetch_free(struct mirror_fetch *fetch) {
    struct mirror_copy *copy = fetch->copy;
    assert(rt_list_is_empty(&fetch->waiting));
    fetch->node->fetch_count--;
    node_free_if_unused(copy, fetch->node);
    copy->scan_fetch_count -= fetch->is_of_scan;
    copy->fetch_count--;
    rt_arena_fini(&fetch->arena);
    rt_free(fetch);
    if (copy->closed) return close_if_idle(copy);
    scan_continue(copy);
}

static void on_children_listed(struct meta_record_op *op, rt_err err) {
    struct mirror_fetch *fetch = rt_container_of(op, struct mirror_fetch, op);
    struct rt_buf path = {0};
    if (err && err != RT_ENOTFOUND) scan_abandon(fetch->copy, path_of(fetch->node), err);
    for (size_t i = 0; !err && i < op->name_count; i++) {
        rt_buf_clear(&path);
        rt_buf_append(&path, path_of(fetch->node));
        rt_buf_append(&path, RT_BYTES_LITERAL("/"));
        rt_buf_append(&path, op->names[i]);
        if (fetch->copy->options.has(rt_buf_bytes(&path)))
            scan_enqueue(fetch->copy, node_find_or_add(fetch->copy, rt_buf_bytes(&path)));
    }
    rt_buf_fini(&path);
    fetch_free(fetch);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct mirror_fetch *fetch = rt_container_of(op, struct mirror_fetch, op);
    struct mirror_copy *copy = fetch->copy;
    struct mirror_node *node = fetch->node;
    bool is_unreadable = err == RT_EACCESS || err == RT_ETOOBIG;
    bool is_answer = !copy->closed && (!err || err == RT_ENOTFOUND || is_unreadable);
    if (node->fetch == fetch) {
        node->fetch = NULL;
        node->is_announced = false;
    }
    if (node->parent && node->parent->child_fetch == fetch) node->parent->child_fetch = NULL;
    int32_t change = is_answer ? node_update(node, op, err) : PROTO_ZK_EVENT_NONE;
    if (!is_answer) scan_abandon(copy, path_of(node), err);
    if (change != PROTO_ZK_EVENT_NONE) watches_fire(copy, path_of(node), change);
    copy->fetched(copy, fetch, is_answer ? RT_OK : copy->closed ? RT_ECANCELED : err);
    bool may_have_children = is_unreadable || (!err && op->child_count > 0);
    if (!fetch->is_of_scan || !may_have_children || copy->closed) return fetch_free(fetch);
    meta_record_list(copy->records, op, path_of(node), &fetch->arena, NULL, on_children_listed);
}

static struct mirror_fetch *fetch_start(struct mirror_copy *copy, struct mirror_node *node) {
    struct mirror_fetch *fetch = RT_NEW(struct mirror_fetch);
    fetch->copy = copy;
    fetch->node = node;
    rt_list_init(&fetch->waiting);
    node->fetch_count++;
    copy->fetch_count++;
    meta_record_read(copy->records, &fetch->op, path_of(node), &fetch->arena, NULL, on_record_read);
    return fetch;
}

struct mirror_fetch *mirror_copy_fetch(struct mirror_copy *copy, struct rt_bytes path,
                                       bool has_changed) {
    assert(!copy->closed && copy->options.has(path));
    struct mirror_node *node = node_find_or_add(copy, path);
    node->fetch = fetch_start(copy, node);
    node->is_announced |= has_changed;
    if (has_changed && node->parent) node->parent->child_fetch = node->fetch;
    return node->fetch;
}

// SCANNING

static void scan_continue(struct mirror_copy *copy) {
    if (!copy->is_scanning) return;
    while (copy->scan_fetch_count < SCAN_FETCHES_MAX && !rt_list_is_empty(&copy->unscanned)) {
        struct rt_list *link = rt_list_pop_front(&copy->unscanned);
        fetch_start(copy, rt_container_of(link, struct mirror_node, unscanned))->is_of_scan = true;
        copy->scan_fetch_count++;
    }
    if (copy->scan_fetch_count > 0) return;
    copy->is_scanning = false;
    copy->is_scanned = copy->was_scanned = true;
    rt_log_info(copy->options.name, "the copy of the records is current records=%u",
                HASH_COUNT(copy->nodes));
    copy->scanned(copy);
}

// Refetches all known records, which reveals the deleted ones. Their lists of children reveal the
// new ones.
static void scan_begin(struct mirror_copy *copy) {
    struct mirror_node *node, *next;
    copy->scan++;
    copy->is_scanning = true;
    for (const char *const *root = copy->options.roots; *root; root++)
        scan_enqueue(copy, node_find_or_add(copy, rt_bytes_of(*root)));
    HASH_ITER (hh, copy->nodes, node, next) scan_enqueue(copy, node);
    scan_continue(copy);
}

// THE SESSION

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct mirror_copy *copy = rt_container_of(watch, struct mirror_copy, changes);
    bool is_change = event->type == PROTO_ZK_EVENT_NODE_CREATED ||
                     event->type == PROTO_ZK_EVENT_NODE_DELETED ||
                     event->type == PROTO_ZK_EVENT_NODE_DATA_CHANGED;
    if (!is_change || copy->closed || proto_zk_path_check(event->path)) return;
    if (!copy->options.has(event->path)) return;
    mirror_copy_fetch(copy, event->path, true);
    watches_fire(copy, event->path, event->type);
}

static bool is_connected(const struct mirror_copy *copy) {
    const struct meta_client *client = copy->session.client;
    return !copy->closed && client && meta_client_state(client) == META_CLIENT_CONNECTED;
}

static void on_watch_added(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct mirror_copy *copy = rt_container_of(op, struct mirror_copy, watching);
    (void)reply;
    copy->is_asking_watch = false;
    if (!is_connected(copy)) return;
    if (err) return scan_abandon(copy, rt_bytes_of(copy->options.top), err);
    scan_begin(copy);
}

static void watch_request(struct rt_timer *retry) {
    struct mirror_copy *copy = rt_container_of(retry, struct mirror_copy, retry);
    rt_timer_cancel(retry);
    if (copy->is_asking_watch || !is_connected(copy)) return;
    copy->is_asking_watch = true;
    meta_client_add_watch(copy->session.client, &copy->watching, rt_bytes_of(copy->options.top),
                          PROTO_ZK_ADD_PERSISTENT_RECURSIVE, &copy->changes, on_watch_added);
}

static void on_session_state_changed(struct meta_session_chain *session,
                                     enum meta_client_state state) {
    struct mirror_copy *copy = rt_container_of(session, struct mirror_copy, session);
    copy->is_scanning = copy->is_scanned = false;
    if (state == META_CLIENT_CONNECTED) watch_request(&copy->retry);
}

static void on_session_replaced(struct meta_session_chain *session, struct meta_client *old) {
    (void)old;
    meta_records_set_client(rt_container_of(session, struct mirror_copy, session)->records,
                            session->client);
}

// OPENING AND CLOSING

rt_err mirror_copy_open(struct mirror_copy *copy, struct rt_loop *loop,
                        const struct meta_mirror_options *options, struct rt_why *why) {
    copy->loop = loop;
    copy->options = *options;
    copy->session = (struct meta_session_chain){.replaced = on_session_replaced,
                                                .on_state = on_session_state_changed};
    rt_err err =
        meta_session_chain_open(&copy->session, loop, options->name, &options->client, why);
    if (err) return err;
    copy->records = meta_records_open(loop, copy->session.client);
    copy->changes.fired = on_watch_event;
    meta_client_watches_init(&copy->watches);
    rt_list_init(&copy->unscanned);
    rt_timer_init(&copy->retry, loop, watch_request, "mirror.retry");
    return RT_OK;
}

static void close_if_idle(struct mirror_copy *copy) {
    struct mirror_node *node, *next;
    if (copy->closing_count > 0 || copy->fetch_count > 0) return;
    HASH_ITER (hh, copy->nodes, node, next) node_free(copy, node);
    meta_client_watches_fini(&copy->watches);
    rt_defer(copy->loop, copy->closed);
}

static void on_records_closed(struct rt_task *task) {
    struct mirror_copy *copy = rt_container_of(task, struct mirror_copy, records_closed);
    copy->closing_count--;
    close_if_idle(copy);
}

static void on_session_closed(struct rt_task *task) {
    struct mirror_copy *copy = rt_container_of(task, struct mirror_copy, session_closed);
    copy->closing_count--;
    close_if_idle(copy);
}

void mirror_copy_close(struct mirror_copy *copy, struct rt_task *closed) {
    const struct proto_zk_event end = {.type = PROTO_ZK_EVENT_NONE,
                                       .state = META_CLIENT_EVENT_STATE_CLOSED,
                                       .path = RT_BYTES_LITERAL("")};
    copy->closed = closed;
    copy->closing_count = 2;
    rt_timer_cancel(&copy->retry);
    meta_client_watches_end(&copy->watches, &end);
    rt_task_init(&copy->records_closed, on_records_closed, "mirror.records_closed");
    rt_task_init(&copy->session_closed, on_session_closed, "mirror.session_closed");
    meta_records_close(copy->records, &copy->records_closed);
    meta_session_chain_close(&copy->session, &copy->session_closed);
}
