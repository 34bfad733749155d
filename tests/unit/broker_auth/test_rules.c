// The JSON form of rules, and the meaning of Kafka's ACLs.
#include <criterion/criterion.h>

#include "broker/auth/rules/ruling.h"

static struct rt_arena arena;

// The texts have ' in place of ".
static json_t *json_of(const char *text) {
    char *copy = rt_arena_text(&arena, rt_bytes_of(text));
    for (char *at = copy; (at = strchr(at, '\''));) *at = '"';
    json_t *value = json_loads(copy, JSON_ALLOW_NUL, NULL);
    cr_assert(value, "%s", copy);
    return value;
}

static rt_err parse(const char *principal, json_t *value, struct broker_rules **rules) {
    struct rt_why why = {{0}};
    rt_err err = broker_rules_parse(rt_bytes_of(principal), value, &arena, rules, &why);
    cr_expect_eq(err != RT_OK, why.text[0] != 0);
    json_decref(value);
    return err;
}

// THE FORM

#define ACL(members) "{'kafka':[{'permission':'Allow','operation':'Read'," members "}]}"

Test(rules, a_rule_that_could_mean_something_else_is_refused) {
    static const char *const invalid[][2] = {
        {"ann", "{}"},
        {"User:a", "[]"},
        {"User:a", "{'kafak':[]}"},
        {"User:a", "{'kafka':{}}"},
        {"User:a", "{'kafka':['x']}"},
        {"User:a", ACL("'resourceType':'Topic'")},
        {"User:a", ACL("'resourceType':'Topic','name':''")},
        {"User:a", ACL("'resourceType':'Topic','name':'a\\u0000b'")},
        {"User:a", ACL("'resourceType':'Topic','name':'t','hosts':'10.0.0.1'")},
        {"User:a", ACL("'resourceType':'Topic','name':'t','host':5")},
        {"User:a", ACL("'resourceType':'Topic','name':'t','patternType':'MATCH'")},
        {"User:a", ACL("'resourceType':'Queue','name':'t'")},
        {"User:a", ACL("'resourceType':'Cluster','name':'other'")},
        {"User:a", "{'kafka':[{'operation':'Read','resourceType':'Topic','name':'t'}]}"},
        {"User:a", "{'rabbitmq':[{'read':'.*'},{'exchange':'e','read':'('}]}"},
        {"User:a", "{'rabbitmq':[{'exchange':'e','configure':'.*'}]}"},
        {"User:a", "{'rabbitmq':[{'exchange':'e','read':'{vhost}((){1000}){15}'}]}"},
        {"User:*", "{'rabbitmq':[{'read':'.*'}]}"},
        {"Group:a", "{'mosquitto':[{'access':'read','topic':'a'}]}"},
        {"User:a", "{'mosquitto':[{'access':'read','topic':'a/#/b'}]}"}};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        struct broker_rules *rules = NULL;
        cr_expect_eq(parse(invalid[i][0], json_of(invalid[i][1]), &rules), RT_EINVAL, "%zu", i);
    }
}

Test(rules, their_number_and_memory_are_limited) {
    json_t *line = json_of("{'access':'read','topic':'a'}"), *lines = json_array();
    struct broker_rules *rules = NULL;
    for (size_t i = 0; i < BROKER_RULES_MAX; i++) json_array_append(lines, line);
    cr_expect_eq(parse("User:a", json_pack("{sO}", "mosquitto", lines), &rules), RT_OK);
    json_array_append_new(lines, line);
    cr_expect_eq(parse("User:a", json_pack("{so}", "mosquitto", lines), &rules), RT_ETOOBIG);
    json_t *permission = json_of("{'exchange':'e','read':'a{500}'}"), *permissions = json_array();
    for (size_t i = 0; i < BROKER_RULES_MAX; i++) json_array_append(permissions, permission);
    cr_expect_eq(parse("User:a", json_pack("{so}", "rabbitmq", permissions), &rules), RT_ETOOBIG);
    json_decref(permission);
}

Test(rules, adding_and_removing_keep_one_of_each) {
    struct broker_rules *rules = NULL;
    json_t *value = json_object();
    cr_assert(!parse("User:a",
                     json_of("{'kafka':[{'permission':'DENY','operation':'describe_configs',"
                             "'resourceType':'transactional-id','name':'t\\n','host':'::1'}],"
                             "'rabbitmq':[{'read':'a'},{'read':'b'},{'exchange':'','read':'c'}]}"),
                     &rules));
    const struct broker_rule *acl = rules->of[BROKER_RULE_KAFKA].items;
    const struct broker_rule *permissions = rules->of[BROKER_RULE_RABBITMQ].items;
    cr_expect(broker_rules_add(value, acl) && !broker_rules_add(value, acl));
    for (size_t i = 0; i < 3; i++) cr_expect(broker_rules_add(value, &permissions[i]));
    json_t *expected = json_of(
        "{'kafka':[{'permission':'Deny','operation':'DescribeConfigs','name':'t\\n',"
        "'resourceType':'TransactionalId','patternType':'LITERAL','host':'::1'}],"
        "'rabbitmq':[{'configure':'','write':'','read':'b'},"
        "{'exchange':'','write':'','read':'c'}]}");
    cr_expect(json_equal(value, expected));
    cr_expect(broker_rules_remove(value, acl) && !broker_rules_remove(value, acl));
    cr_expect(broker_rules_remove(value, &permissions[0]));
    cr_expect(broker_rules_remove(value, &permissions[2]));
    cr_expect_eq(json_object_size(value), 0);
    struct rt_buf text = {0};
    broker_rule_print(rules->principal, acl, &text);
    cr_expect_str_eq(rt_arena_text(&arena, rt_buf_bytes(&text)),
                     "Kafka ACL: Deny User:a DescribeConfigs on TransactionalId LITERAL "
                     "\"t\\x0a\" from \"::1\"");
    rt_buf_fini(&text);
    broker_rules_release(rules);
    json_decref(value);
    json_decref(expected);
}

// THE MEANING

// `text` has ACLs with semicolons between them: "Deny Read Topic orders* 10.0.0.1". A star at the
// end of a longer name makes it a prefix.
static const struct broker_rules *acls(const char *text) {
    json_t *list = json_array();
    struct broker_rules *rules = NULL;
    char *rest = rt_arena_text(&arena, rt_bytes_of(text));
    for (const char *item; (item = strsep(&rest, ";"));) {
        char words[5][40] = {[4] = "*"};
        sscanf(item, "%39s %39s %39s %39s %39s", words[0], words[1], words[2], words[3], words[4]);
        char *star = strchr(words[3] + 1, '*');
        if (star) *star = '\0';
        json_array_append_new(list, json_pack("{ss ss ss ss ss ss}", "permission", words[0],
                                              "operation", words[1], "resourceType", words[2],
                                              "name", words[3], "host", words[4], "patternType",
                                              star ? "PREFIXED" : "LITERAL"));
    }
    cr_assert(!parse("User:a", json_pack("{so}", "kafka", list), &rules));
    return rules;
}

// Returns a letter for the verdict: + allows, - denies, a dot is silent. `local` may be NULL.
static char verdict(const char *text, const char *local, struct broker_access_request request) {
    const struct broker_subject subject = {.host = broker_host_of("10.0.0.1:5"), .own = acls(text)};
    struct broker_name name;
    if (local) {
        const char *full = rt_arena_print(&arena, "persistent://t/n/%s", local);
        cr_assert(!broker_name_parse(rt_bytes_of(full), &name));
        request.topic = &name;
    }
    const struct broker_ruling ruling = broker_rules_ask(&subject, &request);
    cr_expect_eq(ruling.rule != NULL, ruling.verdict != BROKER_RULES_SILENT);
    return ".+o-?"[ruling.verdict];
}

#define ASK(text, local, ...) verdict(text, local, (struct broker_access_request){__VA_ARGS__})

Test(rules, acls_on_topics_decide_lookup_produce_consume_and_manage) {
    static const char *const cases[][3] = {
        {"Allow Read Topic a", "a", "+.+."},
        {"Allow Read Topic a", "ab", "...."},
        {"Allow Write Topic a*", "ab", "++.."},
        {"Allow All Topic *", "a", "+++."},
        {"Allow All Topic **", "a", "...."},
        {"Allow All Group a; Allow All Cluster kafka-cluster", "a", "...."},
        {"Allow All Topic *; Deny Read Topic a", "a", "++-."},
        {"Allow All Topic a; Deny Describe Topic a*", "a", "-++."},
        {"Deny All Topic a", "a", "----"},
        {"Allow Read Topic a 10.0.0.1; Allow Write Topic a 10.0.0.2", "a", "+.+."},
        {"Deny Read Topic a 0:0:0:0:0:ffff:a00:1; Deny Write Topic a box", "a", "..-."},
        // Partitions, and copies of messages.
        {"Allow Write Topic a; Deny Read Topic a", "a-partition-3", "++-."},
        {"Allow All Topic a-*", "a-partition-3", "...."},
        {"Allow All Topic *; Deny All Topic a", "a-sub-DLQ", "++-."},
        {"Deny Read Topic a", "a-partition-0-my-sub-RETRY-partition-1", "..-."},
        {"Deny Read Topic a", "ab-sub-DLQ", "...."},
        {"Deny Read Topic a", "a-b", "...."},
        {"Allow Read Topic a", "a-sub-DLQ", "...."},
        {"Allow Read Topic *", "__half.g.a", "+..."},
        {"Allow Write Topic a", "__half.g.a", "+++."},
        {"Allow Write Topic a; Deny Read Topic a", "__half.g.a-DLQ", "++-."},
        {"Allow All Topic *; Deny Write Topic a", "__half.g.a", "+--."},
        {"Allow All Topic __change_events", "__change_events", "+..."},
        // Kafka's topic a-partition-0, and the partition of that name.
        {"Allow All Topic a-partition-0", "a-partition=0-partition-3", "+++."},
        {"Allow All Topic a-partition=0", "a-partition=0", "+++."},
        {"Allow All Topic a-partition-*", "a-partition=0", "+++."},
        {"Allow Write Topic a-partition-0", "__half.g.a-partition=0", "+++."},
        {"Allow All Topic a-partition-0", "a-partition-0", "...."},
        {"Allow All Topic a-partition-x", "a-partition=x", "...."},
        {"Allow All Topic a", "a-partition=0", "...."},
        {"Allow All Topic *; Deny All Topic a", "a-partition=0", "+++."},
        {"Allow All Topic *; Deny All Topic a-partition-0", "a-partition-0", "+++."},
        {"Allow All Topic *; Deny All Topic a-partition-0", "a-partition=01", "+++."},
        {"Allow All Topic *; Deny Read Topic a-partition-0", "a-partition=0-partition-0", "++-."},
        {"Allow All Topic a*; Deny Write Topic a-partition-*", "a-partition=7", "+-+."},
        {"Allow All Topic a-partition-0; Deny Read Topic a-partition=0", "a-partition=0", "++-."},
        {"Deny Read Topic a-partition-0", "a-partition=0-sub-DLQ", "..-."},
        {"Deny Read Topic a-partition-*", "a-partition=0-partition-1-sub-RETRY", "..-."},
        {"Deny Read Topic a-partition=0", "a-partition-0-unsent", "..-."},
        {"Deny Write Topic a-partition-0", "__half.g.a-partition=0", ".--."},
        // The namespace as a whole.
        {"Allow All Topic *", NULL, "+++."},
        {"Allow All Topic a*", NULL, "...."},
        {"Allow All Topic *; Deny All Topic a", NULL, "+--."},
        {"Deny All Topic *", NULL, "---."}};
    static const enum broker_action actions[] = {BROKER_LOOKUP, BROKER_PRODUCE, BROKER_CONSUME,
                                                 BROKER_MANAGE};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char got[5] = "";
        for (size_t k = 0; k < 4; k++) got[k] = ASK(cases[i][0], cases[i][1], .action = actions[k]);
        cr_expect_str_eq(got, cases[i][2], "%s: %s", cases[i][0], got);
    }
    cr_expect_eq(ASK("Allow All Topic *", "a", .action = BROKER_CONSUME,
                     .subscription = RT_BYTES_LITERAL("pulsar.repl.west")),
                 '.');
}

Test(rules, any_topic_is_enough_unless_denials_cover_each_allowed_name) {
    static const char *const cases[][2] = {{"Allow Write Topic a; Deny Write Topic b", "+"},
                                           {"Allow Write Topic a; Deny Write Topic a", "."},
                                           {"Allow Write Topic ab; Deny All Topic a*", "."},
                                           {"Allow Write Topic a*; Deny Write Topic a", "+"},
                                           {"Allow Write Topic ab*; Deny Write Topic a*", "."},
                                           {"Allow Write Topic *; Deny Write Topic a*", "+"},
                                           {"Allow Write Topic a; Deny Write Topic *", "-"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_expect_eq(ASK(cases[i][0], NULL, .action = BROKER_PRODUCE, .accepts_any_topic = true),
                     cases[i][1][0], "%s", cases[i][0]);
}

Test(rules, a_right_on_the_cluster_counts_only_where_it_is_asked_for) {
    const char *text = "Allow Delete Cluster kafka-cluster; Deny Delete Topic a";
    cr_expect_eq(ASK(text, "a", BROKER_MANAGE, .query.operation = BROKER_OP_DELETE), '+');
    cr_expect_eq(ASK(text, "__change_events", BROKER_MANAGE, .query.operation = BROKER_OP_DELETE),
                 '.');
    cr_expect_eq(ASK(text, "a", BROKER_MANAGE,
                     .query = {.resource = BROKER_ON_TOPIC, .operation = BROKER_OP_DELETE}),
                 '-');
    cr_expect_eq(ASK(text, NULL, BROKER_CONSUME,
                     .query = {.resource = BROKER_ON_GROUP,
                               .operation = BROKER_OP_DESCRIBE,
                               .or_cluster = BROKER_OP_DESCRIBE}),
                 '+');
}

Test(rules, an_unknown_host_gets_the_denials_of_all_hosts_and_none_of_their_rights) {
    const struct broker_access_request produce = {.action = BROKER_PRODUCE};
    const struct broker_access_request consume = {.action = BROKER_CONSUME};
    struct broker_subject subject = {
        .everybody = acls("Allow Write Topic * 10.0.0.1; Deny Read Topic * 10.0.0.2")};
    cr_expect_eq(broker_rules_ask(&subject, &produce).verdict, BROKER_RULES_SILENT);
    cr_expect_eq(broker_rules_ask(&subject, &consume).verdict, BROKER_RULES_DENY);
    subject.takes_any_host = true;
    cr_expect_eq(broker_rules_ask(&subject, &produce).verdict, BROKER_RULES_ALLOW);
    cr_expect_eq(broker_rules_ask(&subject, &consume).verdict, BROKER_RULES_SILENT);
}

Test(rules, only_a_denial_of_a_topic_reaches_queues_and_mqtt_names) {
    for (enum broker_resource on = BROKER_ON_QUEUE; on <= BROKER_ON_MQTT; on++) {
        const struct broker_request query = {.resource = on, .operation = BROKER_OP_READ};
        cr_expect_eq(ASK("Deny Read Topic a", "a", BROKER_CONSUME, .query = query), '-');
        cr_expect_eq(ASK("Deny Read Topic a", NULL, BROKER_CONSUME, .query = query), '.');
    }
}

Test(rules, a_pattern_is_not_matched_against_a_name_that_is_too_long_for_amqp) {
    static const uint8_t name[256];
    struct broker_rules *rules = NULL;
    cr_assert(!parse("User:a", json_of("{'rabbitmq':[{'write':'^.+$','read':'.*'}]}"), &rules));
    const struct broker_subject subject = {.own = rules};
    struct broker_access_request request = {.query = {.resource = BROKER_ON_EXCHANGE,
                                                      .operation = BROKER_OP_WRITE,
                                                      .name = RT_BYTES(name, 255)}};
    cr_expect_eq(broker_rules_ask(&subject, &request).verdict, BROKER_RULES_ALLOW);
    request.query.name.size++;
    cr_expect_eq(broker_rules_ask(&subject, &request).verdict, BROKER_RULES_OMIT);
    request.query.operation = BROKER_OP_READ;
    cr_expect_eq(broker_rules_ask(&subject, &request).verdict, BROKER_RULES_ALLOW);
    broker_rules_release(rules);
}
