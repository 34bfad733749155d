// The audit log: failed logins, denials and administrative changes, as lines of JSON in a file or
// in the server's log (geminga.auditLog). docs/security.md describes the lines.
//
// Each kind of event has a budget of its own, of which no tenant and no client gets all. Events
// beyond it are counted, and a line has their number. A worker thread writes the lines.
//
// Loop: any of the machine's.
#ifndef GEMINGA_BROKER_AUTH_AUDIT_H
#define GEMINGA_BROKER_AUTH_AUDIT_H

#include "runtime/bytes.h"

struct broker_auth;

enum broker_audit_kind {
    BROKER_AUDIT_LOGIN_FAILED,  // wrong credentials; not a check that gave no result
    BROKER_AUDIT_DENIED,        // a refused request; not an item that a listing leaves out
    BROKER_AUDIT_CHANGED,       // an administrative change, reported when its result is known
    BROKER_AUDIT_KINDS
};

// All members are borrowed for the call, and may be NULL or empty. They may hold any bytes of a
// client, but never a password, a token, a hash or the body of a request.
struct broker_audit_event {
    enum broker_audit_kind kind;
    // The client's role. After a failed login it is set only if the user exists, because people
    // sometimes type their password as the name.
    const char *user;
    const char *proxy;         // the role of a proxy that acts for the client
    const char *peer;          // "host:port"
    const char *protocol;      // "pulsar", "http", "kafka", "mqtt", "amqp", "websocket", "nng"
    const char *action;        // "produce", "CreateAcls"; of a login the mechanism
    struct rt_bytes tenant;    // whose budget the line uses; empty: the cluster's
    struct rt_bytes resource;  // "persistent://a/b/c", "group billing", "user alice"
    const char *detail;        // the deciding rule, why a login failed, or what was changed
    const char *failure;       // why a change failed or may have failed; NULL: it was made
};

// Logs an audit event, and never blocks. Without an audit log it does nothing, and beyond the
// budget it only counts the event.
void broker_audit(const struct broker_auth *auth, const struct broker_audit_event *event);

#endif
