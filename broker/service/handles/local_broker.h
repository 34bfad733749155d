// The local broker: this broker's side of a link's client (client/local.h). Lookups become queries
// of service/resolve, and producers and consumers become relays. Nothing is encoded. So the same
// code in client/ batches, resends and follows topics of this broker and of others. Private to
// broker/service/handles.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_LOCAL_BROKER_H
#define GEMINGA_BROKER_SERVICE_HANDLES_LOCAL_BROKER_H

#include "broker/service/handles/local_session.h"

// The user is copied.
struct broker_local *broker_local_new(struct broker_service *service,
                                      const struct broker_handle_user *user);
struct client_local *broker_local_interface(struct broker_local *local);
// `url` is the service URL of the client, and is copied.
void broker_local_connect(struct broker_local *local, struct client *client, const char *url);
// Called when the client is about to close. It gets no more commands.
void broker_local_disconnect(struct broker_local *local);
// Called when the client has closed. `closed` is posted when all relays are released.
void broker_local_close(struct broker_local *local, struct rt_task *closed);

#endif
