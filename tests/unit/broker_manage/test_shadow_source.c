// The permission to create a shadow topic, which shows the messages of its source. The test answers
// instead of the metadata service.
#include <criterion/criterion.h>

#include "broker/auth/tables/tables.h"
#include "broker/service/manage/shadow_source.h"

static unsigned allowed;
static int refusal;

void __wrap_manage_permit(struct manage_job *job, enum broker_action action,
                          const struct broker_name *topic, broker_step_fn *next);

void __wrap_manage_permit(struct manage_job *job, enum broker_action action,
                          const struct broker_name *topic, broker_step_fn *next) {
    if (!rt_bytes_equal(topic->tenant, RT_BYTES_LITERAL("t")))
        return next(&job->steps, RT_ENOTFOUND);
    cr_expect(rt_bytes_equal(topic->space, RT_BYTES_LITERAL("n")));
    const struct broker_access_request request = {.action = action, .topic = topic};
    const struct broker_authority by = broker_auth_authority(job->service->auth);
    json_t *admins = json_pack("{s:[s]}", "adminRoles", "lead");
    json_t *grants = json_pack("{s:{s:{s:[s], s:[s]}}}", "auth_policies", "namespace_auth",
                               "reader", "consume", "writer", "produce");
    const struct broker_asking asking = {{job->role}, job->lists, admins, grants, &request};
    job->steps.decision = broker_decide(&by, &asking);
    json_decref(admins);
    json_decref(grants);
    next(&job->steps, job->steps.decision.err);
}

static void on_refused(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    (void)steps;
    (void)why;
    refusal = broker_manage_status(error);
}

static void on_allowed(struct manage_job *job) {
    (void)job;
    allowed++;
}

// Returns the status of the refusal; 0: the topic may be created.
static int ask(const struct broker_auth *auth, const char *role, const char *source) {
    struct broker_service service = {.auth = auth};
    struct rt_arena arena = {0};
    json_t *properties = json_pack("{s:s}", BROKER_SHADOW_SOURCE, source);
    struct manage_job job = {.steps.refused = on_refused,
                             .service = &service,
                             .role = role,
                             .is_superuser = broker_auth_is_superuser(auth, role, NULL),
                             .arena = &arena};
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("persistent://own/n/copy"), &job.name), RT_OK);
    allowed = 0;
    refusal = 0;
    shadow_source_check(&job, properties, on_allowed);
    cr_expect_eq(allowed, refusal == 0);
    json_decref(properties);
    rt_arena_fini(&arena);
    return refusal;
}

Test(broker_shadow_source, needs_the_permission_to_consume) {
    static const char *const flags[] = {"--authenticationEnabled=true",
                                        "--authorizationEnabled=true", "--superUserRoles=admin"};
    const struct rt_config_source given = {.argc = 3, .argv = flags};
    struct rt_config_report report = {0};
    struct broker_config config;
    struct broker_auth *auth;
    struct rt_why why = {{0}};
    cr_assert_eq(rt_config_load(&broker_options, &config, &given, &report, NULL, NULL), RT_OK);
    rt_config_report_fini(&report);
    cr_assert_eq(broker_auth_open(NULL, &config, &auth, &why), RT_OK, "%s", why.text);
    broker_tables_start_empty(broker_auth_tables(auth));
    cr_expect_eq(ask(auth, "reader", "persistent://t/n/x"), 0);
    cr_expect_eq(ask(auth, "lead", "persistent://t/n/x"), 0);
    cr_expect_eq(ask(auth, "admin", "persistent://other/n/x"), 0);
    cr_expect_eq(ask(auth, "writer", "persistent://t/n/x"), 401);
    cr_expect_eq(ask(auth, "stranger", "persistent://t/n/x"), 401);
    cr_expect_eq(ask(auth, "lead", "persistent://other/n/x"), 401);
    cr_expect_eq(ask(auth, "admin", "non-persistent://t/n/x"), 412);
    cr_expect_eq(ask(auth, "admin", ""), 412);
    broker_auth_close(auth);
    rt_config_fini(&broker_options, &config);
}
