// A broker in the client's own process. A client with client_options.local hands it commands as
// structs and entries by reference, instead of connecting to the one host of its service URL. Other
// brokers are connected as usual.
#ifndef GEMINGA_CLIENT_LOCAL_H
#define GEMINGA_CLIENT_LOCAL_H

#include "client/client.h"
#include "proto/pulsar/pulsar.h"

// Embedded in the broker's state, which lasts until the client is closed.
struct client_local {
    // Gets PARTITIONED_METADATA, LOOKUP and the commands of producers and consumers, borrowed for
    // the call. It must not answer before it has returned. Requests for the topics of a namespace
    // or for a schema go to the broker's port.
    void (*execute)(struct client_local *local, const struct proto_pulsar_command *command,
                    struct rt_slice entry);
    // Called when the client has dropped all its requests, producers and consumers, as when a
    // connection ends.
    void (*disconnected)(struct client_local *local);
    size_t message_size_max;
};

// Delivers a command of the broker to the client. It is borrowed for the call.
void client_local_receive(struct client *client, const struct proto_pulsar_command *command,
                          struct rt_slice entry);

#endif
