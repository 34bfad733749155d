// Logins and rights, for connections and for the management API.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_ACCESS_H

#include "broker/listeners/amqp/core/server.h"
#include "broker/service/identity.h"

// Rights in a vhost come from the grants of its namespace.
enum amqp_right {
    AMQP_RIGHT_WRITE = 1,   // produce: publish
    AMQP_RIGHT_READ = 2,    // consume: consume, get, bind, unbind, purge and delete
    AMQP_RIGHT_MANAGE = 4,  // The role administers the tenant.
    AMQP_RIGHTS_ALL = 7
};

// Initialises a principal with the result of a login. It ends by broker_principal_fini.
void amqp_principal_init(struct broker_principal *principal, struct amqp_server *server,
                         const struct broker_identity *identity);

struct amqp_rights_check;
// After an error nothing is known. Otherwise `rights` has bits of enum amqp_right, and any of them
// permits to open the vhost and to declare. It does not tell whether the namespace exists.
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
