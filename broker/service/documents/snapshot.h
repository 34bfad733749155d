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

// A client's role, and the list of broker/types/roles.h. Empty: none.
struct broker_role_names {
    struct rt_bytes role, list;
};
// Converts a text of roles, which may be NULL, to `list`. A list without roles is not the same as
// no list.
static inline struct rt_bytes broker_role_list_bytes(const char *list) {
    return rt_bytes_of(!list ? "" : *list ? list : "\n");
}
// Takes the next role whose grants count out of `rest`. Returns false at the end.
bool broker_role_names_next(struct broker_role_names *rest, struct rt_bytes *role);

// Caches what the tables say about one client in one namespace, so that a message needs no search.
// Zeroed at first.
struct broker_access_cache {
    struct rt_ip host;     // set by the owner, like the next two
    uint64_t password_id;  // of the stored user that has logged in; 0: another login
    bool is_absent;        // it is asked again when it connects, from any host
    // The last rule that has denied something, or else the first that has allowed it. It is valid
    // in that turn, and the owner clears it.
    struct broker_ruling ruling;

    uint64_t generation;        // private from here
    uint64_t login_generation;  // of the tables that last had the password
    struct broker_subject subject;
};

struct broker_auth;
struct broker_identity;
// Returns the `password_id` for an access cache. Call it in the process that has checked the login,
// since no other can judge a password from that process's file.
uint64_t broker_stored_password_id(const struct broker_auth *auth,
                                   const struct broker_identity *identity);
// Succeeds if the user still has the access cache's password, or that is not known. Fails with
// RT_EACCESS if it has another, and with RT_ENOTFOUND if it has none, so that its rules may have
// been removed already.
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
// Returns `err`, the result of a check, unless the client is a superuser or may be one.
rt_err broker_document_snapshot_overrule(const struct broker_document_snapshot *snapshot,
                                         struct broker_role_names names,
                                         const struct broker_access_cache *access_cache,
                                         rt_err err);
// Returns the verdict of the rules alone.
enum broker_verdict broker_document_snapshot_verdict(
    const struct broker_document_snapshot *snapshot, struct broker_role_names names,
    struct broker_access_cache *access_cache, const struct broker_access *access);
// Checks the rules and grants for a client that is no superuser. No grant holds for a system topic,
// or in a namespace that the snapshot lacks.
rt_err broker_document_snapshot_check(const struct broker_document_snapshot *snapshot,
                                      struct broker_role_names names,
                                      struct broker_access_cache *access_cache,
                                      const struct broker_access *access);

#endif
