// What the verbs of `geminga meta` wait for. Called from the main thread while the loops run.
#ifndef GEMINGA_CLI_SERVERS_META_WAITS_H
#define GEMINGA_CLI_SERVERS_META_WAITS_H

#include "runtime/machine.h"

// Connects to all addresses (host:port) at once, and closes the connections without sending
// anything. Each result is RT_OK if a server listens there, RT_EREFUSED if none does, or another
// error.
void meta_ports_probe_now(struct rt_machine *machine, const char *const *addresses, size_t count,
                          rt_err *results);

#endif
