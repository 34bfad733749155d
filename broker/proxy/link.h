// A link is a connection to a broker on behalf of one client. It dials, starts TLS, and sends a
// CONNECT with the proxy's credentials and the client's role. The role cannot change afterwards, so
// clients never share a link.
#ifndef GEMINGA_BROKER_PROXY_LINK_H
#define GEMINGA_BROKER_PROXY_LINK_H

#include "broker/proxy/client.h"

struct proxy_link;

struct proxy_link_events {
    // True for a tunnel: the broker gets the client's features, and a PROXY header if that is set.
    bool is_tunnel;
    // Called when the broker has accepted the link. `frame` is its CONNECTED.
    void (*connected)(struct proxy_link *link, const struct proto_pulsar_connected *connected,
                      struct rt_bytes frame);
    // A link for lookups gets commands, except those about keep-alive and credentials.
    void (*command)(struct proxy_link *link, struct proto_pulsar_command *command);
    // A tunnel gets unparsed bytes.
    void (*bytes)(struct proxy_link *link, const struct rt_frame *piece);
    void (*drained)(struct proxy_link *link);  // May be NULL.
    // The last callback, which may free the link. `error` and `why` are for the client.
    void (*closed)(struct proxy_link *link, enum proto_pulsar_server_error error, const char *why);
};

struct proxy_link {
    struct rt_conn conn;
    struct proxy_client *client;  // It is held until `closed` has returned.
    const struct proxy_link_events *events;
    char *host;  // The name that the broker's certificate has to have.
    uint16_t port;
    bool is_connected;
    uint64_t heard_ns;  // The time of the broker's last input.
    // Private
    struct rt_timer handshake;
    struct client_credentials_request credentials;
    struct proxy_renewal renewal;
    char *refusal;  // The reason why the link was closed, or NULL.
    enum proto_pulsar_server_error error;
    bool awaits_credentials;
};

// `ip` is the address to dial in place of the broker's name, or NULL.
void proxy_link_open(struct proxy_link *link, struct proxy_client *client,
                     const struct proxy_target *broker, const char *ip,
                     const struct proxy_link_events *events);

#endif
