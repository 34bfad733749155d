// A pause between the attempts of a command.
#ifndef GEMINGA_CLI_SHARED_PAUSE_H
#define GEMINGA_CLI_SHARED_PAUSE_H

#include "runtime/machine.h"

// Blocks. Called from the main thread while the loops run.
void cli_pause_now(struct rt_machine *machine, uint64_t ms);

#endif
