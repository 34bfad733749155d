#include "broker/service/manage/remote_partitions.h"

#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/features/replication/web_request.h"
#include "broker/records/topic_identity.h"
#include "broker/service/manage/owner.h"
#include "broker/service/manage/stored_policies.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { TIMEOUT_MS = 5000, PREPARATION_MS = 30000 };

struct remote {
    struct remote_partitions *all;
    const char *name;
    struct replication_cluster_data cluster;  // without web_url: it is not asked
    struct rt_why why;
    struct replication_web_request request;
    struct rt_timer retry;
    bool is_requesting, sends_configs;
};

// State of one operation, in the memory of the job.
struct remote_partitions {
    struct manage_job *job;
    bool grows, is_found;
    const char *query;    // names the id of a new topic, or a shared record
    manage_fn *deleted;   // follows a deletion; NULL: it is none
    manage_fn *prepared;  // follows a preparation; NULL: it is none
    manage_fn *found;     // follows a search; NULL: it is none
    const char *failed;   // a cluster that has not deleted, prepared or told its partitions
    const char *why;      // its preparation has failed
    struct remote *remotes;
    size_t count, read, running;
    struct rt_timer timeout;
    unsigned waited_ms;
};

static struct remote_partitions *state_of(struct manage_job *job) {
    return job->remote_partitions;
}

static void failure_log(const struct manage_job *job, const char *cluster, const char *why) {
    rt_log_warn("broker",
                "partitions were not passed on to another cluster topic=%s cluster=%s why=%s",
                job->full, cluster, why);
}

// THE REQUESTS, to all clusters at the same time

static void preparation_finish_or_refuse(struct remote_partitions *all) {
    if (!all->failed || all->job->request->is_forced) return all->prepared(all->job);
    manage_refuse(
        all->job, BROKER_MANAGE_UNAVAILABLE,
        "Cluster %s has not created its subscriptions on the new partitions. Try again later: %s",
        all->failed, all->why);
}

static void preparation_fail(struct remote *remote, const char *why) {
    remote->all->failed = remote->name;
    remote->all->why = why;
}

static void search_end(struct remote_partitions *all) {
    if (all->is_found) return all->found(all->job);
    if (!all->failed)
        return manage_refuse(all->job, BROKER_MANAGE_NOT_FOUND, "No cluster has the topic");
    all->job->result->peer_status = 503;
    manage_refuse(all->job, BROKER_MANAGE_UNAVAILABLE,
                  "Cluster %s does not tell whether it has the topic", all->failed);
}

static void all_requests_end(struct remote_partitions *all) {
    if (all->found) return search_end(all);
    if (all->prepared) return preparation_finish_or_refuse(all);
    if (!all->failed) return (all->deleted ? all->deleted : manage_finish)(all->job);
    manage_refuse(all->job, BROKER_MANAGE_UNAVAILABLE,
                  "Cluster %s has not confirmed the deletion, which may be done in part. Try "
                  "again, or take that cluster off the list of the namespace",
                  all->failed);
}

static void request_end(struct remote_partitions *all) {
    if (--all->running) return;
    rt_timer_cancel(&all->timeout);
    all_requests_end(all);
}

static void request_send(struct remote *remote, bool sends_configs);

static void on_create_or_grow_reply(struct replication_web_request *request) {
    struct remote *remote = rt_container_of(request, struct remote, request);
    struct manage_job *job = remote->all->job;
    int status = request->status;
    bool exists = status == 409 && !remote->all->grows;
    remote->is_requesting = false;
    rt_buf_fini(&request->answer);
    // Retries without the configs, since Apache's brokers and earlier releases accept only the
    // number.
    if (status >= 300 && !exists && remote->sends_configs &&
        rt_timer_is_armed(&remote->all->timeout))
        return request_send(remote, false);
    if (!status)
        failure_log(job, remote->name,
                    request->lacks_token ? "there is no token for it"
                                         : "its admin API does not answer");
    else if (status >= 300 && !exists)
        failure_log(job, remote->name,
                    rt_arena_print(job->arena, "its admin API answered %d", status));
    request_end(remote->all);
}

// Without LocalTopicOnly the other cluster would forward the request back.
static const char *partitions_request_path(const struct remote_partitions *all) {
    return rt_arena_print(all->job->arena, "%s/partitions?%sLocalTopicOnly=true%s",
                          manage_admin_path(all->job), all->grows ? "update" : "create",
                          all->query);
}

// Without its configs, the copy of a Kafka topic would keep no message.
static void request_send(struct remote *remote, bool sends_configs) {
    const struct remote_partitions *all = remote->all;
    struct manage_job *job = all->job;
    struct rt_buf body = {0};
    json_t *value = json_integer(job->partitions);
    if (sends_configs)
        value = json_pack("{s:o, s:O}", "partitions", value, "properties", job->scratch);
    rt_json_print(value, &body);
    remote->is_requesting = true;
    remote->sends_configs = sends_configs;
    remote->request = (struct replication_web_request){.done = on_create_or_grow_reply};
    replication_web_request(&remote->request, job->service->loop, &remote->cluster,
                            all->grows ? "POST" : "PUT", partitions_request_path(all),
                            rt_arena_text(job->arena, rt_buf_bytes(&body)));
    json_decref(value);
    rt_buf_fini(&body);
}

// Status 404 or 405 is no failure, since Apache's brokers and earlier releases lack the route.
static void on_deletion_reply(struct replication_web_request *request) {
    struct remote *remote = rt_container_of(request, struct remote, request);
    struct remote_partitions *all = remote->all;
    const int status = request->status;
    remote->is_requesting = false;
    rt_buf_fini(&request->answer);
    if (status == 503 && rt_timer_is_armed(&all->timeout))
        return rt_timer_retry(&remote->retry, RT_RETRY_SHORT);
    if (status < 200 || status >= 300)
        failure_log(all->job, remote->name,
                    rt_arena_print(all->job->arena, "the deletion got the status %d", status));
    if (status < 200 || (status >= 300 && status != 404 && status != 405))
        all->failed = remote->name;
    request_end(all);
}

static void deletion_send(struct rt_timer *timer) {
    struct remote *remote = rt_container_of(timer, struct remote, retry);
    struct manage_job *job = remote->all->job;
    remote->is_requesting = true;
    remote->request = (struct replication_web_request){.done = on_deletion_reply};
    replication_web_request(&remote->request, job->service->loop, &remote->cluster, "DELETE",
                            rt_arena_print(job->arena, "%s/sharedPartitions?madeMs=%s",
                                           manage_admin_path(job), remote->all->query),
                            "");
}

// Apache's brokers and earlier releases lack this route, too.
static void on_preparation_reply(struct replication_web_request *request) {
    struct remote *remote = rt_container_of(request, struct remote, request);
    struct manage_job *job = remote->all->job;
    const int status = request->status;
    remote->is_requesting = false;
    if (status / 100 != 2 && status != 404 && status != 405) {
        const char *why =
            request->lacks_token ? "there is no token for it" : "its admin API does not answer";
        if (status)
            why = rt_arena_print(job->arena, "its admin API answered %d %.200s", status,
                                 rt_arena_text(job->arena, rt_buf_bytes(&request->answer)));
        failure_log(job, remote->name, why);
        preparation_fail(remote, why);
    }
    rt_buf_fini(&request->answer);
    request_end(remote->all);
}

static void preparation_send(struct remote *remote) {
    struct manage_job *job = remote->all->job;
    remote->is_requesting = true;
    remote->request = (struct replication_web_request){.done = on_preparation_reply,
                                                       .wait_timeout_ms = PREPARATION_MS};
    replication_web_request(&remote->request, job->service->loop, &remote->cluster, "POST",
                            rt_arena_print(job->arena, "%s/sharedPartitions?madeMs=%s",
                                           manage_admin_path(job), remote->all->query),
                            rt_arena_print(job->arena, "%u", job->partitions));
}

static void on_search_reply(struct replication_web_request *request) {
    struct remote *remote = rt_container_of(request, struct remote, request);
    struct remote_partitions *all = remote->all;
    const struct broker_partitions theirs = broker_partitions_read(rt_buf_bytes(&request->answer));
    remote->is_requesting = false;
    rt_buf_fini(&request->answer);
    if (request->status != 200 || theirs.is_broken) {
        if (request->status != 404) all->failed = remote->name;
    } else if (!theirs.is_deleted) {
        all->is_found = true;
        if (theirs.count > all->job->partitions) all->job->partitions = theirs.count;
    }
    request_end(all);
}

static void search_send(struct remote *remote) {
    struct manage_job *job = remote->all->job;
    remote->is_requesting = true;
    remote->request = (struct replication_web_request){.done = on_search_reply};
    replication_web_request(&remote->request, job->service->loop, &remote->cluster, "GET",
                            rt_arena_print(job->arena, "%s/partitions", manage_admin_path(job)),
                            "");
}

// A preparation gets more time, unless that would hold up the stop of the broker.
static void timeout_fire(struct rt_timer *timer) {
    struct remote_partitions *all = rt_container_of(timer, struct remote_partitions, timeout);
    all->waited_ms += TIMEOUT_MS;
    if (all->prepared && all->waited_ms < PREPARATION_MS && !all->job->management->is_stopping)
        return rt_timer_after(timer, TIMEOUT_MS * RT_NS_PER_MS);
    for (size_t i = 0; i < all->count; i++) {
        if (all->remotes[i].is_requesting) replication_web_request_cancel(&all->remotes[i].request);
    }
}

static void requests_send(struct remote_partitions *all) {
    struct manage_job *job = all->job;
    struct rt_loop *loop = job->service->loop;
    rt_timer_init(&all->timeout, loop, timeout_fire, "manage.remote_partitions");
    rt_timer_after(&all->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    all->running = 1;
    for (size_t i = 0; i < all->count; i++) {
        struct remote *remote = &all->remotes[i];
        if (!remote->cluster.web_url) continue;
        all->running++;
        rt_timer_init(&remote->retry, loop, deletion_send, "manage.remote_deletion");
        if (all->deleted)
            deletion_send(&remote->retry);
        else if (all->prepared)
            preparation_send(remote);
        else if (all->found)
            search_send(remote);
        else
            request_send(remote, !all->grows && json_object_size(job->scratch));
    }
    request_end(all);
}

// ADDRESSES AND CREDENTIALS of one cluster after the other

static void cluster_next(struct remote_partitions *all);

static void cluster_skip(struct remote *remote, const char *why) {
    if (remote->all->found)
        remote->all->failed = remote->name;
    else
        failure_log(remote->all->job, remote->name, why);
    if (remote->all->prepared) preparation_fail(remote, why);
    remote->cluster.web_url = NULL;
    cluster_next(remote->all);
}

static void on_cluster_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct remote_partitions *all = state_of(job);
    struct remote *remote = &all->remotes[all->read++];
    if (err == RT_ENOTFOUND && all->prepared) return cluster_next(all);
    if (offload_custody_is_denied(job->service->topics->storage->offload))
        return cluster_skip(remote, offload_custody_reason(job->service->topics->storage->offload));
    if (err && err != RT_ENOTFOUND && all->deleted)
        return broker_steps_refuse_err(steps, err, NULL);
    if (err) return cluster_skip(remote, "its record cannot be read");
    if (replication_cluster_data_read(steps->record.data, job->service->config, job->arena,
                                      &remote->cluster, &remote->why))
        return cluster_skip(remote, remote->why.text);
    if (!remote->cluster.web_url) return cluster_skip(remote, "its record has no serviceUrl");
    cluster_next(all);
}

static void cluster_next(struct remote_partitions *all) {
    struct manage_job *job = all->job;
    if (all->read == all->count) return requests_send(all);
    if (broker_steps_path(&job->steps, "/admin/clusters/%s", all->remotes[all->read].name))
        broker_steps_read(&job->steps, on_cluster_record_read);
}

// THE CLUSTERS: those of the topic's policy or else of the namespace, if the tenant may use them

// Returns a list in the record that was read, as a new reference. NULL: there is none.
static json_t *record_member_list(const struct manage_job *job, rt_err err, const char *member) {
    json_t *record = NULL;
    if (err || rt_json_parse(job->steps.record.data, &record, NULL)) return NULL;
    json_t *list = json_object_get(record, member);
    list = json_array_size(list) ? json_incref(list) : NULL;
    json_decref(record);
    return list;
}

// Returns true after ending the job, if a record could not be read.
static bool end_job_if_read_failed(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err || err == RT_ENOTFOUND) return false;
    const struct remote_partitions *all = state_of(job);
    if (!all->found) failure_log(job, "*", "the list of clusters cannot be read");
    if (all->deleted || all->prepared || all->found)
        broker_steps_refuse_err(steps, err, NULL);
    else
        manage_finish(job);
    return true;
}

// Puts the properties for the topic's copies in other clusters into the job's `scratch`.
static void on_local_topic_record_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    json_t *properties = job->request->value;
    if (end_job_if_read_failed(steps, err)) return;
    if (err) return manage_finish(job);  // it has been deleted already
    json_t *identity = broker_topic_identity(properties, steps->record.made_ms,
                                             broker_service_cluster(job->service));
    const char *id = json_string_value(json_object_get(identity, "id"));
    if (job->name.is_persistent)
        state_of(job)->query = rt_arena_print(job->arena, "&copyOf=%s", manage_encode(job, id));
    json_decref(identity);
    job->scratch = json_object_get(properties, BROKER_LOG_NONCE)
                       ? json_incref(properties)
                       : broker_topic_shared_properties(properties);
    cluster_next(state_of(job));
}

static void on_tenant_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    struct remote_partitions *all = state_of(job);
    if (end_job_if_read_failed(steps, err)) return;
    json_t *allowed = record_member_list(job, err, "allowedClusters");
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (rt_json_has_text(allowed, all->remotes[i].name)) all->remotes[kept++] = all->remotes[i];
    }
    all->count = kept;
    json_decref(allowed);
    if (all->grows || all->deleted || all->found) return cluster_next(all);
    if (manage_partitions_path(job)) broker_steps_read(steps, on_local_topic_record_read);
}

// Takes ownership of `list`. A list without this cluster replicates nothing.
static void remote_clusters_set(struct manage_job *job, json_t *list) {
    struct remote_partitions *all = state_of(job);
    size_t count =
        rt_json_has_text(list, job->service->config->cluster) ? json_array_size(list) : 0;
    all->remotes = rt_arena_zero(job->arena, count + 1, sizeof(*all->remotes));
    for (size_t i = 0; i < count; i++) {
        const char *name = json_string_value(json_array_get(list, i));
        if (!name || strcmp(name, job->service->config->cluster) == 0) continue;
        all->remotes[all->count].all = all;
        all->remotes[all->count++].name = rt_arena_text(job->arena, rt_bytes_of(name));
    }
    json_decref(list);
    if (!all->count) return all_requests_end(all);
    if (manage_tenant_path(job)) broker_steps_read(&job->steps, on_tenant_read);
}

// Returns this cluster and all that serve the namespace, whether the topic is replicated or not.
static json_t *serving_clusters(const struct manage_job *job, rt_err err) {
    json_t *all = json_pack("[s]", job->service->config->cluster);
    for (unsigned i = 0; i < 2; i++) {
        json_t *list =
                   record_member_list(job, err, i ? "allowed_clusters" : "replication_clusters"),
               *name;
        size_t at;
        json_array_foreach(list, at, name) {
            if (json_is_string(name) && !rt_json_has_text(all, json_string_value(name)))
                json_array_append(all, name);
        }
        json_decref(list);
    }
    return all;
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (end_job_if_read_failed(steps, err)) return;
    remote_clusters_set(job, state_of(job)->prepared
                                 ? serving_clusters(job, err)
                                 : record_member_list(job, err, "replication_clusters"));
}

static void namespace_read(struct manage_job *job) {
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

static void on_global_policies_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (end_job_if_read_failed(steps, err)) return;
    json_t *list = record_member_list(job, err, "replicationClusters");
    if (list) return remote_clusters_set(job, list);
    namespace_read(job);
}

static void on_local_policies_read(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (end_job_if_read_failed(steps, err)) return;
    json_t *list = record_member_list(job, err, "replicationClusters");
    if (list) return remote_clusters_set(job, list);
    stored_policies_read(job, true, on_global_policies_read);
}

static void clusters_find(struct manage_job *job, bool grows) {
    job->remote_partitions = rt_arena_zero(job->arena, 1, sizeof(struct remote_partitions));
    job->remote_partitions->job = job;
    job->remote_partitions->grows = grows;
    job->remote_partitions->query = "";
    if (grows && job->name.is_persistent)
        return stored_policies_read(job, false, on_local_policies_read);
    namespace_read(job);
}

void remote_partitions_create(struct manage_job *job) {
    bool is_local = job->request->is_local || !job->service->config->replication.creates_topics;
    if (is_local) return manage_finish(job);
    clusters_find(job, false);
}

void remote_partitions_grow(struct manage_job *job) {
    if (job->request->is_local) return manage_finish(job);
    clusters_find(job, true);
}

void remote_partitions_find(struct manage_job *job, manage_fn *next) {
    job->remote_partitions = rt_arena_zero(job->arena, 1, sizeof(struct remote_partitions));
    *job->remote_partitions = (struct remote_partitions){.job = job, .found = next};
    namespace_read(job);
}

void remote_partitions_prepare(struct manage_job *job, const char *made_ms, manage_fn *next) {
    job->remote_partitions = rt_arena_zero(job->arena, 1, sizeof(struct remote_partitions));
    *job->remote_partitions =
        (struct remote_partitions){.job = job, .grows = true, .query = made_ms, .prepared = next};
    namespace_read(job);
}

void remote_partitions_delete(struct manage_job *job, const char *made_ms, manage_fn *next) {
    job->remote_partitions = rt_arena_zero(job->arena, 1, sizeof(struct remote_partitions));
    *job->remote_partitions =
        (struct remote_partitions){.job = job, .query = made_ms, .deleted = next};
    namespace_read(job);
}
