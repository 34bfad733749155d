// How clients reach a bookie that runs in their process.
//
// The bookie listens at PROTO_BK_LOCAL_ADDRESS, followed by the host and port that it registers.
// The protocol is the same. A v2 add arrives in two pieces, and the second one is the payload,
// which the client passes by reference.
#ifndef GEMINGA_PROTO_BOOKKEEPER_BOOKKEEPER_LOCAL_H
#define GEMINGA_PROTO_BOOKKEEPER_BOOKKEEPER_LOCAL_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define PROTO_BK_LOCAL_ADDRESS "inproc://bookie/"

enum { PROTO_BK_V2_ADD_HEAD = 24 };  // size of a v2 add request before the entry

// Writes the in-process address for `address`, which is "tcp://host:port", to `local`. Returns
// false if it does not fit into `size`.
static inline bool proto_bk_local_address(const char *address, char *local, size_t size) {
    int length = snprintf(local, size, "%s%s", PROTO_BK_LOCAL_ADDRESS, address + strlen("tcp://"));
    return length > 0 && (size_t)length < size;
}

#endif
