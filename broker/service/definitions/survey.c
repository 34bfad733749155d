// Finds the namespaces that are replicated. While there is no other cluster, it watches only the
// list of clusters. For a tenant limited to one cluster, it watches only the tenant's record.
#include <string.h>

#include "broker/records/follower.h"
#include "broker/service/definitions/state.h"

#define CLUSTERS "/admin/clusters"
#define POLICIES "/admin/policies"

// A cluster, a tenant or a namespace.
struct item {
    UT_hash_handle hh;
    struct broker_definitions *all;
    struct item *tenant;  // of a namespace
    struct broker_follower *record, *list;
    struct item *spaces;  // of a tenant
    json_t *allowed;      // the clusters of a tenant; NULL: its record has not been read
    bool is_admitted;     // another cluster sends definitions to the namespace
    bool is_read;         // the record of a namespace, after that of its tenant
    char name[];
};

struct definitions_survey {
    struct broker_follower *cluster_list, *tenant_list;
    struct item *clusters, *tenants;
};

static json_t *record_parse(const struct meta_record_op *op) {
    json_t *record = NULL;
    if (op) RT_IGNORE(rt_json_parse(op->data, &record, NULL));  // then nothing is sent
    return record;
}

static const char *own_cluster(const struct broker_definitions *all) {
    return broker_service_cluster(all->service);
}

static struct broker_follower *follow(const struct broker_definitions *all, const char *folder,
                                      const char *name, bool lists_children,
                                      broker_record_changed_fn *changed, void *owner) {
    const struct broker_follower_options options = {.loop = all->service->loop,
                                                    .records = broker_service_records(all->service),
                                                    .retry = RT_RETRY_NORMAL,
                                                    .lists_children = lists_children,
                                                    .owner = owner,
                                                    .changed = changed};
    return broker_follower_start(&options, folder, name);
}

// `root` ends where `name` begins.
static struct item *item_get_or_add(struct broker_definitions *all, struct item **items,
                                    const char *root, struct rt_bytes name,
                                    broker_record_changed_fn *changed) {
    struct item *item = NULL;
    HASH_FIND(hh, *items, name.data, name.size, item);
    if (item) return item;
    item = rt_alloc_zero(1, sizeof(*item) + name.size + 1);
    memcpy(item->name, name.data, name.size);
    HASH_ADD_KEYPTR(hh, *items, item->name, name.size, item);
    item->all = all;
    item->record = follow(all, root, item->name, false, changed, item);
    return item;
}

static void item_free(struct item **items, struct item *item) {
    while (item->spaces) item_free(&item->spaces, item->spaces);
    struct definitions_space *space =
        item->tenant ? definitions_space_find(item->all, rt_bytes_of(item->name)) : NULL;
    if (space) definitions_space_close(space);
    HASH_DEL(*items, item);
    broker_follower_stop(item->record);
    broker_follower_stop(item->list);
    json_decref(item->allowed);
    rt_free(item);
}

// NAMESPACES

static void on_namespace_record_changed(void *owner, const struct meta_record_op *op) {
    struct item *self = owner;
    if (!op) return item_free(&self->tenant->spaces, self);
    if (!self->tenant->allowed) return;
    self->is_read = true;
    json_t *record = record_parse(op);
    json_t *clusters = broker_definition_peer_clusters(record, own_cluster(self->all));
    for (size_t i = json_array_size(clusters); i--;) {
        const char *name = json_string_value(json_array_get(clusters, i));
        if (!rt_json_has_text(self->tenant->allowed, name)) json_array_remove(clusters, i);
    }
    bool is_open = !json_is_true(json_object_get(record, "deleted")) &&
                   (json_array_size(clusters) || self->is_admitted);
    struct definitions_space *space = definitions_space_find(self->all, rt_bytes_of(self->name));
    if (is_open)
        definitions_space_set(self->all, self->name, json_incref(clusters),
                              broker_sharing_of(record).changed_ms);
    if (!is_open && space) definitions_space_close(space);
    json_decref(clusters);
    json_decref(record);
}

static struct item *namespace_get_or_add(struct item *tenant, struct rt_bytes name) {
    struct item *item = item_get_or_add(tenant->all, &tenant->spaces, POLICIES "/", name,
                                        on_namespace_record_changed);
    item->tenant = tenant;
    return item;
}

// TENANTS

static void on_namespace_list_changed(void *owner, const struct meta_record_op *op) {
    struct item *self = owner;
    struct rt_buf name = {0};
    for (size_t i = 0; op && i < op->name_count; i++) {
        name.size = 0;
        rt_buf_print(&name, "%s/", self->name);
        rt_buf_append(&name, op->names[i]);
        (void)namespace_get_or_add(self, rt_buf_bytes(&name));
    }
    rt_buf_fini(&name);
}

static void on_tenant_record_changed(void *owner, const struct meta_record_op *op) {
    struct item *self = owner;
    if (!op) return item_free(&self->all->survey->tenants, self);
    json_t *record = record_parse(op), *allowed = json_array();
    json_array_extend(allowed, json_object_get(record, "allowedClusters"));
    json_decref(record);
    bool has_changed = !json_equal(allowed, self->allowed);
    json_decref(self->allowed);
    self->allowed = allowed;
    for (struct item *at = self->spaces; has_changed && at; at = at->hh.next)
        broker_follower_refresh(at->record);
    if (self->list || json_array_size(allowed) < 2) return;
    self->list = follow(self->all, POLICIES "/", self->name, true, on_namespace_list_changed, self);
}

static struct item *tenant_get_or_add(struct broker_definitions *all, struct rt_bytes name) {
    return item_get_or_add(all, &all->survey->tenants, POLICIES "/", name,
                           on_tenant_record_changed);
}

static void on_tenant_list_changed(void *owner, const struct meta_record_op *op) {
    for (size_t i = 0; op && i < op->name_count; i++) (void)tenant_get_or_add(owner, op->names[i]);
}

// CLUSTERS. Peers notice a changed record within a second.

static void on_cluster_record_changed(void *owner, const struct meta_record_op *op) {
    struct item *self = owner;
    struct broker_definitions *all = self->all;
    if (op) {
        json_object_set_new(all->clusters, self->name, rt_json_text(op->data));
        return;
    }
    json_object_del(all->clusters, self->name);
    item_free(&all->survey->clusters, self);
}

static void on_cluster_list_changed(void *owner, const struct meta_record_op *op) {
    struct broker_definitions *all = owner;
    struct definitions_survey *self = all->survey;
    for (size_t i = 0; op && i < op->name_count; i++) {
        if (rt_bytes_equal(op->names[i], RT_BYTES_LITERAL("global")) ||
            rt_bytes_equal(op->names[i], rt_bytes_of(own_cluster(all))))
            continue;
        (void)item_get_or_add(all, &self->clusters, CLUSTERS "/", op->names[i],
                              on_cluster_record_changed);
    }
    if (self->clusters && !self->tenant_list)
        self->tenant_list = follow(all, POLICIES, "", true, on_tenant_list_changed, all);
}

// STARTING AND STOPPING

void definitions_survey_start(struct broker_definitions *all) {
    all->survey = RT_NEW(struct definitions_survey);
    all->survey->cluster_list = follow(all, CLUSTERS, "", true, on_cluster_list_changed, all);
}

void definitions_survey_include_namespace(struct broker_definitions *all, const char *space) {
    struct item *tenant = tenant_get_or_add(all, RT_BYTES(space, strcspn(space, "/")));
    struct item *item = namespace_get_or_add(tenant, rt_bytes_of(space));
    item->is_admitted = true;
    broker_follower_refresh(item->record);
}

// A namespace name in Pulsar's v1 form contains a cluster, and is never replicated.
bool definitions_survey_has_read(const struct broker_definitions *all, const char *space) {
    const size_t tenant_size = strcspn(space, "/");
    struct item *tenant = NULL, *item = NULL;
    if (strrchr(space, '/') != space + tenant_size) return true;
    if (all->survey) HASH_FIND(hh, all->survey->tenants, space, tenant_size, tenant);
    if (!tenant || !tenant->allowed) return false;
    HASH_FIND(hh, tenant->spaces, space, strlen(space), item);
    return item ? item->is_read : !tenant->list;
}

void definitions_survey_stop(struct broker_definitions *all) {
    struct definitions_survey *self = all->survey;
    broker_follower_stop(self->cluster_list);
    broker_follower_stop(self->tenant_list);
    while (self->clusters) item_free(&self->clusters, self->clusters);
    while (self->tenants) item_free(&self->tenants, self->tenants);
    rt_free(self);
    all->survey = NULL;
}
