// Shared by the files of broker/cluster/owners: owners.c handles the requests, bundle.c the states
// of a bundle.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_OWNERS_INTERNAL_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_OWNERS_INTERNAL_H

#include "broker/cluster/owners/adoption.h"
#include "broker/cluster/owners/owners.h"

enum owned_state { OWNED_LOOKING, OWNED_CLAIMING, OWNED_HELD, OWNED_LEAVING };

// A bundle that this broker owns or that is being looked up.
struct owned {
    struct broker_owners *owners;
    UT_hash_handle hh;
    enum owned_state state;
    struct broker_claim claim;
    struct broker_eviction eviction;  // its space and range are those of the bundle
    struct rt_list waiting;           // struct broker_ask
    struct rt_list releases;          // struct owned_release
    struct meta_record_op op;
    struct rt_arena arena;
    struct broker_life_wait life;
    struct broker_load_stats stats;  // measured last
    bool is_free;       // no broker owns it; decided when the brokers of the cluster are known
    bool is_stale;      // it is free, but the record of its dead owner is still there
    bool is_looking;    // the record is being read, or deleted because its owner is dead
    bool asks_life;     // whether the broker that the answer will name is dead
    bool is_confirmed;  // the broker that was chosen last is not dead
    bool has_claim;
    bool is_evicting;          // its topics are being closed
    bool is_unwanted;          // give it up as soon as it is held
    bool is_divided;           // it was split, and new bundles replace it
    bool is_over;              // removed from the table, being closed
    struct rt_timer timeout;   // with an ownership table: until waiting requests fail
    struct rt_timer moving;    // armed while it is free for a given broker to take
    // With an ownership table: the version of the assigning row that is being written.
    int64_t asked_version;
    char name[];  // "tenant/namespace/0x00000000_0x40000000"
};

struct owned_release {
    struct rt_list link;
    struct broker_release *release;
};

struct owned_ways;

struct broker_owners {
    struct rt_loop *loop;
    struct broker_owners_options options;
    struct broker_registration registration;
    struct broker_bundle_ranges bounds;
    struct broker_peers peers;
    struct owned *items;
    struct rt_list open;  // struct broker_ask without an answer
    struct rt_timer report, hand_over;
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    double pinned;
    struct broker_load_totals reported;  // in the last load report
    uint64_t eager_until_ns;             // until then each measurement is reported
    uint64_t began_ms;
    bool is_started, is_stopping;
    bool is_aside;       // aside.h
    unsigned referrals;  // of clients to other brokers meanwhile
    bool has_conflict;   // with another load manager, which was told
    bool is_mixed;       // a broker of another release is registered, which was told
    bool has_apache;     // see broker_owners_options.mixed
    // With an ownership table:
    const struct owned_ways *ways;  // NULL: there is none
    struct broker_owners_table table;
    struct broker_units_owner units_owner;
    struct rt_list splits;                           // of unit_split.c
    void (*given_up)(struct broker_owners *owners);  // a bundle has left
    bool is_leaving;          // the bundles move to other brokers, before it stops
    struct rt_timer leaving;  // until then
    struct rt_task *left;     // runs when all have moved
    bool serves_channel;      // it is the leader
    struct rt_timer watch;    // of the leader over the table
    uint64_t trusted_ns;      // when registrations that are missing count again
    unsigned closing;         // number of parts that are being closed
    struct rt_task part_closed[3];
    struct broker_adoption adoption;
    size_t brokers;           // number when they changed last
    unsigned groups_reading;  // number of namespaces whose groups are being read
    struct rt_task *closed;
};

// owners.c
void owners_ask_again(struct broker_ask *ask);
// Completes a request with the addresses of the broker in `record`, which is an ownership record or
// a registration, or NULL.
void owners_ask_end_with_urls(struct broker_ask *ask, const json_t *record);
void owners_ask_end(struct broker_ask *ask, rt_err err);
void owners_ask_redirect(struct broker_ask *ask);  // to another broker, since this one is aside
void owners_asks_cancel(struct broker_owners *owners);  // all open requests
void owners_registration_print(struct broker_owners *owners, struct rt_buf *record);
void owners_report_later(struct broker_owners *owners);
void owners_child_closed(struct broker_owners *owners);
void owners_release_count_down(struct broker_owners *owners, struct broker_release *release);

static inline bool owners_take_bundles(const struct broker_owners *owners) {
    return !owners->is_stopping && !owners->is_aside;
}

// hand_over.c
// Whether another broker has the MQTT listener, and this one has not.
bool owners_may_hand_over(const struct broker_owners *owners);
bool owned_has_better_broker(const struct owned *owned);

// groups.c
// Whether the anti-affinity groups are known that matter for this bundle. If not, they are read,
// and owned_decide_owner is called for all bundles afterwards.
bool owners_groups_ensure(struct broker_owners *owners, const char *bundle);

// bundle.c: these functions reply to the waiting requests, and retry none.
// owned_answer_asks_and_close and owned_fail_asks_and_close... also remove the bundle. `record` is
// that of the other broker, or NULL.
void owned_answer_asks(struct owned *owned, enum broker_owner owner, const json_t *record,
                       bool is_assigned);
void owned_answer_asks_and_close(struct owned *owned, enum broker_owner owner, const json_t *record,
                                 bool is_assigned);
void owned_fail_asks(struct owned *owned, rt_err err);  // the requests; the bundle stays
void owned_fail_asks_and_close(struct owned *owned, rt_err err);
void owned_redirect_asks(
    struct owned *owned);  // the requests; removes a bundle that is only looked up
void owned_fail_no_allowed_broker(
    struct owned *owned);                         // isolation policies leave no broker for it
bool owned_is_wanted(const struct owned *owned);  // a request does more than look
bool owned_is_assigned_here(const struct owned *owned);  // this broker was told to take it
void owned_close_and_retry_asks(
    struct owned *owned);                   // removes the bundle and repeats waiting requests
void owned_mark_held(struct owned *owned);  // this broker has it now
struct owned *owned_new(struct broker_owners *owners, struct rt_bytes space,
                        const struct broker_range *range);  // NULL: the name is too long
struct owned *owned_find(const struct broker_owners *owners, struct rt_bytes space,
                         const struct broker_range *range);
void owned_add_ask(struct broker_owners *owners, struct rt_bytes space,
                   const struct broker_range *range, struct broker_ask *ask);
void owned_decide_owner(struct owned *owned);  // does nothing while it cannot be decided
void owned_start_eviction(struct owned *owned);
void owned_complete_releases(struct owned *owned);  // completes the releases that wait
void owned_ranges_changed(struct broker_owners *owners,
                          const struct broker_bundle_ranges_space *space);
void owned_close(struct owned *owned);  // ends with owners_child_closed
// Asks whether the broker of this session is dead. `done` has to call owned_free_after_close if
// is_over is set.
void owned_check_liveness(struct owned *owned, int64_t session,
                          void (*done)(struct broker_life_wait *wait, bool is_dead));
void owned_free_after_close(
    struct owned *owned);  // frees a bundle that was closed while it was busy

// The steps that differ if the owners are in an ownership table. units.c implements them.
struct owned_ways {
    void (*decide)(struct owned *owned);   // answers requests if that is possible now
    void (*evicted)(struct owned *owned);  // its topics are closed
    void (*release)(struct owned *owned, const char *to);  // `to`: NULL: any broker
    void (*timeout)(struct rt_timer *timer);               // requests have waited too long
    // Called when the namespace's bundles have changed, or it has none any more.
    void (*rebound)(struct owned *owned, bool has_bundles);
    // `lead`: whether this broker serves the leader's topics. `ask_leader` finds the one that does.
    bool (*lead)(const struct broker_owners *owners);
    void (*ask_leader)(struct broker_ask *ask);
    void (*peers_changed)(struct broker_owners *owners);
    void (*rejoin)(struct broker_owners *owners);  // after it had stepped aside
    void (*stop)(struct broker_owners *owners);
};

// unit_bundle.c
void unit_decide(struct owned *owned);
void unit_on_topics_evicted(struct owned *owned);
void unit_release(struct owned *owned, const char *to);
void unit_timeout(struct rt_timer *timer);
void unit_ranges_changed(struct owned *owned, bool has_bundles);
void unit_hand_over(struct owned *owned);  // this broker stops
void unit_rejoin(struct broker_owners *owners);
void unit_changed(struct broker_owners *owners, const char *name, const struct broker_unit *unit);
// `space` borrows from `name`.
bool unit_name_read(const char *name, struct rt_bytes *space, struct broker_range *range);

// unit_split.c
void unit_split_changed(struct broker_owners *owners, const char *name,
                        const struct broker_unit *unit);
void unit_splits_stop(struct broker_owners *owners);
// Whether any broker splits this bundle, or the one that it will be a part of.
bool unit_is_being_split(const struct broker_owners *owners, const struct owned *owned);

// unit_watch.c: the leader acts in place of brokers that fail to act
void unit_watch_fire(struct rt_timer *timer);

#endif
