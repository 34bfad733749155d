// What the keeper reads from the objects of Kubernetes.
#include <criterion/criterion.h>
#include <string.h>

#include "k8s/keeper/objects.h"

static json_t *parse(const char *text) {
    json_t *value = json_loads(text, 0, NULL);
    cr_assert_not_null(value, "%s", text);
    return value;
}

static bool set_read(const char *text, struct keeper_set *set, struct keeper_tier *tier) {
    json_t *object = parse(text);
    bool is_complete = keeper_set_read(object, set, tier);
    json_decref(object);
    return is_complete;
}

#define SET(annotations)                                                                \
    "{\"metadata\":{\"name\":\"p-bookie\",\"resourceVersion\":\"77\",\"generation\":4," \
    "\"annotations\":{" annotations                                                     \
    "}},\"spec\":{\"replicas\":5,\"selector\":{\"matchLabels\":"                        \
    "{\"app\":\"pulsar\",\"component\":\"bookie\"}}}}"

#define DESIRED(replicas, revision, kept)                                              \
    SET("\"geminga.io/replicas\":\"" replicas "\",\"geminga.io/revision\":\"" revision \
        "\",\"geminga.io/wanted\":\"" kept "\"")

Test(keeper_objects, a_rollback_does_not_restore_the_wanted_number) {
    struct keeper_set set;
    struct keeper_tier tier = {0};
    cr_assert(set_read(DESIRED("3", "8", "5@7"), &set, &tier));
    cr_assert(tier.wanted == 3 && set.is_desired_value_new);
    cr_assert_str_eq(set.desired, "3@8");
    cr_assert(set_read(DESIRED("5", "7", "3@8"), &set, &tier));
    cr_assert(tier.wanted == 3 && !set.is_desired_value_new);
    cr_assert(set_read(DESIRED("5", "", "3@8"), &set, &tier),
              "rendered manifests have no revision");
    cr_assert(tier.wanted == 5 && set.is_desired_value_new && !set.desired[0]);
}

Test(keeper_objects, state_of_a_change_is_in_annotations) {
    struct keeper_set set;
    struct keeper_tier tier = {.has_bookies = true};
    cr_assert(set_read(SET("\"geminga.io/replicas\":\"3\",\"geminga.io/leaving\":\"4\","
                           "\"geminga.io/drained-to\":\"4@4\",\"geminga.io/keeper\":\"drains\""),
                       &set, &tier));
    cr_assert(tier.wanted == 3 && tier.replicas == 5 && tier.leaving == 4 && tier.allowed == 4);
    cr_assert_str_eq(set.selector, "app=pulsar,component=bookie");
    cr_assert_str_eq(set.status, "drains");
    cr_assert_str_eq(set.version, "77");
}

Test(keeper_objects, permission_for_another_generation_is_void) {
    static const char *const values[] = {"\"geminga.io/drained-to\":\"4@3\"",
                                         "\"geminga.io/drained-to\":\"4\"",
                                         "\"geminga.io/drained-to\":\"@4\""};
    struct keeper_set set;
    struct keeper_tier tier = {0};
    char text[1024];
    for (size_t i = 0; i < 3; i++) {
        snprintf(text, sizeof(text), SET("%s"), values[i]);
        cr_assert(set_read(text, &set, &tier));
        cr_assert_eq(tier.allowed, KEEPER_NONE, "%s", values[i]);
        cr_assert(tier.wanted == 0 && tier.leaving == KEEPER_NONE);
    }
}

Test(keeper_objects, incomplete_set_is_refused) {
    struct keeper_set set;
    struct keeper_tier tier = {0};
    cr_assert_not(set_read("{}", &set, &tier));
    cr_assert_not(set_read("{\"kind\":\"Status\",\"code\":403}", &set, &tier));
    cr_assert_not(set_read("{\"metadata\":{\"name\":\"a\",\"resourceVersion\":\"1\"},\"spec\":{}}",
                           &set, &tier));
}

Test(keeper_objects, names_of_pods_and_claims_have_the_number_of_a_server) {
    const struct keeper_set set = {.name = "p-bookie"};
    static const struct {
        const char *name;
        int number;
    } cases[] = {{"p-bookie-0", 0},
                 {"p-bookie-12", 12},
                 {"ledgers-p-bookie-3", 3},
                 {"x-p-bookie-init-abcde", KEEPER_NONE},
                 {"top-bookie-3", KEEPER_NONE},
                 {"p-bookie", KEEPER_NONE},
                 {"p-bookie-", KEEPER_NONE},
                 {"p-bookie-3x", KEEPER_NONE},
                 {"p-bookie-99999", KEEPER_NONE},
                 {"", KEEPER_NONE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_expect_eq(keeper_number_of(&set, cases[i].name), cases[i].number, "%s", cases[i].name);
}

Test(keeper_objects, bookie_runs_when_its_pod_is_ready) {
    const struct keeper_set set = {.name = "b"};
    struct keeper_tier bookies = {.has_bookies = true}, metadata = {0};
    json_t *pods = parse(
        "{\"items\":["
        "{\"metadata\":{\"name\":\"b-0\"},\"status\":{\"phase\":\"Running\",\"conditions\":"
        "[{\"type\":\"Ready\",\"status\":\"True\"}]}},"
        "{\"metadata\":{\"name\":\"b-1\"},\"status\":{\"phase\":\"Running\",\"conditions\":"
        "[{\"type\":\"Ready\",\"status\":\"False\"}]}},"
        "{\"metadata\":{\"name\":\"b-2\",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"},"
        "\"status\":{\"phase\":\"Running\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}"
        "]"
        "}}]}");
    keeper_pods_read(pods, &set, &bookies);
    keeper_pods_read(pods, &set, &metadata);
    json_decref(pods);
    cr_assert(bookies.servers[0].is_running && !bookies.servers[1].is_running);
    cr_assert(bookies.servers[2].has_pod && !bookies.servers[2].is_running);
    cr_assert(metadata.servers[1].is_running);
    cr_assert_not(bookies.servers[3].has_pod);
}

Test(keeper_objects, answer_without_a_list_does_not_count_as_an_empty_one) {
    const struct keeper_set set = {.name = "b"};
    struct keeper_tier tier = {0};
    json_t *none = parse("{\"items\":[]}"), *other = parse("{\"kind\":\"Status\"}");
    cr_assert(keeper_pods_read(none, &set, &tier) && keeper_claims_read(none, &set, &tier));
    cr_assert(!keeper_pods_read(other, &set, &tier) && !keeper_claims_read(other, &set, &tier));
    json_decref(none);
    json_decref(other);
}

Test(keeper_objects, bookie_of_another_namespace_is_not_taken_for_an_own_one) {
    const struct keeper_set set = {.name = "p-bookie"};
    static const struct {
        const char *id;
        int number;
    } cases[] = {{"p-bookie-3.p-bookie.here.svc.cluster.local:3181", 3},
                 {"p-bookie-3.p-bookie.there.svc.cluster.local:3181", KEEPER_NONE},
                 {"p-bookie-3.p-bookie.her.svc.cluster.local:3181", KEEPER_NONE},
                 {"x-p-bookie-3.p-bookie.here.svc.cluster.local:3181", KEEPER_NONE},
                 {"p-bookie-3.example.com:3181", 3},
                 {"10.0.0.1:3181", KEEPER_NONE},
                 {"fd00::3:3181", KEEPER_NONE},
                 {"p-bookie-3:3181", KEEPER_NONE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_expect_eq(keeper_bookie_number(&set, "here", cases[i].id), cases[i].number, "%s",
                     cases[i].id);
}

Test(keeper_objects, claims_are_being_deleted_when_all_of_a_server_are) {
    const struct keeper_set set = {.name = "b"};
    struct keeper_tier tier = {0};
    json_t *claims = parse(
        "{\"items\":["
        "{\"metadata\":{\"name\":\"journal-b-1\",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"}},"
        "{\"metadata\":{\"name\":\"ledgers-b-1\",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"}},"
        "{\"metadata\":{\"name\":\"journal-b-2\"}},"
        "{\"metadata\":{\"name\":\"ledgers-b-2\",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"}}]"
        "}");
    cr_assert(keeper_claims_read(claims, &set, &tier));
    json_decref(claims);
    cr_assert(tier.servers[1].has_claims && tier.servers[1].is_freeing);
    cr_assert(tier.servers[2].has_claims && !tier.servers[2].is_freeing);
}

Test(keeper_objects, metadata_server_is_recognised_by_its_address) {
    const struct keeper_set set = {.name = "p-zookeeper"};
    cr_assert(keeper_has_address(&set, 3, "p-zookeeper-3.p-zookeeper-headless.n:2888:3888"));
    cr_assert(keeper_has_address(&set, 3, "p-zookeeper-3:2888:3888"));
    cr_assert_not(keeper_has_address(&set, 3, "p-zookeeper-31:2888:3888"));
    cr_assert_not(keeper_has_address(&set, 3, "10.0.0.4:2888:3888"));
    cr_assert_not(keeper_has_address(&set, 3, ""));
}
