// Deleting a queue: on request, after its last consumer, or by x-expires. The queue pauses,
// finishes sending its dead letters, and removes its record. If that fails, it goes on as before.
// An automatic deletion waits while the queue has dead letters.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DELETION_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_DELETION_H

#include "broker/listeners/amqp/queue/queue.h"

// Begins the deletion unless it is under way. `asker` gets its reply when the deletion ends.
void amqp_deletion_request(struct amqp_queue *queue, struct amqp_asker asker, bool if_empty);
// Whether publishes have to wait because an if-empty deletion is under way.
bool amqp_deletion_bars_publishes(const struct amqp_queue *queue);
// Answers a CANCEL or CLOSE, after the auto-delete that it may cause.
void amqp_deletion_follow_cancel(struct amqp_queue *queue, struct amqp_asker asker);
// Called on a declare. Cancels a postponed auto-delete, since the client takes the queue for a new
// one.
void amqp_deletion_follow_declare(struct amqp_queue *queue);
// Begins a deletion that is due, or continues one that is under way. `is_calm` means that no
// message at the head is about to die.
void amqp_deletion_check(struct amqp_queue *queue, bool is_calm);
bool amqp_deletion_is_removing_record(const struct amqp_queue *queue);
// Replies to the waiting requests if the queue was deleted. Otherwise the links repeat them at the
// next owner.
void amqp_deletion_fini(struct amqp_queue *queue);

// See `remove_record` of struct amqp_queue_host.
void amqp_deletion_remove_record(struct amqp_server *server,
                                 const struct amqp_queue_address *address);

#endif
