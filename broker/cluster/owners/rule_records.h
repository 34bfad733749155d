// Reads the records of the cluster that restrict where bundles may be, and reads them again after
// each change: isolation policies, and failure domains if these are enabled.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_RULE_RECORDS_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_RULE_RECORDS_H

#include "bookie/client/access.h"
#include "broker/cluster/placement/rules.h"

struct broker_rule_records {
    const char *cluster;  // name; borrowed
    bool uses_domains;    // failureDomainsEnabled
    // Called when the records were read and differ from those read before. Takes ownership of both
    // objects. Set by the caller.
    void (*changed)(struct broker_rule_records *records, struct broker_isolation *isolation,
                    json_t *domains);
    bool is_current;  // nothing has changed since they were read

    struct rt_loop *loop;  // private from here
    struct ledger_access *access;
    struct meta_record_op op;
    struct meta_client_watch watch;  // registered for all records
    struct rt_timer retry;
    struct rt_arena arena;
    const struct rt_bytes *names;  // of the failure domains
    size_t name_count, name;
    struct broker_isolation *isolation;
    json_t *domains;  // id of a broker -> failure domain
    bool is_busy, reads_again;
    struct rt_task *closed;
};

void broker_rule_records_open(struct broker_rule_records *records, struct rt_loop *loop,
                              struct ledger_access *access);
void broker_rule_records_close(struct broker_rule_records *records, struct rt_task *closed);

#endif
