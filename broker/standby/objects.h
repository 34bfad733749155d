// Offloaded ledgers are named by the standby, not copied. So a primary deletes their objects only
// once the standby has acknowledged a cut that no longer names them, and a primary that is cut off
// deletes none.
//
// The first request about some objects notes the number n of the last cut that was offered. Cut
// n + 1 may have been taken already, but cut n + 2 begins after that request. No request waits
// for a cut: deleters ask again, and all that have asked meanwhile are permitted by the same cut.
// The numbers are only in memory, so after a restart the wait begins again.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STANDBY_OBJECTS_H
#define GEMINGA_BROKER_STANDBY_OBJECTS_H

#include "broker/storage/offload/storage.h"

// Gives an identified storage its guard (broker/storage/offload/pin.h). Each broker needs one, also
// without geminga.standbyKeyFile.
void standby_objects_guard(struct offload_storage *storage);

#endif
