// How large a request to the metadata service may be, and how large a record.
//
// A server closes the connection on a request above its jute.maxbuffer, which also breaks all other
// requests in flight. So the client refuses such a request itself. geminga meta announces its limit
// in the handshake. With Apache ZooKeeper the client infers it: after three connections that the
// server has closed on a request above 512 KiB, it refuses requests of about that size for a
// minute. Then it lets one pass, and doubles the pause if that one fails, too.
//
// Loop: that of the client.
#ifndef GEMINGA_META_CLIENT_SIZE_LIMIT_H
#define GEMINGA_META_CLIENT_SIZE_LIMIT_H

#include "runtime/bytes.h"

struct meta_client;
struct meta_records;

// The most data that a record at `path` can have, as far as the client knows now. A record of this
// size can be written and read.
size_t meta_records_size_max(const struct meta_records *records, struct rt_bytes path);

// WITHIN THE CLIENT

struct meta_size_limit {
    size_t announced;      // by the server of the last connection; 0: none
    size_t accepted;       // the largest request that a server has answered
    size_t accepted_here;  // the same for the current connection
    size_t suspect;        // the largest request in flight when the last connection was closed
    unsigned strikes;      // connections in a row that were closed on a request of that size
    size_t inferred;       // holds until `inferred_until_ns`
    uint64_t inferred_until_ns, pause_ns;
};

// `client` may be NULL.
size_t meta_client_record_size_max(const struct meta_client *client, struct rt_bytes path);
size_t meta_client_request_size_max(const struct meta_client *client);
size_t meta_client_data_size_max(const struct meta_client *client);  // that a reply can return
void meta_size_limit_connected(struct meta_client *client, size_t announced);
void meta_size_limit_answered(struct meta_client *client, size_t request_size);
// Called while the client still has the requests that were in flight.
void meta_size_limit_disconnected(struct meta_client *client, rt_err why);

#endif
