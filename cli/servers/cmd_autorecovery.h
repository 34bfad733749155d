// Auto-recovery inside a bookie's process, unless its bookkeeper.conf has
// autoRecoveryDaemonEnabled=false.
#ifndef GEMINGA_CLI_SERVERS_CMD_AUTORECOVERY_H
#define GEMINGA_CLI_SERVERS_CMD_AUTORECOVERY_H

#include "runtime/config/config.h"
#include "runtime/loop.h"

struct bookie_config;
struct cli_recovery;

// Reads the keys of auto-recovery from the bookie's configuration. The bookie itself reports
// unknown keys. Fails with RT_EINVAL if a key of auto-recovery has an invalid value; `why` names
// it. TLS and logins are those of `bookie`, which is borrowed.
rt_err cli_recovery_load(const struct rt_config_source *source, const struct bookie_config *bookie,
                         struct cli_recovery **recovery, struct rt_why *why);
// Called on the loop. Waits in the background until the metadata service can be reached and
// 'geminga init' was run. `id` is that of the bookie. NULL: the one in the configuration.
rt_err cli_recovery_start(struct cli_recovery *recovery, const char *id, struct rt_loop *loop,
                          struct rt_why *why);
// Called on the loop. `stopped` is posted when the steps in progress have ended; then call
// cli_recovery_free.
void cli_recovery_stop(struct cli_recovery *recovery, struct rt_task *stopped);
void cli_recovery_free(struct cli_recovery *recovery);

#endif
