// Which places the policies of tenants may choose, and where the broker's credentials go.
#include "broker/storage/offload/places.h"

#include <criterion/criterion.h>
#include <string.h>

#define ENDPOINT(url) "'s3ManagedLedgerOffloadServiceEndpoint': '" url "',"
#define BUCKET(name) "'s3ManagedLedgerOffloadBucket': '" name "',"
#define ROLE(name) "'s3ManagedLedgerOffloadRole': '" name "',"
#define FOLDER(uri) "'managedLedgerOffloadDriver': 'filesystem', 'fileSystemURI': '" uri "',"
#define KEY_ID "'s3ManagedLedgerOffloadCredentialId': 'mine',"
#define KEYS KEY_ID "'s3ManagedLedgerOffloadCredentialSecret': 'my secret',"

static const char conf[] = "'managedLedgerOffloadDriver': 'aws-s3'," BUCKET("cold")
    ENDPOINT("https://store") "'s3ManagedLedgerOffloadCredentialId': 'broker',"
    "'s3ManagedLedgerOffloadCredentialSecret': 'secret',";

static const struct offload_places places = {
    .are_guarded = true,
    .operators = "https://second/warm, shop=https://store/shop-*,shop=role:arn:x=y , https://wide*",
    .tenants = "shop=https://own:9000/*, file:///mnt/all/, shop=file:///mnt/shop/*"};

static json_t *object_of(const char *members) {
    char text[512];
    (void)snprintf(text, sizeof(text), "{%s 'last': 0}", members);
    for (char *at = strchr(text, '\''); at; at = strchr(at, '\'')) *at = '"';
    json_t *object = json_loads(text, 0, NULL);
    cr_assert_not_null(object, "%s", text);
    return object;
}

static bool permits(const struct offload_places *lists, const char *own, const char *tenant,
                    const char *members) {
    json_t *broker = object_of(own), *policy = object_of(members);
    rt_err err = offload_places_check_policy(lists, broker, policy, tenant, NULL);
    json_decref(broker);
    json_decref(policy);
    return !err;
}

Test(broker_offload_places, a_tenant_chooses_what_is_listed_for_it) {
    static const struct {
        const char *policy;
        bool for_shop, for_others;
    } cases[] = {
        {"", true, true},
        {BUCKET("cold") ENDPOINT("https://store/"), true, true},
        {BUCKET("warm") ENDPOINT("https://second"), true, true},
        {BUCKET("warm"), false, false},
        {BUCKET("shop-1"), true, false},
        {BUCKET("shop-1?x"), false, false},
        {ENDPOINT("https://store/shop-1/.."), false, false},
        {ENDPOINT("https://wide.example"), false, false},
        {ENDPOINT("https://elsewhere") KEYS, false, false},
        {ENDPOINT("https://own:9000") KEYS, true, false},
        {ENDPOINT("https://own:9000"), false, false},
        {ENDPOINT("https://own:9000") KEY_ID, false, false},
        {"'managedLedgerOffloadDriver': 'azureblob', 'managedLedgerOffloadBucket': 'b',"
         "'managedLedgerOffloadServiceEndpoint': 'https://own:9000'," KEYS,
         false, false},
        {"'s3ManagedLedgerOffloadRegion': 'x.example/',", false, false},
        {"'s3ManagedLedgerOffloadRegion': 'eu-west-1',", true, true},
        {ROLE("arn:x=y"), true, false},
        {ROLE("arn:other"), false, false},
        {"'gcsManagedLedgerOffloadServiceAccountKeyFile': '/etc/key',", false, false},
        {FOLDER("/mnt//all"), true, true},
        {FOLDER("file:///mnt/all/below"), false, false},
        {FOLDER("file:///mnt/shop/a/b"), true, false},
        {FOLDER("file:///mnt/shop/../../etc"), false, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *policy = cases[i].policy;
        cr_expect_eq(permits(&places, conf, "shop", policy), cases[i].for_shop, "%s", policy);
        cr_expect_eq(permits(&places, conf, "sho", policy), cases[i].for_others, "%s", policy);
        cr_expect(permits(&(struct offload_places){0}, conf, "sho", policy), "%s", policy);
    }
}

Test(broker_offload_places, a_policy_without_a_driver_is_checked_for_each) {
    cr_expect(permits(&places, "", "shop", "'managedLedgerOffloadThresholdInBytes': 0,"));
    cr_expect_not(permits(&places, "", "shop", "'fileSystemURI': '/etc',"));
    cr_expect_not(permits(&places, "", "shop", ENDPOINT("https://elsewhere")));
    cr_expect_not(permits(&places, "", "shop", "'gcsManagedLedgerOffloadBucket': 'b',"));
}

Test(broker_offload_places, a_refusal_quotes_no_secret_of_an_address) {
    static const char *const policies[] = {
        ENDPOINT("https://ann:hush@elsewhere"), ENDPOINT("https://ann:hush/x@elsewhere") KEYS,
        ENDPOINT("https://elsewhere?sig=hush"), FOLDER("hdfs://ann:hush@elsewhere/x")};
    json_t *broker = object_of(conf);
    for (size_t i = 0; i < sizeof(policies) / sizeof(policies[0]); i++) {
        struct rt_why why = {{0}};
        json_t *policy = object_of(policies[i]);
        cr_expect_eq(offload_places_check_policy(&places, broker, policy, "shop", &why),
                     RT_EACCESS);
        cr_expect_null(strstr(why.text, "hush"), "%s", why.text);
        json_decref(policy);
    }
    json_decref(broker);
    struct rt_why why = {{0}};
    const struct offload_settings hadoop = {.driver = "filesystem", .folder = "hdfs://a:hush@b/c"};
    cr_expect_eq(offload_settings_check(&hadoop, &why), RT_EINVAL);
    cr_expect_null(strstr(why.text, "hush"), "%s", why.text);
}

static struct offload_settings restricted(const char *members, bool was_operators,
                                          struct rt_arena *arena) {
    json_t *broker = object_of(conf), *policy = object_of(members);
    json_t *merged =
        offload_layers_merge(&(struct offload_layers){.topic = policy, .broker = broker});
    struct offload_settings settings;
    offload_settings_read(merged, arena, &settings);
    (void)offload_places_restrict(&places, broker, was_operators, &settings, arena);
    json_decref(merged);
    json_decref(broker);
    json_decref(policy);
    return settings;
}

Test(broker_offload_places, old_ledgers_get_the_brokers_credentials_only_at_trusted_servers) {
    struct rt_arena arena = {0};
    cr_expect_not(restricted(BUCKET("unlisted"), false, &arena).is_anonymous);
    cr_expect_not(restricted(ENDPOINT("https://elsewhere") KEYS, false, &arena).is_anonymous);
    cr_expect_not(restricted(ENDPOINT("https://former"), true, &arena).is_anonymous);
    cr_expect(restricted(ENDPOINT("https://elsewhere"), false, &arena).is_anonymous);
    cr_expect(restricted(ENDPOINT("https://elsewhere") KEY_ID, false, &arena).is_anonymous);
    cr_expect_str_eq(restricted(ROLE("arn:other"), true, &arena).role, "");
    rt_arena_fini(&arena);
}
