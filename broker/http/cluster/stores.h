// Changes the dynamic options of the offload store and of backups, after every broker has tried
// them (broker/backup/trial.h). The routes are in brokers.c.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_STORES_H
#define GEMINGA_BROKER_HTTP_CLUSTER_STORES_H

#include "broker/backup/trial.h"
#include "broker/http/call/call.h"

#define ADMIN_STORES_TRIAL_PATH "/admin/v2/brokers/configuration-trial"

struct stores_call {  // private to stores.c
    struct admin_call call;
    struct store_trial trial;
    const char *asked;  // id of the broker whose answer is awaited
    struct rt_why refusal;
    uint32_t print;
    bool explains;
};

// Changes the stores' options. The call is a struct stores_call. Takes ownership of `wanted`, which
// maps option names to texts, or to null to delete them. The response may have a text only if
// `explains` is set.
void admin_stores_change(struct admin_call *call, json_t *wanted, bool explains);
// The handler of ADMIN_STORES_TRIAL_PATH, by which brokers ask each other.
void admin_stores_try(struct admin_call *call);

#endif
