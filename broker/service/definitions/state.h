// What the files of this folder share. Private.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_STATE_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_STATE_H

#include "broker/service/definitions/definitions.h"
#include "broker/service/documents/folder.h"
#include "broker/service/regions.h"
#include "broker/types/unreplicated_state.h"
#include "runtime/arena.h"
#include "runtime/hash.h"

#define DEFINITIONS_LOCK BROKER_DEFINITIONS_PREFIX "keeper"
#define DEFINITIONS_NOTE_PREFIX BROKER_DEFINITIONS_PREFIX "n."
#define DEFINITIONS_LISTED_PREFIX BROKER_DEFINITIONS_PREFIX "l."

enum {
    DEFINITIONS_MAX = 100000,  // of a namespace, tombstones included
    DEFINITIONS_KINDS_MAX = 16,
    DEFINITIONS_BUCKETS = 32,
    DEFINITIONS_BATCH_MAX = 256,
    DEFINITIONS_WHY_SIZE = 256
};

struct broker_definitions {
    struct broker_service *service;
    struct registered_kind {
        const struct broker_definition_kind *kind;
        void *context;
    } kinds[DEFINITIONS_KINDS_MAX];
    size_t kind_count;
    struct definitions_survey *survey;  // NULL before the start and after the stop
    json_t *clusters;                   // the text of each other cluster's record, by name
    struct definitions_space *spaces;   // uthash by name
    struct broker_gap_source gaps;
};

// A record of the namespace's folder.
struct definitions_entry {
    UT_hash_handle hh;
    int32_t stored_version;
    struct broker_definition record;  // of a definition that can be read; else zeroed
    json_t *json;                     // of any other record; NULL: it is damaged
    int64_t stamp;                    // the record's part in the digest of its bucket
    char name[];
};

// The table of one namespace, which every broker follows.
struct definitions_table {
    struct broker_service *service;
    struct broker_folder *folder;
    struct definitions_entry *entries;  // uthash by name
    int64_t buckets[DEFINITIONS_BUCKETS];
    size_t count, note_count;
    struct rt_list writes;
    bool is_loaded;
    // Called when a record has changed, or with `entry` NULL when the table has been loaded.
    // `is_new` means that the definition has another version.
    void (*changed)(struct definitions_table *table, const struct definitions_entry *entry,
                    bool is_new);
};

struct definitions_space {
    UT_hash_handle hh;
    struct broker_definitions *all;
    json_t *clusters;    // the others that it lists and that its tenant may use
    int64_t
        changed_ms;  // of broker/records/namespace_sharing.h, from the same record as `clusters`
    struct definitions_table table;
    struct broker_region_watch regions;
    struct rt_flush review;
    struct rt_timer tick;
    int64_t token;  // in the lock of this broker
    bool is_keeper;
    bool is_writing;  // the lock, or the deletion of notes
    uint64_t scanned_ns;
    struct rt_list workers, peers;  // of the keeper
    char name[];
};

// table.c

typedef void definitions_written_fn(void *owner, rt_err err);
struct definitions_write;

void definitions_table_open(struct definitions_table *self, struct broker_service *service,
                            const char *space);
// Writes in flight end with RT_ECANCELED.
void definitions_table_close(struct definitions_table *self);
struct definitions_entry *definitions_entry(const struct definitions_table *self, const char *name);
const json_t *definitions_json(const struct definitions_table *self, const char *name);
// Returns NULL if there is no such definition.
const struct broker_definition *definitions_find(const struct definitions_table *self,
                                                 const char *kind, const char *key);
size_t definitions_bucket(const char *name);
int64_t definitions_now_ms(const struct broker_service *service);
bool definitions_has_expired(const struct definitions_table *self,
                             const struct broker_definition *record);

// A write makes all its edits or none. It fails if a record differs from this broker's copy.
struct definitions_write *definitions_write_new(struct definitions_table *self);
// Takes `json`. NULL deletes the record, which has to exist.
void definitions_write_add(struct definitions_write *write, const char *name, json_t *json);
void definitions_write_record(struct definitions_write *write,
                              const struct broker_definition *record);
// `done` may be NULL, and may run before the call returns.
void definitions_write_start(struct definitions_write *write, definitions_written_fn *done,
                             void *owner);

// workers.c

const struct definitions_table *definitions_worker_table(struct broker_definition_worker *worker);
// Declares that the value `read` is about to return is older than the pending record. So even if
// the value is new here, it is not a local change.
void definitions_worker_yield(struct broker_definition_worker *worker);
// Whether the keeper has a worker for the kind.
bool definitions_kind_is_active(const struct definitions_space *space,
                                const struct broker_definition_kind *kind);
// Opens and closes workers, so that a keeper has one for each kind that is replicated.
void definitions_workers_update(struct definitions_space *space);
void definitions_workers_rescan(struct definitions_space *space);
void definitions_workers_notify(struct definitions_space *space, const char *kind, const char *key,
                                bool is_explicit);
// Whether every change that the workers have heard of has been tried.
bool definitions_workers_are_idle(const struct definitions_space *space);
void definitions_workers_report_gaps(const struct definitions_space *space,
                                     struct broker_gap_report *report);

// peers.c

// Opens and closes peers, so that a keeper has one for each other cluster.
void definitions_peers_update(struct definitions_space *space);
void definitions_peers_send(struct definitions_space *space, const char *name);
// Whether a comparison is under way with a peer whose last request has not failed.
bool definitions_peers_are_comparing(const struct definitions_space *space);
void definitions_peers_report_gaps(const struct definitions_space *space,
                                   struct broker_gap_report *report);

// space.c

struct definitions_space *definitions_space_find(const struct broker_definitions *all,
                                                 struct rt_bytes name);
// Opens the namespace if it is not open. Takes `clusters`.
void definitions_space_set(struct broker_definitions *all, const char *name, json_t *clusters,
                           int64_t changed_ms);
// Returns when the list of clusters or the choice of what is shared last changed; at least 1. With
// `since_adoption`, returns when this cluster was adopted, if that is later.
int64_t definitions_sharing_since_ms(const struct definitions_space *self, bool since_adoption);
void definitions_space_close(struct definitions_space *self);
void definitions_space_notify(struct definitions_space *self, const char *kind, const char *key,
                              bool is_explicit);

// survey.c

void definitions_survey_start(struct broker_definitions *all);
void definitions_survey_stop(struct broker_definitions *all);
// Opens the namespace if it exists, even if it lists no other cluster.
void definitions_survey_include_namespace(struct broker_definitions *all, const char *space);
// Returns whether it is known yet if this existing namespace is replicated.
bool definitions_survey_has_read(const struct broker_definitions *all, const char *space);

// withdrawal.c

struct broker_withdrawal;
// The `withdraw` of broker/service/manage/management.h.
rt_err definitions_withdraw(struct broker_service *service,
                            const struct broker_withdrawal *withdrawal);

static inline const char *definitions_cluster(const struct definitions_space *space) {
    return broker_service_cluster(space->all->service);
}

static inline bool definitions_are_inherited(const struct definitions_space *space) {
    return space->regions.region.sharing.is_inherited;
}

static inline bool definitions_kind_travels(const struct definitions_space *space,
                                            const struct broker_definition_kind *kind) {
    return !definitions_are_inherited(space) &&
           broker_definition_kind_is_replicated(
               definitions_json(&space->table, BROKER_DEFINITION_OPTIONS), kind->name,
               kind->is_optional);
}

static inline void definitions_gap_add(const struct definitions_space *space,
                                       struct broker_gap_report *report, enum broker_gap_kind kind,
                                       const char *subject, uint64_t count) {
    const struct broker_gap gap = {kind, rt_bytes_of(space->name), rt_bytes_of(subject), count,
                                   false};
    report->add(report, &gap);
}

#endif
