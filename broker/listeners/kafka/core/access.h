// Checks the permissions of a request. A connection remembers what it may do until that is revoked,
// so repeated checks read nothing. Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ACCESS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ACCESS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/service/identity/known_accesses.h"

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

void kafka_request_check_one(struct kafka_request *request, struct broker_access access,
                             kafka_verdicts_fn *done);
static inline int16_t kafka_verdict_error(enum kafka_verdict verdict, int16_t denial,
                                          int16_t doubt) {
    if (verdict == KAFKA_PERMITTED) return 0;
    return verdict == KAFKA_DENIED ? denial : doubt;
}
int16_t kafka_cluster_verdict_error(enum kafka_verdict verdict);  // for an access to the cluster

// ACCESSES. Those to topics are in broker/service/identity/known_accesses.h.

// The grant is `consume` on the connection's namespace or on any of its topics, with the group as
// the subscription. A namespace that does not exist permits no group.
struct broker_access kafka_group_access(const struct kafka_conn *conn, struct rt_bytes group,
                                        enum broker_operation operation);
// Like kafka_group_access, with the grant `produce`.
struct broker_access kafka_txn_access(const struct kafka_conn *conn, struct rt_bytes id,
                                      enum broker_operation operation);
// Kafka's cluster resource stands for the connection's namespace. The grants are as for a topic,
// and a grant on any one topic suffices.
struct broker_access kafka_cluster_access(const struct kafka_conn *conn,
                                          enum broker_operation operation);

// AUTHORIZED OPERATIONS

// Checks all operations of each access's resource, whatever operation the access names.
void kafka_request_check_operations(struct kafka_request *request,
                                    const struct broker_access *accesses, size_t count,
                                    kafka_verdicts_fn *done);
// Returns the authorized-operations bits for the access with this index, or INT32_MIN if they are
// not known.
int32_t kafka_authorized_operations(enum broker_resource resource,
                                    const enum kafka_verdict *verdicts, size_t index);

// Writes an administrative change to the audit log. `kind` is "topic", "group" or the like, and
// `error` is Kafka's. `detail` may be NULL.
void kafka_change_audit(struct kafka_request *request, const char *kind, struct rt_bytes name,
                        const char *detail, int16_t error);

extern const struct kafka_module kafka_access_module;

#endif
