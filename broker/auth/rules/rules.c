#include "broker/auth/rules/rules.h"

#include <string.h>

#include "broker/auth/rules/mosquitto.h"
#include "broker/auth/rules/rabbitmq.h"
#include "runtime/utf8.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { COMPILED_BYTES_MAX = 8 << 20 };  // of one principal

// WORDS

static const char *const kinds[BROKER_RULE_KINDS] = {"kafka", "rabbitmq", "mosquitto"};
static const char *const permissions[] = {"Allow", "Deny"};
static const char *const pattern_types[] = {"LITERAL", "PREFIXED"};
static const char *const accesses[] = {"deny", "read", "write", "readwrite", "connect"};
static const char *const resources[BROKER_RESOURCES] = {NULL,
                                                        NULL,
                                                        "Topic",
                                                        "Group",
                                                        "Cluster",
                                                        "TransactionalId",
                                                        "DelegationToken",
                                                        "User",
                                                        "Vhost",
                                                        "Queue",
                                                        "Exchange",
                                                        "RoutingKey",
                                                        "Mqtt"};
static const char *const operations[BROKER_OPERATIONS] = {NULL,
                                                          NULL,
                                                          "All",
                                                          "Read",
                                                          "Write",
                                                          "Create",
                                                          "Delete",
                                                          "Alter",
                                                          "Describe",
                                                          "ClusterAction",
                                                          "DescribeConfigs",
                                                          "AlterConfigs",
                                                          "IdempotentWrite",
                                                          "CreateTokens",
                                                          "DescribeTokens",
                                                          "TwoPhaseCommit",
                                                          "Connect",
                                                          "Configure",
                                                          "Subscribe"};

static bool is_spelling_of(struct rt_bytes given, const char *word) {
    for (size_t i = 0; i < given.size; i++) {
        if (given.data[i] == '-' || given.data[i] == '_') continue;
        if (!*word || (given.data[i] | ' ') != (*word++ | ' ')) return false;
    }
    return !*word;
}

// Returns `count` for an unknown word.
static size_t word_find(const char *const *words, size_t count, struct rt_bytes given) {
    size_t at = 0;
    while (at < count && !(words[at] && is_spelling_of(given, words[at]))) at++;
    return at;
}

const char *broker_resource_name(enum broker_resource resource) {
    return resource < BROKER_RESOURCES && resources[resource] ? resources[resource] : "Unknown";
}

const char *broker_operation_name(enum broker_operation operation) {
    bool is_known = operation < BROKER_OPERATIONS && operations[operation];
    return is_known ? operations[operation] : "Unknown";
}

enum broker_resource broker_resource_named(struct rt_bytes word) {
    return word_find(resources, BROKER_RESOURCES, word) % BROKER_RESOURCES;
}

enum broker_operation broker_operation_named(struct rt_bytes word) {
    return word_find(operations, BROKER_OPERATIONS, word) % BROKER_OPERATIONS;
}

// CHECKING

// Returns the number of the rule's texts, of which the first is its name.
static size_t rule_text_fields_list(struct broker_rule *rule, struct rt_bytes *texts[4]) {
    size_t count = 0;
    if (rule->kind == BROKER_RULE_KAFKA) {
        texts[count++] = &rule->acl.name;
        texts[count++] = &rule->acl.host;
    } else if (rule->kind == BROKER_RULE_RABBITMQ) {
        texts[count++] = &rule->permission.exchange;
        texts[count++] = &rule->permission.configure;
        texts[count++] = &rule->permission.write;
        texts[count++] = &rule->permission.read;
    } else {
        texts[count++] = &rule->line.topic;
    }
    return count;
}

static rt_err text_check(struct rt_bytes text, size_t size_max, const char *what,
                         struct rt_why *why) {
    if (text.size > size_max)
        return rt_why_set(why, RT_ETOOBIG, "%s may have at most %zu bytes", what, size_max);
    if (text.size && (memchr(text.data, 0, text.size) || rt_utf8_valid_size(text) < text.size))
        return rt_why_set(why, RT_EINVAL, "%s must be UTF-8 without NUL", what);
    return RT_OK;
}

static rt_err principal_check(struct rt_bytes principal, struct rt_why *why) {
    if (!principal.size || !memchr(principal.data, ':', principal.size))
        return rt_why_set(why, RT_EINVAL, "A principal has the form User:NAME");
    return text_check(principal, BROKER_PRINCIPAL_SIZE_MAX, "A principal", why);
}

static rt_err acl_check(const struct broker_acl *acl, struct rt_why *why) {
    if (acl->resource < BROKER_ON_TOPIC || acl->resource > BROKER_ON_USER)
        return rt_why_set(why, RT_EINVAL,
                          "The resourceType of an ACL is Topic, Group, Cluster, TransactionalId, "
                          "DelegationToken or User");
    if (acl->operation < BROKER_OP_ALL || acl->operation > BROKER_OP_TWO_PHASE_COMMIT)
        return rt_why_set(why, RT_EINVAL,
                          "The operation of an ACL is one of Kafka's, such as Read, Write or All");
    if (!acl->name.size) return rt_why_set(why, RT_EINVAL, "An ACL needs the name of a resource");
    if (acl->resource == BROKER_ON_CLUSTER &&
        !rt_bytes_equal(acl->name, RT_BYTES_LITERAL(BROKER_ACL_CLUSTER_NAME)))
        return rt_why_set(why, RT_EINVAL, "The name of the cluster is " BROKER_ACL_CLUSTER_NAME);
    return RT_OK;
}

// Checks the rule, copies its texts into the arena, and derives what matching needs.
static rt_err rule_validate_and_prepare(struct rt_bytes principal, struct broker_rule *rule,
                                        struct rt_arena *arena, struct rt_why *why) {
    const bool is_for_all = rt_bytes_equal(principal, RT_BYTES_LITERAL(BROKER_PRINCIPAL_EVERYBODY));
    struct rt_bytes *texts[4];
    for (size_t i = 0, count = rule_text_fields_list(rule, texts); i < count; i++) {
        rt_err err = text_check(*texts[i], BROKER_RULE_TEXT_SIZE_MAX, "A text of a rule", why);
        if (err) return err;
        *texts[i] = rt_bytes_of(texts[i]->size ? rt_arena_text(arena, *texts[i]) : "");
    }
    if (rule->kind == BROKER_RULE_KAFKA) {
        if (!rt_ip_parse(rule->acl.host, &rule->acl.address)) rule->acl.address = (struct rt_ip){0};
        return acl_check(&rule->acl, why);
    }
    if (!rt_bytes_starts_with(principal, RT_BYTES_LITERAL(BROKER_PRINCIPAL_PREFIX)))
        return rt_why_set(why, RT_EINVAL, "Only Kafka's ACLs take other principals than User:NAME");
    if (rule->kind == BROKER_RULE_MOSQUITTO) return broker_mosquitto_check(&rule->line, why);
    if (is_for_all) return rt_why_set(why, RT_EINVAL, "RabbitMQ's permissions are for one user");
    return broker_rabbitmq_compile(principal, &rule->permission, why);
}

rt_err broker_rule_check(struct rt_bytes principal, const struct broker_rule *rule,
                         struct rt_why *why) {
    struct broker_rule copy = *rule;
    struct rt_arena arena = {0};
    rt_err err = principal_check(principal, why);
    if (!err) err = rule_validate_and_prepare(principal, &copy, &arena, why);
    if (!err && copy.kind == BROKER_RULE_RABBITMQ) broker_rabbitmq_free(&copy.permission);
    rt_arena_fini(&arena);
    return err;
}

// READING. A misspelled member is refused, since the rule would permit something else.

struct reading {
    const json_t *item;
    size_t taken;  // members
    rt_err err;
    struct rt_why *why;
};

// Reads a text member. It is required if `fallback` is NULL.
static struct rt_bytes text_read(struct reading *r, const char *key, const char *fallback) {
    const json_t *value = json_object_get(r->item, key);
    r->taken += value != NULL;
    if (json_is_string(value)) return RT_BYTES(json_string_value(value), json_string_length(value));
    if (!r->err && (value || !fallback))
        r->err = rt_why_set(r->why, RT_EINVAL, "A rule needs the text \"%s\"", key);
    return rt_bytes_of(fallback ? fallback : "");
}

static unsigned word_read(struct reading *r, const char *key, const char *fallback,
                          const char *const *words, size_t count) {
    size_t at = word_find(words, count, text_read(r, key, fallback));
    if (at == count && !r->err)
        r->err = rt_why_set(r->why, RT_EINVAL, "The \"%s\" of a rule is unknown", key);
    return (unsigned)(at % count);
}

static void acl_read(struct reading *r, struct broker_acl *acl) {
    acl->denies = word_read(r, "permission", NULL, permissions, COUNT(permissions));
    acl->operation = word_read(r, "operation", NULL, operations, COUNT(operations));
    acl->resource = word_read(r, "resourceType", NULL, resources, COUNT(resources));
    acl->is_prefixed = word_read(r, "patternType", "LITERAL", pattern_types, COUNT(pattern_types));
    acl->name = text_read(r, "name", NULL);
    acl->host = text_read(r, "host", "*");
}

static void permission_read(struct reading *r, struct broker_rabbitmq_permission *permission) {
    permission->is_of_topics = json_object_get(r->item, "exchange") != NULL;
    if (permission->is_of_topics)
        permission->exchange = text_read(r, "exchange", NULL);
    else
        permission->configure = text_read(r, "configure", "");
    permission->write = text_read(r, "write", "");
    permission->read = text_read(r, "read", "");
}

// The rule borrows from `item`.
static rt_err rule_read(enum broker_rule_kind kind, const json_t *item, struct broker_rule *rule,
                        struct rt_why *why) {
    struct reading r = {.item = item, .why = why};
    memset(rule, 0, sizeof(*rule));
    rule->kind = kind;
    if (!json_is_object(item)) return rt_why_set(why, RT_EINVAL, "A rule is a JSON object");
    if (kind == BROKER_RULE_KAFKA) acl_read(&r, &rule->acl);
    if (kind == BROKER_RULE_RABBITMQ) permission_read(&r, &rule->permission);
    if (kind == BROKER_RULE_MOSQUITTO) {
        rule->line.access = word_read(&r, "access", NULL, accesses, COUNT(accesses));
        rule->line.topic = text_read(&r, "topic", "");
    }
    if (r.err || r.taken == json_object_size(item)) return r.err;
    return rt_why_set(why, RT_EINVAL, "A rule of the kind %s has an unknown member", kinds[kind]);
}

static rt_err list_parse(struct broker_rules *rules, enum broker_rule_kind kind,
                         const json_t *items, struct rt_arena *arena, struct rt_why *why) {
    struct broker_rule_list *list = &rules->of[kind];
    if (!json_array_size(items)) return RT_OK;
    list->items = rt_arena_zero(arena, json_array_size(items), sizeof(*list->items));
    while (list->count < json_array_size(items)) {
        struct broker_rule *rule = &list->items[list->count];
        rt_err err = rule_read(kind, json_array_get(items, list->count), rule, why);
        if (!err) err = rule_validate_and_prepare(rt_bytes_of(rules->principal), rule, arena, why);
        if (err) return err;
        list->count++;
        if (kind == BROKER_RULE_RABBITMQ) rules->outside_bytes += rule->permission.compiled_bytes;
        if (rules->outside_bytes > COMPILED_BYTES_MAX)
            return rt_why_set(why, RT_ETOOBIG,
                              "The patterns of the principal take too much memory");
        rules->denies_topics |=
            kind == BROKER_RULE_KAFKA && rule->acl.denies && rule->acl.resource == BROKER_ON_TOPIC;
    }
    return RT_OK;
}

static rt_err rule_arrays_check(const json_t *value, struct rt_why *why) {
    size_t lists = 0, count = 0;
    for (size_t kind = 0; kind < BROKER_RULE_KINDS; kind++) {
        lists += json_is_array(json_object_get(value, kinds[kind]));
        count += json_array_size(json_object_get(value, kinds[kind]));
    }
    if (!json_is_object(value) || lists != json_object_size(value))
        return rt_why_set(why, RT_EINVAL,
                          "Rules are an object with the arrays kafka, rabbitmq and mosquitto");
    if (count > BROKER_RULES_MAX)
        return rt_why_set(why, RT_ETOOBIG, "A principal may have %d rules in a namespace",
                          BROKER_RULES_MAX);
    return RT_OK;
}

rt_err broker_rules_parse(struct rt_bytes principal, const json_t *value, struct rt_arena *arena,
                          struct broker_rules **rules, struct rt_why *why) {
    rt_err err = principal_check(principal, why);
    if (!err) err = rule_arrays_check(value, why);
    if (err) return err;
    struct broker_rules *parsed = rt_arena_zero(arena, 1, sizeof(*parsed));
    parsed->principal = rt_arena_text(arena, principal);
    for (unsigned kind = 0; kind < BROKER_RULE_KINDS && !err; kind++)
        err = list_parse(parsed, kind, json_object_get(value, kinds[kind]), arena, why);
    if (err)
        broker_rules_release(parsed);
    else
        *rules = parsed;
    return err;
}

void broker_rules_release(struct broker_rules *rules) {
    const struct broker_rule_list *list = &rules->of[BROKER_RULE_RABBITMQ];
    for (size_t i = 0; i < list->count; i++) broker_rabbitmq_free(&list->items[i].permission);
}

// WRITING

const char *broker_rule_kind_name(enum broker_rule_kind kind) {
    return kinds[kind];
}

static void text_set(json_t *item, const char *key, struct rt_bytes text) {
    json_object_set_new(item, key, rt_json_text(text.size ? text : RT_BYTES_LITERAL("")));
}

json_t *broker_rule_json(const struct broker_rule *rule) {
    json_t *item = json_object();
    if (rule->kind == BROKER_RULE_KAFKA) {
        text_set(item, "permission", rt_bytes_of(permissions[rule->acl.denies]));
        text_set(item, "operation", rt_bytes_of(broker_operation_name(rule->acl.operation)));
        text_set(item, "resourceType", rt_bytes_of(broker_resource_name(rule->acl.resource)));
        text_set(item, "patternType", rt_bytes_of(pattern_types[rule->acl.is_prefixed]));
        text_set(item, "name", rule->acl.name);
        text_set(item, "host", rule->acl.host);
    } else if (rule->kind == BROKER_RULE_RABBITMQ) {
        if (rule->permission.is_of_topics)
            text_set(item, "exchange", rule->permission.exchange);
        else
            text_set(item, "configure", rule->permission.configure);
        text_set(item, "write", rule->permission.write);
        text_set(item, "read", rule->permission.read);
    } else {
        text_set(item, "access", rt_bytes_of(accesses[rule->line.access]));
        if (rule->line.topic.size) text_set(item, "topic", rule->line.topic);
    }
    return item;
}

// Returns whether two rules of one kind count as the same, so that a principal can have only one.
static bool is_same_rule(const struct broker_rule *a, const struct broker_rule *b) {
    if (a->kind == BROKER_RULE_RABBITMQ)
        return a->permission.is_of_topics == b->permission.is_of_topics &&
               rt_bytes_equal(a->permission.exchange, b->permission.exchange);
    if (a->kind == BROKER_RULE_MOSQUITTO)
        return a->line.access == b->line.access && rt_bytes_equal(a->line.topic, b->line.topic);
    return a->acl.denies == b->acl.denies && a->acl.operation == b->acl.operation &&
           a->acl.resource == b->acl.resource && a->acl.is_prefixed == b->acl.is_prefixed &&
           rt_bytes_equal(a->acl.name, b->acl.name) && rt_bytes_equal(a->acl.host, b->acl.host);
}

// Returns the rule's index in `items`, or their count if it is absent. Only items with the rule's
// name are parsed in full.
static size_t rule_find(const json_t *items, const struct broker_rule *rule) {
    static const char *const keys[BROKER_RULE_KINDS] = {"name", "exchange", "topic"};
    struct broker_rule other = *rule;
    struct rt_bytes *texts[4];
    rule_text_fields_list(&other, texts);
    const struct rt_bytes name = *texts[0];
    size_t at = 0;
    for (; at < json_array_size(items); at++) {
        const json_t *item = json_array_get(items, at);
        const json_t *text = json_object_get(item, keys[rule->kind]);
        if (rt_bytes_equal(name, RT_BYTES(json_string_value(text), json_string_length(text))) &&
            !rule_read(rule->kind, item, &other, NULL) && is_same_rule(rule, &other))
            break;
    }
    return at;
}

bool broker_rules_add(json_t *value, const struct broker_rule *rule) {
    if (!json_is_array(json_object_get(value, kinds[rule->kind])))
        json_object_set_new(value, kinds[rule->kind], json_array());
    json_t *items = json_object_get(value, kinds[rule->kind]), *item = broker_rule_json(rule);
    size_t at = rule_find(items, rule);
    bool changes = !json_equal(json_array_get(items, at), item);
    if (at == json_array_size(items))
        json_array_append_new(items, item);
    else
        json_array_set_new(items, at, item);
    return changes;
}

bool broker_rules_remove(json_t *value, const struct broker_rule *rule) {
    json_t *items = json_object_get(value, kinds[rule->kind]);
    bool changes = false;
    while (json_array_remove(items, rule_find(items, rule)) == 0) changes = true;
    if (!json_array_size(items)) json_object_del(value, kinds[rule->kind]);
    return changes;
}

static void quoted_print(const char *label, struct rt_bytes text, struct rt_buf *out) {
    rt_buf_print(out, " %s \"", label);
    for (size_t i = 0; i < text.size; i++)
        rt_buf_print(out, text.data[i] < ' ' ? "\\x%02x" : "%c", text.data[i]);
    rt_buf_print(out, "\"");
}

void broker_rule_print(const char *principal, const struct broker_rule *rule, struct rt_buf *out) {
    if (rule->kind == BROKER_RULE_KAFKA) {
        const struct broker_acl *acl = &rule->acl;
        rt_buf_print(out, "Kafka ACL: %s %s %s on %s", permissions[acl->denies], principal,
                     broker_operation_name(acl->operation), broker_resource_name(acl->resource));
        quoted_print(pattern_types[acl->is_prefixed], acl->name, out);
        if (!rt_bytes_equal(acl->host, RT_BYTES_LITERAL("*"))) quoted_print("from", acl->host, out);
    } else if (rule->kind == BROKER_RULE_RABBITMQ) {
        const struct broker_rabbitmq_permission *permission = &rule->permission;
        rt_buf_print(out, "RabbitMQ %spermission: %s", permission->is_of_topics ? "topic " : "",
                     principal);
        if (permission->is_of_topics)
            quoted_print("exchange", permission->exchange, out);
        else
            quoted_print("configure", permission->configure, out);
        quoted_print("write", permission->write, out);
        quoted_print("read", permission->read, out);
    } else {
        rt_buf_print(out, "Mosquitto ACL: %s", principal);
        if (rule->line.topic.size)
            quoted_print(accesses[rule->line.access], rule->line.topic, out);
        else
            rt_buf_print(out, " %s", accesses[rule->line.access]);
    }
}
