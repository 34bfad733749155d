#include "broker/auth/decision.h"

#include "broker/auth/owners.h"
#include "broker/names/share_groups.h"
#include <string.h>

#include "broker/auth/origins.h"
#include "broker/auth/own_login.h"
#include "broker/auth/rule_index.h"
#include "broker/auth/rules/named_reader.h"
#include "broker/auth/user.h"
#include "broker/config/config.h"
#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"
#include "broker/names/tenant.h"
#include "runtime/text/comma_list.h"

// A client's role, and the list of roles in its token (broker/types/roles.h) or NULL.
struct party {
    const char *role, *list;
    struct rt_ip host;
};

static struct party client_or_proxy_of(const struct broker_asking *asking, size_t i) {
    const struct broker_role_lists *lists = &asking->lists;
    return (struct party){asking->roles[i], i ? lists->proxy : lists->client, lists->host};
}

// Yields the party's next role: first its own, then those of the list.
static bool role_next(struct party *rest, struct rt_bytes *role) {
    if (!rest->role) return broker_role_list_next(&rest->list, role);
    *role = rt_bytes_of(rest->role);
    rest->role = NULL;
    return true;
}

// SUPERUSERS

rt_err broker_superuser_find(const struct broker_authority *by, const char *role, const char *list,
                             bool counts_users, struct rt_bytes *found) {
    rt_err result = RT_ENOTFOUND;
    for (struct party rest = {.role = role, .list = list}; role_next(&rest, found);) {
        if (rt_comma_list_has(by->config->superusers, *found) ||
            rt_bytes_equal(*found, RT_BYTES_LITERAL(BROKER_OWN_ROLE)))
            return RT_OK;
        if (!counts_users || !found->size) continue;
        const struct broker_user *user = NULL;
        rt_err err = broker_user_find(by->tables, *found, &user, NULL);
        if (!err && user->is_superuser) return RT_OK;
        if (err && err != RT_ENOTFOUND) result = err;
    }
    return result;
}

// THE RULES OF A ROLE

// Returns the role's principal, or an empty text if it has none, like the roles "*" and
// "ANONYMOUS".
static struct rt_bytes principal_of(struct rt_bytes role, char room[BROKER_PRINCIPAL_SIZE_MAX]) {
    struct rt_writer w = rt_writer_over(room, BROKER_PRINCIPAL_SIZE_MAX);
    rt_write_bytes(&w, RT_BYTES_LITERAL(BROKER_PRINCIPAL_PREFIX));
    rt_write_bytes(&w, role);
    const struct rt_bytes principal = RT_BYTES(room, strlen(BROKER_PRINCIPAL_PREFIX) + role.size);
    if (!role.size || rt_writer_failed(&w) ||
        rt_bytes_equal(principal, RT_BYTES_LITERAL(BROKER_PRINCIPAL_EVERYBODY)) ||
        rt_bytes_equal(principal, RT_BYTES_LITERAL(BROKER_PRINCIPAL_ANONYMOUS)))
        return RT_BYTES_LITERAL("");
    return principal;
}

static bool is_anonymous(const struct broker_authority *by, struct rt_bytes role) {
    const char *anonymous = by->config->anonymous_role;
    return !role.size || (anonymous && rt_bytes_equal(role, rt_bytes_of(anonymous)));
}

static rt_err rules_find(const struct broker_table *table, struct rt_bytes principal,
                         const struct broker_rules **rules) {
    const struct broker_entry *entry = NULL;
    rt_err err = principal.size ? broker_table_find(table, principal, &entry) : RT_ENOTFOUND;
    if (!err) *rules = entry->value;
    return err == RT_ENOTFOUND ? RT_OK : err;
}

rt_err broker_subject_find(const struct broker_authority *by, struct rt_bytes space,
                           struct rt_bytes role, struct broker_subject *subject) {
    const struct broker_table *table = NULL;
    char room[BROKER_PRINCIPAL_SIZE_MAX];
    *subject = (struct broker_subject){.role = is_anonymous(by, role) ? RT_BYTES("", 0) : role};
    rt_err err = broker_tables_get(by->tables, BROKER_TABLE_RULES, space, &table);
    if (err || !table) return err;
    err = rules_find(table, principal_of(role, room), &subject->own);
    if (!err)
        err = rules_find(table, RT_BYTES_LITERAL(BROKER_PRINCIPAL_EVERYBODY), &subject->everybody);
    if (!err && !subject->role.size)
        err = rules_find(table, RT_BYTES_LITERAL(BROKER_PRINCIPAL_ANONYMOUS), &subject->anonymous);
    return err;
}

static struct rt_bytes namespace_of(const struct broker_access_request *access_request) {
    return access_request->topic ? broker_name_namespace(access_request->topic)
                                 : access_request->space;
}

static bool reads_topic(const struct broker_access_request *access_request) {
    const enum broker_operation operation = access_request->query.operation;
    return access_request->topic && access_request->topic->is_persistent &&
           (operation ? operation == BROKER_OP_READ : access_request->action == BROKER_CONSUME);
}

// Finds a Deny of Read on `topic`, or on any topic of the namespace if `topic` is NULL.
static struct broker_ruling read_denial_find(const struct broker_authority *by,
                                             struct rt_bytes role,
                                             const struct broker_subject *client,
                                             struct rt_bytes space,
                                             const struct broker_name *topic) {
    const struct broker_access_request reading = {.action = BROKER_CONSUME, .topic = topic};
    struct broker_subject subject;
    if (broker_subject_find(by, space, role, &subject))
        return (struct broker_ruling){.verdict = BROKER_RULES_UNKNOWN};
    subject.host = client->host;
    subject.takes_any_host = client->takes_any_host;
    const struct broker_ruling ruling = broker_rules_ask(&subject, &reading);
    return ruling.verdict == BROKER_RULES_DENY ? ruling : (struct broker_ruling){0};
}

static struct broker_ruling tenant_read_denial_find(const struct broker_authority *by,
                                                    struct rt_bytes role,
                                                    const struct broker_subject *client,
                                                    struct rt_bytes tenant) {
    struct broker_ruling ruling = {0};
    for (size_t i = 0; !ruling.verdict; i++) {
        const struct rt_bytes space = broker_tables_namespace_at(by->tables, BROKER_TABLE_RULES, i);
        if (!space.size) break;
        if (rt_bytes_equal(broker_tenant_of(space), tenant))
            ruling = read_denial_find(by, role, client, space, NULL);
    }
    return ruling;
}

// For AMQP, skips origins marked is_in_letters. AMQP asks only for the denials on a queue's topic,
// and checks the origin named in each of its dead letters separately.
struct broker_ruling broker_origins_ruling(const struct broker_authority *by, struct rt_bytes role,
                                           const struct broker_subject *client,
                                           const struct broker_access_request *access_request) {
    const struct broker_ruling silent = {0}, unknown = {.verdict = BROKER_RULES_UNKNOWN};
    const bool sees_letters =
        access_request->asks_only_denials && access_request->query.resource == BROKER_ON_TOPIC;
    const struct broker_origins *origins = NULL;
    char room[BROKER_PRINCIPAL_SIZE_MAX];
    if (!reads_topic(access_request) || access_request->query.resource > BROKER_ON_TOPIC)
        return silent;
    const rt_err err = broker_origins_find(by->tables, access_request->topic, &origins);
    if ((!err && !origins) ||
        !(broker_rule_index_may_deny(by->index, principal_of(role, room)) ||
          broker_rule_index_may_deny(by->index, access_request->topic->tenant)))
        return silent;
    if (err) return unknown;
    for (size_t i = 0; i < origins->count; i++) {
        const struct broker_origin *origin = &origins->items[i];
        const struct broker_name *topic = origin->topic.full.size ? &origin->topic : NULL;
        struct broker_ruling ruling = silent;
        if (sees_letters && origin->is_in_letters) continue;
        if (!broker_origin_is_unknown(origin))
            ruling = read_denial_find(by, role, client, origin->space, topic);
        else if (!broker_rules_allow_read_by_name(client, access_request->topic))
            ruling = tenant_read_denial_find(by, role, client, origin->text);
        if (ruling.verdict) return ruling;
    }
    return silent;
}

static struct broker_ruling role_ruling(const struct broker_authority *by, struct rt_bytes role,
                                        struct rt_ip host,
                                        const struct broker_access_request *access_request) {
    struct broker_subject subject;
    if (!namespace_of(access_request).size)
        return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
    if (broker_subject_find(by, namespace_of(access_request), role, &subject))
        return (struct broker_ruling){.verdict = BROKER_RULES_UNKNOWN};
    subject.host = host;
    const struct broker_ruling inherited =
        broker_origins_ruling(by, role, &subject, access_request);
    if (inherited.verdict || (!subject.own && !subject.anonymous && !subject.everybody))
        return inherited;
    return broker_rules_ask(&subject, access_request);
}

static bool has_rules(const struct broker_authority *by) {
    return by->config->authorizes &&
           broker_tables_namespace_at(by->tables, BROKER_TABLE_RULES, 0).size;
}

bool broker_may_be_denied(const struct broker_authority *by, const struct broker_asking *asking) {
    char room[BROKER_PRINCIPAL_SIZE_MAX];
    struct rt_bytes role;
    if (!reads_topic(asking->access_request) || !has_rules(by)) return false;
    for (size_t i = 0; i < 2; i++) {
        for (struct party rest = client_or_proxy_of(asking, i); role_next(&rest, &role);) {
            if (broker_rule_index_may_deny(by->index, principal_of(role, room))) return true;
        }
    }
    // Checks only the topic's own tenant, so that one tenant's Deny for all clients does not slow
    // down others. A shadow topic in another tenant ends when its creator loses the permission.
    return broker_rule_index_may_deny(by->index, asking->access_request->topic->tenant);
}

// ONE ROLE

// Returns whether the request is barred because it concerns a system topic. Entries in such topics
// (policies, for example) take effect without the admin API's checks, so only superusers and the
// configured replicators of other clusters may write them. Internal cursors are protected too:
// without compaction, the topic loses policies that only superusers may change. Staging topics of
// delayed messages are protected because the broker forwards the messages with its own rights; a
// producer is checked against the final topic when it sends.
static bool is_barred_on_system_topic(const struct broker_config *config, const char *role,
                                      const struct broker_access_request *access_request) {
    const char *replicators = config->replicator_roles;
    if (!access_request->topic) return false;
    const enum broker_half_role half = broker_half_role_of(access_request->topic, NULL);
    const bool has_delays = half == BROKER_HALF_DELAYS || half == BROKER_HALF_UNSENT_DELAYS;
    if (!has_delays && !broker_name_is_system(access_request->topic)) return false;
    if (has_delays && access_request->action == BROKER_CONSUME) return true;
    if (broker_cursor_is_internal(access_request->subscription)) return true;
    return access_request->action == BROKER_PRODUCE &&
           !(replicators && rt_comma_list_has(replicators, rt_bytes_of(role)));
}

static struct broker_decision decision_of(rt_err err, enum broker_ground ground,
                                          struct broker_ruling ruling) {
    return (struct broker_decision){.err = err, .ground = ground, .ruling = ruling};
}

// Sets `decision` and returns true if the ruling is a Deny or the rules are not known.
static bool ruling_refuses(struct broker_ruling ruling, struct broker_decision *decision) {
    if (ruling.verdict == BROKER_RULES_DENY)
        *decision = decision_of(RT_EACCESS, BROKER_BY_RULE, ruling);
    if (ruling.verdict == BROKER_RULES_UNKNOWN)
        *decision = decision_of(RT_EUNREACHABLE, BROKER_BY_NOTHING, ruling);
    return ruling.verdict >= BROKER_RULES_DENY;
}

// Decides by Pulsar's grants. A grant covers every group and transactional id, except those that an
// ACL assigns to a principal. role_decide then checks who owns the group or id.
static struct broker_decision grants_decide(const struct broker_authority *by,
                                            const struct broker_asking *asking, const char *role,
                                            const struct broker_access_request *access_request) {
    const enum broker_resource resource = access_request->query.resource;
    struct broker_ruling claim = {0};
    if (!broker_grants_allow(asking->tenant, asking->space, role, access_request))
        return decision_of(RT_EACCESS, BROKER_BY_NOTHING, claim);
    if (resource == BROKER_ON_GROUP || resource == BROKER_ON_TRANSACTIONAL_ID)
        claim = broker_rule_index_find_claim(by->index, namespace_of(access_request),
                                             &access_request->query);
    if (claim.verdict == BROKER_RULES_UNKNOWN)
        return decision_of(RT_EUNREACHABLE, BROKER_BY_NOTHING, claim);
    return claim.rule ? decision_of(RT_EACCESS, BROKER_BY_CLAIM, claim)
                      : decision_of(RT_OK, BROKER_BY_GRANT, claim);
}

static struct broker_decision request_decide(const struct broker_authority *by,
                                             const struct broker_asking *asking, const char *role,
                                             const struct broker_access_request *access_request) {
    const struct broker_ruling none = {0};
    struct broker_decision decision;
    if (is_barred_on_system_topic(by->config, role, access_request))
        return decision_of(RT_EACCESS, BROKER_BY_PROTECTION, none);
    const struct broker_ruling ruling =
        role_ruling(by, rt_bytes_of(role), asking->lists.host, access_request);
    if (ruling_refuses(ruling, &decision)) return decision;
    if (ruling.verdict == BROKER_RULES_ALLOW &&
        broker_grants_admit(asking->space, role, access_request))
        return decision_of(RT_OK, BROKER_BY_RULE, ruling);
    if (broker_grants_name_administrator(asking->tenant, role))
        return decision_of(RT_OK, BROKER_BY_ADMINISTRATOR, none);
    if (ruling.verdict == BROKER_RULES_OMIT)
        return decision_of(RT_EACCESS, BROKER_BY_OMISSION, ruling);
    return grants_decide(by, asking, role, access_request);
}

// A producer that asks for a subscription to be created needs the right to consume it. Using a
// share group's subscription needs Read on that group, in any protocol.
static struct broker_decision needed_rights_decide(const struct broker_authority *by,
                                                   const struct broker_asking *asking,
                                                   const char *role) {
    const struct rt_bytes subscription = asking->access_request->subscription;
    struct broker_access_request access_request = *asking->access_request;
    access_request.uses_wildcards = by->config->authorizes_wildcards;
    const bool creates = access_request.action == BROKER_PRODUCE && subscription.size;
    if (creates) access_request.subscription.size = 0;
    const struct broker_decision first = request_decide(by, asking, role, &access_request);
    if (first.err || !subscription.size || access_request.query.resource != BROKER_ON_DEFAULT)
        return first;
    access_request.action = BROKER_CONSUME;
    access_request.subscription = subscription;
    struct broker_decision next =
        creates ? request_decide(by, asking, role, &access_request) : first;
    struct rt_bytes group = subscription;
    if (!next.err && broker_share_prefix_strip(&group)) {
        access_request.query = (struct broker_request){
            .resource = BROKER_ON_GROUP, .operation = BROKER_OP_READ, .name = group};
        next = request_decide(by, asking, role, &access_request);
    }
    return next.err ? next : first;
}

// Checks that the role owns the group or transactional id, or that an ACL on that name allows
// access. An ACL on a topic does not suffice.
static rt_err owner_check(const struct broker_authority *by, const struct broker_asking *asking,
                          const char *role, const struct broker_owned *owned) {
    const struct broker_name_owner *owner = NULL;
    const rt_err err = broker_owner_find(by->tables, owned, &owner);
    if (err == RT_ENOTFOUND || (!err && rt_bytes_equal(owner->role, rt_bytes_of(role))))
        return RT_OK;
    const struct broker_access_request of_name = {.action = asking->access_request->action,
                                                  .space = owned->space,
                                                  .accepts_any_topic = true,
                                                  .query = owned->query};
    const struct broker_ruling ruling =
        role_ruling(by, rt_bytes_of(role), asking->lists.host, &of_name);
    if (ruling.verdict == BROKER_RULES_ALLOW) return RT_OK;
    return ruling.verdict == BROKER_RULES_UNKNOWN || (err && err != RT_EINVAL) ? RT_EUNREACHABLE
                                                                               : RT_EACCESS;
}

// Runs owner_check for every group of the namespace, whichever topics the group reads.
static rt_err group_owners_check(const struct broker_authority *by,
                                 const struct broker_asking *asking, const char *role) {
    struct broker_owned owned = {
        .kind = BROKER_OWNED_KAFKA_GROUP,
        .space = namespace_of(asking->access_request),
        .query = {.resource = BROKER_ON_GROUP, .operation = BROKER_OP_READ}};
    const struct broker_table *table = NULL;
    const struct broker_entry *entry;
    rt_err err = broker_tables_get(by->tables, BROKER_TABLE_OWNERS, owned.space, &table);
    for (struct rt_bytes key = {0}; !err && !(err = broker_table_next(table, key, &entry));) {
        key = entry->key;
        owned.kind = key.data[0];
        owned.name = owned.query.name = rt_bytes_skip(key, 1);
        if (owned.kind == BROKER_OWNED_KAFKA_GROUP || owned.kind == BROKER_OWNED_ROCKETMQ_GROUP)
            err = owner_check(by, asking, role, &owned);
    }
    if (err == RT_ENOTFOUND) return RT_OK;
    return err == RT_EACCESS ? err : RT_EUNREACHABLE;
}

// Decides for one role: checks its rights, then the ownership of names. A proxy owns nothing, so
// the second check is skipped if `asking` has no client role.
static struct broker_decision role_decide(const struct broker_authority *by,
                                          const struct broker_asking *asking, const char *role) {
    const struct broker_decision decision = needed_rights_decide(by, asking, role);
    const bool changes_all =
        asking->access_request->changes_all && !asking->access_request->subscription.size;
    struct broker_owned owned;
    if (decision.err || !asking->roles[0]) return decision;
    const bool has_name = broker_owned_name_of(asking->access_request, &owned);
    if ((!has_name && !changes_all) || broker_grants_name_administrator(asking->tenant, role))
        return decision;
    rt_err err = has_name ? owner_check(by, asking, role, &owned) : RT_OK;
    if (!err && changes_all) err = group_owners_check(by, asking, role);
    if (!err) return decision;
    return decision_of(err, err == RT_EACCESS ? BROKER_BY_CLAIM : BROKER_BY_NOTHING,
                       (struct broker_ruling){0});
}

// ALL ROLES OF A CLIENT

// A Deny for one of the roles holds for the client.
static struct broker_ruling party_roles_ruling(const struct broker_authority *by,
                                               struct party party,
                                               const struct broker_access_request *access_request,
                                               struct rt_bytes *role) {
    // If the client has a list of roles, its own role only identifies it and allows nothing, as
    // with grants.
    bool counts = !party.list;
    struct broker_ruling result = {.verdict = BROKER_RULES_SILENT};
    while (role_next(&party, role)) {
        const struct broker_ruling ruling = role_ruling(by, *role, party.host, access_request);
        if (ruling.verdict >= BROKER_RULES_DENY) return ruling;
        if (counts && ruling.verdict && result.verdict != BROKER_RULES_ALLOW) result = ruling;
        counts = true;
    }
    return result;
}

// Decides for a list of roles. Rights do not add up: a single role must have the whole permission.
static struct broker_decision role_list_decide(const struct broker_authority *by,
                                               const struct broker_asking *asking,
                                               struct party party) {
    struct broker_decision result = {.err = RT_EACCESS, .role = rt_bytes_of(party.role)};
    struct rt_buf text = {0};
    for (struct rt_bytes role; result.err && broker_role_list_next(&party.list, &role);) {
        rt_buf_clear(&text);
        rt_buf_append(&text, role);
        rt_buf_append(&text, RT_BYTES("", 1));
        const struct broker_decision decision = role_decide(by, asking, (const char *)text.data);
        if (decision.err == RT_EACCESS && (result.err != RT_EACCESS || !decision.ground)) continue;
        result = decision;
        result.role = role;
    }
    rt_buf_fini(&text);
    return result;
}

static struct broker_decision party_decide(const struct broker_authority *by,
                                           const struct broker_asking *asking, struct party party) {
    struct broker_decision decision = {.ground = BROKER_BY_SUPERUSER};
    struct rt_bytes role = rt_bytes_of(party.role);
    const rt_err err = by->config->authorizes
                           ? broker_superuser_find(by, party.role, party.list, true, &role)
                           : RT_OK;
    const bool asks_all_roles = party.list || asking->access_request->asks_only_denials;
    if (!err ||
        (asks_all_roles &&
         ruling_refuses(party_roles_ruling(by, party, asking->access_request, &role), &decision))) {
        decision.role = role;
    } else if (asking->access_request->asks_only_denials) {
        decision = (struct broker_decision){.role = rt_bytes_of(party.role)};
    } else if (party.list) {
        decision = role_list_decide(by, asking, party);
    } else {
        decision = role_decide(by, asking, party.role);
        decision.role = rt_bytes_of(party.role);
    }
    if (decision.err == RT_EACCESS && err != RT_ENOTFOUND) decision.err = err;
    return decision;
}

struct broker_decision broker_decide(const struct broker_authority *by,
                                     const struct broker_asking *asking) {
    if (!asking->roles[0]) return (struct broker_decision){.err = RT_EACCESS};
    const struct broker_decision of_client =
        party_decide(by, asking, client_or_proxy_of(asking, 0));
    if (of_client.err || !asking->roles[1]) return of_client;
    struct broker_asking alone = *asking;
    alone.roles[0] = NULL;
    const struct broker_decision of_proxy = party_decide(by, &alone, client_or_proxy_of(asking, 1));
    return of_proxy.err ? of_proxy : of_client;
}

struct broker_ruling broker_decide_by_rules(const struct broker_authority *by,
                                            const struct broker_asking *asking) {
    struct broker_ruling result = {.verdict = BROKER_RULES_ALLOW};
    for (size_t i = 0; by->config->authorizes && i < (asking->roles[1] ? 2U : 1U); i++) {
        struct party party = client_or_proxy_of(asking, i);
        struct rt_bytes role;
        if (!broker_superuser_find(by, party.role, party.list, true, &role)) continue;
        if (!party.role) party.role = "";
        const struct broker_ruling ruling =
            party_roles_ruling(by, party, asking->access_request, &role);
        if (ruling.verdict >= BROKER_RULES_DENY) return ruling;
        if (result.verdict == BROKER_RULES_ALLOW || ruling.verdict == BROKER_RULES_OMIT)
            result = ruling;
    }
    return result;
}

// Rules that cannot be read may deny the action, so they count as a Deny here.
bool broker_topic_is_denied(const struct broker_authority *by, struct broker_asking client,
                            enum broker_action action, struct rt_bytes topic) {
    struct broker_name name;
    client.access_request = &(struct broker_access_request){.action = action, .topic = &name};
    return has_rules(by) && !broker_name_parse(topic, &name) &&
           broker_decide_by_rules(by, &client).verdict >= BROKER_RULES_DENY;
}

// EXPLANATIONS: the reason for a decision, as text

static void grant_print(const struct broker_authority *by, const struct broker_asking *asking,
                        const char *role, struct rt_buf *out) {
    const struct broker_access_request *access_request = asking->access_request;
    const struct broker_access_request of_space = {
        .action = access_request->action, .uses_wildcards = by->config->authorizes_wildcards};
    const bool is_of_space = broker_grants_allow(NULL, asking->space, role, &of_space);
    const struct rt_bytes name = is_of_space || !access_request->topic
                                     ? namespace_of(access_request)
                                     : access_request->topic->full;
    rt_buf_print(out, "Pulsar grant: %s may %s on %s %.*s", role,
                 broker_action_name(access_request->action),
                 is_of_space             ? "the namespace"
                 : access_request->topic ? "the topic"
                                         : "a topic of",
                 (int)name.size, (const char *)name.data);
}

// Explains which ACL a topic with unknown origins needs. Silent if the role has it, or a Deny on
// the topic overrides it.
static void unknown_origins_hint_print(const struct broker_authority *by,
                                       const struct broker_asking *asking, struct rt_bytes role,
                                       struct rt_buf *out) {
    const struct broker_access_request *access_request = asking->access_request;
    const struct broker_origins *origins = NULL;
    struct broker_subject subject;
    if (!reads_topic(access_request) ||
        broker_origins_find(by->tables, access_request->topic, &origins) ||
        broker_subject_find(by, namespace_of(access_request), role, &subject))
        return;
    subject.host = asking->lists.host;
    if (broker_rules_allow_read_by_name(&subject, access_request->topic) ||
        broker_rules_ask(&subject, access_request).verdict == BROKER_RULES_DENY)
        return;
    const struct broker_origin all = {.text = access_request->topic->tenant,
                                      .space = access_request->topic->tenant,
                                      .is_in_letters = true};
    if (broker_origins_cover(origins, &all))
        rt_buf_print(out,
                     "The topic may hold dead letters of any topic of its tenant, so a role "
                     "with a Deny of Read needs an ACL that allows Read on it by name. ");
}

void broker_decision_print(const struct broker_authority *by, const struct broker_asking *asking,
                           const struct broker_decision *decision, struct rt_buf *out) {
    const struct broker_ruling *ruling = &decision->ruling;
    struct rt_arena arena = {0};
    struct broker_owned owned;
    const char *role = decision->role.size ? rt_arena_text(&arena, decision->role) : "the client";
    switch (decision->ground) {
    case BROKER_BY_NOTHING:
        rt_buf_print(out, decision->err ? "No rule or grant permits it" : "No rule denies it");
        if (decision->err && broker_access_shows_groups(asking->access_request))
            rt_buf_print(out,
                         ". It shows the groups of all roles, so it needs a grant or an ACL on "
                         "this topic itself");
        break;
    case BROKER_BY_SUPERUSER:
        if (by->config->authorizes)
            rt_buf_print(out, "%s is a superuser", role);
        else
            rt_buf_print(out, "Authorization is off");
        break;
    case BROKER_BY_PROTECTION: rt_buf_print(out, "Only superusers change system topics"); break;
    case BROKER_BY_RULE:
        if (decision->err) unknown_origins_hint_print(by, asking, decision->role, out);
        break;
    case BROKER_BY_OMISSION:
        rt_buf_print(out, "The rules of %s do not allow it%s", role, ruling->rule ? ". " : "");
        break;
    case BROKER_BY_CLAIM:
        if (ruling->rule)
            rt_buf_print(out, "A grant does not reach what an ACL gives away. ");
        else if (broker_owned_name_of(asking->access_request, &owned))
            broker_owner_print(by->tables, &owned, out);
        else
            rt_buf_print(out, "A group of the namespace belongs to another role");
        break;
    case BROKER_BY_ADMINISTRATOR: rt_buf_print(out, "%s administers the tenant", role); break;
    case BROKER_BY_GRANT: grant_print(by, asking, role, out); break;
    }
    if (ruling->rule) broker_rule_print(ruling->of->principal, ruling->rule, out);
    rt_arena_fini(&arena);
}
