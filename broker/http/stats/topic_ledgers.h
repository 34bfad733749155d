// Reads from BookKeeper's metadata which bookies hold a topic's ledgers. Clients get this in
// `internalStats` with `metadata=true`.
#ifndef GEMINGA_BROKER_HTTP_STATS_TOPIC_LEDGERS_H
#define GEMINGA_BROKER_HTTP_STATS_TOPIC_LEDGERS_H

#include "broker/http/topics/topic_call.h"

// Adds to each ledger in `internals` the members `metadata`, `ensembles` and `underReplicated`,
// then calls `done` with it. Ledgers whose metadata cannot be read in time are left as they are. On
// the topic's loop, while the topic is open.
void topic_ledgers_read(struct topic_call *call, json_t *internals,
                        void (*done)(struct topic_call *self, json_t *internals));

#endif
