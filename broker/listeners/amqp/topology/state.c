#include "broker/listeners/amqp/topology/state.h"

#include <assert.h>

#include "broker/service/identity/space_account.h"
#include "runtime/digest/siphash.h"

void amqp_topology_unref(struct amqp_server *server) {
    struct amqp_topology *topology = server->topology;
    assert(topology->refs);
    if (--topology->refs || !topology->stopped) return;
    rt_defer(server->loop, topology->stopped);
    topology->stopped = NULL;
}

// HOLDS AND SYNCS

static struct amqp_vhost_hold *hold_pop(struct rt_list *holds) {
    struct rt_list *node = rt_list_pop_front(holds);
    return node ? rt_container_of(node, struct amqp_vhost_hold, link) : NULL;
}

static void holders_notify(struct amqp_vhost *vhost) {
    struct amqp_vhost_hold *hold;
    while ((vhost->is_ready || vhost->end) && (hold = hold_pop(&vhost->opening)) != NULL) {
        if (vhost->end)
            hold->vhost = NULL;
        else
            rt_list_push_back(&vhost->holds, &hold->link);
        hold->opened(hold, vhost->end);
    }
    while (vhost->end == RT_ENOTFOUND && (hold = hold_pop(&vhost->holds)) != NULL) {
        rt_list_push_back(&vhost->told, &hold->link);
        if (hold->gone) hold->gone(hold);
    }
}

void amqp_vhost_close(struct amqp_vhost_hold *hold) {
    if (!hold->vhost) return;
    rt_list_remove(&hold->link);
    if (hold->vhost->end) amqp_vhost_step_soon(hold->vhost);
    hold->vhost = NULL;
}

void amqp_syncs_complete(struct rt_list *syncs, rt_err err) {
    struct rt_list due, *node;
    rt_list_init(&due);
    rt_list_splice(&due, syncs);
    while ((node = rt_list_pop_front(&due)) != NULL) {
        struct amqp_vhost_sync *sync = rt_container_of(node, struct amqp_vhost_sync, link);
        sync->done(sync, err);
    }
}

// VHOSTS

static void on_vhost_step(struct rt_flush *flush) {
    struct amqp_vhost *vhost = rt_container_of(flush, struct amqp_vhost, step);
    holders_notify(vhost);
    if (!vhost->end || vhost->job_count) return;
    amqp_syncs_complete(&vhost->next_syncs, RT_ECANCELED);
    if (rt_list_is_empty(&vhost->holds) && rt_list_is_empty(&vhost->told) &&
        rt_list_is_empty(&vhost->next_syncs))
        amqp_vhost_free(vhost);
}

void amqp_vhost_step_soon(struct amqp_vhost *vhost) {
    rt_flush_later(vhost->server->loop, &vhost->step);
}

struct amqp_vhost *amqp_vhost_find(const struct amqp_server *server, struct rt_bytes space) {
    struct amqp_vhost *vhost = NULL;
    unsigned hash = (unsigned)rt_siphash(server->topology->secret, 0, space);
    HASH_FIND_BYHASHVALUE(hh, server->topology->vhosts, space.data, space.size, hash, vhost);
    return vhost;
}

struct amqp_vhost *amqp_vhost_new(struct amqp_server *server, struct rt_bytes space) {
    struct amqp_topology *topology = server->topology;
    struct amqp_vhost *vhost = RT_NEW(struct amqp_vhost);
    vhost->server = server;
    rt_buf_append(&vhost->space, space);
    amqp_namespace_vhost(server->settings, space, &vhost->name);
    rt_buf_append(&vhost->name, RT_BYTES("", 1));
    amqp_model_init(&vhost->model, rt_buf_bytes(&vhost->space), (const char *)vhost->name.data,
                    topology->secret);
    vhost->account = broker_space_account(server->loop, space);
    vhost->model.budget = rt_state_budget(server->loop, vhost->account);
    vhost->model.copies = server->service->count;
    rt_list_init(&vhost->opening);
    rt_list_init(&vhost->holds);
    rt_list_init(&vhost->told);
    rt_list_init(&vhost->next_syncs);
    rt_list_init(&vhost->syncs);
    rt_flush_init(&vhost->step, on_vhost_step, "amqp.vhost");
    unsigned hash = (unsigned)rt_siphash(topology->secret, 0, space);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, topology->vhosts, vhost->space.data, space.size, hash, vhost);
    topology->refs++;
    broker_region_watch_start(&vhost->regions, server->service, vhost->model.space);
    return vhost;
}

void amqp_vhost_end(struct amqp_vhost *vhost, rt_err reason) {
    struct amqp_topology *topology = vhost->server->topology;
    assert(reason && !vhost->end);
    vhost->end = reason;
    vhost->writer = NULL;
    broker_region_watch_end(&vhost->regions);
    HASH_DEL(topology->vhosts, vhost);
    rt_list_push_back(&topology->ended, &vhost->link);
    if (reason == RT_ENOTFOUND) amqp_model_clear(&vhost->model);
    amqp_vhost_step_soon(vhost);
    amqp_topology_unref(vhost->server);
}

void amqp_vhost_free(struct amqp_vhost *vhost) {
    assert(vhost->end && !vhost->job_count);
    rt_list_splice(&vhost->holds, &vhost->opening);
    rt_list_splice(&vhost->holds, &vhost->told);
    for (struct amqp_vhost_hold *hold; (hold = hold_pop(&vhost->holds)) != NULL;)
        hold->vhost = NULL;
    rt_list_remove(&vhost->next_syncs);
    rt_list_remove(&vhost->link);
    rt_flush_forget(vhost->server->loop, &vhost->step);
    amqp_model_fini(&vhost->model);
    rt_account_drop(vhost->account);
    rt_buf_fini(&vhost->space);
    rt_buf_fini(&vhost->name);
    rt_free(vhost);
}

// JOBS

// All loops use the first loop's secret, which does not change while they run.
uint64_t amqp_intent_subject(const struct amqp_intent *intent, const struct amqp_server *server) {
    uint64_t secret = server->all->topology->secret;
    uint64_t subject = rt_siphash(secret, 0, amqp_intent_name(intent));
    return rt_siphash(secret, rt_siphash(secret, subject, intent->request.source),
                      intent->request.key);
}

bool amqp_intent_is_private(const struct amqp_intent *intent) {
    return intent->request.action == AMQP_DECLARE_QUEUE &&
           (intent->request.is_exclusive || intent->generated_name.size);
}

bool amqp_intent_may_repeat(const struct amqp_intent *intent) {
    enum amqp_action action = intent->request.action;
    return action == AMQP_DECLARE_EXCHANGE || action == AMQP_DECLARE_QUEUE || action == AMQP_BIND;
}

struct amqp_job *amqp_job_new(const struct amqp_intent *intent, const struct amqp_server *server) {
    struct amqp_intent copy = *intent;
    struct amqp_change_request *request = &copy.request;
    struct rt_bytes *texts[] = {&request->name,      &request->type,       &request->source,
                                &request->key,       &request->pattern,    &request->apply_to,
                                &request->arguments, &copy.generated_name, NULL};
    size_t size = 0;
    for (size_t i = 0; texts[i]; i++) size += texts[i]->size;
    struct amqp_job *job = rt_alloc_zero(1, sizeof(*job) + size);
    struct rt_writer w = rt_writer_over(job->texts, size);
    for (size_t i = 0; texts[i]; i++) {
        const uint8_t *place = w.at;
        rt_write_bytes(&w, *texts[i]);
        texts[i]->data = place;
    }
    job->intent = copy;
    job->subject = amqp_intent_subject(intent, server);
    return job;
}
