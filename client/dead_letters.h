// Dead letters: messages that are refused repeatedly are published to another topic and
// acknowledged. Belongs to one consumer. As in Pulsar's Java client, a message that has been
// redelivered the maximum number of times is delivered once more; a negative acknowledgement then
// sends it to the dead letter topic, in chunks if it is larger than the broker accepts.
#ifndef GEMINGA_CLIENT_DEAD_LETTERS_H
#define GEMINGA_CLIENT_DEAD_LETTERS_H

#include "client/consumer.h"
#include "client/producer.h"

struct client_dead_letters;

struct client_dead_letters_owner {
    // The publish has ended. is_stored: acknowledge the message; otherwise handle it like any other
    // negative acknowledgement.
    void (*settled)(struct client_dead_letters_owner *owner, const struct client_id *id,
                    bool is_stored);
};

// Opens the producer when the first dead letter is sent. Strings are borrowed.
struct client_dead_letters *client_dead_letters_new(struct client *client, const char *topic,
                                                    const char *subscription,
                                                    struct client_dead_letters_owner *owner);
void client_dead_letters_close(struct client_dead_letters *letters, struct rt_task *closed);

void client_dead_letters_remember(struct client_dead_letters *letters,
                                  const struct client_message *message);
void client_dead_letters_forget(struct client_dead_letters *letters, const struct client_id *id);
// Called for a negative acknowledgement. Returns true if the message is a dead letter and is being
// published.
bool client_dead_letters_send(struct client_dead_letters *letters, const struct client_id *id);

#endif
