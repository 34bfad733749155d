// A namespace's document and the grants that it depends on, as one JSON object. It is complete, so
// a process without the metadata or the broker's configuration can decide with it. Pure.
//
//   {"space": "t/n", "document": {...}, "authorizes": true, "wildcards": false, "superusers":
//   "a,b",
//    "records": {"t": {"adminRoles": ...}, "t/n": {"auth_policies": ...}}}
//
// A missing document is left out, and so is a record that is missing or marked as deleted.
#ifndef GEMINGA_BROKER_SERVICE_DOCUMENTS_SNAPSHOT_H
#define GEMINGA_BROKER_SERVICE_DOCUMENTS_SNAPSHOT_H

#include "broker/service/identity.h"

#define BROKER_DOCUMENTS_PATH "/admin/listener-documents"

// All members are borrowed from the JSON object.
struct broker_document_snapshot {
    struct rt_bytes space;
    const json_t *document;  // NULL: none
    bool space_exists, authorizes;

    bool uses_wildcards;  // private from here
    const char *superusers;
    const json_t *records;
};
// RT_EINVAL: the value is no snapshot.
RT_CHECK
rt_err broker_document_snapshot_parse(const json_t *value,
                                      struct broker_document_snapshot *snapshot);

// A client's role, and the list of broker/roles.h. Empty: none.
struct broker_role_names {
    struct rt_bytes role, list;
};
// Returns the `list` for such a text. A list without roles is not the same as none.
static inline struct rt_bytes broker_role_list_bytes(const char *list) {
    return rt_bytes_of(!list ? "" : *list ? list : "\n");
}
// Takes the next role whose grants count out of `rest`. Returns false at the end.
bool broker_role_names_next(struct broker_role_names *rest, struct rt_bytes *role);

// True for everybody if authorization is off.
bool broker_document_snapshot_is_superuser(const struct broker_document_snapshot *snapshot,
                                           struct broker_role_names names);
// System topics, and namespaces that the snapshot lacks, are for superusers only.
bool broker_document_snapshot_allows(const struct broker_document_snapshot *snapshot,
                                     struct broker_role_names names,
                                     const struct broker_access *access);

#endif
