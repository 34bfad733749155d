#include "broker/auth/rules/ruling.h"

#include "broker/auth/rules/mosquitto.h"
#include "broker/auth/rules/named_reader.h"
#include "broker/auth/rules/rabbitmq.h"
#include "broker/names/former_standby.h"
#include "broker/names/internal_clients.h"
#include "broker/names/kafka.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "runtime/text/suffix.h"

// One query against Kafka's ACLs.
struct query {
    const struct broker_subject *subject;
    enum broker_resource resource;
    enum broker_operation operation;  // BROKER_OP_ALL: only an ACL of All matches
    struct rt_bytes name;
    // If set, tests an ACL's name in place of the comparison with `name`.
    bool (*name_matches)(const struct broker_acl *acl, const struct query *query);
};

// MATCHING

static bool is_wildcard(struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES_LITERAL("*"));
}

static bool acl_is_wildcard(const struct broker_acl *acl, const struct query *query) {
    (void)query;
    return !acl->is_prefixed && is_wildcard(acl->name);
}

static bool acl_matches_always(const struct broker_acl *acl, const struct query *query) {
    (void)acl, (void)query;
    return true;
}

// Returns whether the ACL covers `name`. A Deny on a topic applies however the two names are
// spelled (broker/names/kafka.h).
static bool acl_covers_name(const struct broker_acl *acl, struct rt_bytes name) {
    if (acl->denies && acl->resource == BROKER_ON_TOPIC &&
        (acl->is_prefixed || name.size == acl->name.size) &&
        broker_unescaped_name_starts_with(name, acl->name))
        return true;
    if (acl->is_prefixed) return rt_bytes_starts_with(name, acl->name);
    return is_wildcard(acl->name) || rt_bytes_equal(name, acl->name);
}

// A Deny implies no other operation.
static bool operation_matches(const struct broker_acl *acl, enum broker_operation asked) {
    const enum broker_operation given = acl->operation;
    if (given == asked || given == BROKER_OP_ALL) return true;
    if (acl->denies) return false;
    if (asked == BROKER_OP_DESCRIBE_CONFIGS) return given == BROKER_OP_ALTER_CONFIGS;
    return asked == BROKER_OP_DESCRIBE && (given == BROKER_OP_READ || given == BROKER_OP_WRITE ||
                                           given == BROKER_OP_DELETE || given == BROKER_OP_ALTER);
}

// As in Kafka, a host that is no address matches no client.
static bool host_matches(const struct broker_acl *acl, const struct broker_subject *subject) {
    if (is_wildcard(acl->host)) return true;
    if (!broker_host_is_known(&acl->address)) return false;
    if (subject->takes_any_host) return !acl->denies;
    if (!broker_host_is_known(&subject->host)) return acl->denies;
    return memcmp(&acl->address, &subject->host, sizeof(acl->address)) == 0;
}

// Returns the first matching Deny ACL if `denies` is set, otherwise the first matching Allow.
static struct broker_ruling acl_find(const struct query *query, bool denies) {
    const struct broker_subject *subject = query->subject;
    const struct broker_rules *const all[] = {subject->own, subject->anonymous, subject->everybody};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        for (size_t k = 0; all[i] && k < all[i]->of[BROKER_RULE_KAFKA].count; k++) {
            const struct broker_rule *rule = &all[i]->of[BROKER_RULE_KAFKA].items[k];
            const struct broker_acl *acl = &rule->acl;
            if (acl->denies != denies || acl->resource != query->resource ||
                !operation_matches(acl, query->operation) || !host_matches(acl, subject))
                continue;
            if (query->name_matches ? query->name_matches(acl, query)
                                    : acl_covers_name(acl, query->name))
                return (struct broker_ruling){denies ? BROKER_RULES_DENY : BROKER_RULES_ALLOW,
                                              all[i], rule};
        }
    }
    return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
}

static struct broker_ruling acls_evaluate(const struct query *query) {
    const struct broker_ruling denial = acl_find(query, true);
    return denial.rule ? denial : acl_find(query, false);
}

// TOPICS

// Topics for dead letters and retries are named TOPIC-SUBSCRIPTION-DLQ and
// TOPIC-SUBSCRIPTION-RETRY. TOPIC and SUBSCRIPTION may contain hyphens, so every possible split
// counts. Geminga 0.4 may have left a topic with the suffix -unsent for any of these topics.
bool broker_rules_is_same_or_derived_topic(struct rt_bytes name, struct rt_bytes source) {
    if (!broker_unescaped_name_starts_with(name, source)) return false;
    struct rt_bytes rest = rt_bytes_skip(name, source.size);
    if (rt_bytes_ends_with(rest, BROKER_UNSENT_SUFFIX)) rest.size -= strlen(BROKER_UNSENT_SUFFIX);
    return !rest.size || (rest.data[0] == '-' &&
                          (rt_bytes_ends_with(rest, "-DLQ") || rt_bytes_ends_with(rest, "-RETRY")));
}

// Returns whether the ACL names the topic or, for Read, a source of its messages. The topic of
// MQTT's sessions holds copies from any topic.
static bool acl_covers_topic_or_origin(const struct broker_acl *acl, const struct query *query) {
    if (acl_covers_name(acl, query->name)) return true;
    return query->operation == BROKER_OP_READ &&
           (broker_rules_is_same_or_derived_topic(query->name, acl->name) ||
            rt_bytes_equal(query->name, RT_BYTES_LITERAL(BROKER_SESSIONS_TOPIC)));
}

static struct broker_ruling topic_denial(struct query query, struct rt_bytes name) {
    query.name = name;
    query.name_matches = acl_covers_topic_or_origin;
    return acl_find(&query, true);
}

// Finds an Allow for the topic. It must match the topic's own name, or exactly the name that
// Kafka's clients use.
static struct broker_ruling topic_allowance(struct query query) {
    struct rt_arena arena = {0};
    struct broker_ruling ruling = acl_find(&query, false);
    if (ruling.rule || !broker_kafka_name_is_escaped(query.name)) return ruling;
    query.name = broker_kafka_name_of(query.name, &arena);
    ruling = acl_find(&query, false);
    rt_arena_fini(&arena);
    return ruling;
}

static bool acl_matches_literally(const struct broker_acl *acl, const struct query *query) {
    return !acl->is_prefixed && !is_wildcard(acl->name) && rt_bytes_equal(acl->name, query->name);
}

bool broker_rules_allow_read_by_name(const struct broker_subject *subject,
                                     const struct broker_name *topic) {
    const struct query query = {subject, BROKER_ON_TOPIC, BROKER_OP_READ,
                                broker_name_base_local(topic), acl_matches_literally};
    return topic_allowance(query).rule != NULL;
}

// Evaluates the ACLs for a topic; a partition uses its partitioned topic's name. As with grants,
// access to half messages needs the right to produce to their target topic. It is denied to a role
// that is denied reading the target.
static struct broker_ruling topic_evaluate(struct query query, const struct broker_name *topic) {
    query.name = broker_name_base_local(topic);
    struct broker_ruling ruling = topic_denial(query, query.name);
    const enum broker_half_role half = broker_half_role_of(topic, &query.name);
    if (!ruling.rule && (half == BROKER_HALF_STAGING || half == BROKER_HALF_LETTERS)) {
        ruling = topic_denial(query, query.name);
        if (query.operation == BROKER_OP_READ) query.operation = BROKER_OP_WRITE;
        if (!ruling.rule) ruling = topic_denial(query, query.name);
    }
    return ruling.rule ? ruling : topic_allowance(query);
}

static bool prefix_denial_covers_name(const struct broker_acl *denial, const struct query *query) {
    return denial->is_prefixed && acl_covers_name(denial, query->name);
}

// Returns whether this Allow covers a name that is not denied, as in Kafka's
// authorizeByResourceType.
static bool acl_covers_undenied_name(const struct broker_acl *acl, const struct query *query) {
    struct query denials = *query;
    denials.name = acl->name;
    denials.name_matches = acl->is_prefixed ? prefix_denial_covers_name : NULL;
    return acl_is_wildcard(acl, query) || !acl_find(&denials, true).rule;
}

// Evaluates the ACLs for a whole namespace. One denied topic denies a call that reads or changes
// all topics. Listings leave that topic out instead.
static struct broker_ruling namespace_evaluate(struct query query, bool accepts_any_topic) {
    if (query.operation == BROKER_OP_ALL) return (struct broker_ruling){0};
    const bool needs_all = !accepts_any_topic && query.operation != BROKER_OP_DESCRIBE;
    query.name_matches = needs_all ? acl_matches_always : acl_is_wildcard;
    const struct broker_ruling denial = acl_find(&query, true);
    query.name_matches = accepts_any_topic ? acl_covers_undenied_name : acl_is_wildcard;
    return denial.rule ? denial : acl_find(&query, false);
}

static enum broker_operation operation_of(enum broker_action action) {
    switch (action) {
    case BROKER_LOOKUP: return BROKER_OP_DESCRIBE;
    case BROKER_PRODUCE: return BROKER_OP_WRITE;
    case BROKER_CONSUME: return BROKER_OP_READ;
    case BROKER_PACKAGES:
    case BROKER_MANAGE: break;
    }
    return BROKER_OP_ALL;
}

static struct broker_ruling topics_evaluate(const struct broker_subject *subject,
                                            const struct broker_access_request *request,
                                            enum broker_operation operation) {
    const struct query query = {.subject = subject,
                                .resource = BROKER_ON_TOPIC,
                                .operation = operation ? operation : operation_of(request->action)};
    const struct broker_ruling ruling = request->topic
                                            ? topic_evaluate(query, request->topic)
                                            : namespace_evaluate(query, request->accepts_any_topic);
    // An Allow of All covers only Kafka's operations, not the rest of the admin API.
    bool is_beyond = query.operation == BROKER_OP_ALL && ruling.verdict == BROKER_RULES_ALLOW;
    return is_beyond ? (struct broker_ruling){0} : ruling;
}

// REQUESTS

static struct broker_ruling kafka_evaluate(const struct broker_subject *subject,
                                           const struct broker_access_request *request) {
    const struct broker_request *access = &request->query;
    struct query query = {subject, BROKER_ON_CLUSTER, access->or_cluster,
                          RT_BYTES_LITERAL(BROKER_ACL_CLUSTER_NAME), NULL};
    if (access->resource == BROKER_ON_DEFAULT &&
        (access->operation == BROKER_OP_CREATE || access->operation == BROKER_OP_DELETE))
        query.operation = access->operation;
    if (query.operation) {
        const struct broker_ruling of_cluster = acls_evaluate(&query);
        if (of_cluster.verdict == BROKER_RULES_ALLOW) return of_cluster;
    }
    if (access->resource <= BROKER_ON_TOPIC)
        return topics_evaluate(subject, request, access->operation);
    query.resource = access->resource;
    query.operation = access->operation ? access->operation : operation_of(request->action);
    if (access->resource != BROKER_ON_CLUSTER) query.name = access->name;
    return acls_evaluate(&query);
}

// Returns whether the request is for the broker's own cursors or the content of a system topic,
// whose policies may hold credentials. No ACL allows these.
static bool is_internal(const struct broker_access_request *request) {
    const enum broker_operation asked = request->query.operation;
    if (!request->topic || !broker_name_is_system(request->topic))
        return broker_cursor_is_internal(request->subscription);
    return (asked ? asked : operation_of(request->action)) != BROKER_OP_DESCRIBE ||
           request->action != BROKER_LOOKUP;
}

struct broker_ruling broker_rules_ask(const struct broker_subject *subject,
                                      const struct broker_access_request *request) {
    const struct broker_request *access = &request->query;
    if (access->resource <= BROKER_ON_USER) {
        const struct broker_ruling ruling = kafka_evaluate(subject, request);
        bool is_void = ruling.verdict == BROKER_RULES_ALLOW && is_internal(request);
        return is_void ? (struct broker_ruling){0} : ruling;
    }
    if (request->topic) {
        const struct broker_ruling of_topic = topics_evaluate(subject, request, BROKER_OP_DEFAULT);
        if (of_topic.verdict == BROKER_RULES_DENY) return of_topic;
    }
    return access->resource == BROKER_ON_MQTT ? broker_mosquitto_ask(subject, access)
                                              : broker_rabbitmq_ask(subject, access);
}

static bool acl_claims_group_or_txn_id(const struct broker_acl *acl) {
    const bool is_of_group = acl->resource == BROKER_ON_GROUP;
    return !acl->denies && !acl_is_wildcard(acl, NULL) &&
           (is_of_group || acl->resource == BROKER_ON_TRANSACTIONAL_ID) &&
           operation_matches(acl, is_of_group ? BROKER_OP_READ : BROKER_OP_WRITE);
}

const struct broker_rule *broker_rules_find_claim(const struct broker_rules *rules,
                                                  const struct broker_request *request) {
    const struct broker_rule_list *acls = &rules->of[BROKER_RULE_KAFKA];
    for (size_t i = 0; i < acls->count; i++) {
        const struct broker_acl *acl = &acls->items[i].acl;
        if (acl_claims_group_or_txn_id(acl) && (!request || (acl->resource == request->resource &&
                                                             acl_covers_name(acl, request->name))))
            return &acls->items[i];
    }
    return NULL;
}
