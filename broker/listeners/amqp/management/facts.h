// What one loop knows about its queues, exchanges and connections, as rows of JSON.
//
// Request: {"about": "queues", "vhosts": {NAMESPACE: VHOST}, "node": NAME, "loop": 0, "skip": 0},
//           perhaps with "from" and "name", for "queues" with "ids", for "closing" with "reason"
// Answer:   {"rows": [...], "more": false, "loops": 2, "from": 0, "skip": 0}
//
// Brokers of the previous release ignore "ids", and have no answer about "sums".
//
// A page begins at the queue or connection with the number "from", and leaves out "skip" of its
// rows. An answer names both for the next page. With "from" 0, "skip" counts from the first row.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_FACTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_FACTS_H

#include "broker/listeners/amqp/core/server.h"
#include "runtime/json/json.h"

// The subjects that a request can ask about. "name" selects a queue, an exchange or a connection.
#define AMQP_ABOUT_QUEUES "queues"
// A row for each vhost with open queues: the sums of their counts, and "checksum" of meters.h.
#define AMQP_ABOUT_SUMS "sums"
#define AMQP_ABOUT_EXCHANGES "exchanges"
#define AMQP_ABOUT_CONNECTIONS "connections"
#define AMQP_ABOUT_CHANNELS "channels"
#define AMQP_ABOUT_CONSUMERS "consumers"  // of a queue
#define AMQP_ABOUT_TOTALS "totals"        // one row with the numbers of connections and channels
#define AMQP_ABOUT_CLOSING "closing"      // closes connections; one row if there were any

// Appends this loop's facts for the request, which may be any JSON object.
void amqp_facts_answer(struct amqp_server *server, const json_t *request, struct rt_buf *answer);
// The member "id" of a queue's row.
json_t *amqp_queue_id_json(uint64_t id);
uint64_t amqp_queue_id_read(const json_t *text);  // 0: it is no text

#endif
