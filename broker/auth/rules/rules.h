// The rules of one principal in one namespace, as they were given. Pure.
//
// A principal is "User:ROLE". "User:*" stands for every client, and "User:ANONYMOUS" for clients
// without a role or with anonymousUserRole. Kafka also stores other types, which match no client.
// Each member of the JSON form may be absent:
//
//   {"kafka": [{"permission": "Allow", "operation": "Read", "resourceType": "Topic",
//               "patternType": "PREFIXED", "name": "orders.", "host": "*"}],
//    "rabbitmq": [{"configure": "^app\\.", "write": ".*", "read": ""},
//                 {"exchange": "amq.topic", "write": "^{username}\\.", "read": ".*"}],
//    "mosquitto": [{"access": "readwrite", "topic": "sensors/#"}]}
//
// Mosquitto's `pattern` lines are the lines of "User:*", and its lines in front of the first `user`
// are those of "User:ANONYMOUS". "User:*" has no rules of RabbitMQ.
//
// Parsed rules never change, so all loops may read them at the same time.
#ifndef GEMINGA_BROKER_AUTH_RULES_RULES_H
#define GEMINGA_BROKER_AUTH_RULES_RULES_H

#include "broker/auth/rules/request.h"
#include "broker/types/roles.h"
#include "runtime/json/json.h"

#define BROKER_PRINCIPAL_PREFIX "User:"
#define BROKER_PRINCIPAL_EVERYBODY "User:*"
#define BROKER_PRINCIPAL_ANONYMOUS "User:ANONYMOUS"
#define BROKER_ACL_CLUSTER_NAME "kafka-cluster"

enum {
    BROKER_PRINCIPAL_SIZE_MAX = 1024,
    BROKER_RULE_TEXT_SIZE_MAX = 4096,  // of a name, an expression or a filter
    BROKER_RULES_MAX = 2000            // of one principal in one namespace
};

enum broker_rule_kind {
    BROKER_RULE_KAFKA,
    BROKER_RULE_RABBITMQ,
    BROKER_RULE_MOSQUITTO,
    BROKER_RULE_KINDS
};

struct broker_acl {
    enum broker_resource resource;
    enum broker_operation operation;
    bool denies, is_prefixed;
    struct rt_bytes name, host;  // "*": all, unless the name is a prefix
    struct rt_ip address;        // of `host`, set by the parser; zeroed: it is no address
};

// A permission in the vhost, or with `is_of_topics` a topic permission, which has no `configure`.
struct broker_rabbitmq_permission {
    bool is_of_topics;
    struct rt_bytes exchange, configure, write, read;
    struct broker_rabbitmq_expressions *compiled;  // by the parser; see rabbitmq.h
    size_t compiled_bytes;
};

enum broker_mosquitto_access {
    BROKER_MOSQUITTO_DENY = 0,
    BROKER_MOSQUITTO_READ = 1,
    BROKER_MOSQUITTO_WRITE = 2,
    BROKER_MOSQUITTO_READWRITE = 3,
    BROKER_MOSQUITTO_CONNECT = 4
};
struct broker_mosquitto_line {
    enum broker_mosquitto_access access;
    struct rt_bytes topic;  // empty: the line has none
};

// In parsed rules a NUL follows each text.
struct broker_rule {
    enum broker_rule_kind kind;
    union {
        struct broker_acl acl;
        struct broker_rabbitmq_permission permission;
        struct broker_mosquitto_line line;
    };
};

struct broker_rules {
    const char *principal;
    struct broker_rule_list {
        struct broker_rule *items;  // in the order of the JSON form
        size_t count;
    } of[BROKER_RULE_KINDS];
    size_t outside_bytes;  // of its memory outside the arena
    bool denies_topics;    // it has an ACL that denies something on a topic
};

// Parses a principal's rules into `arena`. Fails with RT_EINVAL or RT_ETOOBIG, and `why` is for the
// client.
rt_err broker_rules_parse(struct rt_bytes principal, const json_t *value, struct rt_arena *arena,
                          struct broker_rules **rules, struct rt_why *why);
void broker_rules_release(struct broker_rules *rules);  // before the arena ends

// Validates one rule as the parser does.
rt_err broker_rule_check(struct rt_bytes principal, const struct broker_rule *rule,
                         struct rt_why *why);
json_t *broker_rule_json(const struct broker_rule *rule);  // of a checked rule

// These two change the JSON object of a principal, and return whether it has changed. Adding an
// existing rule changes nothing. A RabbitMQ permission replaces the one for the vhost, or for the
// same exchange, and a removal compares only this scope. Without rules the object becomes empty.
bool broker_rules_add(json_t *value, const struct broker_rule *rule);
bool broker_rules_remove(json_t *value, const struct broker_rule *rule);

// Appends one line for people, without a line feed:
//   Kafka ACL: Deny User:bob Read on Topic PREFIXED "orders." from "10.0.0.7"
void broker_rule_print(const char *principal, const struct broker_rule *rule, struct rt_buf *out);

// Finds an ACL that allows the use of a group or transactional id by name, not by "*". `request`
// gives the name to look for; NULL: any.
const struct broker_rule *broker_rules_find_claim(const struct broker_rules *rules,
                                                  const struct broker_request *request);

const char *broker_rule_kind_name(enum broker_rule_kind kind);  // as in the JSON form
// Kafka's spelling: "TransactionalId", "DescribeConfigs". The search ignores case, '-' and '_', and
// returns 0 for an unknown word.
const char *broker_resource_name(enum broker_resource resource);
const char *broker_operation_name(enum broker_operation operation);
enum broker_resource broker_resource_named(struct rt_bytes word);
enum broker_operation broker_operation_named(struct rt_bytes word);

#endif
