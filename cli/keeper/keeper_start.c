// Sets up what a Helm chart cannot without reading the cluster: the initial number of pods, and a
// stable token.
#include <stdio.h>
#include <string.h>

#include "cli/keeper/keeper_tier.h"
#include "runtime/json/base64_text.h"
#include "runtime/log.h"

enum { TOKEN_WORDS = 4 };

// Finds how many metadata servers to start. A StatefulSet created without spec.replicas has one
// pod, which is no majority. That pod's server reports how many servers have data. If it has no
// data itself, all wanted servers may start. Otherwise only those with data start now, since empty
// servers could found a second cluster.
static rt_err initial_meta_server_count(struct keeper_view *view, int *count, struct rt_why *why) {
    char server[RT_HTTP_ADDRESS_SIZE];
    const char *line = view->options->metadata_address;
    const char *port = strrchr(view->options->metadata_admin, ':');
    json_t *answer = NULL;
    int status = 0;
    if (strncmp(line, "POD", 3) != 0 || !port) return RT_OK;
    snprintf(server, sizeof(server), "%s-0%.*s%s", view->set_name, (int)strcspn(line + 3, ":"),
             line + 3, port);
    rt_err err =
        keeper_metadata_call(view->api, server, "", "GET", "/meta/members", &status, &answer, why);
    const json_t *members = json_object_get(answer, "members");
    if (!err && !json_is_array(members))
        err = rt_why_set(why, RT_EPROTO, "%s does not list its members", server);
    if (!err && !json_array_size(members)) *count = view->tier.wanted;
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_int_t id = json_integer_value(json_object_get(json_array_get(members, i), "id"));
        if (id > *count && id <= KEEPER_SERVERS_MAX) *count = (int)id;
    }
    json_decref(answer);
    return err;
}

// Starts all new bookies without waiting for the metadata service, so that `helm install --wait`
// waits for all of them.
static rt_err first_pods_start(struct keeper_view *view, struct rt_why *why) {
    int count = 1;
    rt_err err = RT_OK;
    if (view->tier.replicas != 1 || view->tier.wanted <= 1) return RT_OK;
    if (!view->has_bookies)
        err = initial_meta_server_count(view, &count, why);
    else if (!view->set.status[0] && view->set.by_disk == KEEPER_NONE)
        count = view->tier.wanted;
    if (err || count == 1) return err;
    rt_log_info("keeper", "%s: starts %d pods", view->set_name, count);
    return keeper_set_patch(view, NULL, NULL, count, why);
}

rt_err keeper_replica_count_adopt(struct keeper_view *view, struct rt_why *why) {
    rt_err err = RT_OK;
    if (view->set.is_desired_value_new)
        err = keeper_set_patch(view, KEEPER_WANTED, view->set.desired, 0, why);
    if (!err) err = first_pods_start(view, why);
    if (!err && view->set.lacks_ownership) err = keeper_replicas_take_ownership(view, why);
    return err;
}

rt_err keeper_token_generate(struct keeper_api *api, const struct keeper_options *options,
                             struct rt_why *why) {
    char token[TOKEN_WORDS * 16 + 1];
    unsigned long long words[TOKEN_WORDS];
    json_t *kept;
    rt_machine_entropy(api->machine, words, sizeof(words));
    for (size_t i = 0; i < TOKEN_WORDS; i++) snprintf(token + 16 * i, 17, "%016llx", words[i]);
    json_t *data = json_pack("{s:o}", "token", rt_json_base64(rt_bytes_of(token)));
    rt_err err =
        keeper_secret_fill(api, options->namespace, options->metadata_secret, data, &kept, why);
    json_decref(kept);
    return err;
}
