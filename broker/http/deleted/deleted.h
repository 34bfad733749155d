// A call about deleted topics. Private to broker/http.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_DELETED_DELETED_H
#define GEMINGA_BROKER_HTTP_DELETED_DELETED_H

#include "broker/auth/decision.h"
#include "broker/auth/origins_wait.h"
#include "broker/catalog/schemas/schemas.h"
#include "broker/features/upkeep/purge.h"
#include "broker/http/call/call.h"
#include "broker/records/queues.h"
#include "broker/service/rpc/remote.h"

// A member in the record of a namespace that a restore has created: the id of the deleted
// namespace.
#define DELETED_SPACE_FORMER "geminga_formerId"
// A member in the record of a partitioned topic while its partitions are restored: the id of the
// deleted topic.
#define DELETED_WHOLE_RETURNING "geminga_returning"

extern const struct admin_table admin_deleted_topics;

struct deleted_log {
    const char *path;  // of its record
    int32_t version;
    int64_t changed_ms;  // of its record; its return is the only change
    uint64_t deleted_ms;
    json_t *kept;  // borrowed from `held`
    struct broker_name former, target;
    struct broker_kept_log content;
    bool has_returned;
};

// A stamp of the root node of the kept records. If two stamps are equal, no record was created in
// between.
struct deleted_stamp {
    int64_t made_zxid;
    uint32_t children_made;
};

struct deleted_call {
    struct admin_call call;  // its `result` is {"held": records, "notes": texts, "topics": rows}
    struct broker_kept_names names;
    struct deleted_stamp stamp;  // from before the names were listed
    struct deleted_log *logs;    // of the topic, one for each partition
    size_t count, at, inner;
    admin_handler *then;
    // The tenant and the namespace in the path, as they are now.
    int64_t tenant_ms;  // 0: it does not exist
    json_t *space;      // NULL: it does not exist; borrowed from `held`
    const char *space_id;

    struct broker_name former, target;  // of the whole topic
    bool is_renamed, keeps_id, creates_space;
    int64_t topics_max;  // of the target's namespace
    // The operation that releases the name. It deletes the record that reserves the name: a claim
    // (broker/names/restored_topics.h) or the marked partitioned topic. An earlier request may have
    // made that record. The path is empty if there is none.
    struct meta_record_arguments release;
    bool is_taken;        // by another topic
    const char *refusal;  // during the release
    uint64_t queue_id;    // 0: the topic gets no queue
    struct broker_queue_record queue[BROKER_QUEUE_RECORDS];
    struct broker_queue_bindings bindings;  // of the queue
    size_t binding_count;                   // the first ones, which return
    const struct meta_record_arguments *changes;
    size_t change_count;
    int32_t root_version;  // of the root of all topics, from before the namespace was checked
    bool is_foreign;       // the current group is taken for one of another namespace
    unsigned tries;
    rt_err err;

    struct broker_purge purge;
    struct meta_record_op commit;
    struct ledger_store_op ledger;
    struct broker_schema_op schema;
    struct broker_remote_call remote;
    struct rt_timer pause;
    struct broker_origins_wait origins_wait;
    uint64_t origins_end_ns;
};

static inline struct deleted_call *deleted_call_of(struct admin_call *call) {
    return rt_container_of(call, struct deleted_call, call);
}

// deleted.c: whether a rule denies the client this operation on the topic, or may do so.
bool deleted_is_denied(const struct deleted_call *self, enum broker_operation operation,
                       const struct broker_name *topic);
// checks.c: continues with deleted_restore_start unless it refuses the call.
void deleted_restore_check(struct deleted_call *self);
// Sets `release`, and continues with `then` unless another topic has the name.
void deleted_name_check(struct deleted_call *self, admin_handler *then);
size_t deleted_restored_count(const struct deleted_call *self);
// return.c
void deleted_restore_start(struct deleted_call *self);
void deleted_restore_reply(struct deleted_call *self);  // after a success
// Refuses the call with 409, and releases the name unless a log has been restored. Borrows `why`.
void deleted_restore_refuse(struct deleted_call *self, const char *why);

// records.c. Results live in the call's arena, or are kept by deleted_json_retain.
json_t *deleted_json_retain(struct deleted_call *self, json_t *value);  // until the call ends
void deleted_note_add(struct deleted_call *self, const char *text);     // for the answer
// Whether the topic was deleted from this tenant and, if it exists, this namespace, not from
// earlier namesakes.
bool deleted_is_of_same_namespace(const struct deleted_call *self, const json_t *kept);
const char *deleted_log_path(struct deleted_call *self, const struct broker_name *name);
const char *deleted_partitioned_path(struct deleted_call *self);
json_t *deleted_namespace_record(struct deleted_call *self);
json_t *deleted_partitioned_record(struct deleted_call *self);
const char *deleted_claim_mark(struct deleted_call *self);
struct rt_bytes deleted_claim_record(struct deleted_call *self);
// Sets `queue_id`, `queue` and `bindings`.
void deleted_queue_prepare(struct deleted_call *self, const struct deleted_log *log);
json_t *deleted_policies_record(struct deleted_call *self);  // NULL: it had none
struct broker_schema deleted_schema(struct deleted_call *self, const json_t *kept);
// Puts `release` into the first changes of a metadata transaction, and returns their number.
size_t deleted_release_changes(const struct deleted_call *self,
                               struct meta_record_arguments changes[2]);
// Returns the metadata transaction that restores a log. `folder` is that of its queue, or NULL.
struct meta_record_arguments *deleted_log_changes(struct deleted_call *self,
                                                  const struct deleted_log *log, size_t *count,
                                                  const char **folder);

#endif
