// The reports of the brokers in the metadata service. Each broker has the ephemeral record
// /loadbalance/geminga-reach/ID, also while it has stepped aside:
//
//   {"name": "pulsar://a:6650,", "webUrl": "http://a:8080", "unreachable": ["b:8080"],
//    "lacksBookies": false, "silentBookies": 0, "steppedAside": false, "beat": 17}
//
// `name` is that of rpc/brokers.h. Apache's brokers have no such record.
// Reading the records is also the probe of the metadata service.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_REACH_REPORTS_H
#define GEMINGA_BROKER_SERVICE_REACH_REPORTS_H

#include "broker/cluster/owners/claim.h"
#include "broker/service/reach/peer_probes.h"
#include "broker/service/reach/verdict.h"

struct reach_reports {
    // Set by the caller, and borrowed.
    struct reach_peers *peers;  // gets the records of the other brokers
    const char *id, *web_url;   // of this broker

    struct reach_probe probe;  // of the metadata service

    struct broker_claim claim;  // private from here
    int64_t beat;
    struct meta_record_op list, read;
    size_t next;  // in the names of `list`
    struct meta_client_watch watch;
    struct rt_arena arena;
    bool is_current;  // no record has changed since they were read
    struct rt_task *closed;
};

// Returns the peer's report, which borrows from it. The peer must have a record.
struct reach_report reach_report_of(const struct reach_peer *peer);

void reach_reports_open(struct reach_reports *self, struct ledger_access *access);
// Each call changes the record, which proves to the other brokers that this one runs.
void reach_reports_write(struct reach_reports *self, const struct reach_report *own);
// Reads the records if one has changed. With `probes` it asks the metadata service in any case.
void reach_reports_tick(struct reach_reports *self, bool probes);
void reach_reports_close(struct reach_reports *self, struct rt_task *closed);

#endif
