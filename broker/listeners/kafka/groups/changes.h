// Gathers records of one group and appends them to the coordinator's log. Private to this folder.
//
// Loop: the coordinator's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CHANGES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_CHANGES_H

#include "broker/listeners/kafka/groups/coordinator.h"

struct kafka_changes;

enum kafka_isolation {
    KAFKA_CHANGES_EXCLUSIVE,  // no call of the group starts until they are applied
    // Calls go on meanwhile, so the commits of a large group share their writes to the bookies.
    KAFKA_CHANGES_OVERLAPPING
};

// Whether other clusters remove an offset, too. They do if a client has asked for it.
enum kafka_removal { KAFKA_REMOVAL_TRAVELS, KAFKA_REMOVAL_STAYS_HERE };

struct kafka_changes *kafka_changes_begin(struct kafka_group *group,
                                          enum kafka_isolation isolation);
void kafka_changes_put(struct kafka_changes *changes, enum kafka_section section,
                       struct rt_bytes name, struct rt_bytes value);
void kafka_changes_remove(struct kafka_changes *changes, enum kafka_section section,
                          struct rt_bytes name);
void kafka_changes_put_offset(struct kafka_changes *changes, enum kafka_section section,
                              const struct kafka_offset *offset);
// What follows may go into another append, which is stored or refused by itself.
void kafka_changes_divide(struct kafka_changes *changes);
// These two divide after each offset or record.
void kafka_changes_remove_offset(struct kafka_changes *changes, const struct kafka_offset *offset,
                                 enum kafka_removal reach);
void kafka_changes_remove_group(struct kafka_changes *changes);  // all but its configs
// The records of its kind, and the others that were stored until this time.
void kafka_changes_remove_former(struct kafka_changes *changes, uint64_t end_ms);
// Appends the rest and gives up the changes, as broker_machine_append(). `write` may be NULL.
RT_CHECK
rt_err kafka_changes_store(struct kafka_changes *changes, struct broker_machine_write *write);

#endif
