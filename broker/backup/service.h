// The backups of a broker: the schedule, which the cluster's leader runs, requests of an operator,
// and the record with the results (BACKUP_STATUS_PATH), which every broker follows.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_BACKUP_SERVICE_H
#define GEMINGA_BROKER_BACKUP_SERVICE_H

#include "broker/config/config.h"
#include "broker/storage/backup/snapshot.h"

struct backup_run_options;
struct backup_service;
struct broker_peers;
struct broker_storage;
struct topic_policies;

// All is borrowed.
struct backup_service_options {
    struct broker_storage *storage;
    struct topic_policies *policies;  // may be NULL
    const struct broker_peers *peers;
    const struct broker_config *config;
    const struct broker_config *files;  // what the broker has started with
    const struct rt_bytes *store_id;  // of broker/storage/log/origin.h
    const char *broker, *release;
    const struct backup_key *key;  // of backup_config_read_now
    bool is_alone;                 // the broker of a standalone
};

// Checks the keys of backups in broker.conf, and reads the key file if one is named.
rt_err backup_config_read_now(struct rt_machine *machine, const struct broker_config *config,
                              struct backup_key *key, struct rt_why *why);

struct backup_service *backup_service_open(const struct backup_service_options *options);
// Called when dynamic options have changed. A running backup keeps its place and key. `self` may be
// NULL.
void backup_service_reconfigure(struct backup_service *self);
// Whether the last backup of the schedule went to this place.
bool backup_service_is_last_scheduled_url(const struct backup_service *self, const char *url);
// Cancels the running backup, and refuses new ones. `self` may be NULL.
void backup_service_stop(struct backup_service *self);
// After the stop. Frees the service and defers `closed`.
void backup_service_close(struct backup_service *self, struct rt_task *closed);

struct backup_request {
    // Set by the caller, and borrowed for the call.
    const char *url;               // NULL: geminga.backupUrl
    const struct backup_key *key;  // NULL: geminga.backupKeyFile
    // Called when the backup has the pin. Fails with RT_EBUSY if another backup is running, and
    // with RT_ECANCELED if the broker stops.
    void (*begun)(struct backup_request *request, rt_err err);
    // ----
    json_t *run;  // its description, valid in `begun`
    struct rt_why why;
};
// Sets the place and the key from the body of an HTTP request, which may be NULL. The request
// borrows from `body` and `key`. Fails with RT_EINVAL.
rt_err backup_request_read(struct backup_request *request, json_t *body, struct backup_key *key);
// Builds `options` from the request and broker.conf. `key` comes from backup_config_read_now. Fails
// with RT_EINVAL if there is no place or no key.
rt_err backup_request_options(struct backup_request *request,
                              const struct broker_config_backup *config,
                              const struct backup_key *key, struct backup_run_options *options);
// Begins a backup. Its progress is in the pin, and its result in the status record. Fails, without
// calling `begun`, with the errors above, RT_EINVAL, or RT_EUNSUPPORTED for this cluster.
rt_err backup_service_begin(struct backup_service *self, struct backup_request *request);

// With a schedule, all members except `last_ms` describe the backups to the schedule's place.
struct backup_state {
    uint64_t last_ms;     // wall clock of the last backup's cut; 0: there is none
    uint64_t since_ms;    // the last one, or since when one has been tried; 0: none is expected
    uint64_t interval_s;  // 0: no schedule
    uint64_t failures;    // in a row
    const char *error;    // of the last attempt, valid in this turn; may be NULL or empty
    bool is_alone;        // as in the options
};
struct backup_state backup_service_state(const struct backup_service *self);

#endif
