#include "broker/service/manage/management.h"

#include <assert.h>

#include "broker/auth/own_login.h"
#include "broker/service/manage/job.h"
#include "client/auth_params.h"

void broker_management_init(struct broker_management *management) {
    *management = (struct broker_management){0};
    rt_list_init(&management->jobs);
}

void broker_management_start(struct broker_management *management, struct broker_service *first) {
    assert(first->index == 0 && !management->service);
    management->service = first;
    const struct broker_config *config = first->config;
    struct broker_peer_client *peers = &management->peers;
    const char *plugin = config->client_auth_plugin, *params = config->client_auth_params;
    broker_peer_credentials_open(config, &peers->credentials);
    // Uses the broker's own secret only if all brokers share it. A secret that only this process
    // knows would be sent in place of the client's credentials.
    if (config->process.shares_secrets && !broker_has_client_plugin(config)) {
        plugin = "token";
        params = rt_arena_text(&peers->credentials.arena, broker_own_secret(config));
    }
    if (client_auth_kind_of(plugin) == CLIENT_AUTH_NONE) return;
    rt_err err = client_credentials_open(first->loop, plugin, params, &peers->source, NULL);
    assert(!err);  // the start has checked them
}

void broker_management_stop(struct broker_management *management) {
    if (management->is_stopping) return;
    management->is_stopping = true;
    if (management->service) broker_peer_client_stop(&management->peers, management->service->loop);
    // Only the first loop writes the members used here, also while a job visits another loop.
    rt_list_each (node, &management->jobs) {
        struct manage_job *job = rt_container_of(node, struct manage_job, link);
        broker_steps_cancel(&job->steps);
        if (job->is_asking_peer) broker_peer_request_cancel(&job->peer);
    }
}

static void on_jobs_ended(struct rt_task *task) {
    struct broker_management *management =
        rt_container_of(task, struct broker_management, jobs_ended);
    client_credentials_close(management->peers.source, management->source_closed);
}

void broker_management_close(struct broker_management *management, struct rt_loop *loop,
                             struct rt_task *closed) {
    assert(management->is_stopping);
    if (management->peers.source) {
        management->source_closed = closed;
        closed = &management->jobs_ended;
        rt_task_init(closed, on_jobs_ended, "manage.jobs_ended");
    }
    if (rt_list_is_empty(&management->jobs))
        rt_defer(loop, closed);
    else
        management->closed = closed;
}

void broker_management_fini(struct broker_management *management) {
    assert(rt_list_is_empty(&management->jobs));
    broker_peer_credentials_close(&management->peers.credentials);
}
