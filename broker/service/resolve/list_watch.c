// Follows the topics of a namespace. When the metadata service reports a change, the list is read
// again a little later.
#include <assert.h>
#include <string.h>

#include "broker/service/resolve/snapshot.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

// The delay between a change and reading the list. It batches changes that happen together, and
// keeps a large namespace from being read all the time.
enum { GATHER_MS = 100, GATHER_NAMES_PER_MS = 100 };

struct broker_topic_list {  // exists while it has watches
    UT_hash_handle hh;
    struct broker_service *service;
    struct broker_service_hook hook;
    struct rt_list watches;
    struct broker_topic_snapshot *known;    // NULL: not read yet
    struct broker_topic_snapshot *reading;  // NULL: no read is under way
    struct meta_record_op op;
    struct meta_client_watch change;
    struct rt_timer again;
    bool is_armed;     // the metadata service will report the next change
    bool has_changed;  // during the read
    bool is_reporting;
    char space[];
};

// While the session with the metadata service is being replaced, `change` cannot be cancelled. It
// ends with the session.
static void list_maybe_free(struct broker_topic_list *list) {
    struct broker_service *service = list->service;
    struct meta_client *meta = service->topics->storage->access.meta;
    if (!rt_list_is_empty(&list->watches) || list->is_reporting) return;
    // A broker that is stopping does not wait for an unreachable metadata service.
    if (list->reading && broker_service_is_stopping(service)) meta_record_cancel(&list->op);
    if (list->reading || (list->is_armed && !meta)) return;
    rt_timer_cancel(&list->again);
    if (meta) meta_client_watch_cancel(meta, &list->change);
    broker_service_hook_remove(&list->hook);
    HASH_DEL(service->topic_lists, list);
    broker_topic_snapshot_unref(list->known);
    rt_free(list);
    broker_service_unref(service);
}

// A callback may end any watch, so the watches that still wait are in a list of their own.
static void change_report(struct broker_topic_list *list) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &list->watches);
    list->is_reporting = true;
    while (!rt_list_is_empty(&waiting)) {
        struct broker_list_watch *watch =
            rt_container_of(rt_list_pop_front(&waiting), struct broker_list_watch, link);
        rt_list_push_back(&list->watches, &watch->link);
        watch->changed(watch);
    }
    list->is_reporting = false;
}

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct broker_topic_list *list = rt_container_of(op, struct broker_topic_list, op);
    struct broker_topic_snapshot *read = list->reading;
    list->reading = NULL;
    list->is_armed = !err && !list->has_changed;
    if (!err || err == RT_ENOTFOUND) {
        snapshot_set_persistent(read, op->names, err ? 0 : op->name_count);
        broker_topic_snapshot_unref(list->known);
        list->known = read;
        change_report(list);
    } else {
        broker_topic_snapshot_unref(read);
    }
    // No metadata watch is set, so the list is read again after a while.
    if (!list->is_armed) rt_timer_retry(&list->again, RT_RETRY_NORMAL);
    list_maybe_free(list);
}

static void list_read(struct rt_timer *again) {
    struct broker_topic_list *list = rt_container_of(again, struct broker_topic_list, again);
    assert(!list->reading);
    list->reading = snapshot_of_namespace(rt_bytes_of(list->space));
    list->has_changed = false;
    snapshot_nodes_read(list->reading, list->service, &list->op, &list->change, on_topics_listed);
}

static void on_topic_list_changed(struct meta_client_watch *change,
                                  const struct proto_zk_event *event) {
    struct broker_topic_list *list = rt_container_of(change, struct broker_topic_list, change);
    size_t count = list->known ? list->known->names.count : 0;
    uint64_t delay_ms = GATHER_MS + count / GATHER_NAMES_PER_MS;
    (void)event;  // also called at the end of the session, after which changes are not reported
    list->is_armed = false;
    list->has_changed = list->reading != NULL;
    if (!list->reading) rt_timer_after(&list->again, delay_ms * RT_NS_PER_MS);
    list_maybe_free(list);
}

static void on_service_close(struct broker_service_hook *hook) {
    list_maybe_free(rt_container_of(hook, struct broker_topic_list, hook));
}

static struct broker_topic_list *list_get_or_add(struct broker_service *service,
                                                 struct rt_bytes space) {
    struct broker_topic_list *list = NULL;
    HASH_FIND(hh, service->topic_lists, space.data, space.size, list);
    if (list) return list;
    list = rt_alloc_zero(1, sizeof(*list) + space.size + 1);
    list->service = service;
    memcpy(list->space, space.data, space.size);
    list->change.fired = on_topic_list_changed;
    list->hook.close = on_service_close;
    rt_list_init(&list->watches);
    rt_timer_init(&list->again, service->loop, list_read, "broker.topic_list");
    HASH_ADD_KEYPTR(hh, service->topic_lists, list->space, space.size, list);
    broker_service_ref(service);
    broker_service_hook_add(service, &list->hook);
    list_read(&list->again);
    return list;
}

void broker_list_watch_start(struct broker_list_watch *watch, struct broker_service *service,
                             struct rt_bytes space) {
    assert(!watch->list && broker_namespace_is_valid(space));
    watch->list = list_get_or_add(service, space);
    rt_list_push_back(&watch->list->watches, &watch->link);
}

struct broker_topic_snapshot *broker_list_watch_snapshot(const struct broker_list_watch *watch) {
    return watch->list->known;
}

void broker_list_watch_end(struct broker_list_watch *watch) {
    struct broker_topic_list *list = watch->list;
    if (!list) return;
    watch->list = NULL;
    rt_list_remove(&watch->link);
    list_maybe_free(list);
}
