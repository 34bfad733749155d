// Settings that operators make for all auto-recovery processes of a cluster, also BookKeeper's,
// with 'bookkeeper shell autorecovery -enable/-disable' and 'lostbookierecoverydelay -set'. Their
// two nodes are read every second.
//
// Loop: that of the access.
#ifndef GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_SETTINGS_H
#define GEMINGA_BOOKIE_CLIENT_AUTORECOVERY_SETTINGS_H

#include "bookie/client/access.h"

// Long enough for the restart of a bookie.
enum { RECOVERY_DELAY_DEFAULT_MS = 30000 };

struct recovery_settings {
    // Set by the owner: true while the cluster uses this metadata service, and has not migrated to
    // another one. While it is false, nothing is read or written.
    bool is_allowed;
    bool is_enabled;         // also false until the setting has been read
    uint64_t lost_delay_ms;  // lostBookieRecoveryDelay
    uint64_t configured_delay_ms;  // the same in the configuration of this process
    // Called when the delay was written again. Writing 0 or the old value is how 'bookkeeper shell
    // triggeraudit' requests an audit.
    void (*delay_written)(struct recovery_settings *settings, bool wants_audit);

    struct ledger_access *access;  // private, as are all below
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer timer;
    bool is_busy, is_known, is_delay_known;
    int32_t delay_version;
    int64_t delay_made_ms;
    struct rt_task *closed;
};

// `lost_delay_ms` is the default. It is written to the metadata service if no delay is set there.
void recovery_settings_open(struct recovery_settings *settings, struct ledger_access *access,
                            uint64_t lost_delay_ms);
void recovery_settings_close(struct recovery_settings *settings, struct rt_task *closed);

#endif
