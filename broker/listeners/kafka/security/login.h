// Logs a connection in by SASL, at its beginning and again before the login ends (KIP-368).
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_LOGIN_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_LOGIN_H

#include "broker/listeners/kafka/core/request.h"

void kafka_sasl_handshake_handle(struct kafka_request *request);
void kafka_sasl_authenticate_handle(struct kafka_request *request);
// Ends the unfinished login of a closed connection, if it has one.
void kafka_login_forget(struct kafka_conn *conn);
bool kafka_sasl_mechanism_is_known(struct rt_bytes name);

#endif
