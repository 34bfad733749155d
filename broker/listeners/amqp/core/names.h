// The names of vhosts and queues, and those of their namespaces and topics. Pure.
//
//   vhost        namespace, with the default of amqpTenant
//   /            public/default
//   shop         public/shop
//   acme/shop    acme/shop
//   /my shop     public/=2Fmy=20shop
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_NAMES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_NAMES_H

#include "broker/listeners/amqp/core/settings.h"
#include "runtime/bytes.h"

struct rt_machine;

#define AMQP_RESERVED_PREFIX "amq."  // clients create no such exchange or queue
enum { AMQP_NAME_MAX = 255 };

// The arguments of "%.*s".
#define AMQP_TEXT(bytes) (int)(bytes).size, (bytes).size ? (const char *)(bytes).data : ""

// Checks amqpTenant and geminga.amqpVhosts.
rt_err amqp_vhost_settings_check(const struct amqp_settings *settings, struct rt_why *why);
// Appends "tenant/namespace". Returns false if the name is empty or too long.
bool amqp_vhost_namespace(const struct amqp_settings *settings, struct rt_bytes vhost,
                          struct rt_buf *space);
bool amqp_namespace_is_valid(struct rt_bytes space);
// Appends the usual name of a namespace's vhost.
void amqp_namespace_vhost(const struct amqp_settings *settings, struct rt_bytes space,
                          struct rt_buf *vhost);

// Appends the full name of the topic of a stored queue. Bytes that such a name cannot have, or that
// would make it a partition or a system topic, are written as %XX.
void amqp_queue_topic(struct rt_bytes space, struct rt_bytes queue, struct rt_buf *topic);
// The reverse of amqp_queue_topic, from a topic's local name. Appends nothing if that lacks the
// prefix of queues.
void amqp_topic_queue(struct rt_bytes local, struct rt_buf *queue);

struct amqp_name {
    uint8_t size;
    uint8_t data[AMQP_NAME_MAX];
};
// Removes CR and LF from the name of a queue or exchange, as RabbitMQ does in all methods but
// basic.publish. `name` has at most 255 bytes. The result borrows from `room`.
struct rt_bytes amqp_name_strip(struct rt_bytes name, struct amqp_name *room);
// Returns the prefix, such as "amq.gen-", and 22 characters that cannot be guessed.
struct rt_bytes amqp_name_generate(struct rt_machine *machine, const char *prefix,
                                   struct amqp_name *room);

#endif
