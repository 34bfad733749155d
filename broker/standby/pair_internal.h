// The state of a pair, shared by the files of this folder.
#ifndef GEMINGA_BROKER_STANDBY_PAIR_INTERNAL_H
#define GEMINGA_BROKER_STANDBY_PAIR_INTERNAL_H

#include "bookie/client/access.h"
#include "broker/standby/pair.h"
#include "broker/standby/token.h"
#include "runtime/http/http_client.h"
#include "runtime/planted.h"

// What a cluster says of itself in each request and answer on the link.
struct standby_greeting {
    struct standby_role role;  // as stored
    char cluster[STANDBY_NAME_SIZE], region[STANDBY_NAME_SIZE], release[STANDBY_NAME_SIZE];
    int64_t bytes_behind;
    struct rt_why problem, bookie_problem;
};

// A request to the partner. `done` runs once, in a later turn, after the greeting of the reply has
// been handled. RT_EAGAIN means that the caller should retry.
struct standby_call {
    void (*done)(struct standby_call *call, rt_err err);
    bool is_nested;  // a call of the partner waits for this one, which therefore gives up first
    // ---- Valid in `done`.
    struct rt_bytes body;
    struct standby_greeting greeting;
    int status;         // of HTTP; 0: there is no response
    bool has_answer;    // and not only from a load balancer that reaches no broker
    bool has_greeting;  // possibly of another pair
    struct rt_why why;

    struct rt_http_client http;  // private from here
    struct standby_pair *pair;
    struct rt_list link;  // linked while the request is under way
    char url[STANDBY_URL_SIZE];
};

// A callback for when the role is stored. After an error the leader's work ends, and the role is
// read again.
struct standby_store {
    void (*done)(struct standby_store *store, rt_err err);
    struct rt_list link;  // private
};

// A leader's work: shipping cuts or following them. A worker ends after an error or when it is
// canceled, and then calls standby_worker_ended.
struct standby_worker {
    void (*cancel)(struct standby_worker *worker);
    // Handles a request of the partner. NULL if the worker takes none.
    void (*answer)(struct standby_worker *worker, struct rt_http_request *request,
                   const char *route, const struct standby_greeting *partner);
};

// membership.c: this broker's ephemeral records, and the reading of the role.
struct standby_membership {
    struct meta_record_op op;
    struct rt_arena arena;
    struct meta_client_watch role_watch, leader_watch;
    char *text, *marker_path;  // of the ephemeral records
    const char *claimed;       // the path that the operation is about
    bool is_busy, needs_leader, needs_role;
    bool has_leader_record, has_marker;
    bool may_have_marker;  // a claim has begun, so the record may exist
    bool is_read_since_marker;
    bool is_founded;  // the cluster has data, or has had a role
    uint64_t paused_until_ns;
};

// probe.c: the offloaded ledger that a standby opens again and again.
struct standby_probe {
    struct rt_buf topic;  // the name of its managed ledger; empty: none is known
    int64_t ledger;
    bool is_busy, is_unfit;  // the last attempt has ended with STANDBY_PROBE_UNFIT
    unsigned failures;       // in a row
    uint64_t next_ns;
    struct rt_why problem;  // empty until attempts have failed in a row
};

// bookies.c: the check of a standby's own bookies.
struct standby_bookies {
    struct meta_record_op op;
    struct rt_arena arena;
    bool is_busy;
    uint64_t next_ns;
    struct rt_why problem;  // empty: none is known to be down
};

struct standby_pair {
    struct rt_loop *loop;
    struct standby_pair_options options;
    struct ledger_access access;
    struct meta_security *security;
    struct rt_tls tls;
    struct standby_tokens tokens;
    int64_t alone_since_ms;  // as in struct backup_cut
    const char *home;        // as in offload_custody_open
    enum standby_activity activity;
    bool is_broker_outdated;  // it was opened before the last promotion, so it has to close
    struct standby_membership membership;
    char leader_url[STANDBY_URL_SIZE];  // of another broker; "": none is known

    // The leader changes `role` and calls standby_role_store. Other brokers only have `stored`.
    struct standby_role role, stored, storing;
    bool is_known, leads;
    bool is_cleared;  // the partner is known not to have been promoted since this process started
    bool is_changed, is_storing;
    struct meta_client_op store_op;
    struct rt_list unstored, being_stored;  // struct standby_store

    struct standby_greeting partner;  // the last one of this pair
    bool has_partner;
    uint64_t heard_ns;  // of `partner`, or since when the leader has been listening
    struct standby_call hello;
    bool is_greeting;
    uint64_t greeted_ns;
    int64_t greeted_epoch;
    struct rt_why link_problem;  // of the last hello

    struct standby_worker *worker;  // NULL: none
    enum standby_state worker_state;
    bool is_worker_ending;
    unsigned failures;  // of workers, in a row
    uint64_t next_worker_ns;
    // Set by the worker.
    struct rt_why problem;
    int64_t bytes_behind, foreign_ledgers;

    struct standby_probe probe;
    struct standby_bookies bookies;

    struct standby_drill *drill;  // the running backup; NULL: none
    json_t *drills;               // the results of the last ones; may be NULL
    struct backup_key backup_key;

    struct rt_list calls, relays;
    unsigned holds;  // operations that the close waits for
    struct rt_timer tick;
    struct rt_task review, access_closed, *closed;
    bool is_review_due;
};

static inline const char *standby_own_problem(const struct standby_pair *pair) {
    return pair->problem.text[0] ? pair->problem.text : pair->probe.problem.text;
}

static inline bool standby_leads_following(const struct standby_pair *pair) {
    return pair->leads && !pair->closed && pair->role.state == STANDBY_FOLLOWING;
}

static inline bool standby_has_bug(const struct standby_pair *pair, unsigned bug) {
    return rt_planted(pair->options.planted_bugs & bug);
}

// settings.c. The options borrow `tls`.
struct ledger_access_options standby_access_options(const struct standby_pair *pair,
                                                    struct rt_tls *tls);
struct offload_storage;

// Gives the broker's settings to a read-only object storage (one without custody). `dynamic` is the
// record of the cluster's dynamic options, or empty. Reads the files of secrets.
void standby_offload_configure(const struct standby_pair *pair, struct rt_bytes dynamic,
                               struct offload_storage *offload);

// state.c
int64_t standby_wall_ms(const struct standby_pair *pair);
void standby_review_soon(struct standby_pair *pair);  // starts and stops what the state calls for
void standby_drop(struct standby_pair *pair);         // ends one of `holds`
bool standby_wants_marker(const struct standby_pair *pair);
void standby_role_adopt(struct standby_pair *pair, const struct standby_role *role);  // as read
// `store` may be NULL.
void standby_role_store(struct standby_pair *pair, struct standby_store *store);
void standby_role_flush(struct standby_pair *pair);
void standby_resign(struct standby_pair *pair);  // until the role has been read again
// Sets the problem text, and logs it if it is new. "" means that the work goes well.
void standby_problem_set(struct standby_pair *pair, const char *text);
void standby_worker_ended(struct standby_pair *pair, bool has_failed);

// membership.c
void standby_membership_open(struct standby_pair *pair);
void standby_membership_advance(struct standby_pair *pair);
void standby_membership_reset(struct standby_pair *pair);  // the session has changed
void standby_membership_fini(struct standby_pair *pair);

// transitions.c: the changes of the role that the partner's greeting and the passing of time cause.
bool standby_is_partner(const struct standby_pair *pair, const struct standby_role *other);
void standby_greeting_apply(struct standby_pair *pair, const struct standby_greeting *greeting);
void standby_silence_check(struct standby_pair *pair);
void standby_promotion_begin(struct standby_pair *pair, int64_t epoch, bool is_forced);

// link.c: if `url` is NULL, the partner's is used. The body is copied.
void standby_call_start(struct standby_pair *pair, struct standby_call *call, const char *url,
                        const char *route, struct rt_bytes body);
void standby_call_cancel(struct standby_call *call);  // does nothing unless it is under way
void standby_link_cancel(struct standby_pair *pair);  // all calls and relayed requests
bool standby_greeting_of(struct rt_http_request *request, struct standby_greeting *greeting);
// Returns false after answering the request, or passing it to the leader.
bool standby_request_admit(struct standby_pair *pair, struct rt_http_request *request);
void standby_request_reply(struct standby_pair *pair, struct rt_http_request *request, int status,
                           const char *type, struct rt_bytes body);
void standby_request_refuse(struct standby_pair *pair, struct rt_http_request *request, int status,
                            const char *format, ...) RT_PRINTF(4, 5);
// Asks the leader for its status, and ends with standby_report_reply or a refusal.
void standby_report_relay(struct standby_pair *pair, struct rt_http_request *request);
// Compares the first two numbers of each release, like strcmp.
int standby_release_compare(const char *one, const char *other);

// probe.c
// Looks at a node of the primary for an offloaded ledger.
void standby_probe_offer_topic(struct standby_pair *pair, struct rt_bytes path,
                               struct rt_bytes data);
void standby_probe_review(struct standby_pair *pair);

void standby_bookies_review(struct standby_pair *pair);  // bookies.c

// tail.c: opens the ledger of `pair->probe`. `done` runs once, in a later turn. UNFIT means that
// the standby's metadata lack the ledger, or it is in a tenant's own store.
enum standby_probe_result { STANDBY_PROBE_UNFIT, STANDBY_PROBE_READ, STANDBY_PROBE_FAILED };
typedef void standby_probed_fn(struct standby_pair *pair, enum standby_probe_result result,
                               const char *why);
void standby_tail_probe(struct standby_pair *pair, standby_probed_fn *done);

// report.c: takes the status, and adds the verdict. The answer has no token.
void standby_report_reply(struct rt_http_request *request, json_t *status);

struct standby_worker *standby_source_open(struct standby_pair *pair);    // source.c
struct standby_worker *standby_follower_open(struct standby_pair *pair);  // follower.c

#endif
