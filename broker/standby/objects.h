// The standby refers to offloaded ledgers and does not copy them. So a primary deletes their
// objects only after the standby has acknowledged a cut that no longer names them. A primary that
// is cut off deletes none.
//
// The first request to delete some objects notes the number n of the last offered cut. Cut n + 1
// may have been taken already, but cut n + 2 begins after that request. A request never waits for a
// cut: deleters ask again, and one cut permits all that have asked meanwhile. The numbers are only
// in memory, so after a restart the wait begins again.
//
// Loop: the storage's.
#ifndef GEMINGA_BROKER_STANDBY_OBJECTS_H
#define GEMINGA_BROKER_STANDBY_OBJECTS_H

#include "broker/storage/offload/storage.h"

// Gives an identified storage its guard (broker/storage/offload/pin.h). Each broker needs one, also
// without geminga.standbyKeyFile.
void standby_objects_guard(struct offload_storage *storage);

#endif
