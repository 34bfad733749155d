// Names that belong to the role that first used them: groups, transactional ids, and the staging
// topics of RocketMQ's producer groups. broker/service/identity/ownership.h stores and removes
// owners.
//
// Owners are stored in BROKER_TABLE_OWNERS. The key is a letter for the kind, followed by the name.
// The value is a claim: {"role": …, "cluster": one that has state for the name, "ms": time of first
// use}. The oldest claim determines the owner. Claims of further clusters are in its list "others".
//
// Loop: any.
#ifndef GEMINGA_BROKER_AUTH_OWNERS_H
#define GEMINGA_BROKER_AUTH_OWNERS_H

#include "broker/auth/rules/ruling.h"
#include "broker/auth/tables/tables.h"

enum broker_owned_kind {
    BROKER_OWNED_KAFKA_GROUP = 'k',
    BROKER_OWNED_ROCKETMQ_GROUP = 'r',
    BROKER_OWNED_TRANSACTIONAL_ID = 't',
    BROKER_OWNED_STAGING = 'h'  // GROUP.TOPIC (broker/names/staging_topics.h)
};

// The value of `client` in a broker_request about a RocketMQ group, which is distinct from the
// Kafka group of that name.
#define BROKER_OWNED_BY_ROCKETMQ "rocketmq"

enum { BROKER_OWNED_NAME_MAX = 512, BROKER_OWNED_KEY_MAX = 1 + BROKER_OWNED_NAME_MAX };

struct broker_owned {
    enum broker_owned_kind kind;
    struct rt_bytes space, name;
    struct broker_request query;  // An ACL that allows it opens the name to its principal.
};

struct broker_name_owner {
    struct rt_bytes role, cluster;
    uint64_t ms;                           // since 1970
    const struct broker_name_owner *next;  // the claim of another cluster; NULL: there is none
};
extern const struct broker_table_form broker_owners_form;

// Finds the group or other ownable name that the request uses, directly or through a group's
// subscription. `owned` borrows from the request.
bool broker_owned_name_of(const struct broker_access_request *access_request,
                          struct broker_owned *owned);
// Builds the request to describe the group behind a subscription. Returns false if it stands for no
// group. `access_request` borrows.
bool broker_group_description_access(const struct broker_name *topic, struct rt_bytes subscription,
                                     struct broker_access_request *access_request);
// Whether the request is to read Kafka's __consumer_offsets, which shows the groups of all roles.
bool broker_access_shows_groups(const struct broker_access_request *access_request);
// Returns the name's key, or an empty one if the name is too long or not text, and so can have no
// owner.
struct rt_bytes broker_owned_key(const struct broker_owned *owned,
                                 uint8_t room[BROKER_OWNED_KEY_MAX]);
// Finds the name's owner, which is valid in this turn. Fails with RT_ENOTFOUND if there is none,
// and RT_EINVAL if there can be none. After other errors nothing is known.
rt_err broker_owner_find(const struct broker_tables *tables, const struct broker_owned *owned,
                         const struct broker_name_owner **owner);
// Appends why other roles are refused, and the remedy. The text names the owner, so it must not be
// shown to these roles.
void broker_owner_print(const struct broker_tables *tables, const struct broker_owned *owned,
                        struct rt_buf *out);

// CLAIMS

// Returns the cluster's claim among those of a name, or NULL. `owner` may be NULL.
const struct broker_name_owner *broker_owner_claim_of(const struct broker_name_owner *owner,
                                                      const char *cluster);
// Replaces the cluster's claim in the value of an entry, or removes it if `role` is NULL. `*value`
// is NULL without claims. The same claims give the same owner in any order.
void broker_owner_claim_set(json_t **value, const char *cluster, const char *role, uint64_t ms);

// The most bytes that the claims of one table bucket may take, so that they fit into one record of
// broker/service/definitions.
enum { BROKER_OWNERS_BUCKET_BYTES = 300 << 10 };
static inline size_t broker_owner_claim_bytes(struct rt_bytes key, struct rt_bytes role) {
    return key.size + role.size + sizeof("\"\":[\"\",1000000000000],");
}

#endif
