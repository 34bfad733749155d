// A producer that reconnects sends only the chunks that have no receipt. After a promotion the
// earlier ones may be unsent or lost. The rest of such a message is refused, since its receipt
// would confirm a message that no consumer can get.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_CHUNK_CHECK_H
#define GEMINGA_BROKER_PARTS_STANDBY_CHUNK_CHECK_H

#include "broker/parts/standby/unsent.h"

struct chunk_check;

// `*unsent` hides entries of the topic, unless it is NULL.
struct chunk_check *chunk_check_new(struct broker_topic *topic, struct unsent *const *unsent);
// Decides about a client's chunk. It waits while the log is searched for the chunk before it.
enum broker_turn chunk_check_publish(struct chunk_check *self, struct broker_publish *publish);
// The topic has another role, so chunks that it has taken may become unsent.
void chunk_check_forget(struct chunk_check *self);
void chunk_check_free(struct chunk_check *self);

#endif
