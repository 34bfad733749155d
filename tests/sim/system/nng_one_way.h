// Applications with a PUSH or a SUB socket of nng. Each is a process with one connection to one
// broker, and does nothing more after it has lost the connection. The next step starts a new one.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_NNG_ONE_WAY_H
#define GEMINGA_TESTS_SIM_SYSTEM_NNG_ONE_WAY_H

#include "tests/sim/system/oracle.h"

// These start the process unless it is connected, and return at once.
void nng_push(unsigned region, unsigned topic, unsigned number);
void nng_listen(unsigned region, unsigned topic);  // asks for a broadcast by REQ

void nng_listener_kill(unsigned region, unsigned topic);
// Kills both. Returns when the last PUSH socket of the topic ended; 0: there was none.
uint64_t nng_one_way_stop(unsigned region, unsigned topic);
void nng_one_way_disconnect(unsigned region);

#endif
