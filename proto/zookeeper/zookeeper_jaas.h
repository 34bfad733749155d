// The files of Java's authentication service (JAAS), from which ZooKeeper's servers and clients
// take their passwords for SASL:
//
//   Client {
//       org.apache.zookeeper.server.auth.DigestLoginModule required
//       username="bob" password="password of bob";
//   };
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_JAAS_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_JAAS_H

#include "runtime/arena.h"
#include "runtime/err.h"

struct proto_zk_jaas_option {
    const char *name, *value;
    struct proto_zk_jaas_option *next;
};

// The options of one section, in the order of the file.
struct proto_zk_jaas {
    bool has_section;
    struct proto_zk_jaas_option *first, *last;
};

// Fills a zeroed `jaas`, in the arena. Fails with RT_EUNSUPPORTED if the section has another login
// module.
rt_err proto_zk_jaas_parse(struct rt_bytes text, const char *section, struct rt_arena *arena,
                           struct proto_zk_jaas *jaas, struct rt_why *why);
const char *proto_zk_jaas_find(const struct proto_zk_jaas *jaas, const char *name);  // NULL: none

#endif
