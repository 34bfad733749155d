// The stored form of exchanges, queues, bindings, policies and tombstones (README.md). Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_RECORD_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_RECORD_H

#include "runtime/bytes.h"

#define AMQP_RECORD_PREFIX "amqp."
#define AMQP_DEFAULTS_NAME "queues"

enum amqp_record_kind {
    AMQP_RECORD_EXCHANGE = 'e',
    AMQP_RECORD_QUEUE = 'q',
    AMQP_RECORD_BINDING = 'b',
    AMQP_RECORD_POLICY = 'p',
    AMQP_RECORD_DEFAULTS = 'd',  // the default type of the vhost's queues, and its description
    AMQP_RECORD_TOMBSTONE = 't'  // has the members of the queue that was deleted
};

enum {
    AMQP_RECORD_DURABLE = 1,
    AMQP_RECORD_AUTO_DELETE = 2,
    AMQP_RECORD_INTERNAL = 4,
    AMQP_RECORD_EXCLUSIVE = 8,
    AMQP_RECORD_OF_OPERATOR = 16
};

enum { AMQP_BUILT_IN_IDS = 256 };  // Smaller ids belong to exchanges that have no record.

// An alias is a binding from the default exchange. Its key is the id in 16 hexadecimal digits.
enum { AMQP_DEFAULT_EXCHANGE_ID = 1, AMQP_ID_DIGITS = 16 };
// Parses an id in this form from the start of `text`. Returns 0 if there is none.
uint64_t amqp_id_parse(struct rt_bytes text);

// Members that a kind does not have are zero.
struct amqp_record {
    enum amqp_record_kind kind;
    uint8_t flags;
    struct rt_bytes name;                // of a binding: its key
    struct rt_bytes arguments;           // of a policy: its definition
    uint64_t id;                         // exchange, queue
    struct rt_bytes type;                // exchange
    uint64_t owner;                      // queue
    struct rt_bytes broker;              // queue in memory
    uint32_t loop;                       // queue in memory
    struct rt_bytes bindings;            // tombstone (README.md); empty: they are not known
    uint64_t source_id, destination_id;  // binding
    struct rt_bytes pattern, apply_to;   // policy
    int32_t priority;                    // policy
};

void amqp_record_encode(const struct amqp_record *record, struct rt_buf *out);
// The record borrows from `data`. Fails with RT_ECORRUPT if the bytes are invalid or of a later
// version.
rt_err amqp_record_decode(struct rt_bytes data, struct amqp_record *record);

enum { AMQP_KEY_SIZE = 28 };
struct amqp_key {
    char text[AMQP_KEY_SIZE + 1];
};
// Reads only the members that identify a record of its kind.
struct amqp_key amqp_record_key(const struct amqp_record *record);
// The key of the empty record that exists as long as the exchange or queue with this id.
struct amqp_key amqp_marker_key(uint64_t id);

#endif
