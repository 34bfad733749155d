// Logging in, permissions, and how they end, without any protocol.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/service/identity.h"
#include "broker/topic/allowance.h"
#include "tests/sim/service/stage.h"

#define TENANT "/admin/policies/public"
#define ADMINS(roles) "{\"allowedClusters\":[\"c\"],\"adminRoles\":[" roles "]}"
#define SPACE "/admin/policies/public/default"
#define GRANTS(roles) \
    "{\"replication_clusters\":[\"c\"],\"auth_policies\":{\"namespace_auth\":{" roles "}}}"

static struct {
    struct broker_principal principal;
    struct broker_permission permission;
    struct broker_grant grants[3];
    const char *role, *proxy, *topic;
    enum broker_action action;
    uint64_t valid_s;
    bool can_renew, is_answered;
    rt_err err;
    char losses[16];  // n: needs renewal; e: expired; a digit: the grant that was revoked
} client;

static void on_lost(struct broker_principal *principal, enum broker_access_loss loss,
                    struct broker_grant *grant) {
    cr_assert_eq(principal, &client.principal);
    cr_assert_eq(grant != NULL, loss == BROKER_ACCESS_REVOKED);
    size_t letter = grant ? 2 + (size_t)(grant - client.grants) : loss == BROKER_ACCESS_EXPIRED;
    client.losses[strlen(client.losses)] = "ne012"[letter];
}

static void login(struct broker_service *service) {
    char token[STAGE_TOKEN_SIZE];
    struct rt_why why = {{0}};
    const struct broker_login given = {
        .method = RT_BYTES_LITERAL("token"),
        .data =
            stage_token(service, client.proxy ? client.proxy : client.role, client.valid_s, token),
        .original_role = rt_bytes_of(client.proxy ? client.role : ""),
        .can_renew = client.can_renew};
    broker_principal_init(&client.principal, service, on_lost);
    cr_assert(!broker_principal_login(&client.principal, &given, &why), "%s", why.text);
}

static void renew(struct broker_service *service) {
    char token[STAGE_TOKEN_SIZE];
    struct rt_why why = {{0}};
    const struct broker_login given = {
        .password = stage_token(service, client.role, client.valid_s, token)};
    client.err = broker_principal_renew(&client.principal, &given, &why);
}

static void leave(struct broker_service *service) {
    (void)service;
    broker_permission_abandon(&client.permission);
    for (size_t i = 0; i < 3; i++) broker_grant_end(&client.grants[i]);
    broker_principal_fini(&client.principal);
}

static void on_permission(struct broker_permission *permission, rt_err err) {
    (void)permission;
    cr_assert_not(client.is_answered);
    client.err = err;
    client.is_answered = true;
}

static void check_begin(struct broker_service *service) {
    struct broker_name name;
    const struct broker_access access = {.action = client.action, .topic = &name};
    (void)service;
    cr_assert(!broker_name_parse(rt_bytes_of(client.topic), &name));
    client.is_answered = false;
    broker_permission_check(&client.permission, &client.principal, &access, on_permission);
    cr_assert_not(client.is_answered);
}

static rt_err check(enum broker_action action, const char *topic) {
    client.action = action;
    client.topic = topic;
    stage_call(client.principal.service, check_begin);
    stage_wait(&client.is_answered);
    return client.err;
}

static void begin_as(const char *role) {
    stage_open(&(struct stage_options){.seed = 1});
    stage_record_set(SPACE, GRANTS("\"app\":[\"produce\",\"consume\"],\"proxy\":[\"produce\"]"));
    client.role = role;
    stage_call(stage_service(0, 1), login);
}

static void finish(void) {
    stage_call(client.principal.service, leave);
    stage_close();
}

static const char topic[] = "persistent://public/default/t";

// LOGGING IN

static void expect_login(struct broker_service *service, struct broker_login given, rt_err err,
                         const char *role, const char *method) {
    struct broker_principal principal;
    struct rt_why why = {{0}};
    broker_principal_init(&principal, service, on_lost);
    cr_expect_eq(broker_principal_login(&principal, &given, &why), err, "%s", why.text);
    cr_expect_eq(principal.is_known, !err);
    cr_expect_str_eq(principal.role ? principal.role : "", role);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&principal.method), rt_bytes_of(method)), "%s", role);
    cr_expect_eq(broker_principal_is_superuser(&principal), strcmp(role, "admin") == 0);
    broker_principal_fini(&principal);
}

static void logins_try(struct broker_service *service) {
    char text[STAGE_TOKEN_SIZE], proxy_text[STAGE_TOKEN_SIZE];
    const struct rt_bytes token = stage_token(service, "app", 0, text),
                          proxy = stage_token(service, "proxy", 0, proxy_text),
                          admin = RT_BYTES_LITERAL("admin"), app = RT_BYTES_LITERAL("app"),
                          wrong = RT_BYTES_LITERAL("1234567");
    const struct {
        struct broker_login given;
        rt_err err;
        const char *role, *method;
    } cases[] = {{{.user = admin, .password = wrong}, RT_EBUSY, "", ""},  // it needs a hash
                 {{.user = app, .password = wrong}, RT_EBUSY, "", ""},    // so does an unknown name
                 {{.user = admin, .password = token}, RT_OK, "app", "token"},
                 {{.password = token, .forgets_credentials = true}, RT_OK, "app", ""},
                 {{.password = {token.data, token.size - 2}}, RT_EACCESS, "", ""},
                 {{.user = admin}, RT_EACCESS, "", ""},
                 {{.certificate = "admin"}, RT_EACCESS, "", ""},  // that provider is not configured
                 {{.password = proxy, .original_role = app}, RT_OK, "app", ""},
                 {{.password = proxy}, RT_EREFUSED, "", ""},
                 {{.password = token, .original_role = admin}, RT_EREFUSED, "", ""},
                 {{.password = token, .claims_proxy = true}, RT_EREFUSED, "", ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        expect_login(service, cases[i].given, cases[i].err, cases[i].role, cases[i].method);
}

Test(service_identity, only_credentials_give_a_role) {
    stage_open(&(struct stage_options){.seed = 1});
    stage_call(stage_service(0, 1), logins_try);
    stage_close();
}

enum { STORM = 200 };
static struct {
    struct broker_principal principals[STORM + 1];
    size_t ended, hashed, place;  // `place`: wrong passwords that were hashed before the last login
    bool is_over;
} storm;

static void on_storm_login(struct broker_principal *principal, rt_err err, const char *why) {
    bool is_last = principal == &storm.principals[STORM];
    cr_expect(is_last ? !err : err == RT_EACCESS || err == RT_EBUSY, "%s", why);
    if (is_last) cr_expect_str_eq(principal->role, "admin");
    if (is_last) storm.place = storm.hashed;
    storm.hashed += err == RT_EACCESS;
    broker_principal_fini(principal);
    storm.is_over = ++storm.ended == STORM;
}

// The first client leaves while its password waits.
static void storm_begin(struct broker_service *service) {
    for (unsigned i = 0; i <= STORM; i++) {
        char password[16];
        snprintf(password, sizeof(password), "%u", i < STORM ? i : 123456);
        const struct broker_login given = {.user = RT_BYTES_LITERAL("admin"),
                                           .password = rt_bytes_of(password),
                                           .peer = i < STORM ? "storm:1" : "good:1",
                                           .done = on_storm_login};
        broker_principal_init(&storm.principals[i], service, on_lost);
        cr_assert_eq(broker_principal_login(&storm.principals[i], &given, NULL), RT_EAGAIN);
    }
    broker_principal_fini(&storm.principals[0]);
}

static void results_recall(struct broker_service *service) {
    struct broker_login given = {.method = RT_BYTES_LITERAL("basic"),
                                 .data = RT_BYTES_LITERAL("admin:123456"),
                                 .peer = "good:2"};
    expect_login(service, given, RT_OK, "admin", "basic");
    given.peer = "storm:2";
    expect_login(service, given, RT_EBUSY, "", "");
}

Test(service_identity, a_right_password_overtakes_a_storm_and_is_remembered_for_its_host) {
    stage_open(&(struct stage_options){.seed = 1});
    stage_call(stage_service(0, 1), storm_begin);
    stage_wait(&storm.is_over);
    cr_expect_lt(storm.place, 10);
    stage_call(stage_service(0, 1), results_recall);
    stage_close();
}

// PERMISSIONS

Test(service_identity, a_client_behind_a_proxy_needs_the_permission_of_both) {
    client.proxy = "proxy";
    begin_as("app");
    cr_expect_eq(check(BROKER_PRODUCE, topic), RT_OK);
    cr_expect_eq(check(BROKER_CONSUME, topic), RT_EACCESS);
    cr_expect_eq(check(BROKER_PRODUCE, "persistent://pulsar/system/t"), RT_EACCESS);
    cr_expect_eq(check(BROKER_PRODUCE, "persistent://nobody/space/t"), RT_ENOTFOUND);
    finish();
}

static void without_login(struct broker_service *service) {
    broker_principal_init(&client.principal, service, on_lost);
}

Test(service_identity, a_client_that_has_not_logged_in_may_do_nothing) {
    stage_open(&(struct stage_options){.seed = 1, .flag = "--authorizationEnabled=false"});
    stage_call(stage_service(0, 0), without_login);
    cr_expect_eq(check(BROKER_LOOKUP, topic), RT_EACCESS);
    finish();
}

Test(service_identity, an_outage_is_no_refusal) {
    begin_as("app");
    stage_metadata_cut();
    cr_expect_eq(check(BROKER_PRODUCE, topic), RT_EUNREACHABLE);
    rt_sim_heal_all(stage.world.sim);
    stage_pass_ms(10000);
    cr_expect_eq(check(BROKER_PRODUCE, topic), RT_OK);
    finish();
}

static void check_and_leave(struct broker_service *service) {
    check_begin(service);
    leave(service);
    memset(&client.principal, 0xa5, sizeof(client.principal));
    memset(&client.permission, 0xa5, sizeof(client.permission));
}

Test(service_identity, an_abandoned_check_touches_nothing_of_its_caller) {
    begin_as("app");
    client.topic = topic;
    stage_call(client.principal.service, check_and_leave);
    stage_close();
    cr_expect_not(client.is_answered);
}

// EXPIRY

Test(service_identity, expired_credentials_end_every_permission) {
    client.valid_s = 25;
    begin_as("admin");
    stage_pass_ms(24000);
    cr_expect_eq(check(BROKER_PRODUCE, topic), RT_OK);
    cr_expect_str_empty(client.losses);
    stage_pass_ms(60000);
    cr_expect_str_eq(client.losses, "e");
    cr_expect_eq(check(BROKER_PRODUCE, topic), RT_EACCESS);
    stage_call(client.principal.service, renew);
    cr_expect_eq(client.err, RT_EACCESS);
    finish();
}

Test(service_identity, only_credentials_of_the_same_role_renew) {
    client.valid_s = 25;
    client.can_renew = true;
    begin_as("app");
    stage_pass_ms(31000);
    cr_expect_str_eq(client.losses, "n");
    stage_call(client.principal.service, renew);
    cr_expect_eq(client.err, RT_OK);
    stage_pass_ms(30000);
    cr_expect_str_eq(client.losses, "nn");
    client.role = "admin";
    stage_call(client.principal.service, renew);
    cr_expect_eq(client.err, RT_EACCESS);
    cr_expect_str_eq(client.principal.role, "app");
    stage_pass_ms(10000);
    cr_expect_str_eq(client.losses, "nne");
    finish();
}

// REVOCATION

// The first grant is one to produce, the others are to consume.
static void grants_watch(struct broker_service *service) {
    struct broker_name name;
    (void)service;
    cr_assert(!broker_name_parse(rt_bytes_of(topic), &name));
    for (size_t i = 0; i < 3; i++) {
        const struct broker_access access = {.action = i ? BROKER_CONSUME : BROKER_PRODUCE,
                                             .topic = &name,
                                             .subscription = rt_bytes_of(i ? "s" : "")};
        broker_grant_watch(&client.grants[i], &client.principal, &access);
    }
}

Test(service_identity, grants_outlast_an_outage_and_end_with_their_permission) {
    begin_as("app");
    stage_call(client.principal.service, grants_watch);
    stage_pass_ms(1000);
    stage_metadata_cut();
    stage_pass_ms(90000);  // the sessions expire
    rt_sim_heal_all(stage.world.sim);
    stage_pass_ms(30000);
    cr_expect_str_empty(client.losses);
    stage_record_set(SPACE, "{not JSON");
    stage_pass_ms(3000);
    cr_expect_str_empty(client.losses);
    stage_record_set(SPACE, GRANTS("\"app\":[\"produce\"]"));
    stage_pass_ms(3000);
    cr_expect_str_eq(client.losses, "12");
    stage_record_set(SPACE, GRANTS(""));
    stage_pass_ms(1000);
    cr_expect_str_eq(client.losses, "120");
    finish();
}

Test(service_identity, a_permission_that_ends_before_its_grant_begins_is_revoked) {
    begin_as("app");
    cr_expect_eq(check(BROKER_CONSUME, topic), RT_OK);
    stage_record_set(SPACE, GRANTS("\"app\":[\"produce\"]"));
    stage_call(client.principal.service, grants_watch);
    stage_pass_ms(1000);
    cr_expect_str_eq(client.losses, "12");
    stage_call(client.principal.service, grants_watch);  // now the records are known
    stage_pass_ms(1000);
    cr_expect_str_eq(client.losses, "1212");
    finish();
}

static const struct revocation { const char *path, *before, *after; } * revocation;

static void on_revocation_written(struct meta_record_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
}

static void revocation_begin(struct broker_service *service) {
    static struct meta_record_op op;
    meta_record_write(broker_service_records(service), &op, rt_bytes_of(revocation->path),
                      rt_bytes_of(revocation->after), -1, on_revocation_written);
}

Test(service_identity, a_revocation_is_noticed_at_any_moment_of_reading_the_records) {
    static const struct revocation revocations[] = {
        {SPACE, GRANTS("\"app\":[\"produce\",\"consume\"]"), GRANTS("")},
        {TENANT, ADMINS("\"app\""), ADMINS("")}};
    begin_as("app");
    for (revocation = revocations; revocation < revocations + 2; revocation++) {
        for (unsigned lead_us = 0; lead_us < 5000; lead_us += 50) {
            memset(client.losses, 0, sizeof(client.losses));
            stage_record_set(revocation->path, revocation->before);
            stage_call(stage_service(1, 0), revocation_begin);
            rt_sim_run_for(stage.world.sim, lead_us * RT_NS_PER_US);
            stage_call(client.principal.service, grants_watch);
            stage_pass_ms(200);
            cr_assert_str_eq(client.losses, "012", "%s, %u us", revocation->path, lead_us);
        }
    }
    finish();
}

static void on_first_revoked(struct broker_grant *grant) {
    on_lost(&client.principal, BROKER_ACCESS_REVOKED, grant);
    leave(NULL);
}

Test(service_identity, a_revocation_may_end_the_whole_client) {
    begin_as("app");
    client.grants[0].revoked = on_first_revoked;
    stage_call(client.principal.service, grants_watch);
    stage_record_set(SPACE, GRANTS(""));
    stage_pass_ms(1000);
    cr_expect_str_eq(client.losses, "0");
    stage_close();
}

// SHARES

static void shares_try(struct broker_service *service) {
    struct broker_principal same, other, admin;
    struct broker_principal *all[] = {&same, &other, &admin};
    for (size_t i = 0; i < 3; i++) broker_principal_init(all[i], service, NULL);
    broker_principal_copy(&same, &client.principal);
    broker_principal_assume(&other, "other", NULL);
    broker_principal_assume(&admin, "admin", NULL);
    size_t max = broker_principal_allowance(&client.principal)->max_bytes;
    broker_principal_charge(&client.principal, max - 1);
    cr_expect(broker_principal_admits(&same, 1, "peer"));
    cr_expect_not(broker_principal_admits(&same, 2, "peer"));
    cr_expect(broker_principal_admits(&other, max / 2, "peer"));
    // The machine's memory for state is twice `max`, and an account leaves an eighth to others.
    cr_expect_not(broker_principal_admits(&other, max, "peer"));
    cr_expect(broker_principal_admits(&admin, max + 1, "peer"));
    broker_principal_release(&client.principal, max - 1);
    uint64_t now_ns = rt_loop_now(service->loop);
    cr_expect_eq(broker_principal_charge_time(&client.principal, now_ns, 100), 200);
    cr_expect_eq(broker_principal_charge_time(&same, now_ns, 100), 400);
    cr_expect_eq(broker_principal_charge_time(&admin, now_ns, 100), 0);
    for (size_t i = 0; i < 3; i++) broker_principal_fini(all[i]);
}

Test(service_identity, the_principals_of_a_role_share_memory_and_time) {
    begin_as("app");
    stage_call(client.principal.service, shares_try);
    finish();
}
