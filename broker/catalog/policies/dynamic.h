// Dynamic options of all brokers of a cluster: the record /admin/configuration, a JSON object of
// option names and values as texts. An option that is removed from the record gets the value again
// that the broker started with. The options of the stores follow broker/config/stores.h.
//
// Loop: the broker's.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_DYNAMIC_H
#define GEMINGA_BROKER_CATALOG_POLICIES_DYNAMIC_H

#include "bookie/client/access.h"
#include "broker/config/config.h"
#include "runtime/json/json.h"

struct broker_dynamic {
    struct broker_config *config;
    const struct broker_config *files;                // what the broker has started with
    void (*changed)(struct broker_dynamic *dynamic);  // `config` has changed
    json_t *former_stores;  // result of broker_stores_build_former_layers_now, or NULL

    struct ledger_access *access;  // private from here
    struct rt_loop *loop;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;
    struct rt_timer retry;
    json_t *originals;  // of the options that the record sets, as texts
    struct rt_why store_problem;  // as last logged
    bool is_busy, reads_again;
    struct rt_task *closed;
};

// The caller has set the first three members.
void broker_dynamic_open(struct broker_dynamic *dynamic, struct rt_loop *loop,
                         struct ledger_access *access);
void broker_dynamic_close(struct broker_dynamic *dynamic, struct rt_task *closed);

#endif
