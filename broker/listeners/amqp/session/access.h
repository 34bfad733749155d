// Logins and rights, for connections and for the management API.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_ACCESS_H

#include "broker/listeners/amqp/core/server.h"
#include "broker/service/identity.h"

// Rights in a vhost come from the grants of its namespace. A role with a RabbitMQ permission
// instead gets write and read, narrowed by that permission's patterns (guard.h).
enum amqp_right {
    AMQP_RIGHT_WRITE = 1,   // produce: publish
    AMQP_RIGHT_READ = 2,    // consume: consume, get, bind, unbind, purge and delete
    AMQP_RIGHT_MANAGE = 4,  // The role administers the tenant.
    AMQP_RIGHTS_ALL = 7,
    AMQP_RIGHT_RULED = 8,  // The first two come from such a permission.

    // Rights in the management API only. RabbitMQ's tags give them, and so does AMQP_RIGHT_MANAGE.
    AMQP_RIGHT_MONITOR = 16,
    AMQP_RIGHT_POLICIES = 32,
    AMQP_RIGHT_ADMINISTER = 64
};
// Returns the access that is checked and watched for one of the first three rights.
struct broker_access amqp_right_access(enum amqp_right right, struct rt_bytes space);

// Whether the role has a permission of RabbitMQ in the namespace.
bool amqp_principal_is_ruled(const struct broker_principal *principal, struct rt_bytes space);
bool amqp_principal_has_tag(const struct broker_principal *principal, const char *tag);

// Initialises a principal with the result of a login from `peer`. Release it with
// broker_principal_fini.
void amqp_principal_init(struct broker_principal *principal, struct amqp_server *server,
                         const struct broker_identity *identity, const char *peer);

struct amqp_rights_check;
// `rights` has bits of enum amqp_right, and is meaningless after an error. Any right permits
// opening the vhost and declaring. The result does not tell whether the namespace exists.
typedef void amqp_rights_fn(struct amqp_rights_check *check, rt_err err, unsigned rights);
struct amqp_rights_check {  // private; zeroed or used before
    struct broker_permission permission;
    const struct broker_principal *principal;
    struct rt_bytes space;
    amqp_rights_fn *done;
};
// Borrows the principal and `space` ("tenant/namespace") until `done` runs in a later turn.
void amqp_rights_check(struct amqp_rights_check *check, const struct broker_principal *principal,
                       struct rt_bytes space, amqp_rights_fn *done);
void amqp_rights_abandon(struct amqp_rights_check *check);  // harmless if none is under way

#endif
