// Markers of replicated subscriptions: entries that brokers write into a topic for the brokers of
// other clusters. See docs/protocols/pulsar-geo-replication.md, 9.1. Pure.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_MARKERS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_MARKERS_H

#include "proto/pulsar/managed_ledger.h"
#include "proto/pulsar/pulsar.h"

enum replication_marker_type {
    REPLICATION_REQUEST = 10,  // to all clusters: say where your topic ends
    REPLICATION_RESPONSE,      // to the cluster that has asked: the end of the topic here
    REPLICATION_SNAPSHOT,      // stays here: the answers of all clusters
    REPLICATION_UPDATE,        // to all clusters: a subscription has consumed up to these positions
    REPLICATION_REPORT         // Geminga's, to clusters that understand it: see positions/report.h
};

enum { REPLICATION_POSITIONS_MAX = 32 };  // clusters of a snapshot

struct replication_position {
    struct rt_bytes cluster;
    struct proto_ml_position position;
};

struct replication_marker {
    enum replication_marker_type type;
    struct rt_bytes id;              // of the snapshot; UPDATE: name of the subscription
    struct rt_bytes source;          // REQUEST: the cluster that asks
    struct proto_ml_position local;  // SNAPSHOT: see replicated_subscriptions.h
    struct replication_position positions[REPLICATION_POSITIONS_MAX];  // not in a REQUEST
    // For each position, the date of its ledger (broker/storage/log/ledger_dates.h), or 0. Only
    // Geminga has this field: other brokers skip it, and do not forward it.
    uint64_t ledger_ms[REPLICATION_POSITIONS_MAX];
    size_t count;
    // In a SNAPSHOT (only Geminga has this field): the last local entry when the snapshot was
    // requested. The positions cover the entries up to it, but may not cover those between it and
    // `local`.
    struct proto_ml_position asked;
    bool has_asked;
    bool is_reported;  // UPDATE, our own field: a REPORT has the position, too
};

// Appends the whole entry. `to`: the only cluster that gets it; empty: all.
void replication_marker_encode(const struct replication_marker *marker, struct rt_bytes to,
                               uint64_t now_ms, struct rt_buf *entry);
// Fails with RT_EPROTO if the payload is malformed. The result borrows the payload.
rt_err replication_marker_decode(uint32_t type, struct rt_bytes payload,
                                 struct replication_marker *marker);

#endif
