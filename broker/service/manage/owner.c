#include "broker/service/manage/owner.h"

#include <assert.h>
#include <string.h>

// FINDING THE OWNER

bool manage_owner_is_self(const struct manage_job *job, const struct broker_name *name) {
    struct broker_ask ask = {0};
    if (!broker_topic_needs_bundle_owner(name)) return true;
    broker_ask_set_topic(&ask, name);
    return broker_owners_own_topic(job->service->topics->owners, job->service->loop, &ask);
}

// RT_ENOTFOUND means that the namespace does not exist, so any broker may handle the topic.
static void on_owner_found(struct broker_ask *ask, rt_err err) {
    struct manage_job *job = rt_container_of(ask, struct manage_job, ask);
    bool is_elsewhere =
        !err && ask->owner != BROKER_OWNER_SELF && ask->owner != BROKER_OWNER_NOBODY;
    if (is_elsewhere) {
        job->owner_urls.web = rt_arena_text(job->arena, rt_bytes_of(ask->urls.web));
        job->owner_urls.web_tls = rt_arena_text(job->arena, rt_bytes_of(ask->urls.web_tls));
        job->owner_is_certain = ask->owner == BROKER_OWNER_OTHER || ask->is_assigned;
    }
    rt_arena_fini(&ask->arena);
    if (err && err != RT_ENOTFOUND) return broker_steps_refuse_err(&job->steps, err, NULL);
    if (is_elsewhere) return manage_run_on_first_loop(job, job->elsewhere);
    job->here(job);
}

void manage_owner_find(struct manage_job *job, const struct broker_name *name, bool only_looks,
                       manage_fn *here, manage_fn *elsewhere) {
    if (manage_owner_is_self(job, name)) return here(job);
    job->here = here;
    job->elsewhere = elsewhere;
    job->ask = (struct broker_ask){.done = on_owner_found,
                                   .only_looks = only_looks,
                                   .is_authoritative = job->request->is_authoritative};
    broker_ask_set_topic(&job->ask, name);
    broker_owners_ask(job->service->topics->owners, job->service->loop, &job->ask);
}

// PATHS

const char *manage_encode(const struct manage_job *job, const char *text) {
    struct rt_buf encoded = {0};
    broker_name_encode(rt_bytes_of(text), &encoded);
    const char *kept = rt_arena_text(job->arena, rt_buf_bytes(&encoded));
    rt_buf_fini(&encoded);
    return kept;
}

const char *manage_encode_subscription(const struct manage_job *job, const char *name) {
    return manage_encode(job, manage_encode(job, name));
}

// Builds the path from the parsed name, not the client's text, since requests carry this broker's
// credentials. A name that includes a cluster uses Pulsar's v1 API.
const char *manage_admin_path(const struct manage_job *job) {
    if (!job->name.local.size)
        return rt_arena_print(job->arena, "/admin/v2/namespaces/%s/%s",
                              manage_encode(job, job->tenant), manage_encode(job, job->space));
    return rt_arena_print(job->arena, "/admin/%s%s/%s/%s/%s", strchr(job->space, '/') ? "" : "v2/",
                          job->domain, job->tenant, job->space,
                          manage_encode(job, rt_arena_text(job->arena, job->name.local)));
}

// ASKING THE OWNER

static void on_peer_request_done(struct broker_peer_request *peer) {
    struct manage_job *job = rt_container_of(peer, struct manage_job, peer);
    job->is_asking_peer = false;
    job->answered(job);
}

static struct rt_bytes body_print(struct manage_job *job, const json_t *body) {
    struct rt_buf text = {0};
    if (body) rt_json_print(body, &text);
    struct rt_bytes kept = rt_arena_copy(job->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

void manage_owner_request(struct manage_job *job, const struct manage_peer_call *call,
                          manage_fn *answered) {
    const struct broker_peer_client *peers = &job->management->peers;
    const char *partition = call->partition < 0 ? ""
                                                : rt_arena_print(job->arena, "-partition-%lld",
                                                                 (long long)call->partition);
    assert(job->service->index == 0 && !job->is_asking_peer);
    job->peer = (struct broker_peer_request){
        .done = on_peer_request_done,
        .method = call->method,
        .url = broker_peer_url(peers, &job->owner_urls),
        .path =
            rt_arena_print(job->arena, "%s%s%s", call->path ? call->path : manage_admin_path(job),
                           partition, call->rest),
        .request_body = body_print(job, call->body),
        .client_authorization = job->request->authorization,
        .client_principal = job->request->original_principal};
    if (call->is_for_caller && !job->is_superuser && !job->request->is_vouched)
        broker_peer_request_narrow(&job->peer, job->service->auth, job->role, job->proxy,
                                   job->lists);
    job->answered = answered;
    job->is_asking_peer = true;
    broker_peer_request_send(&job->peer, peers, job->service->loop, job->arena);
}

// The status alone does not tell some errors apart, but the action does.
static enum broker_manage_error error_of(const struct manage_job *job, int status,
                                         const char *why) {
    enum broker_manage_action action = job->request->action;
    bool deletes = action == BROKER_MANAGE_DELETE || action == BROKER_MANAGE_DELETE_PLAIN ||
                   action == BROKER_MANAGE_DELETE_PARTITIONED;
    if (status == 412 && deletes) return BROKER_MANAGE_IN_USE;
    if (status == 409 && action == BROKER_MANAGE_CREATE) return BROKER_MANAGE_EXISTS;
    if (status == 409 && action == BROKER_MANAGE_CREATE_NAMESPACE) return BROKER_MANAGE_EXISTS;
    if (status == 409 && action == BROKER_MANAGE_DELETE_NAMESPACE) return BROKER_MANAGE_IN_USE;
    if (status == 403 && strncmp(why, "Unauthorized", 12) == 0) return BROKER_MANAGE_DENIED;
    return broker_manage_error_of_status(status);
}

void manage_owner_refuse(struct manage_job *job) {
    const char *why;
    int status = broker_peer_refusal(&job->peer, &why);
    job->result->peer_status = status;
    manage_refuse(job, error_of(job, status, why), "%s", why);
}

bool manage_owner_stats(struct manage_job *job, json_t **answer) {
    *answer = NULL;
    if (job->peer.status == 404) return true;
    if (!broker_peer_is_ok(&job->peer))
        manage_owner_refuse(job);
    else if (rt_json_parse(job->peer.body, answer, NULL))
        manage_refuse(job, BROKER_MANAGE_UNAVAILABLE,
                      "Another broker answered with statistics that are not valid JSON");
    else
        return true;
    return false;
}

static void on_forwarded_request_reply(struct manage_job *job) {
    if (!broker_peer_is_ok(&job->peer)) return manage_owner_refuse(job);
    if (!rt_json_parse(job->peer.body, &job->result->value, NULL)) return manage_finish(job);
    manage_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The answer of another broker is not valid JSON");
}

void manage_owner_hand_over(struct manage_job *job, const char *method, const char *rest,
                            const json_t *body) {
    if (job->request->redirects) {
        job->result->web_url = job->owner_urls.web;
        job->result->web_url_tls = job->owner_urls.web_tls;
        job->result->is_authoritative = job->owner_is_certain;
        return manage_refuse(job, BROKER_MANAGE_ELSEWHERE, "Another broker owns it");
    }
    const struct manage_peer_call call = {
        .method = method,
        .partition = -1,
        .rest =
            rt_arena_print(job->arena, "%s%cauthoritative=%s", rest, strchr(rest, '?') ? '&' : '?',
                           job->owner_is_certain ? "true" : "false"),
        .body = body,
        .is_for_caller = true};
    manage_owner_request(job, &call, on_forwarded_request_reply);
}
