// Closes or deletes many topics in parallel. Each topic waits for the metadata service several
// times, so one after the other they would take minutes.
#include "broker/service/manage/bulk_end.h"

#include "broker/features/replication/replication.h"
#include "broker/features/replication/shadows.h"
#include "broker/service/manage/management.h"
#include "broker/topic/topic.h"

enum { SIDE_BY_SIDE = 64, FENCINGS_MAX = 8 };

struct worker {
    struct bulk_end *bulk;
    size_t index;                    // index of the current topic
    struct broker_service *service;  // of the topic's loop
    struct broker_ask ask;
    struct broker_wait wait;
    struct broker_ending ending;
    struct rt_task travel;
    rt_err err;
    unsigned fencings;  // of the current topic
    bool is_replicated;
};

static void next_topic_begin(struct worker *worker);
static void owner_find(struct worker *worker);

bool bulk_topic_is_replicated(const struct broker_topic *topic) {
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (broker_replication_cluster(at)) return true;
    }
    return false;
}

enum broker_manage_error bulk_end_error(rt_err err) {
    const enum broker_manage_error error = broker_manage_error_of_load(err);
    return error == BROKER_MANAGE_UNAVAILABLE ? error : BROKER_MANAGE_FAILED;
}

// BACK ON THE FIRST LOOP

static void on_topic_result_returned(struct rt_task *task) {
    struct worker *worker = rt_container_of(task, struct worker, travel);
    struct bulk_end *bulk = worker->bulk;
    // Retries after a fencing: a namespace that is being deleted has no owners, but a topic's
    // former owner may still be storing its cursors.
    if (worker->err == RT_ELOCKED && bulk->deletes && ++worker->fencings < FENCINGS_MAX)
        return owner_find(worker);
    bulk->is_done[worker->index] = !worker->err;
    bulk->has_replicated |= worker->is_replicated;
    if (worker->err && !bulk->err) bulk->err = worker->err;
    next_topic_begin(worker);
}

static void worker_return(struct worker *worker, rt_err err) {
    worker->err = err;
    rt_task_init(&worker->travel, on_topic_result_returned, "manage.bulk_end");
    rt_post(worker->bulk->service->loop, &worker->travel);
}

// ON THE LOOP OF THE TOPIC

static void topic_close_or_delete(struct worker *worker);

static void on_topic_ended(struct broker_ending *ending, rt_err err) {
    struct worker *worker = rt_container_of(ending, struct worker, ending);
    if (err == RT_EAGAIN) return topic_close_or_delete(worker);  // it was already being closed
    worker_return(worker, err);
}

static void on_earlier_close_done(struct broker_ending *ending, rt_err err) {
    (void)err;  // the topic is loaded again
    topic_close_or_delete(rt_container_of(ending, struct worker, ending));
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct worker *worker = rt_container_of(wait, struct worker, wait);
    if (err == RT_EAGAIN) return topic_close_or_delete(worker);
    if (err) return worker_return(worker, err == RT_ENOTFOUND ? RT_OK : err);
    if (worker->bulk->keeps_sources && broker_shadows_exist(wait->topic))
        return worker_return(worker, RT_EEXIST);
    worker->is_replicated = worker->bulk->keeps_replicated && bulk_topic_is_replicated(wait->topic);
    if (worker->is_replicated) return worker_return(worker, RT_EBUSY);
    worker->ending.done = on_topic_ended;
    broker_topic_end(wait->topic, &worker->ending, worker->bulk->deletes);
}

// Nothing to do if the topic is not loaded and only has to be closed. Non-persistent topics exist
// only while they are loaded.
static void topic_close_or_delete(struct worker *worker) {
    const struct broker_name *name = &worker->bulk->names[worker->index];
    struct broker_topics *topics = worker->service->topics;
    struct broker_topic *topic = broker_topic_find(topics, name->full);
    if (topic && topic->state == BROKER_TOPIC_CLOSING) {
        worker->ending.done = on_earlier_close_done;
        return broker_topic_end(topic, &worker->ending, false);
    }
    if (!topic && (!worker->bulk->deletes || !name->is_persistent))
        return worker_return(worker, RT_OK);
    // The deletion is not forced if replicated topics must be kept, since a topic that fails to
    // load cannot show that it is not replicated.
    worker->wait =
        (struct broker_wait){.done = on_topic_loaded,
                             .deletes = worker->bulk->deletes,
                             .is_forced = worker->bulk->deletes && !worker->bulk->keeps_replicated};
    broker_topic_get(topics, name, &worker->wait, false);
}

static void on_arrived_on_topic_loop(struct rt_task *task) {
    topic_close_or_delete(rt_container_of(task, struct worker, travel));
}

// FINDING THE OWNER

static void worker_post(struct worker *worker) {
    const struct bulk_end *bulk = worker->bulk;
    worker->service = broker_service_of_topic(bulk->service, &bulk->names[worker->index]);
    rt_task_init(&worker->travel, on_arrived_on_topic_loop, "manage.bulk_end");
    rt_post(worker->service->loop, &worker->travel);
}

static void on_owner_found(struct broker_ask *ask, rt_err err) {
    struct worker *worker = rt_container_of(ask, struct worker, ask);
    bool is_here = ask->owner == BROKER_OWNER_SELF || ask->owner == BROKER_OWNER_NOBODY;
    rt_arena_fini(&ask->arena);
    if (err && err != RT_ENOTFOUND) worker->bulk->err = err;
    if (!err && !is_here) return next_topic_begin(worker);  // the caller asks the owner
    if (worker->bulk->err) return next_topic_begin(worker);
    worker_post(worker);
}

static void next_topic_begin(struct worker *worker) {
    struct bulk_end *bulk = worker->bulk;
    if (bulk->service->management->is_stopping && !bulk->err) bulk->err = RT_ECANCELED;
    if (bulk->at == bulk->count || bulk->err) {
        if (--bulk->workers == 0) bulk->done(bulk);
        return;
    }
    worker->index = bulk->at++;
    worker->fencings = 0;
    owner_find(worker);
}

static void owner_find(struct worker *worker) {
    const struct bulk_end *bulk = worker->bulk;
    struct rt_loop *loop = bulk->service->loop;
    const struct broker_name *name = &bulk->names[worker->index];
    if (!broker_topic_needs_bundle_owner(name)) return worker_post(worker);
    worker->ask = (struct broker_ask){.done = on_owner_found};
    broker_ask_set_topic(&worker->ask, name);
    worker->ask.done = on_owner_found;
    worker->ask.is_authoritative = bulk->takes_free;
    if (broker_owners_own_topic(bulk->service->topics->owners, loop, &worker->ask))
        return worker_post(worker);
    broker_owners_ask(bulk->service->topics->owners, loop, &worker->ask);
}

static void worker_begin(struct rt_task *task) {
    next_topic_begin(rt_container_of(task, struct worker, travel));
}

void bulk_end(struct broker_service *service, struct rt_arena *arena, struct bulk_end *bulk) {
    size_t workers = bulk->count < SIDE_BY_SIDE ? bulk->count : SIDE_BY_SIDE;
    struct worker *all = rt_arena_zero(arena, workers + 1, sizeof(*all));
    bulk->service = service;
    bulk->is_done = rt_arena_zero(arena, bulk->count + 1, sizeof(*bulk->is_done));
    bulk->workers = workers;
    bulk->at = 0;
    bulk->err = RT_OK;
    if (!workers) return bulk->done(bulk);
    for (size_t i = 0; i < workers; i++) {
        all[i].bulk = bulk;
        rt_task_init(&all[i].travel, worker_begin, "manage.bulk_end");
        rt_defer(service->loop, &all[i].travel);
    }
}
