// Routes of earlier releases whose feature is gone. They answer with the upgrade step.
#include "broker/http/namespaces/removed_routes.h"

static void refuse_standby(struct admin_call *call) {
    admin_refuse(call, 410,
                 "Standby namespaces are replaced by standby clusters: the namespace stays "
                 "geo-replicated, and docs/failover.md says how to set up a standby cluster");
}

#define STANDBY "/admin/v2/namespaces/:tenant/:namespace/standby"
#define GONE "Answer 410: standby namespaces are replaced by standby clusters"
static const struct admin_route routes[] = {
    {"GET", STANDBY, ADMIN_SUPERUSER, refuse_standby, .help = GONE},
    {"PUT", STANDBY, ADMIN_SUPERUSER, refuse_standby, .help = GONE},
    {"GET", STANDBY "/:step", ADMIN_SUPERUSER, refuse_standby, .help = GONE},
    {"POST", STANDBY "/:step", ADMIN_SUPERUSER, refuse_standby, .help = GONE},
};
const struct admin_table admin_removed_routes = ADMIN_TABLE(routes);
