#include "broker/auth/rule_index.h"

#include <stdio.h>

#include "broker/names/tenant.h"
#include "runtime/digest/crc32c.h"
#include "runtime/mem.h"

enum {
    CLAIM_SETS = 4096,
    KEY_SIZE = 8,
    CHANGES_MAX = 1000000  // after which the sets are built anew, without what has gone
};
#define PREFIXES_KEY "prefixes"

static json_t *json_member_get(const json_t *object, struct rt_bytes name) {
    return json_object_getn(object, (const char *)name.data, name.size);
}

static void tenant_add_to_deniers(json_t *deniers, struct rt_bytes space) {
    const struct rt_bytes tenant = broker_tenant_of(space);
    json_object_setn_nocheck(deniers, (const char *)tenant.data, tenant.size, json_true());
}

static const char *key_of(struct rt_bytes name, char key[KEY_SIZE]) {
    snprintf(key, KEY_SIZE, "%x", rt_crc32c(0, name) % CLAIM_SETS);
    return key;
}

static void claiming_acls_add_to_index(json_t *claimers, const struct broker_rules *rules) {
    const struct broker_rule_list *acls = &rules->of[BROKER_RULE_KAFKA];
    char room[KEY_SIZE];
    for (size_t i = 0; i < acls->count; i++) {
        const struct broker_acl *acl = &acls->items[i].acl;
        if (acl->resource != BROKER_ON_GROUP && acl->resource != BROKER_ON_TRANSACTIONAL_ID)
            continue;
        const char *key = acl->is_prefixed ? PREFIXES_KEY : key_of(acl->name, room);
        if (!json_object_get(claimers, key)) json_object_set_new(claimers, key, json_object());
        json_object_set(json_object_get(claimers, key), rules->principal, json_true());
    }
}

// Adds the entry's Deny rules to `deniers`, and the names that its rules claim to `claimers`.
// Either may be NULL.
static void entry_add_to_index(struct rt_bytes space, const struct broker_entry *entry,
                               json_t *deniers, json_t *claimers) {
    const struct broker_rules *rules = entry->value;
    if (claimers && broker_rules_find_claim(rules, NULL))
        claiming_acls_add_to_index(claimers, rules);
    if (!deniers || !rules->denies_topics) return;
    if (strcmp(rules->principal, BROKER_PRINCIPAL_EVERYBODY) == 0 ||
        strcmp(rules->principal, BROKER_PRINCIPAL_ANONYMOUS) == 0)
        tenant_add_to_deniers(deniers, space);
    else
        json_object_set(deniers, rules->principal, json_true());
}

static rt_err table_add_to_index(const struct broker_rule_index *index, struct rt_bytes space,
                                 json_t *deniers, json_t *claimers) {
    const struct broker_table *table = NULL;
    const struct broker_entry *entry = NULL;
    rt_err err = broker_tables_get(index->tables, BROKER_TABLE_RULES, space, &table);
    while (!err) {
        err = broker_table_next(table, entry ? entry->key : RT_BYTES_LITERAL(""), &entry);
        if (!err) entry_add_to_index(space, entry, deniers, claimers);
    }
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static void index_clear(struct broker_rule_index *index) {
    json_decref(index->deniers);
    json_decref(index->claimers);
    json_decref(index->damaged);
    index->deniers = index->claimers = index->damaged = NULL;
}

static void on_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                             struct rt_bytes space, struct rt_bytes key) {
    struct broker_rule_index *index = rt_container_of(watch, struct broker_rule_index, watch);
    const struct broker_entry *entry = NULL;
    if (kind != BROKER_TABLE_RULES) return;
    rt_err err = key.size ? broker_tables_find(index->tables, kind, space, key, &entry) : RT_EAGAIN;
    if (!err)
        entry_add_to_index(space, entry, index->deniers, json_member_get(index->claimers, space));
    if ((err && err != RT_ENOTFOUND) || ++index->change_count % CHANGES_MAX == 0)
        index_clear(index);
}

static void watch_begin(struct broker_rule_index *index) {
    if (index->is_watching) return;
    index->is_watching = true;
    index->watch.changed = on_table_changed;
    broker_tables_watch(index->tables, &index->watch);
}

void broker_rule_index_fini(struct broker_rule_index *index) {
    broker_tables_unwatch(&index->watch);
    index_clear(index);
}

// Returns NULL if the table cannot be read.
static json_t *claiming_principals_ensure(struct broker_rule_index *index, struct rt_bytes space) {
    json_t *claimers = json_member_get(index->claimers, space);
    if (claimers) return claimers;
    watch_begin(index);
    claimers = json_object();
    if (table_add_to_index(index, space, NULL, claimers)) {
        json_decref(claimers);
        return NULL;
    }
    if (!index->claimers) index->claimers = json_object();
    json_object_setn_new_nocheck(index->claimers, (const char *)space.data, space.size, claimers);
    return claimers;
}

static struct broker_ruling principals_find_claim(json_t *set, const struct broker_table *table,
                                                  const struct broker_request *query) {
    for (void *at = json_object_iter(set); at; at = json_object_iter_next(set, at)) {
        const struct broker_entry *entry = NULL;
        rt_err err = broker_table_find(table, rt_bytes_of(json_object_iter_key(at)), &entry);
        if (err && err != RT_ENOTFOUND)
            return (struct broker_ruling){.verdict = BROKER_RULES_UNKNOWN};
        const struct broker_rule *rule = err ? NULL : broker_rules_find_claim(entry->value, query);
        if (rule) return (struct broker_ruling){BROKER_RULES_ALLOW, entry->value, rule};
    }
    return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
}

struct broker_ruling broker_rule_index_find_claim(struct broker_rule_index *index,
                                                  struct rt_bytes space,
                                                  const struct broker_request *query) {
    const struct broker_table *table = NULL;
    char key[KEY_SIZE];
    rt_err err = broker_tables_get(index->tables, BROKER_TABLE_RULES, space, &table);
    if (!err && !table) return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
    const json_t *claimers = err ? NULL : claiming_principals_ensure(index, space);
    if (!claimers) return (struct broker_ruling){.verdict = BROKER_RULES_UNKNOWN};
    const struct broker_ruling ruling =
        principals_find_claim(json_object_get(claimers, key_of(query->name, key)), table, query);
    if (ruling.verdict != BROKER_RULES_SILENT) return ruling;
    return principals_find_claim(json_object_get(claimers, PREFIXES_KEY), table, query);
}

// Builds the set of principals that have a Deny. Unreadable rules count as a possible Deny for
// every client of the tenant.
static void denied_principals_build(struct broker_rule_index *index) {
    watch_begin(index);
    index->deniers = json_object();
    index->damaged = json_object();
    for (size_t i = 0;; i++) {
        const struct rt_bytes space =
            broker_tables_namespace_at(index->tables, BROKER_TABLE_RULES, i);
        if (!space.size) return;
        if (!table_add_to_index(index, space, index->deniers, NULL)) continue;
        tenant_add_to_deniers(index->deniers, space);
        json_object_setn_nocheck(index->damaged, (const char *)space.data, space.size, json_true());
    }
}

bool broker_rule_index_may_deny(struct broker_rule_index *index, struct rt_bytes name) {
    if (!index->deniers) denied_principals_build(index);
    return json_member_get(index->deniers, name) != NULL;
}

json_t *broker_rule_index_deniers(struct broker_rule_index *index, struct rt_bytes space) {
    if (!index->deniers) denied_principals_build(index);
    return json_member_get(index->damaged, space) ? NULL : index->deniers;
}
