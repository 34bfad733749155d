#include <criterion/criterion.h>
#include <jansson.h>

#include "broker/config/log_exemption.h"

enum { HOUR_MS = 3600 * 1000 };

static int64_t retention_ms(const char *nonce, const char *source_ms, int64_t inherited_ms) {
    json_t *properties =
        json_pack("{s:s,s:s*}", BROKER_LOG_NONCE, nonce, BROKER_LOG_SOURCE_RETENTION, source_ms);
    const struct broker_log_configs configs =
        broker_log_configs_read(broker_log_json_property, properties);
    json_decref(properties);
    return broker_log_retention_default((struct broker_retention){inherited_ms, -1}, &configs).ms;
}

Test(retention, is_72_hours_unless_a_policy_or_the_source_says_otherwise) {
    cr_assert_eq(retention_ms("r01", NULL, 0) / HOUR_MS, 72);
    cr_assert_eq(retention_ms("t01", NULL, 0) / HOUR_MS, 168);
    cr_assert_eq(retention_ms("r01", NULL, HOUR_MS), HOUR_MS);
    cr_assert_eq(retention_ms("r01", "-1", 0), -1);
}

// The topic has the property `own`, and its namespace one default and a retention of an hour.
static bool needs_exemption(const char *own, const char *key, const char *value) {
    json_t *properties = json_pack("{s:s}", own, "1"), *space = json_pack("{s:s}", key, value);
    const bool needs = broker_log_needs_retention_exemption(properties, space,
                                                            (struct broker_retention){HOUR_MS, -1});
    json_decref(properties);
    json_decref(space);
    return needs;
}

Test(retention, needs_an_exemption_only_from_defaults_that_would_keep_less) {
    cr_assert(needs_exemption("team", "kafka.default.retention.ms", "1000"));
    cr_assert(needs_exemption("team", "kafka.default.retention.bytes", "1000"));
    cr_assert(needs_exemption("team", "kafka.default.cleanup.policy", "compact"));
    cr_assert_not(needs_exemption("team", "kafka.default.retention.ms", "-1"));
    cr_assert_not(needs_exemption("team", "kafka.default.retention.ms", "7200000"));
    cr_assert_not(needs_exemption("team", "kafka.default.segment.ms", "1"));
    cr_assert_not(needs_exemption(BROKER_LOG_EXEMPTION, "kafka.default.retention.ms", "1000"));
    cr_assert_not(needs_exemption(BROKER_LOG_NONCE, "kafka.default.retention.ms", "1000"));
}
