// Changes a StatefulSet. A patch names the version that was read, so it fails if the object has
// changed since. Helm reports our field manager's name if it changes the number of pods at the same
// moment.
#include <stdio.h>

#include "cli/keeper/keeper_tier.h"

static rt_err statefulset_patch(struct keeper_view *view, const char *method, json_t *body,
                                struct rt_why *why) {
    char path[KEEPER_PATH_SIZE];
    json_t *answer = NULL;
    snprintf(path, sizeof(path),
             "/apis/apps/v1/namespaces/%s/statefulsets/%s?fieldManager=" KEEPER_MANAGER,
             view->options->namespace, view->set_name);
    rt_err err = keeper_api_call(view->api, method, path, body, &answer, why);
    if (!err) (void)keeper_set_read(answer, &view->set, &view->tier);
    json_decref(answer);
    return err;
}

rt_err keeper_replicas_take_ownership(struct keeper_view *view, struct rt_why *why) {
    json_t *body = json_pack("{s:s,s:s,s:{s:s,s:s},s:{s:i}}", "apiVersion", "apps/v1", "kind",
                             "StatefulSet", "metadata", "name", view->set.name, "resourceVersion",
                             view->set.version, "spec", "replicas", view->tier.replicas);
    return statefulset_patch(view, KEEPER_APPLY, body, why);
}

rt_err keeper_set_patch(struct keeper_view *view, const char *annotation, const char *value,
                        int replicas, struct rt_why *why) {
    json_t *body = json_object(), *metadata = json_object();
    json_object_set_new(body, "metadata", metadata);
    json_object_set_new(metadata, "resourceVersion", json_string(view->set.version));
    if (annotation) {
        json_t *annotations = json_object();
        json_object_set_new(annotations, annotation, value[0] ? json_string(value) : json_null());
        json_object_set_new(metadata, "annotations", annotations);
    }
    if (replicas) json_object_set_new(body, "spec", json_pack("{s:i}", "replicas", replicas));
    return statefulset_patch(view, "PATCH", body, why);
}

rt_err keeper_number_annotation_patch(struct keeper_view *view, const char *annotation, int number,
                                      struct rt_why *why) {
    char value[16];
    snprintf(value, sizeof(value), "%d", number);
    return keeper_set_patch(view, annotation, value, 0, why);
}
