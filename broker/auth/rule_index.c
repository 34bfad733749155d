#include "broker/auth/rule_index.h"

#include "runtime/mem.h"

static json_t *member(const json_t *object, struct rt_bytes name) {
    return json_object_getn(object, (const char *)name.data, name.size);
}

// Either set may be NULL.
static void entry_note(const struct broker_entry *entry, json_t *deniers, json_t *claimers) {
    const struct broker_rules *rules = entry->value;
    if (deniers && rules->denies_topics) json_object_set(deniers, rules->principal, json_true());
    if (claimers && broker_rules_claim(rules, NULL))
        json_object_set(claimers, rules->principal, json_true());
}

static rt_err table_note(const struct broker_rule_index *index, struct rt_bytes space,
                         json_t *deniers, json_t *claimers) {
    const struct broker_table *table = NULL;
    const struct broker_entry *entry = NULL;
    rt_err err = broker_tables_get(index->tables, BROKER_TABLE_RULES, space, &table);
    while (!err) {
        err = broker_table_next(table, entry ? entry->key : RT_BYTES_LITERAL(""), &entry);
        if (!err) entry_note(entry, deniers, claimers);
    }
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static void sets_drop(struct broker_rule_index *index) {
    json_decref(index->deniers);
    json_decref(index->claimers);
    index->deniers = index->claimers = NULL;
}

static void on_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                       struct rt_bytes space, struct rt_bytes key) {
    struct broker_rule_index *index = rt_container_of(watch, struct broker_rule_index, watch);
    const struct broker_entry *entry = NULL;
    if (kind != BROKER_TABLE_RULES) return;
    rt_err err = key.size ? broker_tables_find(index->tables, kind, space, key, &entry) : RT_EAGAIN;
    if (!err)
        entry_note(entry, index->deniers, member(index->claimers, space));
    else if (err != RT_ENOTFOUND)
        sets_drop(index);
}

static void watch_begin(struct broker_rule_index *index) {
    if (index->is_watching) return;
    index->is_watching = true;
    index->watch.changed = on_changed;
    broker_tables_watch(index->tables, &index->watch);
}

void broker_rule_index_fini(struct broker_rule_index *index) {
    broker_tables_unwatch(&index->watch);
    sets_drop(index);
}

// Returns NULL if the table cannot be read.
static json_t *claimers_of(struct broker_rule_index *index, struct rt_bytes space) {
    json_t *claimers = member(index->claimers, space);
    if (claimers) return claimers;
    watch_begin(index);
    claimers = json_object();
    if (table_note(index, space, NULL, claimers)) {
        json_decref(claimers);
        return NULL;
    }
    if (!index->claimers) index->claimers = json_object();
    json_object_setn_new_nocheck(index->claimers, (const char *)space.data, space.size, claimers);
    return claimers;
}

struct broker_ruling broker_rule_index_claim(struct broker_rule_index *index, struct rt_bytes space,
                                             const struct broker_question *question) {
    const struct broker_ruling unknown = {.verdict = BROKER_RULES_UNKNOWN};
    const struct broker_table *table = NULL;
    if (broker_tables_get(index->tables, BROKER_TABLE_RULES, space, &table)) return unknown;
    json_t *claimers = table ? claimers_of(index, space) : NULL;
    if (table && !claimers) return unknown;
    for (void *at = json_object_iter(claimers); at; at = json_object_iter_next(claimers, at)) {
        const struct broker_entry *entry = NULL;
        rt_err err = broker_table_find(table, rt_bytes_of(json_object_iter_key(at)), &entry);
        if (err && err != RT_ENOTFOUND) return unknown;
        const struct broker_rule *rule = err ? NULL : broker_rules_claim(entry->value, question);
        if (rule) return (struct broker_ruling){BROKER_RULES_ALLOW, entry->value, rule};
    }
    return (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
}

// What cannot be read may deny anything to any role.
static void deniers_build(struct broker_rule_index *index) {
    watch_begin(index);
    index->deniers = json_object();
    for (size_t i = 0;; i++) {
        const struct rt_bytes space = broker_tables_space(index->tables, BROKER_TABLE_RULES, i);
        if (!space.size) return;
        if (table_note(index, space, index->deniers, NULL))
            json_object_set(index->deniers, BROKER_PRINCIPAL_EVERYBODY, json_true());
    }
}

bool broker_rule_index_may_deny(struct broker_rule_index *index, struct rt_bytes principal) {
    if (!index->deniers) deniers_build(index);
    return member(index->deniers, principal) != NULL;
}
