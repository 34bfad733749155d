// Sets up a tunnel: checks the target that a client has named, connects to it, and starts the
// relay.
//
// The target has to pass the lists of proxy.conf. If these name no hosts, it also has to be a
// broker of the cluster, or a client could have the proxy's credentials sent to any server. If the
// directory cannot tell, the client's own rights decide: the client gets the CONNECTED of a broker
// of the service URL, and the topic of its first command is looked up. The target is dialed only if
// that lookup names it.
//
//   CHECKING --is a broker--> OPENING --> RELAYING
//      `--unknown--> GREETING --> UNCONFIRMED --first command--> CHECKING
#ifndef GEMINGA_BROKER_PROXY_TUNNEL_H
#define GEMINGA_BROKER_PROXY_TUNNEL_H

#include "broker/proxy/lookups.h"
#include "broker/proxy/relay.h"

enum proxy_tunnel_state {
    PROXY_TUNNEL_NONE,
    PROXY_TUNNEL_CHECKING,
    PROXY_TUNNEL_GREETING,
    PROXY_TUNNEL_UNCONFIRMED,  // The client is served as if it had asked for no tunnel.
    PROXY_TUNNEL_OPENING,
    PROXY_TUNNEL_RELAYING
};

struct proxy_tunnel {
    enum proxy_tunnel_state state;
    struct proxy_relay relay;
    struct tunnel_setup *setup;  // It is freed when the relay starts.
    // Called when the state has become UNCONFIRMED or RELAYING, and the client is read again.
    void (*changed)(struct proxy_tunnel *tunnel);
};

// Notes the target of a CONNECT. An empty one stands for any broker.
void proxy_tunnel_prepare(struct proxy_tunnel *tunnel, struct proxy_client *client,
                          struct rt_bytes target);
// Called when the client has logged in, and is paused with PROXY_PAUSE_SETUP.
void proxy_tunnel_open(struct proxy_tunnel *tunnel);
// Takes the first command of an UNCONFIRMED tunnel that only a broker can answer. `command` is NULL
// if its type is unknown.
void proxy_tunnel_confirm_target(struct proxy_tunnel *tunnel, struct proxy_lookups *lookups,
                                 const struct proto_pulsar_command *command, struct rt_bytes frame);
void proxy_tunnel_on_client_closed(struct proxy_tunnel *tunnel);
// Called when the client has no holds any more.
void proxy_tunnel_fini(struct proxy_tunnel *tunnel);

#endif
