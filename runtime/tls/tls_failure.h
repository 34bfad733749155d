// The reason for RT_ETLS, for messages to users. Read it in on_closed, since each failure
// overwrites the last.
#ifndef GEMINGA_RUNTIME_TLS_TLS_FAILURE_H
#define GEMINGA_RUNTIME_TLS_TLS_FAILURE_H

#include <stdbool.h>

enum { RT_TLS_REASON_SIZE = 384 };

struct rt_tls_failure {
    char reason[RT_TLS_REASON_SIZE];  // empty: none is known
    bool is_certificate;              // this side has refused the certificate of the peer
    bool is_other_host;               // only because it does not name the host
    bool is_plain;                    // the peer does not speak TLS
};
// Returns the last failure of a TLS connection on the calling thread.
struct rt_tls_failure rt_tls_last_failure(void);
const char *rt_tls_last_reason(void);  // the same as a text, which the next failure overwrites

#endif
