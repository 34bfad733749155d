#include "broker/auth/copies.h"

#include <string.h>

#include "broker/auth/auth.h"
#include "broker/auth/rule_index.h"
#include "broker/config/config.h"

struct copy {
    const struct broker_name *source, *target;        // `target` may be NULL
    const struct broker_table *table, *target_table;  // the rules of their namespaces
    const struct broker_rules *everybody;             // in the target's namespace
};

static bool is_denied(const struct broker_subject *subject, const struct broker_name *topic) {
    const struct broker_access_request access_request = {.action = BROKER_CONSUME, .topic = topic};
    return topic && broker_rules_ask(subject, &access_request).verdict == BROKER_RULES_DENY;
}

// Looks up the principal's rules, and leaves `rules` unchanged if it has none. Returns false if
// they are not known.
static bool rules_find(const struct broker_table *table, const char *principal,
                       const struct broker_rules **rules) {
    const struct broker_entry *entry = NULL;
    const rt_err err = broker_table_find(table, rt_bytes_of(principal), &entry);
    if (!err) *rules = entry->value;
    return !err || err == RT_ENOTFOUND;
}

static bool host_stays_denied(const struct copy *copy, const struct broker_rules *rules,
                              struct rt_ip host) {
    const struct broker_subject at_source = {.host = host, .own = rules};
    struct broker_subject at_target = {.host = host, .everybody = copy->everybody};
    return !is_denied(&at_source, copy->source) ||
           (rules_find(copy->target_table, rules->principal, &at_target.own) &&
            is_denied(&at_target, copy->target));
}

// Returns whether the principal stays denied at the target from every host. Tries each host that a
// Deny names, and a multicast address that stands for all other hosts.
static bool principal_stays_denied(const struct copy *copy, const char *principal) {
    const struct broker_rules *rules = NULL;
    struct rt_ip other;
    if (!rules_find(copy->table, principal, &rules)) return false;
    if (!rules) return true;
    const struct broker_rule_list *acls = &rules->of[BROKER_RULE_KAFKA];
    for (size_t i = 0; i < acls->count; i++) {
        const struct broker_acl *acl = &acls->items[i].acl;
        if (acl->denies && broker_host_is_known(&acl->address) &&
            !host_stays_denied(copy, rules, acl->address))
            return false;
    }
    memset(&other, 0xff, sizeof(other));
    return host_stays_denied(copy, rules, other);
}

bool broker_copy_keeps_denials(const struct broker_auth *auth, struct rt_bytes source,
                               struct rt_bytes target) {
    const struct broker_authority by = broker_auth_authority(auth);
    struct broker_name from, to;
    if (!by.config->authorizes || !source.size || broker_name_parse(source, &from)) return true;
    const struct rt_bytes space = broker_name_namespace(&from);
    struct copy copy = {.source = &from,
                        .target = target.size && !broker_name_parse(target, &to) ? &to : NULL};
    if (broker_tables_get(by.tables, BROKER_TABLE_RULES, space, &copy.table)) return false;
    if (!copy.table) return true;
    json_t *deniers = broker_rule_index_deniers(by.index, space);
    if (!deniers) return false;
    if (copy.target && broker_tables_get(by.tables, BROKER_TABLE_RULES, broker_name_namespace(&to),
                                         &copy.target_table))
        return false;
    // A failure is ignored: without these rules fewer clients count as denied at the target, which
    // is the safe side.
    (void)rules_find(copy.target_table, BROKER_PRINCIPAL_EVERYBODY, &copy.everybody);
    for (void *at = json_object_iter(deniers); at; at = json_object_iter_next(deniers, at)) {
        const char *name = json_object_iter_key(at);
        if (rt_bytes_starts_with(rt_bytes_of(name), RT_BYTES_LITERAL(BROKER_PRINCIPAL_PREFIX)) &&
            !principal_stays_denied(&copy, name))
            return false;
    }
    return principal_stays_denied(&copy, BROKER_PRINCIPAL_EVERYBODY) &&
           principal_stays_denied(&copy, BROKER_PRINCIPAL_ANONYMOUS);
}
