// DescribeUserScramCredentials and AlterUserScramCredentials, for superusers.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_USERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_USERS_H

#include "broker/listeners/kafka/core/request.h"

void kafka_describe_users_handle(struct kafka_request *request);
void kafka_alter_users_handle(struct kafka_request *request);

#endif
