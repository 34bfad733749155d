// Configuration keys of Pulsar and BookKeeper that Geminga does not implement, the environment
// variables that Pulsar's container images accept, and the generated reference page.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "runtime/config/config_reference.h"

struct sample {
    bool authenticates;
    int64_t size_mb, age_s;
    char *provider, *password, *params;
};

#define SAMPLE(field) .offset = offsetof(struct sample, field)
static const struct rt_option options[] = {
    {.name = "authenticationEnabled",
     .type = RT_OPTION_BOOL,
     SAMPLE(authenticates),
     .fallback = "false",
     .help = "Refuse clients that do not authenticate."},
    {.name = "retentionSizeInMB",
     .type = RT_OPTION_INT,
     SAMPLE(size_mb),
     .fallback = "0",
     .min = -1,
     .max = 1 << 20,
     .unit_bytes = 1 << 20,
     .help = "Size that is kept."},
    {.name = "retentionTime",
     .type = RT_OPTION_INT,
     SAMPLE(age_s),
     .fallback = "0",
     .min = -1,
     .max = 1 << 20,
     .unit_ns = 1000000000,
     .help = "Time that it is kept."},
    {.name = "authorizationProvider",
     .type = RT_OPTION_TEXT,
     SAMPLE(provider),
     .fallback = "Ours",
     .help = "Class."},
    {.name = "ledgerPassword",
     .type = RT_OPTION_TEXT,
     SAMPLE(password),
     .fallback = "",
     .help = "Password."},
    {.name = "clientAuthenticationParameters",
     .type = RT_OPTION_TEXT,
     SAMPLE(params),
     .fallback = "",
     .help = "Token."},
};
static const struct rt_foreign_key foreign[] = {
    {"numHttpServerThreads", RT_FOREIGN_HARMLESS, "8", "Threads of the HTTP server.", NULL},
    {"offloadDriver", RT_FOREIGN_WARNED, "|none", "Where old ledgers go.",
     "ledgers are not offloaded"},
    {"zkEnableSecurity", RT_FOREIGN_REFUSED, "false", "Creates nodes with ACLs.",
     "nodes are open to everybody"},
    {"authorizationProvider", RT_FOREIGN_REFUSED, "Ours", "Class.", "only Ours decides"},
    {"keyStore*", RT_FOREIGN_REFUSED, "", "Java key stores.", "use PEM files"},
};
static const struct rt_option_table table = {.name = "sample.conf",
                                             .options = options,
                                             .count = sizeof(options) / sizeof(options[0]),
                                             .env_bare = true,
                                             .env_prefix = "BK_",
                                             .foreign = foreign,
                                             .foreign_count = sizeof(foreign) / sizeof(foreign[0])};

struct loaded {
    struct sample config;
    struct rt_config_report report;
    rt_err err;
};

static struct loaded load(const char *text, const char *const *environment) {
    struct loaded l = {.err = RT_OK};
    char path[] = "/tmp/geminga_config_XXXXXX";
    int fd = mkstemp(path);
    cr_assert(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    close(fd);
    const struct rt_config_source source = {.file = path, .environment = environment};
    l.err = rt_config_load(&table, &l.config, &source, &l.report, NULL, NULL);
    rt_buf_append(&l.report.text, RT_BYTES("", 1));
    unlink(path);
    return l;
}

static bool says(const struct loaded *l, const char *words) {
    return strstr((const char *)l->report.text.data, words) != NULL;
}

static void loaded_fini(struct loaded *l) {
    rt_config_fini(&table, &l->config);
    rt_config_report_fini(&l->report);
}

Test(runtime_config_foreign, keys_without_effect_give_no_warning) {
    struct loaded l = load(
        "numHttpServerThreads=64\noffloadDriver=NONE\nzkEnableSecurity=no\nkeyStorePath=\n"
        "authorizationProvider=Ours\nunknownWithoutValue=\n",
        NULL);
    cr_expect_eq(l.err, RT_OK);
    cr_expect_eq(l.report.warnings + l.report.errors, 0, "%s", (char *)l.report.text.data);
    loaded_fini(&l);
}

Test(runtime_config_foreign, an_unsupported_value_gives_one_warning) {
    struct loaded l = load("\noffloadDriver=s3\n", NULL);
    cr_expect_eq(l.err, RT_OK);
    cr_expect(says(&l, ":2: warning: offloadDriver=s3 has no effect: ledgers are not offloaded"));
    cr_expect_eq(l.report.warnings, 1);
    loaded_fini(&l);
}

Test(runtime_config_foreign, unsupported_security_settings_are_errors) {
    struct loaded l =
        load("zkEnableSecurity=TRUE\nkeyStorePassword=abc\nauthorizationProvider=Other\n", NULL);
    cr_expect_eq(l.err, RT_EINVAL);
    cr_expect_eq(l.report.errors, 3);
    cr_expect(says(&l, ":1: error: zkEnableSecurity=TRUE is not supported: nodes are open"));
    cr_expect(says(&l, ":2: error: keyStorePassword=*** is not supported: use PEM files"));
    cr_expect(says(&l, ":3: error: authorizationProvider=Other is not supported: only Ours"));
    loaded_fini(&l);
}

Test(runtime_config_foreign, a_foreign_key_with_a_star_applies_to_each_matching_key) {
    struct loaded l = load("keyStore.1=a\nkeyStore.2=b\nkeyStore.3=c\nkeyStore.2=\n", NULL);
    cr_expect_eq(l.report.errors, 2, "%s", (char *)l.report.text.data);
    cr_expect(says(&l, ":1: error: keyStore.1=a") && says(&l, ":3: error: keyStore.3=c"));
    loaded_fini(&l);
}

Test(runtime_config_foreign, environment_variables_of_pulsars_container_images_set_keys) {
    const char *const prefixed[] = {"PULSAR_PREFIX_authenticationEnabled=true",
                                    "retentionSizeInMB=\"7\"", "port=1", NULL};
    struct loaded l = load("authenticationEnabled=false\n", prefixed);
    cr_expect_eq(l.err, RT_OK, "%s", (char *)l.report.text.data);
    cr_expect(l.config.authenticates && l.config.size_mb == 7);
    loaded_fini(&l);
    const char *const bare[] = {"zkEnableSecurity=true", NULL};
    l = load("", bare);
    cr_expect(l.err && says(&l, "environment: error: zkEnableSecurity=true is not supported"));
    loaded_fini(&l);
    const char *const unknown[] = {"PULSAR_PREFIX_authenticationEnabeld=true", NULL};
    l = load("", unknown);
    cr_expect(says(&l, "environment: warning: unknown key authenticationEnabeld; did you mean"));
    loaded_fini(&l);
    const char *const other[] = {"BK_retentionSizeInMB=3", NULL};
    l = load("retentionSizeInMB=2\n", other);
    cr_expect_eq(l.config.size_mb, 3);
    loaded_fini(&l);
    const char *const own[] = {"PULSAR_PREFIX_retentionSizeInMB=1", "GEMINGA_retentionSizeInMB=2",
                               NULL};
    l = load("", own);
    cr_expect_eq(l.config.size_mb, 2);
    loaded_fini(&l);
}

Test(runtime_config_foreign, numbers_with_a_unit_accept_sizes_and_durations) {
    struct loaded l = load("retentionSizeInMB=2G\nretentionTime=1h\n", NULL);
    cr_expect_eq(l.err, RT_OK, "%s", (char *)l.report.text.data);
    cr_expect(l.config.size_mb == 2048 && l.config.age_s == 3600);
    loaded_fini(&l);
    l = load("retentionSizeInMB=-1\nretentionTime=-1\n", NULL);
    cr_expect(l.config.size_mb == -1 && l.config.age_s == -1);
    loaded_fini(&l);
    l = load("retentionSizeInMB=1K\nretentionTime=often\n", NULL);
    cr_expect(says(&l, "retentionSizeInMB=1K is not a size in whole MiB, or such as 64M"));
    cr_expect(says(&l, "retentionTime=often is not a duration in whole seconds"));
    loaded_fini(&l);
}

Test(runtime_config_foreign, the_reference_page_lists_every_key_once) {
    struct rt_buf page = {0};
    rt_config_print_subjects(&table, NULL, &page);
    rt_buf_append(&page, RT_BYTES("", 1));
    const char *text = (const char *)page.data;
    cr_expect(strstr(text, "| `retentionSizeInMB` | `0` | MiB: -1 to 1048576 | Size that is"));
    cr_expect(strstr(text, "Ignored keys\n\n| key |\n| --- |\n| `numHttpServerThreads` |\n"));
    cr_expect(strstr(text, "| `offloadDriver` |  | ledgers are not offloaded |\n"));
    cr_expect(strstr(text, "| `zkEnableSecurity` | `false` | nodes are open to everybody |\n"));
    const char *first = strstr(text, "`authorizationProvider`");
    cr_expect(first && !strstr(first + 1, "`authorizationProvider`"));
    rt_buf_fini(&page);
}

Test(runtime_config_foreign, an_option_is_listed_under_the_first_subject_that_matches) {
    const struct rt_config_subject subjects[] = {
        {"Empty", "nothing"}, {"Sizes", "other|size"}, {"Retention", "RETENTION"}, {NULL, NULL}};
    struct rt_buf page = {0};
    rt_config_print_subjects(&table, subjects, &page);
    rt_buf_append(&page, RT_BYTES("", 1));
    const char *at = (const char *)page.data;
    cr_expect_null(strstr(at, "Empty"));
    const char *const order[] = {"`ledgerPassword`", "### Sizes", "`retentionSizeInMB`",
                                 "### Retention", "`retentionTime`"};
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        at = strstr(at, order[i]);
        cr_assert_not_null(at, "%s", order[i]);
    }
    cr_expect_null(strstr(at, "`retentionSizeInMB`"));
    rt_buf_fini(&page);
}

Test(runtime_config_foreign, passwords_and_tokens_keep_quotes_and_comment_signs) {
    const char *const environment[] = {"GEMINGA_clientAuthenticationParameters='x' #2", NULL};
    struct loaded l = load("ledgerPassword=\"abc\" #1\n", environment);
    cr_expect_eq(l.err, RT_OK);
    cr_expect_str_eq(l.config.password, "\"abc\" #1");
    cr_expect_str_eq(l.config.params, "'x' #2");
    cr_expect_eq(l.report.warnings, 0, "%s", (char *)l.report.text.data);
    loaded_fini(&l);
    l = load("ledgerPassword=\"abc\"\nclientAuthenticationParameters=token:a #b\n", NULL);
    cr_expect_str_eq(l.config.password, "\"abc\"");
    cr_expect_str_eq(l.config.params, "token:a #b");
    loaded_fini(&l);
}

Test(runtime_config_foreign, reload_messages_hide_passwords_and_tokens) {
    struct loaded old = load("", NULL);
    struct loaded fresh = load("ledgerPassword=abc\nclientAuthenticationParameters=abc\n", NULL);
    struct rt_config_report report = {0};
    rt_config_reload(&table, &old.config, &fresh.config, &report);
    rt_buf_append(&report.text, RT_BYTES("", 1));
    cr_expect_eq(report.warnings, 2);
    cr_expect(strstr((char *)report.text.data, "ledgerPassword=*** needs a restart"));
    cr_expect_null(strstr((char *)report.text.data, "abc"));
    rt_config_report_fini(&report);
    loaded_fini(&old);
    loaded_fini(&fresh);
}
