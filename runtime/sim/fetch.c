// HTTP requests of the nodes to the test's server.
//
//   start --- latency ---> answer() --- delay, latency ---> completion
//
// A crash of the node between the two steps loses the answer, not the request's effect.
#include <string.h>

#include "runtime/sim/sim_internal.h"

#define LATENCY_MIN_NS (200 * RT_NS_PER_US)
#define LATENCY_MAX_NS (5 * RT_NS_PER_MS)
enum { BYTES_PER_US = 100 };

struct sim_fetch {  // belongs to the world
    struct sim_event event;
    struct rt_list link;
    struct rt_fetch *fetch;
    struct rt_sim_reply reply;
    bool answered;
};

static void fetch_free(struct sim_fetch *job) {
    sim_cancel(job->event.sim, &job->event);
    rt_list_remove(&job->link);
    rt_buf_fini(&job->reply.fields);
    rt_buf_fini(&job->reply.body);
    rt_free(job);
}

static void fetch_schedule(struct sim_fetch *job, size_t bytes, uint64_t delay_ns) {
    struct rt_sim *sim = job->event.sim;
    uint64_t latency_ns = rt_random_between(&sim->net_random, LATENCY_MIN_NS, LATENCY_MAX_NS);
    uint64_t transfer_ns = bytes / BYTES_PER_US * RT_NS_PER_US;
    sim_schedule(sim, &job->event, sim->now_ns + latency_ns + transfer_ns + delay_ns);
}

static void body_copy(struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    struct rt_bytes body = rt_buf_bytes(&reply->body);
    if (strcmp(fetch->method, "HEAD") == 0) return;
    bool uses_memory = fetch->memory && reply->status / 100 == 2;
    size_t size_max = fetch->answer_size_max ? fetch->answer_size_max : RT_FETCH_ANSWER_MAX;
    if (body.size > (uses_memory ? fetch->memory_size : size_max)) {
        reply->err = rt_why_set(&fetch->why, RT_ETOOBIG, "the answer is too long");
    } else if (!uses_memory) {
        rt_buf_append(&fetch->answer, body);
    } else {
        if (body.size > 0) memcpy(fetch->memory, body.data, body.size);
        fetch->memory_used = body.size;
    }
}

static void fetch_complete(struct sim_fetch *job) {
    struct rt_sim_node *node = job->event.node;
    struct rt_fetch *fetch = job->fetch;
    struct rt_sim_reply *reply = &job->reply;
    struct rt_heap *outside = sim_node_enter(node);
    if (reply->err) {
        rt_why_write(&fetch->why, "%s", rt_err_text(reply->err));
    } else {
        fetch->status = reply->status;
        rt_buf_append(&fetch->fields, rt_buf_bytes(&reply->fields));
        body_copy(fetch, reply);
    }
    fetch->transfer = NULL;
    rt_fetch_finished(fetch, reply->err);
    sim_node_leave(node, outside);
    fetch_free(job);
}

static void on_fetch_event(struct sim_event *event) {
    struct sim_fetch *job = rt_container_of(event, struct sim_fetch, event);
    struct rt_sim *sim = event->sim;
    if (job->answered) {
        fetch_complete(job);
        return;
    }
    if (sim->web) {
        sim->web->answer(sim->web, job->fetch, &job->reply);
    } else {
        job->reply.err = RT_EREFUSED;
    }
    job->answered = true;
    const struct rt_sim_reply *reply = &job->reply;
    sim_trace(sim, SIM_FETCH, event->node, (uint64_t)reply->err, (uint64_t)reply->status,
              sim_hash(reply->body.data, reply->body.size));
    fetch_schedule(job, reply->body.size, reply->delay_ns);
}

static void fetch_start(struct rt_fetch *fetch) {
    struct rt_sim_node *node = sim_node_of(rt_loop_machine(fetch->loop));
    struct rt_heap *inside = sim_world_enter();
    struct sim_fetch *job = RT_NEW(struct sim_fetch);
    sim_event_init(&job->event, node->sim, node, SIM_FETCH, on_fetch_event);
    job->fetch = fetch;
    fetch->transfer = job;
    rt_list_push_back(&node->fetches, &job->link);
    fetch_schedule(job, fetch->body.size, 0);
    sim_world_leave(inside);
}

static void fetch_cancel(struct rt_fetch *fetch) {
    struct sim_fetch *job = fetch->transfer;
    if (fetch->canceled || !job) return;
    fetch->canceled = true;
    job->answered = true;
    job->reply.err = RT_ECANCELED;
    sim_schedule(job->event.sim, &job->event, job->event.sim->now_ns);
}

void sim_fetch_crash(struct rt_sim_node *node) {
    rt_list_each_safe (link, &node->fetches) {
        fetch_free(rt_container_of(link, struct sim_fetch, link));
    }
}

void rt_sim_web_set(struct rt_sim *sim, struct rt_sim_web *web) {
    sim->web = web;
}

const struct rt_fetch_backend *sim_fetch_backend(void) {
    static const struct rt_fetch_backend backend = {fetch_start, fetch_cancel};
    return &backend;
}
