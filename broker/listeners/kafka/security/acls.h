// The APIs for ACLs. They act on the connection's namespace, for administrators of its tenant.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACLS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACLS_H

#include "broker/listeners/kafka/core/request.h"

void kafka_describe_acls_handle(struct kafka_request *request);
void kafka_create_acls_handle(struct kafka_request *request);
void kafka_delete_acls_handle(struct kafka_request *request);

#endif
