// The records of the tenants and namespaces that brokers create themselves. %s is the cluster.
#ifndef GEMINGA_BROKER_SERVICE_FIRST_RECORDS_H
#define GEMINGA_BROKER_SERVICE_FIRST_RECORDS_H

#define BROKER_FIRST_TENANT "{\"adminRoles\":[],\"allowedClusters\":[\"%s\"]}"
#define BROKER_FIRST_NAMESPACE                                                                  \
    "{\"auth_policies\":{\"namespace_auth\":{},\"destination_auth\":{},"                        \
    "\"subscription_auth_roles\":{}},\"replication_clusters\":[\"%s\"],"                        \
    "\"bundles\":{\"boundaries\":[\"0x00000000\",\"0x40000000\",\"0x80000000\",\"0xc0000000\"," \
    "\"0xffffffff\"],\"numBundles\":4},\"backlog_quota_map\":{},\"deleted\":false}"

#endif
