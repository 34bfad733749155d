#include "cli/keeper/keeper_tier.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "k8s/keeper/volumes.h"
#include "runtime/digest/crc32c.h"

static const char zone_label[] = "topology.kubernetes.io/zone";

// KUBERNETES

static rt_err k8s_object_get(struct keeper_view *view, const char *path, json_t **object,
                             struct rt_why *why) {
    json_decref(*object);
    *object = NULL;
    return keeper_api_call(view->api, "GET", path, NULL, object, why);
}

static rt_err objects_list(struct keeper_view *view, const char *kind, const char *selector,
                           json_t **items, struct rt_why *why) {
    char path[KEEPER_PATH_SIZE];
    snprintf(path, sizeof(path), "/api/v1/namespaces/%s/%s?labelSelector=%s",
             view->options->namespace, kind, selector);
    return k8s_object_get(view, path, items, why);
}

static rt_err objects_read(struct keeper_view *view, struct rt_why *why) {
    char path[KEEPER_PATH_SIZE];
    json_t *set = NULL;
    snprintf(path, sizeof(path), "/apis/apps/v1/namespaces/%s/statefulsets/%s",
             view->options->namespace, view->set_name);
    view->tier = (struct keeper_tier){.has_bookies = view->has_bookies};
    rt_err err = k8s_object_get(view, path, &set, why);
    if (!err && !keeper_set_read(set, &view->set, &view->tier))
        err = rt_why_set(why, RT_EPROTO, "StatefulSet %s is not complete", view->set_name);
    json_decref(view->sizes);
    view->sizes = err ? NULL : keeper_sizes_read(set);
    json_decref(set);
    if (!err) err = keeper_replica_count_adopt(view, why);
    if (!err) err = objects_list(view, "pods", view->set.selector, &view->pods, why);
    if (!err)
        err = objects_list(view, "persistentvolumeclaims", view->set.selector, &view->claims, why);
    if (err) return err;
    keeper_disks_apply(view);
    bool is_whole = keeper_pods_read(view->pods, &view->set, &view->tier) &&
                    keeper_claims_read(view->claims, &view->set, &view->tier);
    return is_whole ? RT_OK : rt_why_set(why, RT_EPROTO, "Kubernetes does not list its objects");
}

// BOOKIES

static void bookie_add_from_cookie(struct keeper_view *view, struct rt_bytes cookie) {
    const char *id = rt_arena_text(&view->arena, cookie);
    int number = keeper_bookie_number(&view->set, view->options->namespace, id);
    if (number == KEEPER_NONE) return;
    view->tier.servers[number].is_member = true;
    view->bookies[number] = id;
}

// Reads the drain status of the leaving bookie. A stopped bookie's ledgers are copied without a
// drain.
static rt_err drain_read(struct keeper_view *view, struct rt_why *why) {
    struct keeper_tier *tier = &view->tier;
    int last = tier->replicas - 1;
    view->drain = (struct keeper_drain){0};
    bool leaves = tier->wanted && tier->wanted <= last && tier->leaving == last;
    if (!leaves || last >= KEEPER_SERVERS_MAX || !view->bookies[last]) return RT_OK;
    rt_err err = keeper_drain(view->ledgers, view->bookies[last], DRAIN_STATUS, &view->drain, why);
    bool is_lost = !view->drain.runs && !tier->servers[last].is_running;
    tier->servers[last].is_drained =
        !err && !view->drain.ledgers && (view->drain.state == DRAIN_DRAINED || is_lost);
    return err;
}

// Checks for a pod that was removed without the keeper, such as by `helm rollback`, since its
// bookie may still be needed.
static rt_err removed_bookie_need_check(struct keeper_view *view, struct rt_why *why) {
    struct keeper_tier *tier = &view->tier;
    struct keeper_drain drain;
    int i = tier->replicas > tier->wanted ? tier->replicas : tier->wanted;
    while (i < KEEPER_SERVERS_MAX && !tier->servers[i].is_member) i++;
    if (!tier->wanted || i >= KEEPER_SERVERS_MAX || i == tier->leaving) return RT_OK;
    if (!tier->servers[i].has_claims || tier->servers[i].has_pod) return RT_OK;
    rt_err err = keeper_drain(view->ledgers, view->bookies[i], DRAIN_STATUS, &drain, why);
    tier->servers[i].is_needed = !err && drain.ledgers;
    return err;
}

static rt_err bookies_read(struct keeper_view *view, struct rt_why *why) {
    const struct rt_bytes *cookies;
    size_t count;
    rt_arena_clear(&view->arena);
    memset(view->bookies, 0, sizeof(view->bookies));
    rt_err err = keeper_cookies(view->ledgers, &view->arena, &cookies, &count, why);
    for (size_t i = 0; i < count && !err; i++) bookie_add_from_cookie(view, cookies[i]);
    if (!err) err = drain_read(view, why);
    return err ? err : removed_bookie_need_check(view, why);
}

// METADATA SERVERS. Their ids are the numbers of their pods plus one.

static rt_err members_read(struct keeper_view *view, struct rt_why *why) {
    json_t *answer = NULL;
    int status;
    rt_err err = keeper_metadata_call(view->api, view->options->metadata_admin, "", "GET",
                                      "/meta/members", &status, &answer, why);
    const json_t *members = json_object_get(answer, "members");
    if (!err && !json_array_size(members))
        err = rt_why_set(why, RT_EPROTO, "the metadata servers do not say who their members are");
    for (size_t i = 0; i < json_array_size(members) && !err; i++) {
        const json_t *member = json_array_get(members, i);
        json_int_t number = json_integer_value(json_object_get(member, "id")) - 1;
        if (number < 0 || number >= KEEPER_SERVERS_MAX) continue;
        const char *address = keeper_text(member, "address", NULL);
        if (number >= view->tier.replicas && !keeper_has_address(&view->set, (int)number, address))
            err = rt_why_set(why, RT_EBUSY, "member %d is no pod of it and must stay: %s",
                             (int)number + 1, address);
        // A wanted server counts as a member once it has a vote. One that is to leave counts until
        // it is removed completely.
        bool votes = strcmp(keeper_text(member, "role", NULL), "participant") == 0;
        view->tier.servers[number].is_member = votes || number >= view->tier.wanted;
    }
    json_decref(answer);
    return err;
}

static void address_print(const struct keeper_view *view, int server, struct rt_buf *path) {
    const char *line = view->options->metadata_address, *pod = strstr(line, "POD");
    struct rt_buf text = {0};
    rt_buf_print(&text, "%.*s%s-%d%s", (int)(pod ? pod - line : 0), line, view->set_name, server,
                 pod ? pod + 3 : line);
    rt_buf_print(path, "?address=");
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool is_plain = c == '.' || c == '-' || (c >= '0' && c <= '9') ||
                        ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
        rt_buf_print(path, is_plain ? "%c" : "%%%02X", c);
    }
    rt_buf_fini(&text);
}

rt_err keeper_member_change(struct keeper_view *view, int server, bool joins, struct rt_why *why) {
    struct rt_buf path = {0};
    json_t *answer = NULL;
    int status;
    rt_buf_print(&path, "/meta/members/%d", server + 1);
    if (joins) address_print(view, server, &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    rt_err err = keeper_metadata_call(view->api, view->options->metadata_admin,
                                      view->options->metadata_token, joins ? "PUT" : "DELETE",
                                      (const char *)path.data, &status, &answer, why);
    rt_buf_fini(&path);
    const char *step = keeper_text(answer, "step", NULL);
    if (!step[0]) step = keeper_text(answer, "reason", NULL);
    if (!err && status != 200)
        err = rt_why_set(why, status == 202 || status >= 500 ? RT_EAGAIN : RT_EBUSY, "%s", step);
    json_decref(answer);
    return err;
}

// RACKS

// The zone of a pod's node. Newer versions of Kubernetes copy it to the pod.
static rt_err zone_find(struct keeper_view *view, const json_t *pod, char zone[KEEPER_NODE_SIZE],
                        struct rt_why *why) {
    char path[KEEPER_PATH_SIZE];
    json_t *node = NULL;
    const char *text = keeper_text(pod, "metadata", "labels", zone_label, NULL);
    rt_err err = RT_OK;
    if (!text[0]) {
        snprintf(path, sizeof(path), "/api/v1/nodes/%s",
                 keeper_text(pod, "spec", "nodeName", NULL));
        err = k8s_object_get(view, path, &node, why);
        text = keeper_text(node, "metadata", "labels", zone_label, NULL);
    }
    snprintf(zone, KEEPER_NODE_SIZE, "/%s", text);
    json_decref(node);
    return err;
}

// Writes to `name` the name that a pod's server has in the record of racks. Returns false if the
// pod has none.
typedef bool server_name_fn(const struct keeper_view *view, const char *pod,
                            char name[KEEPER_PATH_SIZE]);

static bool bookie_name(const struct keeper_view *view, const char *pod,
                        char name[KEEPER_PATH_SIZE]) {
    int number = keeper_number_of(&view->set, pod);
    if (number == KEEPER_NONE || !view->bookies[number]) return false;
    snprintf(name, KEEPER_PATH_SIZE, "%s", view->bookies[number]);
    return true;
}

static bool broker_name(const struct keeper_view *view, const char *pod,
                        char name[KEEPER_PATH_SIZE]) {
    const char *domain = view->options->broker_domain;
    snprintf(name, KEEPER_PATH_SIZE, "%s%s%s", pod, domain[0] ? "." : "", domain);
    return true;
}

static bool scheduled_pod_server_name(const struct keeper_view *view, const json_t *pod,
                                      server_name_fn *name_of, char name[KEEPER_PATH_SIZE]) {
    return keeper_text(pod, "spec", "nodeName", NULL)[0] &&
           name_of(view, keeper_text(pod, "metadata", "name", NULL), name);
}

static rt_err racks_write(struct keeper_view *view, const json_t *list, server_name_fn *name_of,
                          uint32_t *written, struct rt_why *why) {
    const json_t *pods = json_object_get(list, "items");
    char name[KEEPER_PATH_SIZE], zone[KEEPER_NODE_SIZE];
    uint32_t sum = 1;
    rt_err err = RT_OK;
    for (size_t i = 0; i < json_array_size(pods); i++) {
        const json_t *pod = json_array_get(pods, i);
        if (!scheduled_pod_server_name(view, pod, name_of, name)) continue;
        sum = rt_crc32c(sum, rt_bytes_of(name));
        sum = rt_crc32c(sum, rt_bytes_of(keeper_text(pod, "spec", "nodeName", NULL)));
    }
    if (sum == *written) return RT_OK;
    for (size_t i = 0; i < json_array_size(pods) && !err; i++) {
        const json_t *pod = json_array_get(pods, i);
        if (!scheduled_pod_server_name(view, pod, name_of, name)) continue;
        err = zone_find(view, pod, zone, why);
        if (!err && zone[1]) err = keeper_rack_set(view->ledgers, name, zone, why);
    }
    if (!err) *written = sum;
    return err;
}

rt_err keeper_racks_write(struct keeper_view *view, struct rt_why *why) {
    json_t *brokers = NULL;
    rt_err err = racks_write(view, view->pods, bookie_name, &view->racks_written, why);
    if (err || !view->options->broker_pods[0]) return err;
    err = objects_list(view, "pods", view->options->broker_pods, &brokers, why);
    if (!err) err = racks_write(view, brokers, broker_name, &view->broker_racks_written, why);
    json_decref(brokers);
    return err;
}

rt_err keeper_view_read(struct keeper_view *view, struct rt_why *why) {
    rt_err err = objects_read(view, why);
    if (err) return err;
    if (view->awaits_metadata) return rt_why_set(why, RT_EAGAIN, "no metadata server serves yet");
    return view->has_bookies ? bookies_read(view, why) : members_read(view, why);
}
