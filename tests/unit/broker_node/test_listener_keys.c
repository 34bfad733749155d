// The keys of broker.conf that rows of the table of listeners bring.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/node/listener_table.h"
#include "runtime/config/config_reference.h"

struct first_settings {
    bool is_on;
};

struct second_settings {
    char *url;
    int64_t max;
};

static bool has_url(const void *settings) {
    return ((const struct second_settings *)settings)->url[0] != '\0';
}

static const struct rt_option first_keys[] = {
    {.name = "firstEnabled", .type = RT_OPTION_BOOL, .fallback = "false", .help = "On."}};
static const struct rt_option second_keys[] = {
    {.name = "secondUrl", .type = RT_OPTION_TEXT, .fallback = "", .help = "Address."},
    {.name = "secondMaxClients",
     .type = RT_OPTION_INT,
     .offset = offsetof(struct second_settings, max),
     .fallback = "7",
     .max = 100,
     .help = "Limit."}};
static const char *const protecting[] = {"secondMaxClients", NULL};

static const struct broker_listener_kind first = {.keys = first_keys,
                                                  .key_count = 1,
                                                  .settings_size = sizeof(struct first_settings)},
                                         second = {.keys = second_keys,
                                                   .key_count = 2,
                                                   .settings_size = sizeof(struct second_settings),
                                                   .protecting_keys = protecting,
                                                   .is_enabled = has_url};
static const struct broker_listener_kind *const rows[] = {&first, &second, NULL};

static rt_err load(const struct rt_option_table *keys, struct broker_config *config, int count,
                   const char *const *flags) {
    struct rt_config_report report = {0};
    const struct rt_config_source source = {.argc = count, .argv = flags};
    rt_err err = rt_config_load(keys, config, &source, &report, NULL, NULL);
    rt_config_report_fini(&report);
    return err;
}

Test(broker_listener_keys, each_row_gets_its_own_values) {
    const char *const flags[] = {"--second-url=x://y", "--firstEnabled", "--clusterName=c"};
    struct broker_config config = {0};
    struct rt_option_table keys;
    broker_listener_keys_open(rows, &keys);
    cr_assert_eq(load(&keys, &config, 3, flags), RT_OK);
    const struct first_settings *one = broker_listener_settings(rows, 0, &config);
    const struct second_settings *two = broker_listener_settings(rows, 1, &config);
    cr_expect(one->is_on);
    cr_expect_str_eq(two->url, "x://y");
    cr_expect_eq(two->max, 7);
    cr_expect_str_eq(config.cluster, "c");
    rt_config_fini(&keys, &config);
    broker_node_keys_close(&keys);
}

Test(broker_listener_keys, a_listener_is_off_by_default_and_without_its_keys) {
    struct broker_config config = {0}, bare = {0};
    struct rt_option_table keys;
    broker_listener_keys_open(rows, &keys);
    rt_config_defaults(&keys, &config);
    rt_config_defaults(&broker_options, &bare);
    cr_expect_null(broker_listener_settings(rows, 1, &config));
    cr_expect_null(broker_listener_settings(rows, 1, &bare));
    cr_expect_not_null(broker_listener_settings(broker_listener_table, 0, &bare));
    rt_config_fini(&keys, &config);
    rt_config_fini(&broker_options, &bare);
    broker_node_keys_close(&keys);
}

Test(broker_listener_keys, they_are_checked_and_documented_like_other_keys) {
    const char *const flags[] = {"--secondMaxClients=101"};
    struct broker_config config = {0};
    struct rt_option_table keys;
    struct rt_buf page = {0};
    struct rt_why why = {{0}};
    broker_listener_keys_open(rows, &keys);
    cr_expect_eq(load(&keys, &config, 1, flags), RT_EINVAL);
    cr_expect(rt_config_is_near_miss(&keys, "secondMaxClient", &why));
    cr_expect(rt_config_is_near_miss(&keys, "authenticationEnable", &why));
    rt_config_print_subjects(&keys, NULL, &page);
    cr_expect(memmem(page.data, page.size, "secondUrl", strlen("secondUrl")));
    rt_buf_fini(&page);
    rt_config_fini(&keys, &config);
    broker_node_keys_close(&keys);
}
