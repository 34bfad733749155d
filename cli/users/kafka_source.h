// Asks a running Kafka for its ACLs, in plain or over TLS, and with SASL PLAIN or SCRAM. Blocks;
// not for use on a loop.
#ifndef GEMINGA_CLI_USERS_KAFKA_SOURCE_H
#define GEMINGA_CLI_USERS_KAFKA_SOURCE_H

#include "proto/kafka/security.h"
#include "runtime/machine.h"
#include "runtime/tls.h"

struct kafka_source {
    const struct rt_tls *tls;  // NULL: plain
    const char *mechanism;     // NULL: no SASL
    const char *user, *password;
    uint64_t timeout_ms;
};

// `server` is host:port. The response lies in `arena`, and has no error. Fails with RT_EACCESS if
// Kafka has refused the login or the request; no other server needs to be asked then.
rt_err kafka_source_acls(const struct kafka_source *source, struct rt_machine *machine,
                         const char *server, struct rt_arena *arena,
                         const struct proto_kafka_describe_acls_response **response,
                         struct rt_why *why);

#endif
