#include "broker/service/documents/snapshot.h"

#include "broker/auth/auth.h"
#include "broker/auth/known_users.h"
#include "broker/auth/own_login.h"
#include "broker/names/tenant.h"
#include "broker/service/manage/table_edits.h"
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
    if (rt_bytes_equal(names.role, RT_BYTES_LITERAL(BROKER_OWN_ROLE))) return true;
    while (names.list.size && broker_role_names_next(&names, &role)) {
        if (rt_comma_list_has(snapshot->superusers, role)) return true;
    }
    return false;
}

rt_err broker_document_snapshot_allow_superuser(const struct broker_document_snapshot *snapshot,
                                                struct broker_role_names names,
                                                const struct broker_access_cache *access_cache,
                                                rt_err err) {
    if (!err || broker_document_snapshot_is_superuser(snapshot, names)) return RT_OK;
    if (!snapshot->service || !access_cache) return err;
    for (struct rt_bytes role; broker_role_names_next(&names, &role);) {
        const struct broker_user *user;
        rt_err found =
            broker_user_find(broker_service_tables(snapshot->service), role, &user, NULL);
        if (!found && user->is_superuser) return RT_OK;
        if (found && found != RT_ENOTFOUND) err = RT_EAGAIN;
    }
    return err;
}

// RULES

static struct broker_access_request request_of(const struct broker_document_snapshot *snapshot,
                                               const struct broker_access *access) {
    return (struct broker_access_request){.action = access->action,
                                          .topic = access->topic,
                                          .subscription = access->subscription,
                                          .uses_wildcards = snapshot->uses_wildcards,
                                          .accepts_any_topic = access->accepts_any_topic,
                                          .query = access->query};
}

// The access cache is used only if the client has a single role, and for the snapshot's own
// namespace.
static enum broker_verdict role_verdict(const struct broker_document_snapshot *snapshot,
                                        struct rt_bytes role, bool is_only_role,
                                        struct broker_access_cache *access_cache,
                                        const struct broker_access *access) {
    const struct rt_bytes space = broker_access_space(access);
    const uint64_t generation = broker_rules_generation(snapshot->service);
    const bool is_kept = is_only_role && rt_bytes_equal(space, snapshot->space);
    struct broker_subject subject = access_cache->subject;
    if (!is_kept || !generation || access_cache->generation != generation) {
        if (broker_rules_subject(snapshot->service, space, role, &subject))
            return BROKER_RULES_UNKNOWN;
        if (is_kept) access_cache->subject = subject;
        if (is_kept) access_cache->generation = generation;
    }
    if (subject.role.size) subject.role = role;  // the kept text may have moved
    subject.host = access_cache->host;
    subject.takes_any_host = access_cache->is_absent;
    const struct broker_access_request request = request_of(snapshot, access);
    const struct broker_authority by = broker_auth_authority(snapshot->service->auth);
    struct broker_ruling ruling = broker_origins_ruling(&by, role, &subject, &request);
    if (!ruling.verdict) {
        if (!subject.own && !subject.anonymous && !subject.everybody) return BROKER_RULES_SILENT;
        ruling = broker_rules_ask(&subject, &request);
    }
    if (ruling.verdict == BROKER_RULES_DENY ||
        (!access_cache->ruling.rule && !access->asks_only_denials))
        access_cache->ruling = ruling;
    return ruling.verdict;
}

enum broker_verdict broker_document_snapshot_verdict(
    const struct broker_document_snapshot *snapshot, struct broker_role_names names,
    struct broker_access_cache *access_cache, const struct broker_access *access) {
    static const int weights[] = {[BROKER_RULES_OMIT] = 0,
                                  [BROKER_RULES_SILENT] = 1,
                                  [BROKER_RULES_ALLOW] = 2,
                                  [BROKER_RULES_UNKNOWN] = 3,
                                  [BROKER_RULES_DENY] = 4};
    if (!snapshot->service || !access_cache) return BROKER_RULES_SILENT;
    if (!names.list.size) return role_verdict(snapshot, names.role, true, access_cache, access);
    enum broker_verdict verdict = BROKER_RULES_OMIT;
    for (struct rt_bytes role; broker_role_names_next(&names, &role);) {
        const enum broker_verdict next = role_verdict(snapshot, role, false, access_cache, access);
        if (weights[next] > weights[verdict]) verdict = next;
    }
    return verdict;
}

uint64_t broker_stored_password_id(const struct broker_auth *auth,
                                   const struct broker_identity *identity) {
    const uint64_t id = identity->password_id;
    if (!id) return 0;
    const struct broker_known_users *users = broker_auth_known_users(auth);
    return broker_known_password_is_in_file(users, rt_bytes_of(identity->role), id) ? 0 : id;
}

rt_err broker_access_cache_check_login(const struct broker_service *service,
                                       struct broker_access_cache *access_cache,
                                       struct rt_bytes role) {
    if (!access_cache->password_id) return RT_OK;
    const uint64_t generation = broker_rules_generation(service);
    if (access_cache->login_generation == generation) return RT_OK;
    const struct broker_user *user;
    rt_err err = broker_user_find(broker_service_tables(service), role, &user, NULL);
    if (err) return err == RT_ENOTFOUND ? err : RT_OK;
    if (user->password_id != access_cache->password_id)
        return user->password_id ? RT_EACCESS : RT_ENOTFOUND;
    access_cache->login_generation = generation;
    return RT_OK;
}

void broker_access_cache_audit(const struct broker_service *service,
                               const struct broker_access_cache *access_cache, struct rt_bytes role,
                               struct rt_bytes space, struct broker_audit_event event) {
    const struct broker_ruling *denial = &access_cache->ruling;
    struct rt_buf texts = {0};
    rt_buf_append(&texts, role);
    rt_buf_append(&texts, RT_BYTES("", 1));
    if (denial->rule && denial->verdict == BROKER_RULES_DENY)
        broker_rule_print(denial->of->principal, denial->rule, &texts);
    else
        rt_buf_print(&texts, "nothing permits it");
    rt_buf_print(&texts, " in %.*s%c", (int)space.size, (const char *)space.data, '\0');
    event.kind = BROKER_AUDIT_DENIED;
    event.user = (const char *)texts.data;
    event.detail = event.user + role.size + 1;
    event.tenant = broker_tenant_of(space);
    broker_service_audit(service, &event);
    rt_buf_fini(&texts);
}

// GRANTS

// This runs for each message, so a role of usual length is NUL-terminated without an allocation.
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

static bool grants_allow(const struct broker_document_snapshot *snapshot,
                         struct broker_role_names names, const struct broker_access *access) {
    const struct rt_bytes name = broker_access_space(access);
    const uint8_t *slash = memchr(name.data, '/', name.size);
    const json_t *space = record_of(snapshot, name);
    if (!slash || !space || (access->topic && broker_name_is_system(access->topic))) return false;
    const json_t *tenant = record_of(snapshot, RT_BYTES(name.data, (size_t)(slash - name.data)));
    const struct broker_access_request request = request_of(snapshot, access);
    for (struct rt_bytes role; broker_role_names_next(&names, &role);) {
        if (role_is_allowed(tenant, space, role, &request)) return true;
    }
    return false;
}

rt_err broker_document_snapshot_check(const struct broker_document_snapshot *snapshot,
                                      struct broker_role_names names,
                                      struct broker_access_cache *access_cache,
                                      const struct broker_access *access) {
    const enum broker_verdict verdict =
        broker_document_snapshot_verdict(snapshot, names, access_cache, access);
    if (verdict == BROKER_RULES_UNKNOWN) return RT_EAGAIN;
    if (verdict == BROKER_RULES_DENY) return RT_EACCESS;
    if (verdict == BROKER_RULES_ALLOW || access->asks_only_denials) return RT_OK;
    return grants_allow(snapshot, names, access) ? RT_OK : RT_EACCESS;
}
