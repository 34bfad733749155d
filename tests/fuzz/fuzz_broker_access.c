// Data that the broker reads to authenticate and authorize clients. The first input byte selects
// it: 'p' for a password file, 'g' for the permissions of a namespace, 'r' for rules, 'o' for the
// origins of a topic, 'd' for the name of a topic with delayed messages, any other for the identity
// of a client that a front forwards (broker/listeners/pulsar/forwarded_client.h).
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/grants.h"
#include "broker/auth/hashes.h"
#include "broker/auth/origins.h"
#include "broker/auth/passwords.h"
#include "broker/auth/rules/ruling.h"
#include "broker/listeners/pulsar/forwarded_client.h"
#include "broker/names/staging_topics.h"
#include "tests/fuzz/fuzz.h"

// Each hash of a valid file is valid, and no hash matches another password.
static void passwords_check(struct rt_bytes bytes) {
    struct broker_passwords *passwords = NULL;
    struct rt_bytes hash = rt_bytes_skip(bytes, strlen("a:"));
    uint64_t id = 0;
    if (!broker_passwords_parse(bytes, &passwords, NULL) &&
        broker_passwords_find(passwords, RT_BYTES_LITERAL("a"), &hash, &id))
        assert(id && !broker_hash_validate(hash, NULL));
    const bool is_slow = rt_bytes_starts_with(hash, RT_BYTES_LITERAL("$2")) ||
                         rt_bytes_starts_with(hash, RT_BYTES_LITERAL("$5")) ||
                         rt_bytes_starts_with(hash, RT_BYTES_LITERAL("$6$r"));
    if (!is_slow || broker_hash_validate(hash, NULL))
        assert(!broker_hash_matches(hash, RT_BYTES_LITERAL("not in the corpus")));
    broker_passwords_free(passwords);
}

// Checks two rules: matching with wildcards never takes a permission away, and a producer that also
// creates a subscription needs at least the permissions of one that does not.
static void grants_check(struct rt_bytes bytes) {
    struct broker_name topic;
    struct rt_why why;
    json_t *space = NULL;
    if (rt_json_parse(bytes, &space, &why)) return;
    rt_err err = broker_name_parse(RT_BYTES_LITERAL("persistent://t/n/one-partition-1"), &topic);
    struct broker_access_request requested = {.action = BROKER_PRODUCE, .topic = &topic};
    bool may = broker_grants_allow(NULL, space, "app-1", &requested);
    requested.uses_wildcards = true;
    bool may_by_wildcards = broker_grants_allow(NULL, space, "app-1", &requested);
    requested.subscription = RT_BYTES_LITERAL("s");
    bool may_create = broker_grants_allow(NULL, space, "app-1", &requested);
    assert(!err && (!may || may_by_wildcards) && (!may_create || may_by_wildcards));
    json_decref(space);
}

static void requests_ask(const struct broker_rules *rules) {
    const struct broker_subject subject = {.role = RT_BYTES_LITERAL("app"), .own = rules};
    struct broker_name topic;
    rt_err err = broker_name_parse(RT_BYTES_LITERAL("persistent://t/n/__half.g.a-DLQ"), &topic);
    assert(!err);
    for (unsigned i = 0; i < 2 * BROKER_RESOURCES; i++) {
        const struct broker_access_request request = {
            .action = BROKER_CONSUME,
            .topic = i % 2 ? &topic : NULL,
            .accepts_any_topic = true,
            .query = {.resource = i / 2, .operation = BROKER_OP_READ, .name = topic.local}};
        const struct broker_ruling ruling = broker_rules_ask(&subject, &request);
        assert(ruling.rule || ruling.verdict == BROKER_RULES_SILENT ||
               ruling.verdict == BROKER_RULES_OMIT);
    }
}

// What was parsed can be asked and printed, and written in a form that is valid again.
static void rules_check(struct rt_bytes bytes) {
    const struct rt_bytes principal = RT_BYTES_LITERAL("User:app");
    struct rt_arena arena = {0};
    struct rt_buf text = {0};
    struct broker_rules *rules = NULL, *again = NULL;
    json_t *value = NULL, *written = json_object();
    struct rt_why why;
    if (!rt_json_parse_content(bytes, &value, &why) &&
        !broker_rules_parse(principal, value, &arena, &rules, &why)) {
        requests_ask(rules);
        for (const struct broker_rule_list *list = rules->of; list < rules->of + BROKER_RULE_KINDS;
             list++) {
            for (const struct broker_rule *rule = list->items;
                 rule && rule < list->items + list->count; rule++) {
                broker_rule_print(rules->principal, rule, &text);
                broker_rules_add(written, rule);
            }
        }
        rt_err err = broker_rules_parse(principal, written, &arena, &again, &why);
        assert(!err && again->denies_topics == rules->denies_topics);
        broker_rules_release(rules);
        broker_rules_release(again);
    }
    json_decref(value);
    json_decref(written);
    rt_buf_fini(&text);
    rt_arena_fini(&arena);
}

static void origins_check(struct rt_bytes bytes) {
    struct rt_arena arena = {0};
    json_t *value = NULL;
    void *parsed = NULL;
    if (!rt_json_parse(bytes, &value, NULL) && json_is_object(value) &&
        !broker_origins_form.parse(RT_BYTES_LITERAL("k"), value, &arena, &parsed, NULL)) {
        const struct broker_origins *origins = parsed;
        for (size_t i = 0; i < origins->count; i++)
            assert(broker_origins_cover(origins, &origins->items[i]));
    }
    json_decref(value);
    rt_arena_fini(&arena);
}

static void forwarded_client_check(struct rt_bytes bytes) {
    struct broker_forwarded_client forwarded_client, again;
    struct rt_buf frame = {0};
    if (broker_forwarded_client_decode(bytes, &forwarded_client)) return;
    broker_forwarded_client_encode(&forwarded_client, &frame);
    rt_err err = broker_forwarded_client_decode(rt_bytes_skip(rt_buf_bytes(&frame), 4), &again);
    assert(!err && rt_bytes_equal(again.role, forwarded_client.role));
    rt_buf_fini(&frame);
}

// Only the one staging topic of a target holds its delays, so no other spelling escapes its rights.
static void delays_check(struct rt_bytes full) {
    enum { TAG_DIGITS = 16 };
    struct broker_name name, target;
    struct rt_buf target_full = {0}, again = {0};
    if (broker_name_parse(full, &name) || !broker_name_holds_delays(&name)) return;
    broker_delays_target_name(&name, &target_full);
    rt_err err = broker_name_parse(rt_buf_bytes(&target_full), &target);
    assert(!err);
    broker_delays_staging_name(&target, 0, &again);
    assert(again.size == full.size && memcmp(again.data, full.data, full.size - TAG_DIGITS) == 0);
    rt_buf_fini(&target_full);
    rt_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (!size) return 0;
    uint8_t *copy = malloc(size);  // exact size: a read past the end is detected
    if (!copy) abort();
    memcpy(copy, data + 1, size - 1);
    struct rt_bytes bytes = RT_BYTES(copy, size - 1);
    switch (data[0]) {
    case 'p': passwords_check(bytes); break;
    case 'd': delays_check(bytes); break;
    case 'g': grants_check(bytes); break;
    case 'r': rules_check(bytes); break;
    case 'o': origins_check(bytes); break;
    default: forwarded_client_check(bytes);
    }
    free(copy);
    return 0;
}
