// The TLS settings with which this broker connects to others. Its tokens and passwords come from
// client/credentials.h.
#ifndef GEMINGA_BROKER_AUTH_CLIENT_PARAMS_H
#define GEMINGA_BROKER_AUTH_CLIENT_PARAMS_H

#include "runtime/tls.h"

struct broker_config;

// How this broker verifies the certificates of other brokers. The result has no certificate of its
// own, and borrows from `config`.
struct rt_tls broker_client_tls_verify_options(const struct broker_config *config);

#endif
