// The pin of a running backup. It keeps bookies from dropping deleted ledgers and brokers from
// deleting offloaded objects, excludes a second backup, and shows the progress. Its records are
// ephemeral and have a session of their own, so they expire with the broker.
//
// The pin of a standby cluster is the same, at PROTO_STANDBY_PIN_PATH, but keeps no objects. Its
// owner renews it before each cut, and closes it when the standby falls silent.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_BACKUP_PIN_H
#define GEMINGA_BROKER_BACKUP_PIN_H

#include "meta/client/records.h"
#include "runtime/json/json.h"

struct backup_pin {
    // Set by the owner, who zeroes all others.
    struct rt_loop *loop;
    const char *path;        // of the record below the ledgers' root
    const char *broker;      // the id of this one, which runs no other backup
    bool is_for_standby;
    int64_t alone_since_ms;  // a pin from before this time does not count
    // Called with the result of the opening, and of each confirmation or renewal. Fails with
    // RT_EBUSY if another broker has the pin.
    void (*done)(struct backup_pin *pin, rt_err err);
    void (*lost)(struct backup_pin *pin);  // the session has ended
    // ----
    struct rt_why why;

    struct meta_client_owner owner;  // private from here
    struct meta_client *client;
    struct meta_records *records;
    struct meta_record_op op, side;
    struct rt_arena arena;
    struct rt_buf text;
    struct rt_task records_closed, client_closed, *closed;
    int32_t version;  // of the record of a standby's pin
    unsigned step, closing;
    bool is_busy, is_side_busy, is_lost, needs_objects, pins_objects;
};

// `session` has the options of a session that is open. `progress` has the member "broker".
void backup_pin_open(struct backup_pin *self, const struct meta_client_options *session,
                     const json_t *progress);
// Checks that the pin has been held without interruption since it was opened.
void backup_pin_confirm(struct backup_pin *self);
// Replaces a standby's pin by a new one, with one request, so that bookies may drop the ledgers
// that were deleted before. Success also confirms the pin. After an error, close it. Must not be
// called while a `done` is pending.
void backup_pin_renew(struct backup_pin *self);
// For a backup: stores the progress, unless the last one is still being stored.
void backup_pin_report(struct backup_pin *self, const json_t *progress);
void backup_pin_release_objects(struct backup_pin *self);  // with the next report
void backup_pin_cancel(struct backup_pin *self);           // a `done` that is due follows soon
// Must not be called while a `done` is pending.
void backup_pin_close(struct backup_pin *self, struct rt_task *closed);

#endif
