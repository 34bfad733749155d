// A whole proxy, on all loops of a machine. Its functions are called on the first loop.
#ifndef GEMINGA_BROKER_PROXY_PROXY_H
#define GEMINGA_BROKER_PROXY_PROXY_H

#include "broker/proxy/config.h"

struct proxy;

// Makes all startup checks that need no port. It reads keys and certificates, which blocks.
// `config` has passed proxy_config_finalize, and is borrowed, like `version`.
rt_err proxy_open(struct rt_machine *machine, const struct proxy_config *config,
                  const char *version, struct proxy **proxy, struct rt_why *why);
// Opens the ports. The proxy has to be closed after an error, too.
rt_err proxy_listen(struct proxy *proxy, struct rt_why *why);
// Returns 0 for a closed port.
uint16_t proxy_port(const struct proxy *proxy, enum proxy_port port);
// Called after proxy_listen. Connections get geminga.shutdownTimeoutMs to end, and `closed` is
// deferred when the proxy is freed.
void proxy_close(struct proxy *proxy, struct rt_task *closed);

#endif
