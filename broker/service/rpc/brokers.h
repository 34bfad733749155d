// The names by which calls (remote.h) reach a certain broker. A name consists of the addresses of
// the broker's Pulsar port, without and with TLS, so it stays the same over a restart:
//
//   pulsar://a:6650,pulsar+ssl://a:6651
//
// A call takes the broker's credentials to that address. So a name has to come from these functions
// or from a record that a broker has written, never from a client.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_RPC_BROKERS_H
#define GEMINGA_BROKER_SERVICE_RPC_BROKERS_H

#include "broker/service/resolve.h"

// Calls of this handler have connections of their own, since a broker does not read a connection
// with too many unanswered calls.
#define BROKER_PROBE_HANDLER "broker.reach"

// Appends the name of this broker; nothing if it does not listen yet.
void broker_remote_own_name(const struct broker_service *service, struct rt_buf *name);
bool broker_remote_is_own_name(const struct broker_service *service, struct rt_bytes name);
// Appends the name of the broker that a query for Pulsar's listener has found.
void broker_remote_name_at(const struct broker_location *location, struct rt_buf *name);
// Returns one address of a name; empty: the broker has none of this kind.
struct rt_bytes broker_remote_name_url(struct rt_bytes name, bool uses_tls);

struct broker_remote_broker {
    const char *name;
    const char *id;  // for people: the host and the HTTP port
    bool is_self;
};

// The registered brokers. The query asks only the first loop, and cannot be abandoned.
struct broker_remote_brokers {
    const char *listener;  // static: only brokers with this listener count; NULL: all
    // Runs in a later turn. `brokers` is valid during the call. An empty list means that they are
    // not known now.
    void (*done)(struct broker_remote_brokers *query, const struct broker_remote_broker *brokers,
                 size_t count);
    bool is_partial;  // result: the registration of a further broker has not been read
};
void broker_remote_brokers_list(struct broker_service *service,
                                struct broker_remote_brokers *query);

#endif
