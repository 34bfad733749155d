// The server for Pulsar's binary protocol: docs/protocols/pulsar-wire-fields.md and
// docs/protocols/pulsar-wire-behaviour.md.
//
// Each service has one. Loop: the service's.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_SERVER_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_SERVER_H

#include "broker/config/network.h"
#include "broker/service/listener.h"
#include "runtime/stream.h"

struct broker_server;

// Queued output above this closes a connection. The largest entry fits behind a full queue.
enum { BROKER_CLIENT_OUTPUT_MAX = 80 << 20 };
size_t broker_client_frame_size_max(const struct broker_config *config);  // without the length

// is_shard: connections come from a gateway (broker/listeners/pulsar/front), which forwards the
// clients' identities, and counts the connections.
struct broker_server *broker_server_new(const struct broker_listener *listener,
                                        struct broker_service *service, bool is_shard);
// Opens one more port. The plan's `network` is borrowed while the server lives.
rt_err broker_server_listen(struct broker_server *server, const struct broker_port_plan *plan,
                            struct rt_why *why);
// `index` counts the ports in the order in which they were opened.
uint16_t broker_server_port(const struct broker_server *server, size_t index);
// Opens a port for clients on the broker's first loop, for a server or a gateway. With `spreads`
// its connections are accepted on all loops.
rt_err broker_client_port_open(const struct broker_listener *listener,
                               const struct broker_port_plan *plan, struct rt_listener *port,
                               const struct rt_listener_events *events, bool spreads,
                               struct rt_why *why);
// Prints each command of clients and the right that it needs, as rows of a Markdown table.
void broker_server_rights_print(struct rt_buf *out);
void broker_server_close(struct broker_server *server, struct rt_task *closed);

#endif
