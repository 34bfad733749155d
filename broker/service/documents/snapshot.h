// A namespace's document and the grants that it depends on, as one JSON object. A process without
// the metadata or the broker's configuration can decide by the grants with it. A broker also asks
// its tables of users and rules. No I/O.
//
//   {"space": "t/n", "document": {...}, "authorizes": true, "wildcards": false, "superusers":
//   "a,b",
//    "records": {"t": {"adminRoles": ...}, "t/n": {"auth_policies": ...}}}
//
// A missing document is left out, and so is a record that is missing or marked as deleted.
#ifndef GEMINGA_BROKER_SERVICE_DOCUMENTS_SNAPSHOT_H
#define GEMINGA_BROKER_SERVICE_DOCUMENTS_SNAPSHOT_H

#include "broker/service/audit.h"
#include "broker/service/identity.h"

#define BROKER_DOCUMENTS_PATH "/admin/listener-documents"

// All members are borrowed from the JSON object.
struct broker_document_snapshot {
    struct rt_bytes space;
    const json_t *document;  // NULL: none
    bool space_exists, authorizes;
    const struct broker_service *service;  // set by the caller; NULL: the tables are not asked

    bool uses_wildcards;  // private from here
    const char *superusers;
    const json_t *records;
};
// Fails with RT_EINVAL if the value is no snapshot.
rt_err broker_document_snapshot_parse(const json_t *value,
                                      struct broker_document_snapshot *snapshot);

// A client's role, and its role list (broker/types/roles.h). Each is empty if absent.
struct broker_role_names {
    struct rt_bytes role, list;
};
// Converts a role list, which may be NULL, to the form of the member `list`. An empty list stays
// distinct from no list.
static inline struct rt_bytes broker_role_list_bytes(const char *list) {
    return rt_bytes_of(!list ? "" : *list ? list : "\n");
}
// Removes from `rest` the next role whose grants apply to the client. Returns false at the end.
bool broker_role_names_next(struct broker_role_names *rest, struct rt_bytes *role);

// Caches what the tables of users and rules say about one client in one namespace, so that no
// lookup is needed per message. Starts zeroed.
struct broker_access_cache {
    struct rt_ip host;     // set by the owner, like the next two
    uint64_t password_id;  // of the stored user that has logged in; 0: another login
    bool is_absent;        // it is asked again when it connects, from any host
    // The last rule that denied a request, or else the first that allowed one. Valid only in the
    // turn that set it. The cache's owner clears it.
    struct broker_ruling ruling;

    uint64_t generation;        // private from here
    uint64_t login_generation;  // of the tables that last had the password
    struct broker_subject subject;
};

struct broker_auth;
struct broker_identity;
// Returns the `password_id` for an access cache. Must be called in the process that checked the
// login, since the password may come from a file that only that process has.
uint64_t broker_stored_password_id(const struct broker_auth *auth,
                                   const struct broker_identity *identity);
// Checks that the user's password is still the one in the cache; succeeds also if that is unknown.
// Fails with RT_EACCESS if the password has changed. Fails with RT_ENOTFOUND if the user has none,
// in which case its rules may be gone too.
rt_err broker_access_cache_check_login(const struct broker_service *service,
                                       struct broker_access_cache *access_cache,
                                       struct rt_bytes role);

// Writes a denial to the audit log. Sets the event's kind, user, tenant and detail.
void broker_access_cache_audit(const struct broker_service *service,
                               const struct broker_access_cache *access_cache, struct rt_bytes role,
                               struct rt_bytes space, struct broker_audit_event event);

// In the next functions `access_cache` may be NULL, and the tables are not consulted then. They
// fail with RT_EACCESS if access is refused, and with RT_EAGAIN if the tables are not loaded or are
// damaged, so that nothing is known.

// Whether the configuration makes the client a superuser. True for everybody if authorization is
// off.
bool broker_document_snapshot_is_superuser(const struct broker_document_snapshot *snapshot,
                                           struct broker_role_names names);
// Returns RT_OK for a superuser, RT_EAGAIN if the users cannot be read, and otherwise `err`, the
// result of a check.
rt_err broker_document_snapshot_allow_superuser(const struct broker_document_snapshot *snapshot,
                                                struct broker_role_names names,
                                                const struct broker_access_cache *access_cache,
                                                rt_err err);
// Returns the verdict of the rules alone.
enum broker_verdict broker_document_snapshot_verdict(
    const struct broker_document_snapshot *snapshot, struct broker_role_names names,
    struct broker_access_cache *access_cache, const struct broker_access *access);
// Checks the rules and grants for a client that is not a superuser. Grants never apply to a system
// topic, or to a namespace that is missing from the snapshot.
rt_err broker_document_snapshot_check(const struct broker_document_snapshot *snapshot,
                                      struct broker_role_names names,
                                      struct broker_access_cache *access_cache,
                                      const struct broker_access *access);

#endif
