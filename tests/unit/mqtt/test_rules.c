// Rules, permissions and the conversion of messages. JSON is written with ' in place of ".
#include <criterion/criterion.h>

#include "broker/listeners/mqtt/rules/conversion.h"
#include "broker/listeners/mqtt/rules/former.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "runtime/json/json.h"

#define HERE "persistent://t/n/"
#define B(text) rt_bytes_of(text)
#define ACTOR(role_name, id) (&(struct mqtt_actor){.client = B(id), .role = B(role_name)})

static struct mqtt_rules *rules;
static struct mqtt_route route;
static struct mqtt_conversion conversion;
static struct mqtt_message converted;
static struct rt_why why;

static const char records[] =
    "'t':{'adminRoles':['boss']},"
    "'t/n':{'auth_policies':{'namespace_auth':{'writer':['produce']},'destination_auth':{"
    "'" HERE "mqtt':{'plain':['produce','consume']},'" HERE
    "cmd':{'reader':['consume']},"
    "'" HERE
    "site-a':{'site':['produce']}}}},"
    "'o/p':{'auth_policies':{'namespace_auth':{'boss':['consume'],'stranger':['consume']}}}";

static const char fleet[] =
    "'rulesSetBy':{'role':'boss'},'rules':["
    "{'filter':'f/+/cmd/#','topic':'cmd','orderBy':[2]},"
    "{'filter':'f/#','topic':'tele','orderBy':[3,2],'direction':'to-pulsar','batches':true},"
    "{'filter':'s/+/#','topic':'site-{2}','direction':'to-pulsar'},"
    "{'filter':'any/+','topic':'{2}','direction':'to-pulsar'},"
    "{'filter':'alerts/#','topic':'o/p/alerts','direction':'from-pulsar','name':'alerts/all'},"
    "{'filter':'out/#','topic':'o/p/out'}]";

static rt_err load_with(const char *document, const char *grants, bool authorizes) {
    struct rt_buf text = {0};
    rt_buf_print(
        &text,
        "{'space':'t/n','superusers':'x, root','authorizes':%s,'records':{%s},'document':{%s}}",
        authorizes ? "true" : "false", grants, document);
    for (size_t i = 0; i < text.size; i++) text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    mqtt_rules_drop(rules);
    rules = NULL;
    rt_err err = mqtt_rules_decode(rt_buf_bytes(&text), &rules, &why);
    rt_buf_fini(&text);
    return err;
}

static void load(const char *document) {
    cr_assert_eq(load_with(document, records, true), RT_OK, "%s", why.text);
}

static bool routes(const char *name, const char *topic, const char *key) {
    return !mqtt_rules_route(rules, B(name), &route) && rt_bytes_equal(route.topic, B(topic)) &&
           rt_bytes_equal(route.ordering_key, B(key));
}

#define MAY_CONNECT(...) (!mqtt_check_connect(__VA_ARGS__))
#define MAY_PUBLISH(...) (!mqtt_check_publish(__VA_ARGS__))
#define MAY_SUBSCRIBE(...) (!mqtt_check_subscribe(__VA_ARGS__))
#define MAY_RECEIVE(rules, actor, name) \
    (!mqtt_check_delivery(rules, actor, &(struct mqtt_message){.topic = (name)}))

// MAPPING

Test(mqtt_rules, the_first_matching_rule_gives_topic_and_ordering_key) {
    load(fleet);
    cr_assert(routes("f/7/cmd/go", HERE "cmd", "7") && route.listed->is_read &&
              !route.allows_batches);
    cr_assert(routes("f/7/speed", HERE "tele", "speed/7") && !route.listed->is_read &&
              route.allows_batches);
    cr_assert(routes("f", HERE "tele", "/"));
    cr_assert(routes("s/a/b", HERE "site-a", "s/a/b") && !route.listed);
    cr_assert(routes("$own/x", HERE "mqtt", "$own/x") && !route.has_ordering_key);
    cr_assert(routes("$SYSTEM", HERE "mqtt", "$SYSTEM"));
    const struct mqtt_data_topic *commands = mqtt_rules_find_topic(rules, B(HERE "cmd"));
    cr_assert(mqtt_rules_topic_can_match(rules, commands, B("+/7/#")));
    cr_assert_not(mqtt_rules_topic_can_match(rules, commands, B("f/+/speed")));
}

Test(mqtt_rules, levels_reach_no_system_topic_partition_or_topic_of_another_rule) {
    static const char *const names[] = {"any/__change_events",
                                        "any/x-partition-0",
                                        "any/mqtt",
                                        "any/cmd",
                                        "any/..",
                                        "any/",
                                        "any/a b",
                                        "s//x"};
    load(fleet);
    cr_assert(routes("any/X.1", HERE "X.1", "any/X.1"));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        cr_expect_eq(mqtt_rules_route(rules, B(names[i]), &route), RT_EINVAL, "%s", names[i]);
}

Test(mqtt_rules, some_names_are_closed_even_without_authorization) {
    static const char *const names[] = {"$SYS", "$SYS/x", "$share/g/x", "alerts/all"};
    cr_assert_eq(load_with(fleet, "'t/n':{}", false), RT_OK);
    cr_assert(mqtt_rules_allow_all(rules) && MAY_PUBLISH(rules, ACTOR("", "c"), B("out/x")));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        cr_expect_eq(mqtt_rules_route(rules, B(names[i]), &route), RT_EACCESS);
        cr_expect_not(MAY_PUBLISH(rules, ACTOR("", "c"), B(names[i])));
    }
}

Test(mqtt_rules, a_rule_for_another_tenant_needs_the_permission_of_its_setter) {
    load(fleet);
    cr_assert_not(mqtt_rules_find_topic(rules, B("persistent://o/p/alerts"))->may_create);
    cr_assert_null(mqtt_rules_find_topic(rules, B("persistent://o/p/out")));
    cr_assert_eq(mqtt_rules_route(rules, B("out/x"), &route), RT_EACCESS);
    cr_assert_eq(load_with(fleet, "'t/n':{},'o/p':{}", true), RT_OK);
    cr_assert_not(MAY_RECEIVE(rules, ACTOR("root", "c"), B("alerts/all")));
    cr_assert(routes("f/7/cmd", HERE "cmd", "7"));
}

Test(mqtt_rules, a_missing_namespace_has_no_topic_and_admits_nobody) {
    size_t count;
    cr_assert_eq(load_with(fleet, "", false), RT_OK);
    mqtt_rules_topics(rules, &count);
    cr_assert_eq(count, 0);
    cr_assert_not(mqtt_rules_allow_all(rules) || MAY_CONNECT(rules, ACTOR("root", "c")));
}

Test(mqtt_rules, a_faulty_document_is_refused_with_its_place) {
    static const char *const cases[][2] = {
        {"'rules':{}", "'rules' must be a JSON array"},
        {"'rules':[{'filter':'a'}]", "rule 1: 'topic' needs a text"},
        {"'rules':[{'filter':'a+','topic':'x'}]", "not a topic filter"},
        {"'rules':[{'filter':'a','topic':'x','direction':'up'}]", "'direction'"},
        {"'rules':[{'filter':'a/+','topic':'x','orderBy':[3]}]", "'orderBy'"},
        {"'rules':[{'filter':'a/+','topic':'x{2}'}]", "only the topic of a to-pulsar rule"},
        {"'rules':[{'filter':'+','topic':'t/{1}/x','direction':'to-pulsar'}]", "'topic'"},
        {"'rules':[{'filter':'+','topic':'x{','direction':'to-pulsar'}]", "such as {2}"},
        {"'rules':[{'filter':'a','topic':'../n/x'}]", "'topic'"},
        {"'rules':[{'filter':'a','topic':'pulsar/system/__mqtt_sessions'}]", "system topic"},
        {"'rules':[{'filter':'a','topic':'non-persistent://t/n/x'}]", "must be persistent"},
        {"'rules':[{'filter':'a','topic':'mqtt','direction':'to-pulsar'}]", "cannot use"},
        {"'rules':[{'filter':'#','topic':'x'},{'filter':'a','topic':'y'}]", "rule 2: it never"},
        {"'rules':[{'filter':'a','topic':'x','direction':'from-pulsar','name':'b'}]", "must match"},
        {"'permissions':[{'role':'a','denny':[]}]", "pattern 1: the member 'denny'"},
        {"'permissions':[{'publish':['#']}]", "'role' needs a text"},
        {"'permissions':[{'role':'*a*'}]", "one * at most"},
        {"'permissions':[{'role':'a','clientId':'${clientid}'}]", "but ${role}"},
        {"'permissions':[{'role':'a','deny':['${clientId}']}]", "takes no variables but"},
        {"'permissions':[{'role':'a','deny':['$share/g/a']}]", "without $share"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(load_with(cases[i][0], records, true), RT_EINVAL, "%s", cases[i][0]);
        cr_expect(strstr(why.text, cases[i][1]), "%s: %s", cases[i][0], why.text);
    }
}

// PERMISSIONS

Test(mqtt_permissions, without_patterns_the_grants_on_the_data_topic_decide) {
    load(fleet);
    cr_assert(MAY_CONNECT(rules, ACTOR("reader", "c")) && MAY_CONNECT(rules, ACTOR("site", "c")));
    cr_assert_not(MAY_CONNECT(rules, ACTOR("stranger", "c")) || MAY_CONNECT(rules, ACTOR("", "c")));
    cr_assert(MAY_PUBLISH(rules, ACTOR("plain", "c"), B("x")));
    cr_assert_not(MAY_PUBLISH(rules, ACTOR("plain", "c"), B("f/1/cmd")));
    cr_assert(MAY_PUBLISH(rules, ACTOR("site", "c"), B("s/a")));
    cr_assert_not(MAY_PUBLISH(rules, ACTOR("site", "c"), B("s/b")));
    cr_assert_not(MAY_SUBSCRIBE(rules, ACTOR("writer", "c"), B("#")));
    cr_assert_not(MAY_SUBSCRIBE(rules, ACTOR("plain", "c"), B("$share/g/f/1/cmd")));
    cr_assert(MAY_SUBSCRIBE(rules, ACTOR("reader", "c"), B("#")));
    cr_assert(MAY_RECEIVE(rules, ACTOR("reader", "c"), B("f/1/cmd")));
    cr_assert_not(MAY_RECEIVE(rules, ACTOR("reader", "c"), B("x")));
    cr_assert(MAY_RECEIVE(rules, ACTOR("boss", "c"), B("x")));
}

static const char patterns[] =
    "'permissions':["
    "{'role':'dev-*','clientId':'${role}','publish':['f/${clientid}/#'],'subscribe':['a/+','b/"
    "#'],'deny':['b/secret/#']},"
    "{'role':'free','publish':['${clientid}/x'],'subscribe':['${clientid}/#']},"
    "{'role':'*-app','clientId':'${role}:*','publish':['#'],'deny':['own/${clientid}']},"
    "{'role':'dev-1','clientId':'dev-1','publish':['#']}]";

Test(mqtt_permissions, the_first_pattern_for_role_and_client_id_decides) {
    load(patterns);
    cr_assert(MAY_PUBLISH(rules, ACTOR("dev-1", "dev-1"), B("f/dev-1/speed")));
    cr_assert_not(MAY_PUBLISH(rules, ACTOR("dev-1", "dev-1"), B("f/dev-2/speed")));
    cr_assert_not(MAY_CONNECT(rules, ACTOR("dev-1", "dev-2")));
    cr_assert_not(MAY_CONNECT(rules, ACTOR("dev-*", "dev-2")));
    cr_assert_not(MAY_CONNECT(rules, ACTOR("plain", "c")));
    cr_assert(MAY_CONNECT(rules, ACTOR("my-app", "my-app:2")));
    cr_assert(MAY_RECEIVE(rules, ACTOR("root", "c"), B("b/secret")));
    load("'permissions':[]");
    cr_assert_not(MAY_CONNECT(rules, ACTOR("plain", "c")));
}

Test(mqtt_permissions, a_filter_may_be_wider_than_the_permission_and_denials_hold_at_delivery) {
    const struct mqtt_actor *device = ACTOR("dev-1", "dev-1");
    load(patterns);
    cr_assert(MAY_SUBSCRIBE(rules, device, B("a/+")) &&
              MAY_SUBSCRIBE(rules, device, B("$share/g/a/1")));
    cr_assert(MAY_SUBSCRIBE(rules, device, B("a/#")) &&
              MAY_SUBSCRIBE(rules, device, B("$share/g/#")));
    cr_assert_not(MAY_SUBSCRIBE(rules, device, B("c/#")) || MAY_RECEIVE(rules, device, B("a/1/2")));
    cr_assert_not(MAY_SUBSCRIBE(rules, device, B("b/secret/+")));
    cr_assert(MAY_SUBSCRIBE(rules, device, B("b/#")) && MAY_RECEIVE(rules, device, B("b/open")));
    cr_assert_not(MAY_RECEIVE(rules, device, B("b/secret")));
}

Test(mqtt_permissions, no_client_id_widens_a_pattern_or_escapes_a_denial) {
    static const char *const cases[][2] = {
        {"+", "v/x"}, {"#", "v/x"}, {"v/w", "v/w/x"}, {"", "/x"}, {"$v", "$v/x"}};
    load(patterns);
    cr_assert(MAY_RECEIVE(rules, ACTOR("free", "v"), B("v/x")));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_not(MAY_RECEIVE(rules, ACTOR("free", cases[i][0]), B(cases[i][1])));
        cr_expect_not(MAY_PUBLISH(rules, ACTOR("free", cases[i][0]), B(cases[i][1])));
    }
    cr_assert(MAY_PUBLISH(rules, ACTOR("a-app", "a-app:1"), B("x")));
    cr_assert_not(MAY_PUBLISH(rules, ACTOR("a-app", "a-app:/"), B("own/a-app:/")));
}

Test(mqtt_permissions, the_roles_that_a_token_lists_count_in_place_of_its_subject) {
    load("");
    cr_assert(MAY_CONNECT(rules, &(struct mqtt_actor){B("c"), B("r"), B("r\nplain\n"), NULL}));
    cr_assert_not(MAY_CONNECT(rules, &(struct mqtt_actor){B("c"), B("plain"), B("\n"), NULL}));
    load(patterns);
    cr_assert(MAY_CONNECT(rules, &(struct mqtt_actor){B("dev-1"), B("r"), B("r\ndev-1\n"), NULL}));
    cr_assert(MAY_CONNECT(rules, &(struct mqtt_actor){B("c"), B("r"), B("r\nroot\n"), NULL}));
}

static bool may_have_copy(const char *role, const char *name, const char *origin, uint64_t ms) {
    const struct mqtt_message copy = {.topic = B(name), .origin = B(origin), .published_ms = ms};
    return !mqtt_check_delivery(rules, ACTOR(role, "c"), &copy);
}

Test(mqtt_permissions, a_copy_is_judged_by_the_topic_that_it_came_from) {
    load(
        "'formerRules':[{'until':5,'rulesSetBy':{'role':'boss'},'rules':["
        "{'filter':'c/#','topic':'cmd'},"
        "{'filter':'p','topic':'o/p/p','direction':'from-pulsar'},"
        "{'filter':'q','topic':'o/q/q','direction':'from-pulsar'}]}]");
    cr_assert(may_have_copy("plain", "c/1", ".", 1) &&
              may_have_copy("reader", "c/1", HERE "cmd", 9));
    cr_assert_not(may_have_copy("plain", "c/1", HERE "cmd", 9) ||
                  may_have_copy("reader", "c/1", ".", 1));
    cr_assert(may_have_copy("root", "p", "persistent://o/p/p", 9));
    cr_assert_not(may_have_copy("root", "q", "persistent://o/q/q", 9));
    // Release 0.3 stored no origin.
    cr_assert(may_have_copy("reader", "c/1", "", 5) && may_have_copy("plain", "c/1", "", 6));
    cr_assert_not(may_have_copy("plain", "c/1", "", 5) || may_have_copy("root", "q", "", 5));
}

// The first list reads two topics of another tenant, and each later one a further topic.
static void load_after_changes(unsigned count, size_t bytes_max) {
    json_t *document =
        json_pack("{s{ss}s[{ssssss}{ssss}]}", "rulesSetBy", "role", "boss", "rules", "filter", "p",
                  "topic", "o/p/p", "direction", "from-pulsar", "filter", "q", "topic", "o/q/q");
    struct rt_buf text = {0};
    for (unsigned i = 0; i < count; i++) {
        json_decref(mqtt_former_rules_add(document, i));
        json_object_set_new(
            document, "rules",
            json_pack("[{ssso}]", "filter", "x", "topic", json_sprintf("t/m/x%u", i)));
        (void)mqtt_former_rules_trim(document, B("t/n"), bytes_max);
    }
    cr_assert_leq(json_array_size(json_object_get(document, "formerRules")), MQTT_FORMER_RULES_MAX);
    rt_json_print(document, &text);
    cr_assert_leq(text.size, bytes_max + 1);
    text.data[text.size - 1] = '\0';
    load((const char *)text.data + 1);
    rt_buf_fini(&text);
    json_decref(document);
}

Test(mqtt_permissions, an_origin_in_another_namespace_outlasts_many_changes) {
    for (size_t bytes_max = 2000; bytes_max <= 200000; bytes_max *= 100) {
        load_after_changes(2 * MQTT_FORMER_RULES_MAX, bytes_max);
        cr_assert(may_have_copy("stranger", "p", "persistent://o/p/p", 0));
        cr_assert_not(may_have_copy("plain", "p", "persistent://o/p/p", 0) ||
                      may_have_copy("root", "q", "persistent://o/q/q", 0));
    }
}

Test(mqtt_permissions, a_forgotten_list_leaves_its_setter_and_namespaces) {
    static const char sources[] =
        "{'formerSources':[{'rulesSetBy':{'role':'gone'},'namespaces':{'o/p':true,'t/m':true}}]}";
    json_t *document = json_pack("{s{ss}s[{ssss}{ssss}{ssss}{ssssss}]}", "rulesSetBy", "role",
                                 "gone", "rules", "filter", "a", "topic", "o/p/a", "filter", "b",
                                 "topic", "persistent://t/m/b", "filter", "c", "topic", "c",
                                 "filter", "d", "topic", "o/w/d", "direction", "to-pulsar");
    struct rt_buf text = {0};
    for (unsigned i = 0; i < 2; i++) json_decref(mqtt_former_rules_add(document, i));
    json_object_del(document, "rules");
    json_object_del(document, "rulesSetBy");
    cr_assert_eq(mqtt_former_rules_trim(document, B("t/n"), 0), 2);
    rt_json_print(document, &text);
    for (size_t i = 0; i < text.size; i++) text.data[i] = text.data[i] == '"' ? '\'' : text.data[i];
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), B(sources)));
    text.data[text.size - 1] = '\0';
    load((const char *)text.data + 1);
    cr_assert(may_have_copy("root", "b", "persistent://t/m/b", 0));
    cr_assert_not(may_have_copy("root", "a", "persistent://o/p/a", 0));
    load("'formerSources':[7,{'rulesSetBy':{'role':'boss'},'namespaces':['o/p']}]");
    cr_assert_not(may_have_copy("root", "a", "persistent://o/p/a", 0));
    rt_buf_fini(&text);
    json_decref(document);
}

// CONVERSION

static bool is_named(const char *topic, const char *producer, const char *key, const char *name) {
    const struct broker_message message = {
        .key = B(key), .has_key = *key, .producer_name = B(producer)};
    if (!mqtt_message_from_broker(&conversion, rules, B(topic), &message, &converted)) return !name;
    return name && rt_bytes_equal(converted.topic, B(name));
}

// The message of is_named() has the position 0:0 and the publish time 0.
Test(mqtt_rules, former_rules_name_messages_up_to_their_ends_and_while_their_setter_may_read) {
    load(
        "'rules':[{'filter':'#','topic':'new'}],'formerRules':["
        "{'until':5,'ends':{'" HERE
        "mqtt':[[0,0],[0,-1],null]}},"
        "{'rulesSetBy':{'role':'boss'},'rules':[{'filter':'#','topic':'o/p/"
        "a','direction':'from-pulsar'}]},"
        "{'rulesSetBy':{'role':'gone'},'rules':[{'filter':'#','topic':'o/p/"
        "b','direction':'from-pulsar'}]}]");
    cr_assert(is_named(HERE "mqtt-partition-0", "p", "k", "k"));
    cr_assert(is_named(HERE "mqtt-partition-1", "p", "k", NULL));
    cr_assert(is_named(HERE "mqtt-partition-2", "p", "k", "k"));
    cr_assert(is_named(HERE "mqtt-partition-3", "p", "k", NULL));
    cr_assert(is_named("persistent://o/p/a", "p", "k", "k"));
    cr_assert(is_named("persistent://o/p/b", "p", "k", NULL));
}

Test(mqtt_rules, former_rules_are_limited_in_number_and_size) {
    json_t *document = json_object();
    for (uint64_t i = 0; i <= MQTT_FORMER_RULES_MAX; i++)
        json_decref(mqtt_former_rules_add(document, i));
    cr_assert_eq(mqtt_former_rules_trim(document, B("t/n"), SIZE_MAX), 1);
    cr_assert_eq(
        mqtt_former_rules_trim(document, B("t/n"), json_dumpb(document, NULL, 0, JSON_COMPACT) - 1),
        1);
    cr_assert_eq(mqtt_former_rules_trim(document, B("t/n"), 0), MQTT_FORMER_RULES_MAX - 1);
    cr_assert_eq(json_object_size(document), 0);
    json_decref(document);
}

Test(mqtt_conversion, a_topic_carries_only_its_own_names_unless_a_device_has_published) {
    load(fleet);
    cr_assert(is_named(HERE "cmd", "p", "f/1/cmd", "f/1/cmd") && converted.qos == 1 &&
              !converted.retain);
    cr_assert(is_named(HERE "cmd", "p", "x", NULL) && is_named(HERE "mqtt", "p", "f/1/cmd", NULL));
    cr_assert(is_named(HERE "mqtt", "p", "", NULL) && is_named(HERE "mqtt", "p", "a/+", NULL));
    cr_assert(is_named(HERE "mqtt", "p", "$SYS/x", NULL));
    cr_assert(is_named("persistent://o/p/alerts", "p", "alerts/fire", "alerts/fire"));
    cr_assert(is_named("persistent://o/p/alerts", "p", "f/1/cmd", "alerts/all"));
    cr_assert(is_named(HERE "former", MQTT_PRODUCER_PREFIX "t/n/c/0", "f/1/cmd", "f/1/cmd"));
    cr_assert(is_named(HERE "former", MQTT_PRODUCER_PREFIX "t/n2/c/0", "f/1/cmd", NULL));
}

Test(mqtt_conversion, invalid_and_repeated_values_of_a_producer_are_left_out) {
    static const char *const pairs[][2] = {{"mqtt.qos", "3"},
                                           {"mqtt.expiry", "4294967296"},
                                           {"mqtt.format", "1"},
                                           {"mqtt.format", "0"},
                                           {"mqtt.responseTopic", "a/#"},
                                           {"mqtt.correlation", "?"},
                                           {"mqtt.contentType", "\xff"},
                                           {"mqtt.client", "c"},
                                           {"mqtt.later", "x"},
                                           {"k", "\xff"},
                                           {"k", "v"}};
    enum { COUNT = sizeof(pairs) / sizeof(pairs[0]) };
    struct proto_pulsar_property properties[COUNT];
    for (size_t i = 0; i < COUNT; i++)
        properties[i] =
            (struct proto_pulsar_property){.key = B(pairs[i][0]), .value = B(pairs[i][1])};
    const struct broker_message message = {.key = B("YS9i"),
                                           .has_key = true,
                                           .key_is_base64 = true,
                                           .properties = properties,
                                           .properties_count = COUNT};
    load("");
    cr_assert(mqtt_message_from_broker(&conversion, rules, B(HERE "mqtt"), &message, &converted));
    cr_assert(rt_bytes_equal(converted.topic, B("a/b")));
    cr_assert(converted.qos == 1 && !converted.expires && !converted.client.size);
    cr_assert(rt_bytes_equal(converted.properties,
                             RT_BYTES_LITERAL("\1\1\x26\0\10k.base64\0\4/w==\x26\0\1k\0\1v")));
}
