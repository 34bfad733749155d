// Asks a broker of Geminga to run one fetch on a topic that it owns, and receives the answer. See
// docs/protocols/pulsar-wire-behaviour.md, 9.3. The caller encodes the range and decodes the
// summary.
//
// The request is made once: any failure ends it.
#ifndef GEMINGA_CLIENT_FETCH_REQUEST_H
#define GEMINGA_CLIENT_FETCH_REQUEST_H

#include "client/client.h"

struct client_fetch;

// Embedded in the caller's state. Any callback may call client_fetch_close(), after which none
// runs. Arguments are borrowed for the call. After any callback but `arrived`, the fetch must be
// closed.
struct client_fetch_owner {
    void (*arrived)(struct client_fetch_owner *owner, int64_t ledger, int64_t entry,
                    struct rt_slice bytes);
    void (*finished)(struct client_fetch_owner *owner, struct rt_bytes summary);
    // Called if the broker is one of Apache Pulsar, or of a release that does not know this
    // request.
    void (*unsupported)(struct client_fetch_owner *owner);
    void (*failed)(struct client_fetch_owner *owner, client_result result, const char *why);
};

// All members are copied.
struct client_fetch_options {
    const char *topic;             // a full name
    const char *url, *url_tls;     // of the topic's owner; "": it has none
    struct rt_bytes subscription;  // for the check of the permission
    struct rt_bytes range;         // text
};

struct client_fetch *client_fetch_open(struct client *client,
                                       const struct client_fetch_options *options,
                                       struct client_fetch_owner *owner);
void client_fetch_hurry(struct client_fetch *fetch);  // the broker ends its wait for new entries
// `closed` is posted when the fetch is freed.
void client_fetch_close(struct client_fetch *fetch, struct rt_task *closed);

#endif
