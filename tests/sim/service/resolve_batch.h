// Drives the queries for permission, partitions and owners of many names at once.
#ifndef GEMINGA_TESTS_SIM_SERVICE_RESOLVE_BATCH_H
#define GEMINGA_TESTS_SIM_SERVICE_RESOLVE_BATCH_H

#include "broker/service/identity.h"
#include "broker/service/resolve.h"

// Limits of one query. Names beyond them end with RT_ETOOBIG.
enum { TEST_RESOLVE_NAMES_MAX = 100000, TEST_RESOLVE_OWNERS_MAX = 200000 };

struct test_resolved_owner {
    rt_err err;  // as of broker_owner_query
    const char *why;
    struct broker_location location;
};

struct test_resolved {
    // The errors of broker_resolve_name, broker_permission_check and broker_partitions_query, or
    // RT_ETIMEDOUT. A missing tenant is RT_EACCESS, as for a tenant of others.
    rt_err err;
    const char *why;
    struct broker_name name;  // unless the name is invalid
    uint32_t partitions;      // 0: not partitioned
    // With `finds_owners`: one for each partition, or one for a topic that is not partitioned.
    // Their queries follow redirects.
    struct test_resolved_owner *owners;
};

struct test_resolve {
    const struct rt_bytes *names;  // as clients give them
    size_t count;
    // Needs the permission to look each topic up; NULL: the caller has checked that.
    const struct broker_principal *principal;
    bool creates, finds_owners;
    const char *listener;  // as in broker_owner_query, like the next
    struct rt_bytes network;
    uint64_t limit_ms;  // what is not known by then gets RT_ETIMEDOUT; 0: no limit
    // `topics` has `count` items, in the order of `names`.
    void (*done)(struct test_resolve *query, const struct test_resolved *topics);

    struct test_resolve_batch *batch;  // private
};
void test_resolve(struct broker_service *service, struct test_resolve *query);
void test_resolve_abandon(struct test_resolve *query);

#endif
