// Authorization of requests to the AdminServer's port.
//
// Server statistics are public, as in ZooKeeper. Commands that show znodes and sessions, or change
// a server or the cluster, need WRITE permission on /zookeeper/config or the super user. The client
// proves this by an Authorization header in ZooKeeper's form ("digest USER:PASSWORD"). Changing the
// members also needs reconfigEnabled, as on the client port. Requests from the server's own machine
// need no header, except for changing the members if a super user is configured. The token of
// geminga.adminTokenFile ("Bearer TOKEN") allows everything.
#ifndef GEMINGA_META_SERVER_NODE_ADMIN_RIGHTS_H
#define GEMINGA_META_SERVER_NODE_ADMIN_RIGHTS_H

#include "meta/server/node/admin.h"

enum meta_admin_need {
    META_ADMIN_STATS,   // public statistics
    META_ADMIN_DATA,    // shows znodes and sessions
    META_ADMIN_CHANGE,  // changes this server
    META_ADMIN_MEMBERS  // changes the cluster
};

struct meta_admin_refusal {
    int status;  // HTTP status; 0: allowed
    const char *reason;
};

struct meta_admin_refusal meta_admin_check(struct meta_node *node, struct rt_http_request *request,
                                           enum meta_admin_need need);
// Like meta_admin_check(), but also sends the reply if the request is refused.
bool meta_admin_allows(struct meta_node *node, struct rt_http_request *request,
                       enum meta_admin_need need);

#endif
