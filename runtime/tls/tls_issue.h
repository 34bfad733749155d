// Makes keys and certificates for an authority of one's own. All of them are PEM. Blocks; callable
// from any thread.
#ifndef GEMINGA_RUNTIME_TLS_TLS_ISSUE_H
#define GEMINGA_RUNTIME_TLS_TLS_ISSUE_H

#include "runtime/bytes.h"

// Appends a new private key on the curve P-256, as PKCS #8 without a password.
rt_err rt_certificate_key_generate(struct rt_buf *key, struct rt_why *why);

struct rt_certificate_order {
    struct rt_bytes key;  // the private key of the subject
    const char *subject;  // its common name, of up to 64 characters
    unsigned days;
    // Empty: makes a self-signed authority certificate, and the members below are ignored.
    struct rt_bytes issuer, issuer_key;
    const char *names;       // host names and IP addresses, with commas
    struct rt_bytes former;  // a certificate whose names are kept; may be empty
    bool is_client_too;      // besides a server
};
// Appends a certificate with the extensions that RFC 5280 and strict clients demand.
rt_err rt_certificate_issue(const struct rt_certificate_order *order, struct rt_buf *certificate,
                            struct rt_why *why);

#endif
