// A topic on the broker that owns it: its managed ledger (the log), producers and subscriptions.
// Also the table of all topics of an event loop, and the functions that load and close topics.
//
// Loop: one of the broker's loops; a topic belongs to the loop that its name selects
// (broker/types/topic_loop.h).
#ifndef GEMINGA_BROKER_TOPIC_TOPIC_H
#define GEMINGA_BROKER_TOPIC_TOPIC_H

#include "broker/catalog/policies/namespaces.h"
#include "broker/cluster/owners/owners.h"
#include "broker/names/topic.h"
#include "broker/storage/log/record_writer.h"
#include "broker/storage/storage.h"
#include "broker/topic/bundle_loading.h"
#include "broker/topic/feature.h"
#include "broker/topic/producer.h"
#include "broker/topic/search.h"
#include "broker/topic/subscribing.h"
#include "broker/topic/subscription.h"
#include "broker/topic/trimming.h"
#include "broker/types/topic_settings.h"
#include "runtime/account.h"

struct broker_keeping;
struct broker_topics;
struct broker_topic;
struct broker_trusted_keys;
struct broker_whole;
struct topic_policies;
struct txn_coordinators;

// A request that waits until a topic is loaded, or a subscription is open. The caller owns the
// struct. `done` is called once, in a later turn of the loop.
struct broker_wait {
    void (*done)(struct broker_wait *wait, rt_err err);
    struct broker_topic *topic;  // results
    struct broker_subscription *subscription;
    const char *why;  // result: the error message, if the request has failed
    // Set before broker_topic_get: load the topic only if this broker already owns its bundle.
    bool only_held;
    // Set before broker_topic_get: the admin API creates the topic, so it is created even if
    // automatic creation is off.
    bool is_explicit;
    bool deletes;  // set before broker_topic_get: the request is about to delete the topic
    // Set with `deletes`: once the log is open, the request gets the topic even if its cursors or
    // features fail to load. The caller may then only close or delete the topic, within `done`.
    bool is_forced;
    // Set before broker_topic_get: the caller is a replicator, so a partition is created only if
    // its partitioned topic exists.
    bool is_of_replicator;
    // Set before broker_topic_subscribe, or NULL: the static name of a property that a new cursor
    // is created with. Its value is -1.
    const char *mark;
    uint64_t start;    // private from here
    bool creates;
    struct rt_list link;
    struct rt_task task;
};

// A request that waits until a topic or a subscription is closed or deleted. `done` is called once,
// in a later turn.
struct broker_ending {
    void (*done)(struct broker_ending *ending, rt_err err);
    struct rt_list link;  // private from here
    struct rt_task task;
    rt_err err;
};

enum broker_topic_state { BROKER_TOPIC_LOADING, BROKER_TOPIC_READY, BROKER_TOPIC_CLOSING };

// State that exists only while a topic is being loaded.
struct broker_topic_loading {
    struct broker_topic *topic;
    struct broker_ask ask;  // looks up the owner of the topic's bundle
    struct broker_namespace_wait space;
    uint32_t topics_max;  // most topics that the namespace may have; 0: no limit
    struct meta_record_op record;
    struct managed_open open;
    struct rt_arena arena;
    struct rt_buf shadow_source;  // source of a shadow partition, NUL-terminated; empty: none
    bool only_held;
    bool is_forced;                // a forced deletion waits, so loading goes on after a failure
    bool takes_shared_partitions;  // may create a partition although automatic creation is off
    bool is_name_unknown;          // not created, since the configuration store does not answer
    bool reads_policies;           // waits for the topic's own policies; nothing is open yet
    bool is_outdated;              // policies have changed since loading began
    size_t cursors_begun;          // listed cursors whose opening has begun
    unsigned cursors_opening;
    const char *why;  // the reason if loading fails
};

struct broker_retry {
    struct rt_timer timer;
    struct broker_topic *topic;
};

struct broker_trimming {
    struct managed_op op;
    struct broker_topic *topic;
};

struct broker_topic {
    struct broker_topics *topics;
    struct rt_loop *loop;
    struct rt_account *account;  // its tenant's account; the topic has a reference
    UT_hash_handle hh;           // by full name
    char *full;
    struct broker_name name;  // borrows from `full`
    struct broker_settings settings;
    enum broker_topic_state state;
    bool creates : 1;      // create the topic if it does not exist and its policies permit it
    bool is_wanted : 1;    // the request that loads it asked for creation
    bool has_whole : 1;    // a partition whose partitioned topic existed when it was loaded
    bool is_explicit : 1;  // that request may create it although automatic creation is off
    // `task` is scheduled to complete `waiting`; the managed ledger is being closed; the topic is
    // to be deleted.
    bool is_telling : 1, is_log_closing : 1, is_deleting : 1;
    bool is_evicted : 1;         // close it once it is loaded, e.g. because its bundle was unloaded
    bool has_listener : 1;       // a feature has the hook `on_entry_event` (events.h)
    struct rt_task task;         // completes `waiting`, or runs when the managed ledger is closed
    struct rt_list waiting;      // struct broker_wait
    struct managed_ledger *log;  // NULL: not open
    struct managed_events events;
    // The ordinal of the first entry that no reader may get yet, because a transaction is open. 0:
    // there is none.
    uint64_t held_from;
    struct rt_list *held_back;  // publishes that wait for a feature; NULL: none
    struct rt_list producers;
    struct broker_admission admission;
    struct broker_feature *features;            // state of its features, in the order of the table
    struct broker_subscription *subscriptions;  // uthash by name
    // Internal cursors, such as those of replicators (subscribing.h); uthash by name.
    struct broker_subscription *cursors;
    struct broker_cursor_change *changes;  // uthash by name: cursors being opened or closed
    struct broker_whole *whole;            // its partitioned topic (properties.h); NULL: none
    const struct broker_trusted_keys *trusted_keys;  // mixed_keys.h; NULL: it splits no batches
    struct broker_traffic *in, *out;
    struct broker_writes *writes;     // NULL: no entry was stored since it was loaded
    uint64_t throttled;               // how often a publish rate limit made a producer wait
    uint64_t began_ms, published_ms;  // wall clock: when it was loaded, last publish (0: none)

    // Loading and closing.
    struct broker_topic_loading *loading;  // NULL: not being loaded
    struct rt_buf *overrides;              // its topic-level policies as stored; NULL: none
    unsigned holds;                        // operations under way: the topic is not freed before 0
    rt_err err;
    struct broker_retry *retry;  // NULL: no retry is scheduled
    struct broker_rate received, dispatched;
    struct broker_subscriber *subscribers;  // clients that subscribed recently (limits.c)
    struct broker_trimming *trimming;       // NULL: no trimming is under way
    struct rt_list endings;
    struct broker_keeping *keeping;  // set while it is deleted but its log is kept; else NULL
};

// ALL TOPICS of a loop

// An iterator over all topics that stays valid across turns of the loop. If the topic in `next` is
// freed, `next` advances to the following topic.
struct broker_walk {
    struct broker_topic *next;
    struct broker_walk *other;  // private
};
void broker_walk_add(struct broker_topics *topics, struct broker_walk *walk);
void broker_walk_end(struct broker_topics *topics, struct broker_walk *walk);

// Faults that tests switch on, to prove that the simulator finds them.
enum {
    BROKER_BUG_EARLY_RECEIPT = 1 << 0,  // send receipts before the entries are stored
    // Send a key to its new consumer while the old one has unacknowledged entries of it.
    BROKER_BUG_LOOSE_KEYS = 1 << 1,
    BROKER_BUG_LATE_AGAIN = 1 << 2,      // deliver returned entries after newer ones
    BROKER_BUG_UNWRITTEN_ACKS = 1 << 3,  // store the state of a cursor only when it is closed
};

// A rate limit of the whole broker. Each loop has a share of it.
struct broker_shared_rate {
    struct broker_rate_limit share, whole;
    struct broker_rate rate;
    struct broker_stored used;  // usage that sets the next share (broker/node/rate_shares.c)
};

struct broker_topics {
    struct rt_loop *loop;
    struct broker_storage *storage;
    const struct broker_feature_kind *const *features;  // the table of features; ends with NULL
    struct broker_owners *owners;  // NULL: there are no other brokers; set by broker/node
    // NULL: policies of single topics are in the metadata only; set by broker/node.
    struct topic_policies *policies;
    // Transaction coordinators of this loop; NULL: transactions are off. Set by broker/node.
    struct txn_coordinators *coordinators;
    struct managed_options options;
    struct managed_batching ack_batching;  // for the logs of transactional acknowledgements
    // Policies of namespaces; its `settings` are the broker's defaults.
    struct broker_namespaces spaces;
    struct broker_topic *items;     // uthash by full name, in the order of loading
    struct broker_common *commons;  // state that features share among all topics
    struct broker_whole *wholes;    // partitioned topics of the loaded partitions, by name
    struct broker_walk *walks;
    unsigned holds;  // operations under way: the table is not closed before 0
    struct rt_timer stats;
    struct broker_walk stats_walk;
    bool is_ticking;        // `stats_walk` is under way
    unsigned upkeep_count;  // running trims and deletions of unused topics
    // One more than the highest number of a partition that was ever loaded.
    uint32_t partition_bound;
    struct broker_bundle_loads bundle_loads;
    struct rt_list gap_sources;                    // broker/types/unreplicated_state.h
    struct rt_list departures;                     // departures.h
    void (*released)(struct broker_topic *topic);  // broker_topic_on_last_hold_dropped
    // Number of topics that are being loaded, including loads of a whole bundle. A topic does not
    // count while it waits for its policies.
    unsigned loading_count;
    uint64_t wall_offset_ns;                            // wall clock minus the loop's clock
    struct broker_shared_rate publishing, dispatching;  // of all topics together
    // Key_Shared: how many entries may wait for the consumer of their key, per subscription and per
    // consumer (broker_subscription_waiting_max). 0: no limit.
    uint64_t waiting_max, consumer_waiting_max;
    uint64_t redeliveries;               // entries with a redelivery count, in all subscriptions
    struct rt_log_limit size_log_limit;  // limits log lines about oversized entries
    bool counts_batches;                 // dispatchThrottlingOnBatchMessageEnabled
    bool limits_backlogs_only;  // the inverse of dispatchThrottlingOnNonBacklogConsumerEnabled
    bool skips_lost;            // autoSkipNonRecoverableData
    uint64_t lost_entries;      // entries that were found lost, since the start
    bool is_closing;
    struct rt_task *closed;
    unsigned planted_bugs;
};

// `features`: the features of topics (broker/features/features.h).
void broker_topics_init(struct broker_topics *topics, struct broker_storage *storage,
                        const struct broker_feature_kind *const *features);
// Disconnects all clients, stores the state of all cursors and closes all topics, then runs
// `closed`.
void broker_topics_close(struct broker_topics *topics, struct rt_task *closed);

// Returns the topic in `wait`, and loads it first if necessary. `creates`: create it if it does not
// exist and its policies permit it. Errors: RT_ENOTFOUND: no such topic or namespace; RT_EAGAIN:
// the topic is being closed; RT_ELOCKED: another broker owns it.
void broker_topic_get(struct broker_topics *topics, const struct broker_name *name,
                      struct broker_wait *wait, bool creates);
// Delays the end of broker_topics_close until the matching broker_topics_drop.
void broker_topics_hold(struct broker_topics *topics);
void broker_topics_drop(struct broker_topics *topics);
// Closes all topics of a bundle, including those that are being loaded, then calls `done`.
// `evicting` belongs to the caller and stays valid until then.
struct broker_bundle_closing {
    struct rt_bytes space;  // "tenant/namespace"; borrowed
    struct broker_range range;
    void (*done)(struct broker_bundle_closing *evicting);
    unsigned left;  // private
    struct rt_task task;
};
void broker_topics_evict(struct broker_topics *topics, struct broker_bundle_closing *evicting);
// Fails the requests that wait for a closing topic of the bundle, so their clients repeat the
// lookup.
void broker_topics_refuse_waiting(struct broker_topics *topics,
                                  const struct broker_bundle_closing *evicting);
// Logs which topics of the bundle are still open.
void broker_topics_log_unclosed(const struct broker_topics *topics,
                                const struct broker_bundle_closing *evicting);
struct broker_topic *broker_topic_find(struct broker_topics *topics, struct rt_bytes full);
// Calls `visit` for the topic with the full name `whole` and for each of its partitions, as far as
// they are in the table. `visit` may free the visited topic, but no other.
void broker_topics_visit_partitions(struct broker_topics *topics, struct rt_bytes whole,
                                    void (*visit)(struct broker_topic *topic, void *context),
                                    void *context);

// SUBSCRIPTIONS. The topic must be ready.

// Returns NULL if the topic has no such subscription.
struct broker_subscription *broker_topic_subscription(struct broker_topic *topic,
                                                      struct rt_bytes name);
// Returns a durable subscription in `wait`, and creates it if necessary. In a new one, all entries
// up to the ordinal `start` count as acknowledged.
void broker_topic_subscribe(struct broker_topic *topic, struct rt_bytes name, uint64_t start,
                            struct broker_wait *wait);
// Creates a non-durable subscription, as readers use it. Entries up to the ordinal `done` count as
// acknowledged.
struct broker_subscription *broker_topic_subscribe_reader(struct broker_topic *topic,
                                                          struct rt_bytes name, uint64_t done);
// Deletes a subscription and its cursor. It must have no consumers. `ending` is called once the
// cursor is deleted; may be NULL.
void broker_topic_unsubscribe(struct broker_subscription *subscription,
                              struct broker_ending *ending);

// Whether this is a system topic or one that health checks use. Limits and expiry do not apply to
// these topics, and they can always be created.
static inline bool broker_topic_is_internal(const struct broker_name *name) {
    return broker_name_is_system(name) ||
           rt_bytes_starts_with(name->full, RT_BYTES_LITERAL(BROKER_HEALTH_TOPIC));
}
// Whether broker_topic_is_internal holds, or the topic belongs to the tenant `pulsar`.
static inline bool broker_topic_is_system(const struct broker_topic *topic) {
    return broker_topic_is_internal(&topic->name) ||
           rt_bytes_equal(topic->name.tenant, RT_BYTES_LITERAL("pulsar"));
}

// Returns the bytes that a loaded topic counts against its tenant's memory: the topic, its log, an
// open ledger, and the copies of its name.
static inline size_t broker_topic_resident_size(const struct broker_topic *topic) {
    return (5 << 10) + 4 * topic->name.full.size;
}

// Applies new settings to a topic that is ready.
void broker_topic_configure(struct broker_topic *topic, const struct broker_settings *settings);
// Reads the policies of a topic again after they have changed, for each of its partitions that is
// loaded.
void broker_topics_reload_overrides(struct broker_topics *topics, const struct broker_name *name);
// Takes a reference: the topic is not freed, and does not finish loading, until broker_topic_drop.
// It may begin to close meanwhile.
void broker_topic_hold(struct broker_topic *topic);
void broker_topic_drop(struct broker_topic *topic);
// Closes the topic if it is ready. Its clients are disconnected and may connect again.
void broker_topic_close(struct broker_topic *topic);
// Closes the topic, or waits until it is closed, then calls `ending`. `deletes`: also deletes the
// log and all subscriptions; RT_EAGAIN if the topic was not ready, and then nothing is deleted.
void broker_topic_end(struct broker_topic *topic, struct broker_ending *ending, bool deletes);
// As broker_topic_end with `deletes`, but never keeps the log for an undelete (deleted/keeping.h).
void broker_topic_discard(struct broker_topic *topic, struct broker_ending *ending);
// Whether the topic has producers or consumers, or a feature reports `is_in_use`.
bool broker_topic_is_used(const struct broker_topic *topic);
// Starts to delete ledgers that no cursor and no retention policy needs.
void broker_topic_trim(struct broker_topic *topic);
// Deletes all messages, also unacknowledged ones and those that retention keeps, then calls
// `ending`.
void broker_topic_truncate(struct broker_topic *topic, struct broker_ending *ending);
// Advances subscriptions beyond entries that were trimmed.
void broker_topic_trimmed(struct broker_topic *topic);
// Schedules dispatch for all subscriptions that have consumers. Call it when there are new entries,
// or a limit has changed.
void broker_topic_wake(struct broker_topic *topic);
// Returns the last ordinal that readers may get now.
static inline uint64_t broker_topic_last_readable(const struct broker_topic *topic) {
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    return topic->held_from && topic->held_from <= last ? topic->held_from - 1 : last;
}
// Submits the publishes again that a feature has delayed (BROKER_PUBLISH_WAIT). If the topic
// closes, they fail, and their clients send them again.
void broker_topic_resume(struct broker_topic *topic);
// Calls broker_topic_wake after a second.
void broker_topic_retry(struct broker_topic *topic);

// Makes loading fail with `err` and the message `why`. The first failure counts. Features call it,
// too.
void broker_topic_fail(struct broker_topic *topic, rt_err err, const char *why);
// Completes the requests in `waiting`.
void broker_topic_waits_end(struct broker_topic *topic);
// Calls broker_topic_waits_end in a later turn.
void broker_topic_tell(struct broker_topic *topic);
// Tells the features that the topic was loaded, or that its settings have changed.
void broker_topic_features_configure(struct broker_topic *topic);
// broker_topic_wake() for an entry that the features have seen in `on_append_done`.
void broker_topic_wake_for_append(struct broker_topic *topic);
void broker_topic_retry_end(struct broker_topic *topic);  // undoes broker_topic_retry
// Reads the topic-level policies, then calls `done`. If `done` is NULL, the topic must be ready,
// and the policies are applied to it.
void broker_topic_policies_read(struct broker_topic *topic,
                                void (*done)(struct broker_topic *topic, rt_err err));
void broker_topic_policies_drop(struct broker_topic *topic);
// Applies the topic's own policies, as last read, to `settings`.
void broker_topic_override_settings(const struct broker_topic *topic,
                                    struct broker_settings *settings);
// Delivers an entry of a non-persistent topic to consumers that have permits now.
void broker_topic_deliver_non_persistent(struct broker_topic *topic,
                                         const struct broker_entry_facts *facts,
                                         struct rt_slice payload);
void broker_dispatch_init(struct broker_subscription *subscription);
// Continues to close the topic, and frees it at the end, if it is being closed and no operation is
// under way.
void broker_topic_free_if_idle(struct broker_topic *topic);
// Advances iterators past a topic that is about to be freed.
void broker_walks_forget(struct broker_topic *topic);
// Continues to load or to close a topic, because its last hold was dropped.
void broker_topic_on_last_hold_dropped(struct broker_topic *topic);
void broker_topics_close_if_idle(struct broker_topics *topics);

#endif
