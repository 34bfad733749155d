#include "broker/service/attach/topic_load.h"

#include <assert.h>

#include "broker/topic/topic.h"

// A visit may outlive its caller's request, since loading cannot be canceled.
struct visit {
    struct broker_service *near, *far;
    struct service_topic_load *load;  // NULL: answered. Only the near loop uses it and `deadline`.
    struct broker_deadline deadline;
    struct rt_task travel;
    struct rt_buf full;  // `name` borrows from it
    struct broker_name name;
    struct broker_wait wait;
    struct broker_ending ending;
    rt_err err;
    struct rt_why why;
    struct broker_settings settings;
};

// ON THE CALLER'S LOOP

static void load_complete(struct visit *visit, rt_err err, const char *why) {
    struct service_topic_load *load = visit->load;
    broker_deadline_stop(&visit->deadline);
    if (!load) return;
    visit->load = NULL;
    load->settings = err ? NULL : &visit->settings;
    load->why = why;
    load->done(load, err);
}

static void on_load_deadline(struct broker_deadline *deadline, rt_err err) {
    load_complete(rt_container_of(deadline, struct visit, deadline), err, broker_no_metadata);
}

static void on_back_on_caller_loop(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, travel);
    struct broker_service *near = visit->near;
    load_complete(visit, visit->err, visit->why.text);
    rt_buf_fini(&visit->full);
    rt_free(visit);
    broker_service_unref(near);
}

// ON THE TOPIC'S LOOP

static void load_result_post(struct visit *visit, rt_err err, const char *why) {
    if (err) visit->err = rt_why_set(&visit->why, err, "%s", why ? why : rt_err_text(err));
    rt_task_init(&visit->travel, on_back_on_caller_loop, "service.topic_loaded");
    rt_post(visit->near->loop, &visit->travel);
}

static void topic_wait_end(struct visit *visit, rt_err err, const char *why) {
    struct broker_service *far = visit->far;
    load_result_post(visit, err, why);
    broker_service_unref(far);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    if (!err) visit->settings = wait->topic->settings;
    topic_wait_end(visit, err, wait->why);
}

static void on_topic_closed(struct broker_ending *ending, rt_err err) {
    (void)err;  // the topic can be loaded again in any case
    topic_wait_end(rt_container_of(ending, struct visit, ending), RT_EAGAIN,
                   "The topic was unloaded");
}

static void on_arrived_on_topic_loop(struct rt_task *task) {
    struct visit *visit = rt_container_of(task, struct visit, travel);
    if (broker_service_is_stopping(visit->far))
        return load_result_post(visit, RT_ECANCELED, "The broker is stopping");
    struct broker_topic *topic = broker_topic_find(visit->far->topics, visit->name.full);
    // Non-persistent topics exist only while they are used.
    if (!topic && !visit->name.is_persistent)
        return load_result_post(visit, RT_ENOTFOUND, "Topic does not exist");
    broker_service_ref(visit->far);
    visit->ending.done = on_topic_closed;
    visit->wait.done = on_topic_loaded;
    if (topic && topic->state == BROKER_TOPIC_CLOSING)
        broker_topic_end(topic, &visit->ending, false);
    else
        broker_topic_get(visit->far->topics, &visit->name, &visit->wait, false);
}

// STARTING

void service_topic_load(struct broker_service *service, const struct broker_name *name,
                        struct service_topic_load *load) {
    struct visit *visit = RT_NEW(struct visit);
    visit->near = service;
    visit->far = broker_service_of_topic(service, name);
    visit->load = load;
    rt_buf_append(&visit->full, name->full);
    rt_err err = broker_name_parse(rt_buf_bytes(&visit->full), &visit->name);
    assert(!err);
    broker_service_ref(service);
    broker_deadline_start(&visit->deadline, service, 0, on_load_deadline);
    rt_task_init(&visit->travel, on_arrived_on_topic_loop, "service.topic_load");
    rt_post(visit->far->loop, &visit->travel);
}
