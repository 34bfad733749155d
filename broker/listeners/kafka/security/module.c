// The module for SASL, the users of SCRAM, and ACLs.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/security/acls.h"
#include "broker/listeners/kafka/security/login.h"
#include "broker/listeners/kafka/security/users.h"
#include "proto/kafka/security.h"
#include "proto/kafka/session.h"

static const struct kafka_handler handlers[] = {
    {&proto_kafka_sasl_handshake_api, 0, 1, .handle = kafka_sasl_handshake_handle,
     .precedes_login = true},
    {&proto_kafka_sasl_authenticate_api, 0, 2, .handle = kafka_sasl_authenticate_handle,
     .precedes_login = true},
    {&proto_kafka_describe_acls_api, 1, 3, .handle = kafka_describe_acls_handle},
    {&proto_kafka_create_acls_api, 1, 3, .handle = kafka_create_acls_handle},
    {&proto_kafka_delete_acls_api, 1, 3, .handle = kafka_delete_acls_handle},
    {&proto_kafka_describe_user_scram_credentials_api, 0, 0, .handle = kafka_describe_users_handle},
    {&proto_kafka_alter_user_scram_credentials_api, 0, 0, .handle = kafka_alter_users_handle}};

const struct kafka_module kafka_security_module = {.handlers = handlers,
                                                   .handler_count =
                                                       sizeof(handlers) / sizeof(handlers[0]),
                                                   .forget_conn = kafka_login_forget};
