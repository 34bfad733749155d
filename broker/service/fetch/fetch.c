// The steps of a fetch: the permission and the owner on the caller's loop, then the read on the
// topic's loop or at another broker.
#include "broker/service/fetch/fetch.h"

#include <assert.h>

#include "broker/service/fetch/remote_read.h"
#include "broker/service/fetch/topic_read.h"
#include "broker/service/identity.h"
#include "broker/service/resolve.h"
#include "broker/storage/log/managed_proof.h"

// The state that the topic's loop owns, from the run's task `start` until its task `result` is
// posted.
struct visit {
    struct broker_service *service;
    struct broker_wait wait;
    struct broker_topic_read read;
    struct managed_op proof;
    bool is_reading, is_cancelled;
    struct rt_why why;
};

struct broker_fetch_run {
    struct broker_service *service;
    struct broker_fetch *fetch;  // NULL: it has completed or was abandoned
    struct rt_buf full;
    struct broker_name name;
    struct rt_buf subscription;
    struct broker_fetch_range range;
    struct broker_permission permission;
    struct broker_grant grant;
    struct broker_owner_query owner;
    struct broker_deadline deadline;
    struct broker_service_hook hook;
    struct broker_remote_read *remote;  // NULL: no other broker is being read
    struct rt_task start, result, hurry, cancel;
    unsigned tasks;        // The run is not freed while tasks are under way.
    size_t charged_bytes;  // to the principal
    bool is_visiting, is_hurried;
    struct visit visit;
};

static void run_maybe_free(struct broker_fetch_run *run) {
    struct broker_service *service = run->service;
    if (run->fetch || run->tasks) return;
    broker_fetched_fini(&run->visit.read.fetched);
    rt_buf_fini(&run->full);
    rt_buf_fini(&run->subscription);
    rt_free(run);
    broker_service_unref(service);
}

// ON THE TOPIC'S LOOP

static void on_read_result_arrived(struct rt_task *task);

static void read_result_post(struct broker_topic_read *read) {
    struct broker_fetch_run *run = rt_container_of(read, struct broker_fetch_run, visit.read);
    run->visit.is_reading = false;
    rt_task_init(&run->result, on_read_result_arrived, "broker.fetched");
    rt_post(run->service->loop, &run->result);
}

static void read_refusal_post(struct visit *visit, rt_err err, const char *why) {
    RT_IGNORE(rt_why_set(&visit->why, err, "%s", why));  // the topic's text does not last
    visit->read.refusal = (struct broker_refusal){broker_reason_of(err), visit->why.text};
    read_result_post(&visit->read);
}

static void on_ownership_checked(struct managed_op *op, rt_err err) {
    struct visit *visit = rt_container_of(op, struct visit, proof);
    struct broker_topic *topic = visit->read.topic;
    if (err) {
        visit->read.is_out_of_range = false;
        visit->read.refusal =
            (struct broker_refusal){BROKER_REASON_NOT_READY, "The topic may have another owner"};
    }
    read_result_post(&visit->read);
    broker_topic_drop(topic);
}

// A caller resets a position that is out of range, so this broker first proves that it still owns
// the topic, by writing the topic's record. A broker that was paused may not know yet that the
// topic has a new owner.
static void on_topic_read_done(struct broker_topic_read *read) {
    struct visit *visit = rt_container_of(read, struct visit, read);
    if (read->is_out_of_range && broker_service_lacks_metadata(visit->service)) {
        read->is_out_of_range = false;
        read->refusal = (struct broker_refusal){BROKER_REASON_NO_METADATA, broker_no_metadata};
    }
    if (!read->is_out_of_range || managed_ledger_is_shadow(read->topic->log))
        return read_result_post(read);
    visit->is_reading = false;
    broker_topic_hold(read->topic);
    managed_ledger_prove_ownership(read->topic->log, &visit->proof, on_ownership_checked);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    if (err) return read_refusal_post(visit, err, wait->why);
    if (visit->is_cancelled) return read_refusal_post(visit, RT_ECANCELED, "The fetch has ended");
    visit->is_reading = true;
    visit->read.done = on_topic_read_done;
    broker_topic_read_start(wait->topic, &visit->read);
}

static void topic_loop_read_start(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, start);
    struct visit *visit = &run->visit;
    if (broker_service_is_stopping(visit->service))
        return read_refusal_post(visit, RT_EAGAIN, "The broker is stopping");
    visit->wait.done = on_topic_loaded;
    broker_topic_get(visit->service->topics, &run->name, &visit->wait, false);
}

static void on_hurry_task_returned(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, hurry);
    run->tasks--;
    run_maybe_free(run);
}

static void topic_loop_read_hurry(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, hurry);
    if (run->visit.is_reading)
        broker_topic_read_hurry(&run->visit.read);
    else
        run->visit.read.range.wait_ms = 0;
    rt_task_init(&run->hurry, on_hurry_task_returned, "broker.fetch_hurried");
    rt_post(run->service->loop, &run->hurry);
}

static void on_cancel_task_returned(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, cancel);
    run->tasks--;
    run_maybe_free(run);
}

static void topic_loop_read_cancel(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, cancel);
    run->visit.is_cancelled = true;
    if (run->visit.is_reading) broker_topic_read_cancel(&run->visit.read);
    rt_task_init(&run->cancel, on_cancel_task_returned, "broker.fetch_cancelled");
    rt_post(run->service->loop, &run->cancel);
}

// THE REMEMBERED OWNER

void broker_fetch_place_fini(struct broker_fetch_place *place) {
    place->is_here = false;
    rt_buf_fini(&place->urls);
}

static void owner_location_remember(struct broker_fetch_place *place,
                                    const struct broker_location *owner) {
    broker_fetch_place_fini(place);
    place->is_here = owner->kind == BROKER_LOCATION_HERE;
    if (place->is_here) return;
    rt_buf_append(&place->urls, RT_BYTES(owner->url, strlen(owner->url) + 1));
    rt_buf_append(&place->urls, RT_BYTES(owner->url_tls, strlen(owner->url_tls) + 1));
}

// COMPLETING

static void fetch_stop_waiting(struct broker_fetch_run *run) {
    if (run->is_hurried) return;
    run->is_hurried = true;
    run->range.wait_ms = 0;
    if (run->remote) broker_remote_read_hurry(run->remote);
    if (!run->is_visiting) return;
    run->tasks++;
    rt_task_init(&run->hurry, topic_loop_read_hurry, "broker.fetch_hurry");
    rt_post(run->visit.service->loop, &run->hurry);
}

// Separates the run from the caller's fetch, and ends its work.
static void run_detach_from_caller(struct broker_fetch_run *run) {
    struct broker_fetch *fetch = run->fetch;
    if (run->remote) broker_remote_read_close(run->remote);
    run->remote = NULL;
    if (run->visit.service == run->service) broker_topic_read_release(&run->visit.read);
    if (run->is_visiting) {
        run->tasks++;
        rt_task_init(&run->cancel, topic_loop_read_cancel, "broker.fetch_cancel");
        rt_post(run->visit.service->loop, &run->cancel);
    }
    broker_permission_abandon(&run->permission);
    broker_grant_end(&run->grant);
    broker_resolve_owner_abandon(&run->owner);
    broker_deadline_stop(&run->deadline);
    broker_service_hook_remove(&run->hook);
    if (run->charged_bytes) broker_principal_release(fetch->principal, run->charged_bytes);
    fetch->run = NULL;
    run->fetch = NULL;
}

static void run_complete(struct broker_fetch_run *run, const struct broker_refusal *refusal) {
    struct broker_fetch *fetch = run->fetch;
    // A refusal drops the remembered owner, unless the metadata service is unreachable: then no
    // other owner could be found.
    if (refusal && fetch->place && !broker_service_lacks_metadata(run->service))
        broker_fetch_place_fini(fetch->place);
    run_detach_from_caller(run);
    fetch->done(fetch, refusal);
    run_maybe_free(run);
}

static void run_refuse(struct broker_fetch_run *run, enum broker_reason reason, const char *why) {
    run_complete(run, &(struct broker_refusal){reason, why});
}

static void on_read_result_arrived(struct rt_task *task) {
    struct broker_fetch_run *run = rt_container_of(task, struct broker_fetch_run, result);
    struct broker_topic_read *read = &run->visit.read;
    run->tasks--;
    run->is_visiting = false;
    if (!run->fetch) return run_maybe_free(run);
    run->fetch->is_out_of_range = read->is_out_of_range;
    if (read->refusal.why) return run_complete(run, &read->refusal);
    run->fetch->fetched = read->fetched;
    read->fetched = (struct broker_fetched){0};
    run_complete(run, NULL);
}

static void on_remote_fetched(void *context, struct broker_fetched *fetched,
                              const struct broker_refusal *refusal, bool is_out_of_range) {
    struct broker_fetch_run *run = context;
    run->fetch->is_out_of_range = is_out_of_range;
    if (!refusal) {
        run->fetch->fetched = *fetched;
        *fetched = (struct broker_fetched){0};
    }
    run_complete(run, refusal);
}

static void on_revoked(struct broker_grant *grant) {
    run_refuse(rt_container_of(grant, struct broker_fetch_run, grant), BROKER_REASON_NOT_AUTHORIZED,
               "The permission to consume was revoked");
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // it has no limit of time
    run_refuse(rt_container_of(deadline, struct broker_fetch_run, deadline),
               BROKER_REASON_NO_METADATA, broker_no_metadata);
}

static void on_service_close(struct broker_service_hook *hook) {
    run_refuse(rt_container_of(hook, struct broker_fetch_run, hook), BROKER_REASON_NOT_READY,
               "The broker is stopping");
}

// STARTING

// Delivers the refusal in a later turn, like a refusal from the topic's loop.
static void run_refuse_deferred(struct broker_fetch_run *run, enum broker_reason reason,
                                const char *why) {
    run->tasks++;
    run->visit.read.refusal = (struct broker_refusal){reason, why};
    read_result_post(&run->visit.read);
}

static void read_locally(struct broker_fetch_run *run) {
    assert(!run->is_visiting);
    run->is_visiting = true;
    run->tasks++;
    run->visit.service = broker_service_of_topic(run->service, &run->name);
    run->visit.read.range = run->range;
    if (run->fetch->principal && run->visit.service == run->service)
        run->visit.read.allowance = broker_principal_allowance(run->fetch->principal);
    broker_deadline_start(&run->deadline, run->service, 0, on_deadline);
    rt_task_init(&run->start, topic_loop_read_start, "broker.fetch");
    rt_post(run->visit.service->loop, &run->start);
}

static void read_from_owner(struct broker_fetch_run *run, const struct broker_location *owner) {
    if (!run->fetch->user)
        return run_refuse_deferred(run, BROKER_REASON_NOT_READY,
                                   "This broker does not own the topic");
    const struct broker_remote_read_options options = {.user = run->fetch->user,
                                                       .owner = owner,
                                                       .topic = run->name.full,
                                                       .subscription =
                                                           rt_buf_bytes(&run->subscription),
                                                       .range = run->range,
                                                       .done = on_remote_fetched,
                                                       .context = run};
    run->remote = broker_remote_read_open(run->service, &options);
    if (!run->remote)
        run_refuse_deferred(run, BROKER_REASON_NOT_READY, "The broker is starting or stopping");
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct broker_fetch_run *run = rt_container_of(query, struct broker_fetch_run, owner);
    if (err)
        return run_refuse(
            run, err == RT_EUNREACHABLE ? BROKER_REASON_NO_METADATA : BROKER_REASON_NOT_READY,
            query->why);
    if (run->fetch->place) owner_location_remember(run->fetch->place, &query->location);
    if (query->location.kind == BROKER_LOCATION_HERE) return read_locally(run);
    read_from_owner(run, &query->location);
}

static void owner_find(struct broker_fetch_run *run) {
    if (broker_resolve_is_here(run->service, &run->name)) return read_locally(run);
    const struct broker_fetch_place *place = run->fetch->place;
    if (place && place->is_here) {
        run->visit.wait.only_held = true;
        return read_locally(run);
    }
    if (place && place->urls.size) {
        const char *url = (const char *)place->urls.data;
        return read_from_owner(
            run, &(struct broker_location){.url = url, .url_tls = url + strlen(url) + 1});
    }
    run->owner.follows = true;
    run->owner.done = on_owner_found;
    broker_resolve_owner(run->service, &run->name, &run->owner);
}

static struct broker_access access_of(const struct broker_fetch_run *run) {
    return (struct broker_access){.action = BROKER_CONSUME,
                                  .topic = &run->name,
                                  .subscription = rt_buf_bytes(&run->subscription)};
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct broker_fetch_run *run = rt_container_of(permission, struct broker_fetch_run, permission);
    const struct broker_access access = access_of(run);
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return run_refuse(run, BROKER_REASON_NOT_AUTHORIZED, "The role may not consume the topic");
    if (err) return run_refuse(run, BROKER_REASON_NO_METADATA, broker_no_metadata);
    run->grant.revoked = on_revoked;
    broker_grant_watch(&run->grant, run->fetch->principal, &access);
    owner_find(run);
}

void broker_fetch_start(struct broker_service *service, struct broker_fetch *fetch) {
    struct broker_fetch_run *run = RT_NEW(struct broker_fetch_run);
    const char *why = NULL;
    assert(!fetch->run);
    fetch->run = run;
    fetch->fetched = (struct broker_fetched){0};
    fetch->is_out_of_range = false;
    run->service = service;
    run->fetch = fetch;
    run->range = fetch->range;
    broker_fetch_range_limit(&run->range);
    rt_buf_append(&run->subscription, fetch->subscription);
    rt_list_init(&run->hook.link);
    broker_service_ref(service);
    if (broker_service_is_stopping(service))
        return run_refuse_deferred(run, BROKER_REASON_NOT_READY, "The broker is stopping");
    run->hook.close = on_service_close;
    broker_service_hook_add(service, &run->hook);
    if (broker_resolve_name(fetch->topic, &run->full, &run->name, &why))
        return run_refuse_deferred(run, BROKER_REASON_TOPIC_NAME, why);
    if (!fetch->principal) return owner_find(run);
    size_t bytes = sizeof(*run) + run->range.bytes_min;  // what it may hold while it waits
    if (!broker_principal_admits(fetch->principal, bytes, "fetch"))
        return run_refuse_deferred(run, BROKER_REASON_TOO_MANY_REQUESTS,
                                   broker_role_memory_used_up);
    run->charged_bytes = bytes;
    broker_principal_charge(fetch->principal, bytes);
    const struct broker_access access = access_of(run);
    broker_permission_check(&run->permission, fetch->principal, &access, on_permission_checked);
}

void broker_fetch_hurry(struct broker_fetch *fetch) {
    if (fetch->run) fetch_stop_waiting(fetch->run);
}

void broker_fetch_abandon(struct broker_fetch *fetch) {
    struct broker_fetch_run *run = fetch->run;
    if (!run) return;
    run_detach_from_caller(run);
    run_maybe_free(run);
}
