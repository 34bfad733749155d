// A link is a client of the brokers (client/) that the handles of one user share on a loop. Only
// the broker's own link has the broker's credentials. Private to broker/service.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_LINKS_H
#define GEMINGA_BROKER_SERVICE_HANDLES_LINKS_H

#include "broker/service/handles/handle.h"
#include "client/client.h"

struct broker_link;

// Returns the link of this user, which reaches the topics of this broker by posts between loops
// (local_broker.h). Its consumers cannot seek or ask for the last message. Returns NULL if the
// broker does not listen yet, or is closing.
struct broker_link *broker_link_ref(struct broker_service *service,
                                    const struct broker_handle_user *user);
// Like broker_link_ref, but this link uses Pulsar's port for all topics.
struct broker_link *broker_link_ref_remote(struct broker_service *service,
                                           const struct broker_handle_user *user);
// Releases the link. The caller's producers and consumers must have closed.
void broker_link_unref(struct broker_link *link);
struct client *broker_link_client(const struct broker_link *link);

#endif
