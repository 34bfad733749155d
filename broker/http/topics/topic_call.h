// Calls about one topic or about all partitions of a topic. Private to broker/http.
//
//     static void each_unload(struct topic_call *self) { topic_end(self, false); }
//     static void put_unload(struct admin_call *call) {
//         topic_run(call, TOPIC_EVERY, each_unload, NULL);
//     }
//     {"PUT", TOPIC_PATH "/unload", put_unload, ADMIN_UNLOAD, TOPIC_CALL, "..."},
//
// A handler that needs more state embeds struct topic_call as the first member of its own struct.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_TOPIC_CALL_H
#define GEMINGA_BROKER_HTTP_TOPICS_TOPIC_CALL_H

#include "broker/http/call/forward.h"
#include "broker/http/call/redirect.h"
#include "broker/records/partitions.h"
#include "broker/service/manage/bulk_end.h"

#define TOPIC_PATH "/admin/v2/:domain/:tenant/:namespace/:topic"
#define TOPIC_CALL sizeof(struct topic_call)

enum { TOPIC_PARTITIONS_MAX = BROKER_PARTITIONS_MAX };

struct topic_call;
typedef void topic_step(struct topic_call *self);
typedef void topic_merge(struct topic_call *self, json_t *answer);

enum topic_scope {
    TOPIC_ITSELF = 0,          // exactly the topic with this name, without a look at partitions
    TOPIC_ONE = 1,             // refuses partitioned topics
    TOPIC_EVERY = 2,           // all existing partitions of a partitioned topic
    TOPIC_NON_PERSISTENT = 4,  // flag: allows non-persistent topics, too
    // Flag for answers that say which messages exist: refuses with 503 if another broker has opened
    // the log. It is needed because a broker notices an expired metadata session only after a
    // delay.
    TOPIC_CURRENT = 8,
    // Flag for calls whose work on a partition depends on earlier partitions, as with a shared
    // limit. `each` then runs in the call itself, for one partition after the other.
    TOPIC_IN_TURN = 16
};

struct topic_call {
    struct admin_call call;      // first: call.h
    struct broker_name name;     // the name in the path
    uint32_t partitions;         // 0: it is not partitioned
    bool creates;                // creates a missing topic, if the broker allows it
    bool deletes;                // the call deletes the topics that it loads
    struct broker_topic *topic;  // the current topic; it stays open while `each` runs
    uint32_t at;                 // number of the current topic
    // Merges the answer for the topic `at` into the call's result. The answer comes from
    // topic_next_with or another broker. NULL: answers are ignored.
    topic_merge *merge;
    // Takes other results from the branch for the topic `at`, after `merge`. May be NULL.
    void (*collect)(struct topic_call *self, struct topic_call *branch);
    // A 409 with this text from another broker means that its partition needs no change. NULL if
    // there is no such text.
    const char *needless;
    const char *peer_query;  // replaces the query in requests to other brokers; NULL: none does

    unsigned scope;  // private from here
    // Set until this call has had a reply from the metadata service. Loading a topic cannot be
    // cancelled, so it begins only after that reply.
    bool is_first;
    int32_t log_version;  // TOPIC_CURRENT: of the next topic's stored record; -1: it has none
    const bool *is_done;  // topics that are already done; NULL: none
    struct broker_branch *branch;  // NULL: this is the call itself
    struct topic_branching *branching;
    struct bulk_end bulk;
    const struct broker_name *names;
    struct broker_name next;  // name of the topic to be loaded next
    struct admin_search search;
    struct admin_forward forward;
    const char *web_url;  // of the owner of the current partition
    topic_step *each, *last, *then, *stored;
    struct broker_wait wait;
    struct broker_ending ending;
    struct managed_op storing;
};
static inline struct topic_call *topic_call_of(struct admin_call *call) {
    return rt_container_of(call, struct topic_call, call);
}

// Runs `each` for every topic of the scope, on the loop of that topic. `each` ends with one of the
// next five functions, at once or later. After the last topic `last` runs and has to answer; NULL:
// answers 204.
//
// Partitions run side by side. So `each` gets a branch: a copy of the call and of the handler's
// struct, with an arena of its own. What it changes there is lost, unless it passes it to
// topic_next_with or `collect` takes it. `merge` and `collect` run in the order of the partitions.
void topic_run(struct admin_call *call, unsigned scope, topic_step *each, topic_step *last);
void topic_next(struct topic_call *self);
void topic_next_with(struct topic_call *self, json_t *answer);  // takes ownership of `answer`
// Closes or deletes the topic, then continues.
void topic_end(struct topic_call *self, bool deletes);
// Deletes a subscription without consumers, then continues.
void topic_unsubscribe(struct topic_call *self, struct broker_subscription *subscription);
void topic_refuse(struct topic_call *self, int status, const char *format, ...) RT_PRINTF(3, 4);
// Continues with `next` when the changes of the subscription's cursor are stored.
void topic_cursor_store(struct topic_call *self, const struct broker_subscription *subscription,
                        topic_step *next);
void topic_reply_result(struct topic_call *self);  // a last step: answers with `call.result`
// Answers from within `each` and releases the topic.
void topic_reply(struct topic_call *self, int status, const char *type, struct rt_bytes body);

// Sets only `name`. Returns false after refusing the call.
bool topic_name_parse(struct topic_call *self);
// Checks that the client may empty the topic. System topics hold what only superusers may change,
// such as the resource groups of topics. Returns false after refusing the call.
bool topic_may_be_emptied(struct topic_call *self);
// Sets the name of the partition with the number `at`. Returns false if it is too long.
bool topic_partition_name(struct topic_call *self, struct broker_name *name);
// As topic_run, if `partitions` is known already.
void topic_run_partitions(struct topic_call *self, topic_step *each, topic_step *last);
// Runs on the topics with these names, as if they were partitions: missing topics are skipped.
// Borrows the names.
void topic_run_names(struct topic_call *self, const struct broker_name *names, uint32_t count,
                     topic_step *each, topic_step *last);
// Deletes in parallel all of these topics that this broker owns, or that no broker does. Then
// `next` has to call topic_run_names with the same topics, which skips the ones that are done.
void topic_delete_many(struct topic_call *self, const struct broker_name *names, uint32_t count,
                       topic_step *next);
// Closes in parallel the partitions that this broker owns. `next` has to call topic_run_partitions.
void topic_unload_partitions(struct topic_call *self, topic_step *next);
// Sets the path of the record of the partitioned topic. Returns false after refusing the call.
bool topic_partitions_path_set(struct topic_call *self);
// Takes the number of partitions from a read of such a record that has ended with `err`; 0 if there
// is no record. Returns false after refusing the call.
bool topic_partitions_parse(struct admin_call *call, rt_err err, uint32_t *partitions);

// Returns the current topic's subscription that the path names. Returns NULL after refusing the
// call with 404 or, if the topic was closed meanwhile, with 503.
struct broker_subscription *topic_subscription(struct topic_call *self);
// Like topic_subscription, but the path may also name the cursor of a replicator,
// pulsar.repl.<cluster>.
struct broker_subscription *topic_cursor(struct topic_call *self);
// Returns false after refusing the call, if moving or deleting the cursor would lose messages.
bool topic_may_move(struct topic_call *self, const struct broker_subscription *subscription);

// {"ledgerId":1,"entryId":2,"partitionIndex":-1,"batchIndex":-1,"batchSize":0}
json_t *topic_id_json(const struct topic_call *self, struct proto_ml_position position);
// Reads a position from such an object, or from "earliest" or "latest". Returns false if it is
// invalid.
bool topic_id_read(const json_t *value, struct proto_ml_position *position);

#endif
