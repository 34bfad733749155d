// The partitions of __consumer_offsets that clients read at a coordinator, one for each namespace.
//
// Loop: the coordinator's, except for kafka_views_read().
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_OFFSETS_TOPIC_VIEWS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_OFFSETS_TOPIC_VIEWS_H

#include "broker/listeners/kafka/groups/group.h"
#include "broker/service/groups/coordinator.h"

// For struct kafka_offsets_topic.
void kafka_views_read(struct broker_machines *machines, struct kafka_offsets_read *read);
// Called after the coordinator has applied the record.
void kafka_views_apply_record(struct coord_machine *coordinator,
                              const struct broker_record *record);
void kafka_views_close(struct coord_machine *coordinator);

#endif
