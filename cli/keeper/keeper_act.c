// Does what k8s/keeper/plan.h decides for a tier.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/keeper/keeper_tier.h"
#include "k8s/keeper/volumes.h"
#include "runtime/log.h"

// Reports what the keeper is doing, in the log and in an annotation of the StatefulSet.
static void status_report(struct keeper_view *view, const char *status) {
    struct rt_why why = {{0}};
    if (strcmp(status, view->set.status) == 0) return;
    rt_log_info("keeper", "%s: %s", view->set_name, status);
    // If the object has changed meanwhile, the next round shows the status.
    rt_err err = keeper_set_patch(view, KEEPER_STATUS, status, 0, &why);
    if (err && err != RT_EAGAIN)
        rt_log_warn("keeper", "the state cannot be shown reason=\"%s\"", why.text);
}

// ACTIONS. They return RT_EAGAIN or RT_EBUSY while they are not complete; `why` then says what is
// missing.

static void claim_path(const struct keeper_view *view, const json_t *claim,
                       char path[KEEPER_PATH_SIZE]) {
    snprintf(path, KEEPER_PATH_SIZE, "/api/v1/namespaces/%s/persistentvolumeclaims/%s",
             view->options->namespace, keeper_text(claim, "metadata", "name", NULL));
}

// Deletes a server's volume claims. An empty patch first checks that the StatefulSet has not
// changed since it was read: the server may be back, and claims of the same names in use again.
static rt_err volume_claims_delete(struct keeper_view *view, int server, struct rt_why *why) {
    const json_t *claims = json_object_get(view->claims, "items");
    rt_err err = keeper_set_patch(view, NULL, NULL, 0, why);
    if (!err && !view->has_bookies) err = keeper_member_change(view, server, false, why);
    for (size_t i = 0; i < json_array_size(claims) && !err; i++) {
        char path[KEEPER_PATH_SIZE];
        json_t *answer = NULL;
        const json_t *claim = json_array_get(claims, i);
        const char *name = keeper_text(claim, "metadata", "name", NULL);
        if (keeper_number_of(&view->set, name) != server) continue;
        claim_path(view, claim, path);
        rt_log_info("keeper", "deletes a volume claim=%s", name);
        err = keeper_api_call(view->api, "DELETE", path, NULL, &answer, why);
        if (err == RT_ENOTFOUND) err = RT_OK;
        json_decref(answer);
    }
    return err;
}

rt_err keeper_volumes_grow(struct keeper_view *view, struct rt_why *why) {
    const json_t *claims = json_object_get(view->claims, "items");
    rt_err err = RT_OK;
    for (size_t i = 0; i < json_array_size(claims) && !err; i++) {
        const json_t *claim = json_array_get(claims, i);
        const char *size = keeper_claim_growth(&view->set, view->sizes, claim);
        if (!size) continue;
        char path[KEEPER_PATH_SIZE];
        json_t *answer = NULL;
        claim_path(view, claim, path);
        json_t *body =
            json_pack("{s:{s:{s:{s:s}}}}", "spec", "resources", "requests", "storage", size);
        err = keeper_api_call(view->api, "PATCH", path, body, &answer, why);
        json_decref(answer);
        if (!err)
            rt_log_info("keeper", "enlarges a volume claim=%s size=%s",
                        keeper_text(claim, "metadata", "name", NULL), size);
    }
    return err;
}

static rt_err server_decommission(struct keeper_view *view, int server, struct rt_why *why) {
    if (!view->has_bookies) return keeper_member_change(view, server, false, why);
    rt_err err = keeper_decommission(view->ledgers, view->bookies[server], why);
    if (!err && view->tier.leaving == server)
        err = keeper_set_patch(view, KEEPER_LEAVING, "", 0, why);
    return err;
}

static rt_err server_removal_cancel(struct keeper_view *view, int server, struct rt_why *why) {
    struct keeper_drain drain;
    rt_err err = RT_OK;
    if (view->has_bookies && view->bookies[server])
        err = keeper_drain(view->ledgers, view->bookies[server], DRAIN_CANCEL, &drain, why);
    return err ? err : keeper_set_patch(view, KEEPER_LEAVING, "", 0, why);
}

// Sets the annotation before it starts a drain. That marks the drain as one that the keeper may
// end.
static rt_err server_removal_advance(struct keeper_view *view, int server, struct rt_why *why) {
    struct keeper_drain *drain = &view->drain;
    if (!view->has_bookies) return keeper_member_change(view, server, false, why);
    if (view->tier.leaving != server)
        return keeper_number_annotation_patch(view, KEEPER_LEAVING, server, why);
    rt_err err = RT_OK;
    if (drain->state != DRAIN_DRAINING)
        err = keeper_drain(view->ledgers, view->bookies[server], DRAIN_START, drain, why);
    if (err) return err;
    if (drain->state == DRAIN_REFUSED) return rt_why_set(why, RT_EBUSY, "%s", drain->why.text);
    return rt_why_set(why, RT_EAGAIN, "%" PRIu64 " ledgers are left", drain->ledgers);
}

// Permits the scale-down. The list of members that was read may be stale, so the metadata leader
// first confirms that the server is no longer a member.
static rt_err scale_down_allow(struct keeper_view *view, int replicas, struct rt_why *why) {
    char value[48];
    rt_err err = view->has_bookies ? RT_OK : keeper_member_change(view, replicas, false, why);
    if (err) return err;
    snprintf(value, sizeof(value), "%d@%" PRId64, replicas, view->set.generation);
    return keeper_set_patch(view, KEEPER_ALLOWED, value, 0, why);
}

static rt_err step_execute(struct keeper_view *view, const struct keeper_step *step,
                           struct rt_why *why) {
    switch (step->action) {
    case KEEPER_REST: return RT_OK;
    case KEEPER_WAIT: return rt_why_set(why, RT_EAGAIN, "%s", step->reason);
    case KEEPER_FREE: return volume_claims_delete(view, step->server, why);
    case KEEPER_FORGET: return server_decommission(view, step->server, why);
    case KEEPER_FORBID: return keeper_set_patch(view, KEEPER_ALLOWED, "", 0, why);
    case KEEPER_STAY: return server_removal_cancel(view, step->server, why);
    case KEEPER_JOIN: return keeper_member_change(view, step->server, true, why);
    case KEEPER_LEAVE: return server_removal_advance(view, step->server, why);
    case KEEPER_ALLOW: return scale_down_allow(view, step->replicas, why);
    case KEEPER_SCALE: return keeper_set_patch(view, NULL, NULL, step->replicas, why);
    }
    return RT_OK;
}

// What is being done, such as "drains pulsar-bookie-4: 12 ledgers are left".
static void step_print(const struct keeper_view *view, const struct keeper_step *step,
                       const char *detail, char text[KEEPER_STATUS_SIZE]) {
    static const char *const verbs[] = {[KEEPER_WAIT] = "waits for",
                                        [KEEPER_FREE] = "deletes the volumes of",
                                        [KEEPER_FORGET] = "decommissions",
                                        [KEEPER_STAY] = "ends the drain of",
                                        [KEEPER_JOIN] = "adds",
                                        [KEEPER_LEAVE] = "drains"};
    const char *name = view->set_name;
    switch (step->action) {
    case KEEPER_REST:
        snprintf(text, KEEPER_STATUS_SIZE, "complete: %d servers", view->tier.replicas);
        break;
    case KEEPER_FORBID:
    case KEEPER_ALLOW:
    case KEEPER_SCALE:
        snprintf(text, KEEPER_STATUS_SIZE, "changes the number of pods%s%.300s",
                 detail[0] ? ": " : "", detail);
        break;
    default:
        snprintf(text, KEEPER_STATUS_SIZE, "%s %.100s-%d%s%.300s", verbs[step->action], name,
                 step->server, detail[0] ? ": " : "", detail);
    }
}

enum keeper_progress keeper_act(struct keeper_view *view) {
    const struct keeper_step step = keeper_plan(&view->tier);
    struct rt_why why = {{0}};
    char text[KEEPER_STATUS_SIZE];
    rt_err err = step_execute(view, &step, &why);
    if (err == RT_EAGAIN && step.action == KEEPER_SCALE) return KEEPER_ACTIVE;  // it has changed
    step_print(view, &step, err ? why.text : "", text);
    status_report(view, text);
    return step.action == KEEPER_REST ? KEEPER_IDLE : err ? KEEPER_WAITING : KEEPER_ACTIVE;
}
