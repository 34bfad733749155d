// Maintains the damage record (meta/client/damage_record.h), in rounds every 30 s and on request. A
// round adds the reports of the metadata servers, which have no metadata client to write them. It
// looks up the topic of each new report while the ledger still exists. It also removes acknowledged
// reports, and sets geminga_damage_reports.
//
// Every broker does this, with compare-and-set. Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_DAMAGE_WATCH_H
#define GEMINGA_BROKER_HTTP_CLUSTER_DAMAGE_WATCH_H

#include "broker/http/call/call.h"
#include "runtime/damage/damage.h"

#define ADMIN_DAMAGE_NO_TOPIC "-"  // the topic of a ledger that has none, or no longer exists

struct admin_damage_watch;
struct admin_damage_request {
    // Runs once, after a round that began after the request. `list` is borrowed. A request that
    // acknowledges nothing succeeds even if the record cannot be written.
    void (*done)(struct admin_damage_request *request, rt_err err,
                 const struct rt_damage_list *list);
    // Removes the acknowledged reports and returns whether there were any. It may run several
    // times. NULL: the request only reads.
    bool (*acknowledge)(struct admin_damage_request *request, struct rt_damage_list *list);
    struct rt_list link;  // private
};

struct admin_damage_watch *admin_damage_watch_open(const struct broker_admin_site *site);
void admin_damage_watch_request(struct admin_damage_watch *watch,
                                struct admin_damage_request *request);
// Requests end with RT_ECANCELED.
void admin_damage_watch_close(struct admin_damage_watch *watch, struct rt_task *closed);

extern const struct admin_table admin_damage;  // damage.c

#endif
