// The ownership table of Pulsar's extensible load manager: one row for each bundle that any broker
// has. New rows are written to a log that all brokers read. A row counts when it was read back and
// accepted (broker_unit_may_follow), so all brokers have the same table.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_CLUSTER_UNIT_TABLE_UNITS_H
#define GEMINGA_BROKER_CLUSTER_UNIT_TABLE_UNITS_H

#include "broker/cluster/unit_table/unit.h"
#include "runtime/hash.h"
#include "runtime/loop.h"

struct broker_units;

// Where rows are written; channel.h has the topic that all brokers share.
struct broker_unit_log {
    // Writes a row; an empty `value` removes it. Borrows both for the call. A lost row is written
    // again when a broker notices that it is missing.
    void (*append)(struct broker_unit_log *log, const char *name, struct rt_bytes value);
};

struct broker_units_owner {
    // Called when a row was accepted; `unit` is NULL if it was removed. After the first read of the
    // table, this is called for all its rows.
    void (*changed)(struct broker_units_owner *owner, const char *name,
                    const struct broker_unit *unit);
    void (*known)(struct broker_units_owner *owner);  // after that
};

struct broker_unit_row {
    UT_hash_handle hh;
    struct broker_unit unit;
    json_t *record;    // that `unit` borrows from
    unsigned strikes;  // checks in a row in which the leader found the owner missing (unit_watch.c)
    char name[];       // "tenant/namespace/0x00000000_0x40000000"
};

struct broker_units {
    struct rt_loop *loop;
    struct broker_unit_log *log;       // set by the caller, who may change it later; NULL: none yet
    struct broker_units_owner *owner;  // set by the caller
    bool is_known;                     // the log was read to its end
    struct broker_unit_row *rows;
    struct broker_unit_row *reading;  // private: rows of the log that is being read
    bool is_reading;
};

void broker_units_init(struct broker_units *units, struct rt_loop *loop);
void broker_units_fini(struct broker_units *units);
// Returns NULL if there is no row. Valid until the next call of broker_units_apply.
const struct broker_unit *broker_units_find(const struct broker_units *units, const char *name);
// Writes a row with the next version. Sets `version` and `at_ms`.
void broker_units_put(struct broker_units *units, const char *name, struct broker_unit *unit);
void broker_units_remove(struct broker_units *units, const char *name);

// Applies a row to a bare table of rows. Returns false if the row is not accepted.
bool broker_unit_rows_apply(struct broker_unit_row **rows, const char *name, struct rt_bytes value);
void broker_unit_rows_free(struct broker_unit_row **rows);

// FOR THE LOG
void broker_units_reload_begin(struct broker_units *units);  // the log is read from its beginning
void broker_units_apply(struct broker_units *units, const char *name, struct rt_bytes value);
void broker_units_reload_end(
    struct broker_units *units);  // all was read that was there at the beginning

#endif
