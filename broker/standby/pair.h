// One broker's part in a pair of clusters. It knows the cluster's role (role.h) and tells its owner
// whether clients may be served. One broker of each cluster leads: it changes the role, and ships
// cuts (primary) or follows them (standby). The other brokers forward requests to it.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_STANDBY_PAIR_H
#define GEMINGA_BROKER_STANDBY_PAIR_H

#include "broker/config/config.h"
#include "broker/standby/role.h"
#include "runtime/http/http.h"

struct standby_pair;

// Tests only.
enum {
    STANDBY_BUG_SKIPS_DELETIONS = 1,  // the standby keeps the nodes that a cut has deleted
    STANDBY_BUG_REUSES_IDS = 2,       // a forced promotion continues ids and offsets at the cut
    STANDBY_BUG_EARLY_HANDOVER = 4,   // a switch hands over at a cut from before the stop
    STANDBY_BUG_IGNORES_EPOCH = 8,    // a primary goes on after hearing a higher epoch
    STANDBY_BUG_KEEPS_PIN = 16        // the pin outlasts a standby that is silent
};

struct standby_pair_owner {
    // Called when the result of one of the functions below may have changed.
    void (*changed)(struct standby_pair_owner *owner);
};

// All is borrowed.
struct standby_pair_options {
    const struct broker_config *config;  // has geminga.standbyKeyFile
    const char *broker;                  // its id
    const char *url;                     // of its admin API, for the other brokers
    const char *release;
    bool is_alone;  // the broker of a standalone
    struct standby_pair_owner *owner;
    unsigned planted_bugs;
};

// Checks the keys of a pair in broker.conf, and that the key file can be read.
rt_err standby_config_check_now(struct rt_machine *machine, const struct broker_config *config,
                                struct rt_why *why);

// Reads files, which blocks.
rt_err standby_pair_open_now(struct rt_loop *loop, const struct standby_pair_options *options,
                             struct standby_pair **opened, struct rt_why *why);
// Called while the activity is STANDBY_IDLE. Frees the pair and defers `closed`.
void standby_pair_close(struct standby_pair *pair, struct rt_task *closed);

// Whether the broker may begin, or go on, to serve clients.
bool standby_pair_may_serve(const struct standby_pair *pair);
// Returns why the broker may not serve, as one word: "standby", "fenced", "waiting" for the
// partner, and so on. NULL if it may, or the role or the partner's first reply is not known yet.
const char *standby_pair_block_reason(const struct standby_pair *pair);

enum standby_activity { STANDBY_IDLE, STANDBY_CHANGING, STANDBY_SERVING };
// The owner reports STANDBY_CHANGING while its broker starts or closes.
void standby_pair_set_activity(struct standby_pair *pair, enum standby_activity activity);

// Answers a request below /admin/v2/standby (README.md).
void standby_pair_answer(struct standby_pair *pair, struct rt_http_request *request);
// Returns a new reference (README.md, "The status"). Only the leader knows all of it.
json_t *standby_pair_status(const struct standby_pair *pair);
// Answers with the leader's status and its verdict (verdict.h). The caller has checked the rights.
void standby_pair_report(struct standby_pair *pair, struct rt_http_request *request);
// In the format of Prometheus. Only the leader of a paired cluster prints anything.
void standby_pair_metrics_print(const struct standby_pair *pair, struct rt_buf *out);

#endif
