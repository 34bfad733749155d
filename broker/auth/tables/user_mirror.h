// The table of users in a server without a metadata session, which copies it from a broker.
//
// REQUEST  the numbers of buckets, as three hexadecimal digits each
// ANSWER    to an empty request the digests of all buckets; 0: it is empty. Otherwise the first of
//           the named buckets that fit: number (2 bytes), digest (8), size (varint) and record.
//
// While the brokers give no answer, the last state holds.
//
// Loop: the first, except for broker_user_mirror_serve.
#ifndef GEMINGA_BROKER_AUTH_TABLES_USER_MIRROR_H
#define GEMINGA_BROKER_AUTH_TABLES_USER_MIRROR_H

#include "broker/auth/tables/tables.h"

// The name of the call (broker/service/rpc/remote.h), and the path with the parameter "buckets".
#define BROKER_USER_MIRROR_HANDLER "users.mirror"
#define BROKER_USER_MIRROR_PATH "/admin/v2/user-mirror"

// Appends a broker's response. Fails with RT_EINVAL if the request is malformed, and with
// RT_EUNREACHABLE if the broker does not know the users.
rt_err broker_user_mirror_serve(const struct broker_tables *tables, struct rt_bytes request,
                                struct rt_buf *answer);

// The caller zeroes it and sets the two functions.
struct broker_user_mirror {
    // Sends the request. broker_user_mirror_answer must then be called once, in a later turn.
    void (*ask)(struct broker_user_mirror *mirror, const char *request);
    void (*cancel)(struct broker_user_mirror *mirror);  // makes the answer come soon, or at once

    struct broker_tables *tables;  // private from here; NULL: it does not run
    struct rt_timer timer;
    struct rt_task published, *stopped;
    struct rt_buf wanted;  // the buckets that differ, in the form of a request
    unsigned failures;
    bool is_asking;
};
// Call this instead of broker_tables_start.
void broker_user_mirror_start(struct broker_user_mirror *self, struct broker_tables *tables);
// Delivers the response. RT_EACCESS means that the brokers are Apache's or refuse this server;
// without an earlier copy there are then no users. `why` explains an error.
void broker_user_mirror_answer(struct broker_user_mirror *self, rt_err err, const char *why,
                               struct rt_bytes answer);
void broker_user_mirror_stop(struct broker_user_mirror *self, struct rt_task *stopped);

#endif
