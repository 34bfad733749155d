#include "broker/node/scalable_guard.h"

#include "runtime/log.h"
#include "runtime/backoff.h"

enum { TOPIC_DEPTH = 4 };

static const char root[] = "/topics";

static void path_visit_next(struct broker_scalable_guard *guard);

// Waits for the watch to end: while its session is ending, a watch cannot be cancelled and still
// fires.
static void guard_close_if_done(struct broker_scalable_guard *guard) {
    const struct rt_list *registrations = &guard->watch.registrations;
    if (guard->is_busy) return;
    meta_records_unwatch(guard->records, &guard->watch);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_defer(guard->loop, guard->closed);
}

// THE END OF A SEARCH

static void search_end(struct broker_scalable_guard *guard, bool repeats) {
    guard->is_busy = false;
    rt_arena_fini(&guard->arena);
    rt_buf_fini(&guard->waiting);
    if (guard->closed) return guard_close_if_done(guard);
    if (guard->is_over || (!repeats && !guard->has_changed)) return;
    rt_timer_backoff(&guard->again, RT_RETRY_LONG, guard->has_changed ? 0 : 1);
}

static void no_scalable_topics_report(struct broker_scalable_guard *guard, bool has_root) {
    search_end(guard, has_root);
    if (guard->is_known) return;
    guard->is_known = true;
    guard->decided(guard, NULL);
}

static void problem_report(struct broker_scalable_guard *guard, const char *what) {
    struct rt_buf text = {0};
    rt_buf_print(&text,
                 "the cluster %s (%.300s). This broker cannot serve scalable topics: keep Apache's "
                 "brokers, or set scalableTopicsEnabled=false if no client uses them",
                 what, guard->path);
    guard->is_over = true;
    search_end(guard, false);
    guard->decided(guard, (const char *)text.data);
    rt_buf_fini(&text);
}

// Returns true if the search has ended. Only RT_ENOTFOUND says that a record is absent.
static bool step_has_failed(struct broker_scalable_guard *guard, rt_err err) {
    if (guard->closed) {
        search_end(guard, false);
    } else if (err == RT_EACCESS) {
        problem_report(guard, "may have scalable topics, whose records the broker may not read");
    } else if (err && err != RT_ENOTFOUND) {
        rt_log_warn("broker", "the search for scalable topics failed, trying again path=%s err=%s",
                    guard->path, rt_err_name(err));
        search_end(guard, true);
    } else {
        return false;
    }
    return true;
}

// SEARCHING

static void path_push(struct broker_scalable_guard *guard, const char *path) {
    rt_buf_append(&guard->waiting, RT_BYTES(&path, sizeof(path)));
}

// Checks the record's content, since another program on the same metadata servers may use the same
// path.
static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    static const char mark[] = "\"segments\"";
    struct broker_scalable_guard *guard = rt_container_of(op, struct broker_scalable_guard, op);
    if (step_has_failed(guard, err)) return;
    if (!err && op->data.size && memmem(op->data.data, op->data.size, mark, strlen(mark)))
        return problem_report(guard, "has scalable topics of Pulsar 5");
    path_visit_next(guard);
}

static void on_children_listed(struct meta_record_op *op, rt_err err) {
    struct broker_scalable_guard *guard = rt_container_of(op, struct broker_scalable_guard, op);
    if (step_has_failed(guard, err)) return;
    for (size_t i = 0; !err && i < op->name_count; i++) {
        path_push(guard, rt_arena_print(&guard->arena, "%s/%.*s", guard->path,
                                        (int)op->names[i].size, (const char *)op->names[i].data));
    }
    path_visit_next(guard);
}

static void path_visit_next(struct broker_scalable_guard *guard) {
    unsigned depth = 0;
    if (!guard->waiting.size) return no_scalable_topics_report(guard, true);
    guard->waiting.size -= sizeof(guard->path);
    memcpy((void *)&guard->path, guard->waiting.data + guard->waiting.size, sizeof(guard->path));
    for (const char *at = guard->path; *at; at++) depth += *at == '/';
    const struct rt_bytes path = rt_bytes_of(guard->path);
    if (depth == TOPIC_DEPTH)
        meta_record_read(guard->records, &guard->op, path, &guard->arena, NULL,
                         on_topic_record_read);
    else
        meta_record_list(guard->records, &guard->op, path, &guard->arena, NULL, on_children_listed);
}

static void on_root_path_checked(struct meta_record_op *op, rt_err err) {
    struct broker_scalable_guard *guard = rt_container_of(op, struct broker_scalable_guard, op);
    if (step_has_failed(guard, err)) return;
    if (err) return no_scalable_topics_report(guard, false);
    path_push(guard, root);
    path_visit_next(guard);
}

static void search_begin(struct rt_timer *again) {
    struct broker_scalable_guard *guard =
        rt_container_of(again, struct broker_scalable_guard, again);
    guard->is_busy = true;
    guard->has_changed = false;
    guard->path = root;
    meta_record_follow(guard->records, &guard->op, rt_bytes_of(root), &guard->arena, &guard->watch,
                       on_root_path_checked);
}

// Called when the root has changed, or the session has ended.
static void on_root_watch_event(struct meta_client_watch *watch,
                                const struct proto_zk_event *event) {
    struct broker_scalable_guard *guard =
        rt_container_of(watch, struct broker_scalable_guard, watch);
    (void)event;
    guard->has_changed = true;
    if (!guard->is_busy) search_end(guard, true);
}

// OPENING AND CLOSING

void broker_scalable_guard_open(struct broker_scalable_guard *guard, struct rt_loop *loop,
                                struct meta_records *records) {
    guard->loop = loop;
    guard->records = records;
    guard->watch.fired = on_root_watch_event;
    rt_timer_init(&guard->again, loop, search_begin, "broker.scalable_guard");
    search_begin(&guard->again);
}

void broker_scalable_guard_close(struct broker_scalable_guard *guard, struct rt_task *closed) {
    guard->closed = closed;
    rt_timer_cancel(&guard->again);
    if (guard->is_busy) meta_record_cancel(&guard->op);
    guard_close_if_done(guard);
}
