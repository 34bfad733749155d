// `geminga admin` turns its arguments into requests to the REST API.
#include <criterion/criterion.h>
#include <string.h>

#include "cli/admin/admin_choice.h"
#include "cli/admin/admin_commands.h"
#include "runtime/arena.h"

enum { NOW_MS = 1000000 };

// Returns "METHOD path body" of the request that the arguments make, or the reason why they are
// refused. Several commands may have one name; the first that accepts the arguments is used.
static const char *request(struct rt_buf *out, const char *group, const char *name, int count,
                           const char *const *arguments) {
    struct admin_words words;
    struct admin_forms forms;
    struct rt_why why = {{0}};
    const struct admin_verb *verb;
    rt_buf_clear(out);
    admin_forms_find(group, name, &forms);
    if (!admin_command_check(group, name, &why) &&
        !admin_forms_choose(&forms, arguments, count, &verb, &words, &why)) {
        rt_buf_print(out, "%s ", verb->method);
        rt_err err = admin_words_fill(verb->path, &words, NOW_MS, out, &why);
        if (!err && verb->body) {
            rt_buf_print(out, " ");
            err = admin_words_fill(verb->body, &words, NOW_MS, out, &why);
        }
        admin_words_fini(&words);
        rt_buf_append(out, RT_BYTES("", 1));
        if (!err) return (const char *)out->data;
    }
    rt_buf_clear(out);
    rt_buf_print(out, "%s", why.text);
    rt_buf_append(out, RT_BYTES("", 1));
    return (const char *)out->data;
}

#define EXPECT(expected, group, name, ...)                                                    \
    do {                                                                                      \
        const char *const arguments[] = {__VA_ARGS__};                                        \
        struct rt_buf out = {0};                                                              \
        cr_expect_str_eq(request(&out, group, name,                                           \
                                 (int)(sizeof(arguments) / sizeof(arguments[0])), arguments), \
                         expected);                                                           \
        rt_buf_fini(&out);                                                                    \
    } while (0)

Test(cli_admin, an_isolation_policy_is_made_from_lists_and_parameters) {
    EXPECT(
        "POST clusters/c/namespaceIsolationPolicies/p {\"namespaces\":[\"t/a\",\"t/b.*\"],"
        "\"primary\":[\"b1\"],\"secondary\":[],\"auto_failover_policy\":{\"policy_type\":"
        "\"min_available\",\"parameters\":{\"min_limit\":\"1\",\"usage_threshold\":\"80\"}},"
        "\"unload_scope\":\"changed\"}",
        "ns-isolation-policy", "set", "c", "p", "--namespaces", "t/a,t/b.*", "--primary", "b1",
        "--auto-failover-policy-type", "min_available", "--auto-failover-policy-params",
        "min_limit=1,usage_threshold=80");
    EXPECT("auto-failover-policy-params 'x' is not a list of NAME=VALUE with commas",
           "ns-isolation-policy", "set", "c", "p", "--namespaces", "t/a", "--primary", "b1",
           "--auto-failover-policy-type", "min_available", "--auto-failover-policy-params", "x");
    EXPECT("PUT namespaces/t/n/0x00000000_0x40000000/unload?destinationBroker=b2%3A8080",
           "namespaces", "unload", "t/n", "-b", "0x00000000_0x40000000", "-d", "b2:8080");
}

#define STATS                                                 \
    "?getPreciseBacklog=false&subscriptionBacklogSize=false&" \
    "getEarliestTimeInBacklog=false"

Test(cli_admin, topic_and_namespace_arguments_become_rest_paths) {
    EXPECT("GET persistent/public/default/a+b%2Bc/stats" STATS, "topics", "stats",
           "persistent://public/default/a b+c");
    EXPECT("GET non-persistent/t/n/x/stats" STATS, "topics", "stats", "non-persistent://t/n/x");
    EXPECT("DELETE persistent/public/default/x?force=true&deleteSchema=true", "topics", "delete",
           "-f", "x");
    EXPECT("DELETE persistent/public/default/x?force=false&deleteSchema=true", "topics", "delete",
           "x");
    EXPECT("POST namespaces/t/n/clearBacklog/s", "namespaces", "clear-backlog", "t/n", "-s", "s");
    EXPECT("POST namespaces/t/n/clearBacklog", "namespaces", "clear-backlog", "t/n", "-force");
    EXPECT("POST persistent/public/default/x/subscription/s/resetcursor/400000", "topics",
           "reset-cursor", "x", "-s", "s", "--time=10m");
}

Test(cli_admin, topic_and_namespace_names_may_contain_a_cluster) {
    EXPECT("GET persistent/t/west/n/a%2Fb/stats" STATS, "topics", "stats",
           "persistent://t/west/n/a/b");
    EXPECT("GET namespaces/t/west/n", "namespaces", "policies", "t/west/n");
    EXPECT("namespace 't/west//n' is not TENANT/NAMESPACE", "namespaces", "policies", "t/west//n");
    EXPECT("namespace 't' is not TENANT/NAMESPACE", "namespaces", "policies", "t");
    EXPECT("namespace 'a/b/c/d' is not TENANT/NAMESPACE", "namespaces", "policies", "a/b/c/d");
}

Test(cli_admin, flags_become_json_request_bodies) {
    EXPECT("PUT tenants/t {\"adminRoles\":[],\"allowedClusters\":[\"a\",\"b\\\"\"]}", "tenants",
           "create", "t", "--allowed-clusters", "a,b\"");
    EXPECT(
        "POST namespaces/t/n/retention {\"retentionTimeInMinutes\":180,\"retentionSizeInMB\":-1}",
        "namespaces", "set-retention", "-t", "3h", "-s", "-1", "t/n");
    EXPECT("POST namespaces/t/n/messageTTL 90", "namespaces", "set-message-ttl", "t/n", "-ttl",
           "90");
    EXPECT(
        "PUT persistent/public/default/x/subscription/s?replicated=false "
        "{\"properties\":{\"a\":\"1\",\"b\":\"2\"},\"ledgerId\":3,\"entryId\":-1,"
        "\"partitionIndex\":-1}",
        "topics", "create-subscription", "x", "-s", "s", "-m", "3:-1", "-p", "a=1", "-p", "b=2");
    EXPECT(
        "PUT namespaces/t/n/0x0_0x8/split?unload=false&splitAlgorithmName="
        "specified_positions_divide [4,16]",
        "namespaces", "split-bundle", "t/n", "-b", "0x0_0x8", "-sb", "4,0x10");
    EXPECT("GET persistent/public/default/x/messageid/1000", "topics", "get-message-id", "x", "-d",
           "1970-01-01T00:00:01Z");
}

Test(cli_admin, topic_policies_and_namespace_policies_take_the_same_flags) {
    EXPECT("POST namespaces/t/n/deduplication false", "namespaces", "set-deduplication", "t/n",
           "-d");
    EXPECT("--enable or --disable is missing", "namespaces", "set-deduplication", "t/n");
    EXPECT("POST persistent/t/n/x/maxProducers?isGlobal=false 5", "topicPolicies",
           "set-max-producers", "t/n/x", "-p", "5");
    EXPECT("GET persistent/t/n/x/retention?applied=true&isGlobal=true", "topicPolicies",
           "get-retention", "t/n/x", "-ap", "-g");
    EXPECT(
        "POST namespaces/t/n/publishRate "
        "{\"publishThrottlingRateInMsg\":7,\"publishThrottlingRateInByte\":-1}",
        "namespaces", "set-publish-rate", "t/n", "-m", "7");
    EXPECT("ml-mark-delete-max-rate '1.x' is not a number", "namespaces", "set-persistence", "t/n",
           "-r", "1.x");
}

Test(cli_admin, flags_without_a_value_take_none) {
    EXPECT("--enable takes no value", "namespaces", "set-deduplication", "t/n", "--enable=false");
    EXPECT("enable 'no' is not true or false", "topics", "set-schema-validation-enforce", "x",
           "--enable=no");
    EXPECT("DELETE persistent/public/default/x?force=true&deleteSchema=true", "topics", "delete",
           "x", "--force=true");
}

Test(cli_admin, only_the_given_limits_of_a_resource_group_change) {
    EXPECT(
        "PUT resourcegroups/g {\"publishRateInMsgs\":5,\"publishRateInBytes\":null,"
        "\"dispatchRateInMsgs\":null,\"dispatchRateInBytes\":-1}",
        "resourcegroups", "update", "g", "-mp", "5", "-bd", "-1");
}

// Each of these failed on Pulsar's brokers.
Test(cli_admin, requests_have_the_form_that_brokers_of_pulsar_expect) {
    EXPECT("POST namespaces/t/n/deduplicationSnapshotInterval", "namespaces",
           "remove-deduplication-snapshot-interval", "t/n");
    EXPECT("PUT namespaces/t/n/schemaAutoUpdateCompatibilityStrategy \"Full\"", "namespaces",
           "set-schema-autoupdate-strategy", "t/n", "-c", "FULL");
    EXPECT("PUT namespaces/t/n/schemaAutoUpdateCompatibilityStrategy \"AlwaysCompatible\"",
           "namespaces", "set-schema-autoupdate-strategy", "t/n", "-c", "none");
}

Test(cli_admin, special_characters_in_paths_are_encoded_as_often_as_brokers_decode_them) {
    EXPECT("PUT namespaces/t/n/property/a%2Fb/team%20x%2By", "namespaces", "set-property", "t/n",
           "-k", "a/b", "-v", "team x+y");
    EXPECT("DELETE persistent/t/n/x/a%3Ab/dispatchRate?isGlobal=false", "topicPolicies",
           "remove-subscription-dispatch-rate", "t/n/x", "-s", "a:b");
    EXPECT("GET persistent/t/n/x/subscription/a%253Ab/properties", "topics",
           "get-subscription-properties", "t/n/x", "-s", "a:b");
}

Test(cli_admin, invalid_arguments_are_refused) {
    EXPECT("unknown flag --nothing", "topics", "stats", "--nothing");
    EXPECT("topic is missing", "topics", "stats", "-gpb");
    EXPECT("'y' is not expected", "topics", "stats", "x", "y");
    EXPECT("--partitions is missing", "topics", "create-partitioned-topic", "x");
    EXPECT("-p needs a value", "topics", "create-partitioned-topic", "x", "-p");
    EXPECT("partitions '3x' is not a whole number", "topics", "create-partitioned-topic", "x", "-p",
           "3x");
    EXPECT("namespace 'a' is not TENANT/NAMESPACE", "namespaces", "policies", "a");
    EXPECT("topic 'a/b' is not the name of a topic", "topics", "stats", "a/b");
}

Test(cli_admin, an_error_is_that_of_the_form_that_fits_best) {
    EXPECT("namespace is missing", "topics", "list", "-ist");
    EXPECT("--bundle is missing", "namespaces", "unload", "t/n", "-d", "b:8080");
    EXPECT("--time or --messageId is missing", "topics", "reset-cursor", "x", "-s", "s");
    EXPECT("-e and -d cannot be used together", "namespaces", "set-deduplication", "t/n", "-e",
           "-d");
    EXPECT("--time is missing", "namespaces", "set-retention", "t/n", "--size", "-1");
}

Test(cli_admin, a_mistyped_word_gets_a_suggestion) {
    EXPECT("unknown flag --partitons; did you mean --partitions?", "topics",
           "create-partitioned-topic", "x", "--partitons", "4");
    EXPECT("unknown flag --sub; did you mean --subscription?", "topics", "skip", "x", "--sub=s");
    EXPECT("unknown flag -force; did you mean --force?", "topics", "delete", "x", "-force");
    EXPECT("there is no command 'topic'; did you mean 'topics'?", "topic", "list", "t/n");
    EXPECT("there is no command 'topics lsit'; did you mean 'topics list'?", "topics", "lsit", "x");
    EXPECT(
        "there is no command 'topics set-retention'; did you mean 'topicPolicies set-retention'?",
        "topics", "set-retention", "x");
}

// Writes valid arguments for one word of a command's `takes` text. Returns how many: 0 for an
// optional argument.
static int arguments_make(struct rt_arena *arena, struct rt_bytes word, const char **arguments) {
    const char *text = rt_arena_text(arena, word);
    if (!word.size) return 0;
    if (text[0] != '-') {
        arguments[0] = strncmp(text, "namespace", strlen("namespace")) == 0 ? "t/n" : "x";
        return 1;
    }
    if (!strchr(text, '!')) return 0;
    size_t size = strcspn(text, "/!");
    arguments[0] = rt_arena_text(arena, RT_BYTES(text, size));
    if (text[word.size - 1] == '?') return 1;
    if (strcmp(arguments[0], "--namespace") == 0) arguments[1] = "t/n";
    if (strcmp(arguments[0], "--namespace") == 0) return 2;
    arguments[1] =
        strcmp(arguments[0], "--messageId") == 0 || strcmp(arguments[0], "--position") == 0 ? "1:2"
                                                                                            : "1";
    bool is_map = strcmp(arguments[0], "--auto-failover-policy-params") == 0 ||
                  strcmp(arguments[0], "--metadata") == 0 || strcmp(arguments[0], "--set") == 0;
    if (is_map) arguments[1] = "a=1";
    return 2;
}

// admin_words_fill() asserts that every {name} in a path or body is an argument of the command, and
// that its format is known.
Test(cli_admin, every_admin_command_makes_a_request_from_valid_arguments) {
    const struct admin_verb *verb;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        const char *arguments[ADMIN_ARGUMENTS_MAX];
        int count = 0;
        struct admin_words words;
        struct rt_arena arena = {0};
        struct rt_buf out = {0};
        struct rt_why why = {{0}};
        for (const char *at = verb->takes; *at;) {
            size_t size = strcspn(at, " ");
            count += arguments_make(&arena, RT_BYTES(at, size), arguments + count);
            at += size + (at[size] == ' ');
        }
        rt_err err = admin_words_take(verb, arguments, count, &words, &why);
        if (!err) err = admin_words_fill(verb->path, &words, 0, &out, &why);
        if (!err && verb->body) err = admin_words_fill(verb->body, &words, 0, &out, &why);
        cr_expect(!err, "%s %s: %s", verb->group, verb->name, why.text);
        admin_words_fini(&words);
        rt_buf_fini(&out);
        rt_arena_fini(&arena);
    }
}
