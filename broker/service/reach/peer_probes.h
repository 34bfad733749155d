// The other brokers that have a report (reports.h), and which of them answer this broker.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_REACH_PEER_PROBES_H
#define GEMINGA_BROKER_SERVICE_REACH_PEER_PROBES_H

#include "broker/service/reach/probe.h"
#include "broker/service/rpc/brokers.h"
#include "broker/service/rpc/remote.h"
#include "runtime/hash.h"
#include "runtime/json/json.h"

// A probe has no content. Its answer is one byte: 1 if the broker serves, and reaches the metadata
// service and its bookies.
#define REACH_HANDLER BROKER_PROBE_HANDLER

struct reach_peer {
    json_t *record;         // its report; NULL: it has none now
    int64_t made_zxid;      // of the record
    int32_t version;        // of the record
    unsigned record_ticks;  // since the record has changed or disappeared
    bool is_listed;         // used while the records are read

    struct reach_probe probe;
    struct broker_remote_call call;
    bool was_reached;  // at any time, unless that was forgotten
    bool is_sound;     // by its last answer
    bool refuses;      // the credentials of this broker, by its last answer
    UT_hash_handle hh;
    char id[];
};

struct reach_peers {
    struct broker_service *service;
    struct reach_peer *items;  // uthash by id
};

struct reach_peer *reach_peer_get(struct reach_peers *peers, struct rt_bytes id);  // adds it
// Whether the link to a broker with a report is cut. A link that has never worked does not count:
// the advertised address may be one for clients only.
bool reach_peer_is_unreachable(const struct reach_peer *peer);
// Whether the peer has written its report in the last ticks, so it runs and reaches the metadata
// service.
bool reach_peer_is_reporting(const struct reach_peer *peer);

void reach_peers_tick(struct reach_peers *peers);
json_t *reach_peers_unreachable(const struct reach_peers *peers);  // a new array of ids
void reach_peers_fini(struct reach_peers *peers);

#endif
