// The stored and transmitted form of a definition that is replicated between clusters. The
// mechanism is in broker/service/definitions, whose README.md has the format. Pure.
#ifndef GEMINGA_BROKER_RECORDS_DEFINITION_H
#define GEMINGA_BROKER_RECORDS_DEFINITION_H

#include "runtime/json/json.h"

// The records are in the namespace's folder (broker/service/documents/folder.h).
#define BROKER_DEFINITIONS_ROOT "/admin/listener-records"
#define BROKER_DEFINITIONS_PREFIX "def."
#define BROKER_DEFINITION_PREFIX BROKER_DEFINITIONS_PREFIX "r."
// {"include": [KIND], "exclude": [KIND], "ms": TIME}: the operator's choice of kinds.
#define BROKER_DEFINITION_OPTIONS BROKER_DEFINITIONS_PREFIX "options"

#define BROKER_KIND_TOPICS "topics"
#define BROKER_KIND_DELETIONS "deletions"
#define BROKER_KIND_SUBSCRIPTIONS "subscriptions"

enum {
    BROKER_DEFINITION_KEY_MAX = 2048,
    BROKER_DEFINITION_BYTES_MAX = 320 << 10,
    BROKER_DEFINITION_NAME_SIZE = 32,
    BROKER_DEFINITION_FORMER_MAX = 8,
    BROKER_DIGEST_ABSENT = 1  // the digest of no value; no digest is 0
};

enum broker_definition_form {
    BROKER_DEFINITION_SET,
    BROKER_DEFINITION_FOUND,  // the value was there; no change of it was seen
    BROKER_DEFINITION_EVENT,  // its value says what has happened, and expires like a tombstone
    // Tombstones, which have no value.
    BROKER_DEFINITION_REMOVED,
    BROKER_DEFINITION_MISSING,  // the origin has lost the subject; other clusters may still have it
    BROKER_DEFINITION_ENDED,    // the subject is being deleted in all clusters
    BROKER_DEFINITION_FORMS
};

// What this cluster knows about its own value. It is stored, and never sent.
struct broker_definition_here {
    int64_t base;     // the digest of the local value as it was last read; 0: it was never read
    int64_t next;     // the digest of the value that is being applied; 0: none
    int64_t made_ms;  // of the subject that had `base`
    // For a guarded kind (`has_messages` in definitions.h): the start of the sharing period in
    // which the value was last read.
    int64_t period_ms;
    bool is_original;  // the value was there at its first read in that period
    bool is_pending;   // the record has arrived, and is not applied yet
    bool is_shared;    // the local value has been equal to that of the others
    bool is_own;       // it never was, so changes neither arrive nor leave
};

struct broker_definition {
    char *kind, *key, *origin;
    json_t *value;
    enum broker_definition_form form;
    int64_t version;  // 0: there is no record
    int64_t changed_ms;
    // `changed_ms` by this cluster's clock. It is stored, and sent as an age. 0: the change may
    // date from a time when the clusters did not share definitions.
    int64_t local_ms;
    int64_t digest;  // of the value
    int64_t first;   // the digest of the value that the changes began with; 0: not known
    // The digests of the values that the last changes have replaced, latest first; 0: no more.
    int64_t former[BROKER_DEFINITION_FORMER_MAX];
    struct broker_definition_here here;
};

int64_t broker_definition_digest(const json_t *value);
void broker_definition_name(const char *kind, const char *key,
                            char name[BROKER_DEFINITION_NAME_SIZE]);
void broker_definition_path(struct rt_bytes space, const char *kind, const char *key,
                            struct rt_buf *path);

// Fails with RT_EINVAL, and zeroes `self`, if `json` is no record. "here" is read only from a
// stored record.
rt_err broker_definition_read(const json_t *json, bool is_stored, struct broker_definition *self);
json_t *broker_definition_json(const struct broker_definition *self, bool is_stored);
void broker_definition_copy(struct broker_definition *self, const struct broker_definition *from);
void broker_definition_fini(struct broker_definition *self);

// A total order, so all clusters keep the same record whichever they get first.
bool broker_definition_is_newer(const struct broker_definition *a,
                                const struct broker_definition *b);
// Records a change made by this cluster. The record becomes newer than it was, even if the clock is
// behind.
void broker_definition_change(struct broker_definition *self, enum broker_definition_form form,
                              json_t *value, const char *cluster, int64_t now_ms);

bool broker_definition_kind_is_replicated(const json_t *options, const char *kind,
                                          bool is_optional);
// Returns the other clusters in a namespace's record, if it lists this one. Never NULL.
json_t *broker_definition_peer_clusters(const json_t *space, const char *cluster);
// Whether a topic's own list of clusters is empty, or includes all of `partners`, its namespace's
// other clusters.
bool broker_definition_list_covers(const json_t *listed, const json_t *partners);

#endif
