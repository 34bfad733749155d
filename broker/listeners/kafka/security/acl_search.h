// Finds the ACLs of the connection's namespace that match filters: ACLs that are stored as rules,
// and ACLs that stand for its grants. It checks no permission.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_SEARCH_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_ACL_SEARCH_H

#include "broker/listeners/kafka/security/acl_rules.h"
#include "broker/listeners/kafka/security/managing.h"

struct kafka_acl_match {
    struct kafka_acl acl;
    size_t filter;  // its index
    bool is_rule;
    json_t *grant;  // NULL: no grant stands for the ACL
};

// The request's `state`. The matches last until kafka_acl_search_fini().
struct kafka_acl_search {
    const struct kafka_acl *filters;
    size_t filter_count;
    kafka_security_done_fn *done;

    struct kafka_acl_match *matches;  // result: by filter, then by kafka_acls_compare()
    size_t count;

    struct rt_buf found;  // private from here
    json_t *grants;
    size_t next_grant;
    struct rt_bytes after;  // the last principal whose rules were searched
};
void kafka_acl_search_start(struct kafka_request *request);
void kafka_acl_search_fini(struct kafka_acl_search *search);

#endif
