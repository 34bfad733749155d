// Checks the permissions of a request. A connection remembers what it may do until that is revoked,
// so repeated checks read nothing. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ACCESS_H

#include "broker/listeners/kafka/core/request.h"

enum kafka_verdict {
    KAFKA_PERMITTED,
    KAFKA_DENIED,
    KAFKA_UNDECIDED  // the records cannot be read: the client gets an error that lets it try again
};

// `verdicts` has an item for each access, and lives as long as the request.
typedef void kafka_verdicts_fn(struct kafka_request *request, const enum kafka_verdict *verdicts);
// `accesses` is borrowed until `done`, which runs before this call returns if nothing has to be
// read, as for a superuser.
void kafka_request_check_access(struct kafka_request *request, const struct broker_access *accesses,
                                size_t count, kafka_verdicts_fn *done);

// Using a group needs the permission to consume in the connection's namespace, or on any of its
// topics, with the group as the name of the subscription. "": any group.
struct broker_access kafka_group_access(const struct kafka_conn *conn, struct rt_bytes group);
// Using producer ids and transactional ids needs the permission to produce, likewise.
struct broker_access kafka_producer_access(const struct kafka_conn *conn);
// Changing the namespace needs an administrator of its tenant.
struct broker_access kafka_admin_access(const struct kafka_conn *conn);

extern const struct kafka_module kafka_access_module;

#endif
