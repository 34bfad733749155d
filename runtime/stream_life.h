// Signs of life of a peer that sends nothing, for the keep-alive of protocols. A PING may wait
// behind megabytes of output, so a peer that reads slowly answers it late.
#ifndef GEMINGA_RUNTIME_STREAM_LIFE_H
#define GEMINGA_RUNTIME_STREAM_LIFE_H

#include "runtime/stream.h"

// Returns when the peer last accepted output that had been waiting for it; 0: never. Output that
// fits into the peer's socket at once does not count, since the kernel accepts that even for a hung
// process. Returns the present time while the connection is not read for lack of memory. May cost
// system calls, so use it in timers, not for each frame.
uint64_t rt_conn_alive_ns(struct rt_conn *conn);

#endif
