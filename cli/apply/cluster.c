// Reads the cluster into items, in rounds of concurrent requests. A request that fails ends the
// run, so that an error is never mistaken for absence.
#include <string.h>

#include "cli/apply/apply.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"

struct reading;
// Handles a response. Returns false if it is an unexpected failure.
typedef bool take_fn(struct reading *self, const struct apply_request *request);

struct reading {
    struct apply *run;
    struct apply_requests next;
    struct rt_buf handlers;  // take_fn *, one for each of `next`
    bool reads_all;          // tenants and namespaces that the file does not name, too
};

static void request_add(struct reading *self, const struct apply_item *item, const char *path,
                        take_fn *take) {
    if (apply_request_find(self->run, &self->next, "GET", path)) return;
    apply_request_add(self->run, &self->next, item, "GET", path, NULL);
    rt_buf_append(&self->handlers, RT_BYTES((const void *)&take, sizeof(take)));
}

static void subpath_request_add(struct reading *self, const struct apply_item *item,
                                const char *last, take_fn *take) {
    const char *path = apply_item_path(self->run, item);
    request_add(self, item, rt_arena_print(&self->run->arena, "%s%s", path, last), take);
}

// Requests the page after that of `request`, if there is one.
static void next_page_request(struct reading *self, const struct apply_request *request,
                              take_fn *take) {
    struct rt_arena *arena = &self->run->arena;
    const char *next = json_string_value(json_object_get(request->answer, "next"));
    const char *after = strstr(request->path, "after=");
    if (next)
        request_add(self, request->item,
                    rt_arena_print(arena, "%.*safter=%s", (int)(after - request->path),
                                   request->path, users_encode(arena, next)),
                    take);
}

static void map_entries_add_as_items(struct apply *run, const struct apply_kind *kind,
                                     const struct apply_item *parent, json_t *map) {
    const char *name;
    const json_t *value;
    json_object_foreach(map, name, value) {
        if (!json_is_null(value)) apply_cluster_item_add(run, kind, parent, name, value);
    }
}

static bool is_wanted(const struct reading *self, const struct apply_kind *kind,
                      const struct apply_item *parent) {
    return self->run->flags.exports || apply_has_section(self->run, kind, parent);
}

// WITHIN A NAMESPACE

static void topic_add(struct apply *run, const struct apply_item *space, const char *name,
                      const json_t *row) {
    const char *target = json_string_value(json_object_get(row, "companionOf"));
    const char *full = rt_arena_print(&run->arena, "persistent://%s/%s", space->name, name);
    if (target) {
        const char *key = rt_arena_print(&run->arena, "%s/%s", space->name, target);
        if (!json_object_get(run->staging_topics, key))
            json_object_set_new(run->staging_topics, key, json_array());
        json_array_append_new(json_object_get(run->staging_topics, key), json_string(name));
        return;
    }
    struct apply_item *topic = apply_cluster_item_add(run, &apply_topic, space, name, row);
    topic->is_hidden = json_is_true(json_object_get(row, "isShadow"));
    if (topic->is_hidden && run->flags.exports)
        pulsar_complain("apply", "note: the shadow topic %s is left out", full);
    apply_policies_parse(run, topic, json_object_get(row, "policies"));
    map_entries_add_as_items(run, &apply_topic_property, topic, json_object_get(row, "properties"));
    const json_t *auth =
        json_object_get(json_object_get(run->records, space->name), "auth_policies");
    map_entries_add_as_items(run, &apply_topic_grant, topic,
                             json_object_get(json_object_get(auth, "destination_auth"), full));
}

// The first page also gives the cluster's name, which is the key of the namespace's rate limits.
static bool on_topics_page_read(struct reading *self, const struct apply_request *request) {
    struct apply *run = self->run;
    json_t *topics = json_object_get(request->answer, "topics");
    const char *name;
    const json_t *row;
    if (request->status == 404 && !apply_request_finds_nothing(request))
        pulsar_complain("apply", "the broker may be older than this command");
    if (request->failure || !json_is_object(topics)) return false;
    run->cluster_name = rt_json_text_of(request->answer, "cluster");
    if (strcmp(strstr(request->path, "after="), "after=") == 0)
        apply_policies_parse(run, request->item,
                             json_object_get(run->records, request->item->name));
    json_object_foreach(topics, name, row) topic_add(run, request->item, name, row);
    next_page_request(self, request, on_topics_page_read);
    return true;
}

static bool on_rules_page_read(struct reading *self, const struct apply_request *request) {
    const json_t *all = json_object_get(request->answer, "rules");
    if (request->failure || !json_is_array(all)) return false;
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *rules = apply_json_keep(self->run, json_copy(json_array_get(all, i)));
        json_object_del(rules, "principal");
        apply_cluster_item_add(self->run, &apply_rules, request->item,
                               rt_json_text_of(json_array_get(all, i), "principal"), rules);
    }
    next_page_request(self, request, on_rules_page_read);
    return true;
}

static bool lacks_amqp(const struct apply_request *request) {
    return request->status == 405 &&
           strstr(rt_json_text_of(request->answer, "reason"), "no AMQP listener");
}

static bool on_amqp_definitions_read(struct reading *self, const struct apply_request *request) {
    if (lacks_amqp(request)) return !apply_has_amqp(self->run, request->item);
    if (!request->failure) apply_amqp_parse(self->run, request->item, request->answer);
    return !request->failure;
}

// Checks that AMQP is available, for a namespace that is yet to be created.
static bool on_amqp_listener_probed(struct reading *self, const struct apply_request *request) {
    (void)self;
    return !lacks_amqp(request);
}

static bool on_namespace_read(struct reading *self, const struct apply_request *request) {
    struct apply *run = self->run;
    const struct apply_item *space = request->item;
    if (request->failure) return false;
    const json_t *auth = json_object_get(request->answer, "auth_policies");
    json_object_set(run->records, space->name, request->answer);
    map_entries_add_as_items(run, &apply_space_property, space,
                             json_object_get(request->answer, "properties"));
    map_entries_add_as_items(run, &apply_space_grant, space,
                             json_object_get(auth, "namespace_auth"));
    subpath_request_add(self, space, "/topicSettings?after=", on_topics_page_read);
    if (is_wanted(self, &apply_rules, space))
        subpath_request_add(self, space, "/rules?after=", on_rules_page_read);
    if (!space->twin || apply_has_amqp(run, space))
        request_add(self, space, apply_amqp_path(run, space, "definitions"),
                    on_amqp_definitions_read);
    return true;
}

// TENANTS AND NAMESPACES

static bool on_namespaces_listed(struct reading *self, const struct apply_request *request) {
    struct apply *run = self->run;
    const bool reads_others =
        run->flags.exports || (run->flags.prunes && apply_has_kind(run, &apply_space));
    if (apply_request_finds_nothing(request)) return true;
    if (request->failure) return false;
    json_object_set_new(run->tenants, strchr(request->path, '/') + 1, json_true());
    for (size_t i = 0; i < json_array_size(request->answer); i++) {
        const char *name = json_string_value(json_array_get(request->answer, i));
        if (!name) return false;
        struct apply_item *space = apply_cluster_item_add(run, &apply_space, NULL, name, NULL);
        space->is_hidden = strchr(name, '/') != strrchr(name, '/');  // a name of Pulsar 1
        if (space->is_hidden && run->flags.exports)
            pulsar_complain("apply", "note: the namespace %s is left out, for its name", name);
        if (space->twin || (reads_others && !space->is_hidden))
            subpath_request_add(self, space, "", on_namespace_read);
    }
    return true;
}

static void namespaces_request(struct reading *self, const char *tenant) {
    request_add(self, NULL, rt_arena_print(&self->run->arena, "namespaces/%s", tenant),
                on_namespaces_listed);
}

static bool on_tenant_limits_read(struct reading *self, const struct apply_request *request) {
    map_entries_add_as_items(self->run, &apply_limit, request->item,
                             json_object_get(request->answer, "limits"));
    return !request->failure;
}

static bool on_tenant_read(struct reading *self, const struct apply_request *request) {
    if (request->failure) return false;
    const struct apply_item *tenant = apply_cluster_item_add(
        self->run, &apply_tenant, NULL, strchr(request->path, '/') + 1, request->answer);
    if (is_wanted(self, &apply_limit, tenant))
        subpath_request_add(self, tenant, "/limits", on_tenant_limits_read);
    return true;
}

static bool on_tenants_listed(struct reading *self, const struct apply_request *request) {
    struct apply *run = self->run;
    for (size_t i = 0; !request->failure && i < json_array_size(request->answer); i++) {
        const char *name = json_string_value(json_array_get(request->answer, i));
        if (!name) return false;
        if (strcmp(name, APPLY_OWN_TENANT) == 0 ||
            (!self->reads_all && !apply_item_find(run, &run->file, &apply_tenant, NULL, name)))
            continue;
        request_add(self, NULL, rt_arena_print(&run->arena, "tenants/%s", name), on_tenant_read);
        if (self->reads_all && !json_object_get(run->tenants, name)) namespaces_request(self, name);
    }
    return !request->failure;
}

// THE CLUSTER

static bool on_users_page_read(struct reading *self, const struct apply_request *request) {
    const json_t *all = json_object_get(request->answer, "users");
    if (request->failure || !json_is_array(all)) return false;
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *row = json_array_get(all, i);
        struct apply_item *user =
            apply_cluster_item_add(self->run, &apply_user, NULL, rt_json_text_of(row, "name"), row);
        if (json_is_true(json_object_get(row, "hasPassword")))
            user->password = rt_json_text_of(row, "hash");
    }
    next_page_request(self, request, on_users_page_read);
    return true;
}

static bool on_broker_settings_read(struct reading *self, const struct apply_request *request) {
    self->run->cluster_name = rt_json_text_of(request->answer, "clusterName");
    self->run->superuser_roles = rt_json_text_of(request->answer, "superUserRoles");
    return !request->failure && self->run->cluster_name[0];
}

// Ignores a failure, since the list only serves a check that the broker makes, too.
static bool on_clusters_listed(struct reading *self, const struct apply_request *request) {
    if (!request->failure) self->run->clusters = request->answer;
    return true;
}

static bool request_round_run(struct reading *self) {
    struct apply_requests round = self->next;
    struct rt_buf handlers = self->handlers;
    bool is_read = true;
    self->next = (struct apply_requests){0};
    self->handlers = (struct rt_buf){0};
    apply_requests_send(self->run, &round);
    for (size_t i = 0; is_read && i < round.count; i++) {
        take_fn *take;
        memcpy((void *)&take, handlers.data + i * sizeof(take), sizeof(take));
        is_read = take(self, round.all[i]);
        if (!is_read && !round.all[i]->failure) round.all[i]->failure = "the answer is incomplete";
        if (!is_read) apply_failure_print(self->run, round.all[i]);
    }
    apply_requests_fini(&round);
    rt_buf_fini(&handlers);
    return is_read;
}

static void first_requests_add(struct reading *self) {
    struct apply *run = self->run;
    const bool has_users = is_wanted(self, &apply_user, NULL);
    const bool has_tenants = is_wanted(self, &apply_tenant, NULL);
    self->reads_all = run->flags.exports || (run->flags.prunes && has_tenants);
    if (has_users || has_tenants)
        request_add(self, NULL, "brokers/configuration/runtime", on_broker_settings_read);
    if (has_users)
        request_add(self, NULL, run->flags.exports ? "users?after=" : "users?hashes=true&after=",
                    on_users_page_read);
    for (size_t i = 0; i < run->file.count; i++) {
        const struct apply_item *item = run->file.all[i];
        if (item->kind != &apply_space) continue;
        namespaces_request(self, apply_tenant_of(run, item));
        if (apply_has_amqp(run, item))
            request_add(self, NULL, "/admin/v3/amqp/vhosts", on_amqp_listener_probed);
    }
    if (has_tenants) request_add(self, NULL, "tenants", on_tenants_listed);
    request_add(self, NULL, "clusters", on_clusters_listed);
}

bool apply_cluster_read(struct apply *run) {
    struct reading self = {.run = run};
    // The first request goes through the session, which explains a wrong address or certificate,
    // and remembers the host that answers.
    bool is_read = admin_ask(&run->session, "GET", "brokers/version", RT_BYTES("", 0));
    if (is_read) first_requests_add(&self);
    while (is_read && self.next.count) is_read = request_round_run(&self);
    apply_requests_fini(&self.next);
    rt_buf_fini(&self.handlers);
    return is_read;
}
