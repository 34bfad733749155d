// The pin of a backup that has to read offloaded ledgers. While this ephemeral record exists, the
// deletion of their objects is deferred.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_PIN_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_PIN_H

#define OFFLOAD_PIN_PATH "/admin/backup/objects"

#endif
