// A connection counts for each tenant in which it has used a permission, until it closes. A client
// without any permission in a tenant therefore cannot use up that tenant's connections.
//
// Loop: the connection's.
#ifndef GEMINGA_BROKER_SERVICE_TENANTS_CONNECTIONS_H
#define GEMINGA_BROKER_SERVICE_TENANTS_CONNECTIONS_H

#include "broker/service/service.h"

// The tenants of one connection. Zeroed at first.
struct broker_tenant_uses {
    struct broker_tenant_use *first;  // private
};

struct broker_tenant_client {
    const char *role, *role_list;  // With authorization, superusers do not count.
    const char *key;      // the same on all loops that serve this connection; NULL: there is one
    bool is_established;  // it was admitted elsewhere, or replaces one that counts; without `key`
};

// The client version of the connections by which brokers reach topics of other brokers.
#define BROKER_LINK_CLIENT "Geminga broker"

extern const char broker_tenant_has_no_connections[];  // the text for a client that is refused
// Called after a permission in `space` was checked, which is "tenant/namespace" or only "tenant".
// Returns false if the tenant is new to this connection and has reached its limit.
bool broker_tenant_use(struct broker_tenant_uses *uses, const struct broker_service *service,
                       struct rt_bytes space, const struct broker_tenant_client *client);
void broker_tenant_uses_end(struct broker_tenant_uses *uses);

#endif
