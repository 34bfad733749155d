// Flow control for PUSH sockets. A pushed message that does not fit is held: its connection is not
// read until there is room, and the other connections go on.
//
// Pushed messages share a pool of a quarter of geminga.nngMaxPendingBytes. A producer gets more
// only while it holds less than a quarter of the pool's free space, so a blocked topic leaves most
// of the pool to others. A second pool of that size is reserved for one message per producer that
// has none pending. A role that is no superuser may use half of each pool.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_PUSH_FLOW_H
#define GEMINGA_BROKER_LISTENERS_NNG_PUSH_FLOW_H

#include "broker/listeners/nng/users.h"

// `producer` is the share of the producer that the message is for. Returns false if the message
// that is being delivered was held; it comes again.
bool broker_nng_push_admit(struct broker_nng_server *server, struct broker_nng_account *account,
                           struct broker_nng_push_share *producer, size_t cost);
// Called when an admitted message has its result.
void broker_nng_push_finish(struct broker_nng_server *server, struct broker_nng_account *account,
                            struct broker_nng_push_share *producer, size_t cost);

#endif
