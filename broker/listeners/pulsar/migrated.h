// Sends clients of a topic to the cluster that this one migrates to
// (broker/features/replication/migration.h). Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_MIGRATED_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_MIGRATED_H

#include "broker/listeners/pulsar/conn.h"

// Sends TOPIC_MIGRATED if the topic has migrated. Call this before the command that closes a
// producer or consumer, because clients ignore a later TOPIC_MIGRATED. Returns the broker for that
// command to name: none after a migration.
struct service_destination conn_announce_destination(struct broker_conn *conn,
                                                     const struct service_closure *closure,
                                                     enum proto_pulsar_migrated_resource type,
                                                     uint64_t id);

#endif
