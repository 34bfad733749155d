// What servers that trust each other by certificates need beside tls.h and stream.h: a check of a
// client's files at the start, and queries about a peer's verified certificate.
#ifndef GEMINGA_RUNTIME_TLS_TLS_TRUST_H
#define GEMINGA_RUNTIME_TLS_TLS_TRUST_H

#include "runtime/stream.h"

// The system's trusted certificates on Debian and other distributions.
#define RT_TLS_SYSTEM_TRUST "/etc/ssl/certs/ca-certificates.crt"

// Reads the files of a client as a dial does. `key` names the setting in the error.
rt_err rt_tls_client_check_now(const struct rt_tls *tls, const char *key, struct rt_why *why);

// Appends the first encoded organizational unit (OU) of the peer's verified certificate. Returns
// false if there is none.
bool rt_conn_certified_unit(const struct rt_conn *conn, struct rt_buf *unit);
// Whether the peer's verified certificate is issued for this host name or IP address, by the rules
// with which a client checks a server.
bool rt_conn_certifies_host(const struct rt_conn *conn, const char *host);

// A port that serves peers with and without TLS tells them apart by their first byte.
enum { RT_TLS_FIRST_BYTE = 0x16 };
// Like rt_conn_start_tls, for an accepted connection whose current frame is just RT_TLS_FIRST_BYTE.
void rt_conn_continue_as_tls(struct rt_conn *conn, struct rt_tls_context *context);

#endif
