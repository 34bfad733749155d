// Gathers records of one group and appends them to the coordinator's log.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_SERVICE_GROUPS_CHANGES_H
#define GEMINGA_BROKER_SERVICE_GROUPS_CHANGES_H

#include "broker/service/groups/coordinator.h"

struct coord_changes;

enum coord_isolation {
    COORD_CHANGES_EXCLUSIVE,  // no call of the group starts until they are applied
    // The group's calls keep running during the append, so a large group's commits share bookie
    // writes.
    COORD_CHANGES_OVERLAPPING
};

// Whether other clusters remove the offset, too. They do if a client requested the removal.
enum coord_removal { COORD_REMOVAL_TRAVELS, COORD_REMOVAL_STAYS_HERE };

struct coord_changes *coord_changes_begin(struct coord_group *group,
                                          enum coord_isolation isolation);
void coord_changes_put(struct coord_changes *changes, enum coord_section section,
                       struct rt_bytes name, struct rt_bytes value);
void coord_changes_remove(struct coord_changes *changes, enum coord_section section,
                          struct rt_bytes name);
void coord_changes_put_offset(struct coord_changes *changes, enum coord_section section,
                              const struct coord_offset *offset);
// May end the current append. Later changes then go into another, which succeeds or fails
// separately.
void coord_changes_flush_if_large(struct coord_changes *changes);
// Removals may begin a new append after any offset or record.
void coord_changes_remove_offset(struct coord_changes *changes, const struct coord_offset *offset,
                                 enum coord_removal reach);
// Releases the ownership of the group's name once the changes are stored.
void coord_changes_release_name(struct coord_changes *changes);
void coord_changes_remove_group(struct coord_changes *changes);  // all but its configs
void coord_changes_remove_kind_records(struct coord_changes *changes);  // the records of all kinds
// Appends the remaining changes, like broker_machine_append(), and ends their use. `write` may be
// NULL.
rt_err coord_changes_store(struct coord_changes *changes, struct broker_machine_write *write);

#endif
