#include "broker/service/documents/snapshot.h"

#include "runtime/mem.h"
#include "runtime/text/comma_list.h"

enum { SHORT_ROLE_SIZE = 128 };

static const json_t *record_of(const struct broker_document_snapshot *snapshot,
                               struct rt_bytes name) {
    return json_object_getn(snapshot->records, (const char *)name.data, name.size);
}

rt_err broker_document_snapshot_parse(const json_t *value,
                                      struct broker_document_snapshot *snapshot) {
    const char *space = json_string_value(json_object_get(value, "space"));
    const char *superusers = json_string_value(json_object_get(value, "superusers"));
    if (!space || !strchr(space, '/')) return RT_EINVAL;
    *snapshot = (struct broker_document_snapshot){
        .space = rt_bytes_of(space),
        .document = json_object_get(value, "document"),
        .authorizes = !json_is_false(json_object_get(value, "authorizes")),
        .uses_wildcards = json_is_true(json_object_get(value, "wildcards")),
        .superusers = superusers ? superusers : "",
        .records = json_object_get(value, "records")};
    snapshot->space_exists = record_of(snapshot, snapshot->space) != NULL;
    return !snapshot->document || json_is_object(snapshot->document) ? RT_OK : RT_EINVAL;
}

bool broker_role_names_next(struct broker_role_names *rest, struct rt_bytes *role) {
    *role = rest->list.size ? RT_BYTES_LITERAL("") : rest->role;
    rest->role.size = 0;
    while (!role->size && rest->list.size) {
        const uint8_t *end = memchr(rest->list.data, '\n', rest->list.size);
        if (!end) return false;
        *role = RT_BYTES(rest->list.data, (size_t)(end - rest->list.data));
        rest->list = rt_bytes_skip(rest->list, role->size + 1);
    }
    return role->size > 0;
}

bool broker_document_snapshot_is_superuser(const struct broker_document_snapshot *snapshot,
                                           struct broker_role_names names) {
    struct rt_bytes role;
    if (!snapshot->authorizes || rt_comma_list_has(snapshot->superusers, names.role)) return true;
    while (names.list.size && broker_role_names_next(&names, &role)) {
        if (rt_comma_list_has(snapshot->superusers, role)) return true;
    }
    return false;
}

// This runs for each message, so the usual role gets its NUL without an allocation.
static bool role_is_allowed(const json_t *tenant, const json_t *space, struct rt_bytes role,
                            const struct broker_access_request *request) {
    char small[SHORT_ROLE_SIZE];
    if (memchr(role.data, '\0', role.size)) return false;
    char *text = role.size < sizeof(small) ? small : rt_alloc(role.size + 1);
    memcpy(text, role.data, role.size);
    text[role.size] = '\0';
    bool is_allowed = broker_grants_allow(tenant, space, text, request);
    if (text != small) rt_free(text);
    return is_allowed;
}

bool broker_document_snapshot_allows(const struct broker_document_snapshot *snapshot,
                                     struct broker_role_names names,
                                     const struct broker_access *access) {
    if (broker_document_snapshot_is_superuser(snapshot, names)) return true;
    const struct rt_bytes name = broker_access_space(access);
    const uint8_t *slash = memchr(name.data, '/', name.size);
    const json_t *space = record_of(snapshot, name);
    if (!slash || !space || (access->topic && broker_name_is_system(access->topic))) return false;
    const json_t *tenant = record_of(snapshot, RT_BYTES(name.data, (size_t)(slash - name.data)));
    const struct broker_access_request request = {.action = access->action,
                                                  .topic = access->topic,
                                                  .subscription = access->subscription,
                                                  .uses_wildcards = snapshot->uses_wildcards,
                                                  .accepts_any_topic = access->accepts_any_topic};
    for (struct rt_bytes role; broker_role_names_next(&names, &role);) {
        if (role_is_allowed(tenant, space, role, &request)) return true;
    }
    return false;
}
