// Reloads topics that were closed before all their entries were replicated. Otherwise such a topic
// would not send its backlog until a client loads it.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_RELOADING_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_RELOADING_H

#include "broker/topic/topic.h"

// Called when the topic closes. Loads it again a few seconds later, unless it is deleted or belongs
// to another broker. `reloads` is the list of topics that wait.
void replication_reload_later(struct rt_list *reloads, const struct broker_topic *topic);
void replication_reloads_cancel(struct rt_list *reloads);

#endif
