#include <criterion/criterion.h>

#include "broker/auth/grants.h"

static const char tenant_text[] = "{\"adminRoles\":[\"lead\"]}";
static const char space_text[] =
    "{\"auth_policies\":{\"namespace_auth\":{\"writer\":[\"produce\"],\"reader\":[\"consume\"],"
    "\"app-*\":[\"produce\"],\"*-ops\":[\"consume\"],\"both\":[\"produce\",\"consume\"]},"
    "\"destination_auth\":{\"persistent://t/n/one\":{\"guest\":[\"produce\"]}},"
    "\"subscription_auth_roles\":{\"mine\":[\"owner\"]}}%s}";

static json_t *parse(const char *text) {
    struct rt_why why;
    json_t *value = NULL;
    cr_assert_eq(rt_json_parse(rt_bytes_of(text), &value, &why), RT_OK);
    return value;
}

static bool may_with(const char *role, enum broker_action action, const char *topic,
                     const char *subscription, const char *more, bool uses_wildcards) {
    char text[512];
    struct broker_name name;
    snprintf(text, sizeof(text), space_text, more);
    json_t *tenant = parse(tenant_text), *space = parse(text);
    cr_assert_eq(broker_name_parse(rt_bytes_of(topic), &name), RT_OK);
    const struct broker_access_request request = {
        action, &name, .subscription = rt_bytes_of(subscription), .uses_wildcards = uses_wildcards};
    bool allowed = broker_grants_allow(tenant, space, role, &request);
    json_decref(tenant);
    json_decref(space);
    return allowed;
}

static bool may(const char *role, enum broker_action action, const char *topic,
                const char *subscription, const char *more) {
    return may_with(role, action, topic, subscription, more, false);
}

static const char topic[] = "persistent://t/n/one";

Test(broker_grants, permissions_on_a_namespace_apply_to_its_topics) {
    cr_expect(may("writer", BROKER_PRODUCE, topic, "", ""));
    cr_expect(!may("writer", BROKER_CONSUME, topic, "s", ""));
    cr_expect(may("writer", BROKER_LOOKUP, topic, "", ""));
    cr_expect(may("reader", BROKER_CONSUME, topic, "s", ""));
    cr_expect(!may("reader", BROKER_MANAGE, topic, "", ""));
    cr_expect(!may("nobody", BROKER_LOOKUP, topic, "", ""));
    cr_expect(may("lead", BROKER_MANAGE, topic, "", ""));
}

Test(broker_grants, permissions_on_a_topic_apply_to_its_partitions) {
    cr_expect(may("guest", BROKER_PRODUCE, topic, "", ""));
    cr_expect(may("guest", BROKER_PRODUCE, "persistent://t/n/one-partition-12", "", ""));
    cr_expect(!may("guest", BROKER_PRODUCE, "persistent://t/n/one-partition-x", "", ""));
    cr_expect(!may("guest", BROKER_PRODUCE, "persistent://t/n/other", "", ""));
}

Test(broker_grants, permissions_on_a_namespace_do_not_apply_to_its_system_topics) {
    static const char events[] = "persistent://t/n/__change_events";
    cr_expect(!may("writer", BROKER_PRODUCE, events, "", ""));
    cr_expect(
        !may("writer", BROKER_PRODUCE, "persistent://t/n/__change_events-partition-0", "", ""));
    cr_expect(!may("reader", BROKER_CONSUME, events, "s", ""));
    cr_expect(may("reader", BROKER_LOOKUP, events, "", ""));
    cr_expect(may("lead", BROKER_PRODUCE, events, "", ""));
}

Test(broker_grants, a_subscription_can_be_limited_to_some_roles) {
    static const char prefix[] = ",\"subscription_auth_mode\":\"Prefix\"";
    cr_expect(!may("reader", BROKER_CONSUME, topic, "mine", ""));
    cr_expect(!may("reader", BROKER_CONSUME, topic, "s", prefix));
    cr_expect(may("reader", BROKER_CONSUME, topic, "reader-s", prefix));
}

Test(broker_grants, without_permission_records_every_role_is_refused) {
    const struct broker_access_request request = {.action = BROKER_LOOKUP};
    cr_expect(!broker_grants_allow(NULL, NULL, "writer", &request));
}

Test(broker_grants, wildcards_in_roles_need_the_option) {
    cr_expect(!may("app-1", BROKER_PRODUCE, topic, "", ""));
    cr_expect(may_with("app-1", BROKER_PRODUCE, topic, "", "", true));
    cr_expect(may_with("app-", BROKER_PRODUCE, topic, "", "", true));
    cr_expect(!may_with("app-1", BROKER_CONSUME, topic, "s", "", true));
    cr_expect(!may_with("app", BROKER_PRODUCE, topic, "", "", true));
    cr_expect(may_with("night-ops", BROKER_CONSUME, topic, "s", "", true));
    cr_expect(!may_with("night-ops-2", BROKER_CONSUME, topic, "s", "", true));
}

Test(broker_grants, a_producer_creates_subscriptions_only_if_it_may_consume) {
    cr_expect(!may("writer", BROKER_PRODUCE, topic, "s", ""));
    cr_expect(may("both", BROKER_PRODUCE, topic, "s", ""));
    cr_expect(!may("both", BROKER_PRODUCE, topic, "mine", ""));
}

Test(broker_grants, an_indexed_record_decides_as_the_stored_one) {
    char text[512];
    struct broker_name name;
    snprintf(text, sizeof(text), space_text, "");
    json_t *tenant = parse(tenant_text), *space = parse(text);
    broker_grants_index(tenant);
    broker_grants_index(space);
    cr_assert_eq(broker_name_parse(rt_bytes_of(topic), &name), RT_OK);
    static const char *const roles[] = {"lead", "reader", "owner", "stranger", "night-ops"};
    static const char *const subscriptions[] = {"mine", "other"};
    for (size_t i = 0; i < 2 * sizeof(roles) / sizeof(roles[0]); i++) {
        const char *role = roles[i / 2], *subscription = subscriptions[i % 2];
        const struct broker_access_request request = {BROKER_CONSUME, &name,
                                                      .subscription = rt_bytes_of(subscription),
                                                      .uses_wildcards = true};
        cr_expect_eq(broker_grants_allow(tenant, space, role, &request),
                     may_with(role, BROKER_CONSUME, topic, subscription, "", true), "%s", role);
    }
    json_decref(tenant);
    json_decref(space);
}
