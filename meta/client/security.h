// How a client protects its sessions with the metadata service: TLS, logins, and the access control
// list of the nodes that it creates. The keys are the properties of ZooKeeper's Java client; a
// table of options includes them with security_options.h.
#ifndef GEMINGA_META_CLIENT_SECURITY_H
#define GEMINGA_META_CLIENT_SECURITY_H

#include "runtime/arena.h"
#include "runtime/config/config.h"
#include "runtime/tls.h"

// The values of the keys. Texts belong to the table that has loaded them.
struct meta_security_values {
    bool is_secure, verifies_names, protects_nodes, uses_sasl;
    char *cert, *key, *key_password, *key_password_file;
    char *ca, *ca_password, *ca_password_file;
    char *versions, *ciphers;
    char *login_file, *jaas_file, *jaas_section;
};

// Never changes, so clients on all loops may share it.
struct meta_security {
    const struct rt_tls *tls;               // NULL: plain TCP
    const char *login;                      // "user:password" for the scheme digest; NULL: none
    const char *sasl_user, *sasl_password;  // for DIGEST-MD5; NULL: none
    // Nodes at and below this path give all rights to the ids of their creator, and none to other
    // clients. NULL: nodes are open.
    const char *protected_root;
    struct rt_arena arena;
};

struct meta_security_source {
    const struct meta_security_values *values;
    const char *file;          // has keys that replace those of `values`; NULL or "": none
    const char *ledgers_root;  // zkEnableSecurity protects it; NULL: the client creates no ledgers
};

// Reads all files that the keys name (blocks), so that a wrong one stops a server's start. Copies
// what it needs. The error names the key.
rt_err meta_security_open_now(const struct meta_security_source *source,
                              struct meta_security **security, struct rt_why *why);
// Like meta_security_open_now, for a command without a configuration file, which finds the keys in
// its environment.
rt_err meta_security_from_environment_now(const char *const *environment, const char *ledgers_root,
                                          struct meta_security **security, struct rt_why *why);
void meta_security_free(struct meta_security *security);  // NULL is allowed

// For rt_option_table.java_variables: the variables that Apache's start scripts pass to clients.
extern const char *const meta_security_java_variables[];

#endif
