// Records about brokers, as Pulsar's write and read them.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/cluster/owners/registration.h"

static const struct broker_registration here = {
    .id = "a:8080",
    .urls = {"pulsar://a:6650", "", "http://a:8080", ""},
    .listeners = {"in:pulsar://10.0.0.1:6650, out:pulsar+ssl://b.example:6651", "in"}};

Test(broker_registration, a_bundle_is_signed_as_pulsar_does) {
    static const char wanted[] =
        "{\"nativeUrl\":\"pulsar://a:6650\",\"nativeUrlTls\":null,\"httpUrl\":\"http://a:8080\","
        "\"httpUrlTls\":null,\"disabled\":false,\"advertisedListeners\":{\"in\":{"
        "\"brokerServiceUrl\":\"pulsar://10.0.0.1:6650\",\"brokerServiceUrlTls\":null,"
        "\"brokerHttpUrl\":null,\"brokerHttpsUrl\":null},\"out\":{\"brokerServiceUrl\":null,"
        "\"brokerServiceUrlTls\":\"pulsar+ssl://b.example:6651\",\"brokerHttpUrl\":null,"
        "\"brokerHttpsUrl\":null}}}";
    struct rt_buf record = {0};
    broker_registration_print_owner(&here, &record);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&record), rt_bytes_of(wanted)), "%.*s", (int)record.size,
              (const char *)record.data);
    rt_buf_fini(&record);
}

static json_t *report_of(const struct broker_registration *registration) {
    static const char *const bundles[] = {"t/n/0x00000000_0xffffffff"};
    const struct broker_load_usage usage[BROKER_LOAD_RESOURCES] = {{50, 200}};
    const struct broker_load_stats stats = {.traffic = {.messages_in = 3}, .topics = 2};
    const struct broker_load load = {"4.0", 1, 2, usage, bundles, &stats, 1, 0};
    struct rt_buf record = {0};
    json_t *value = NULL;
    broker_registration_print_report(registration, &load, &record);
    cr_assert(!rt_json_parse(rt_buf_bytes(&record), &value, NULL));
    rt_buf_fini(&record);
    return value;
}

Test(broker_registration, both_kinds_of_records_say_where_a_broker_is) {
    struct rt_arena arena = {0};
    struct broker_urls urls;
    json_t *report = report_of(&here);
    cr_expect(broker_urls_read(report, "", &arena, &urls));
    cr_expect_str_eq(urls.service, "pulsar://a:6650");
    cr_expect_str_eq(urls.service_tls, "");
    cr_expect_str_eq(urls.web, "http://a:8080");
    cr_expect(broker_registration_has_left(&here, &urls, 1));
    cr_expect(broker_urls_read(report, "out", &arena, &urls));
    cr_expect_str_eq(urls.service, "");
    cr_expect_str_eq(urls.service_tls, "pulsar+ssl://b.example:6651");
    cr_expect_str_eq(urls.web, "http://a:8080");
    cr_expect(!broker_urls_read(report, "other", &arena, &urls));
    cr_expect_eq(json_integer_value(json_object_get(report, "numBundles")), 1);
    cr_expect_eq(json_integer_value(json_object_get(report, "numTopics")), 2);
    cr_expect_eq(json_real_value(json_object_get(json_object_get(report, "cpu"), "usage")), 50);
    json_decref(report);
    rt_arena_fini(&arena);
}

Test(broker_registration, a_record_without_addresses_is_nobodys) {
    struct rt_arena arena = {0};
    struct broker_urls urls;
    const struct broker_registration silent = {.id = "", .urls = {"", "", "", ""}};
    cr_expect(broker_urls_read(NULL, "", &arena, &urls));
    cr_expect(!broker_registration_has_left(&silent, &urls, 1));
    rt_arena_fini(&arena);
}

Test(broker_registration, who_is_alone_has_left_whatever_is_older) {
    const struct broker_registration registration = {.urls = {"pulsar://a:1", "", "", ""},
                                                     .alone_since_ms = 100};
    const struct broker_urls other = {"pulsar://b:2", "", "", ""};
    cr_expect(broker_registration_has_left(&registration, &other, 99));
    cr_expect(!broker_registration_has_left(&registration, &other, 100));
    cr_expect(broker_registration_has_left(&registration, &registration.urls, 100));
}

Test(broker_registration, both_registrations_have_the_addresses_of_other_protocols) {
    static const struct broker_address protocols[] = {
        {.listener = "nng", .url = "tcp://a:7", .url_tls = "tls+tcp://a:8"}, {0}};
    const struct broker_load_usage usage[BROKER_LOAD_RESOURCES] = {0};
    struct broker_registration registration = here;
    struct rt_buf texts[3] = {0};
    json_t *records[3] = {0};
    struct rt_arena arena = {0};
    struct broker_urls urls;
    registration.protocols = protocols;
    broker_registration_print_report(
        &registration, &(struct broker_load){.version = "1", .usage = usage}, &texts[0]);
    broker_registration_print_lookup(&registration, "1", 0, &texts[1]);
    broker_registration_print_owner(&registration, &texts[2]);
    for (size_t i = 0; i < 3; i++)
        cr_assert(!rt_json_parse(rt_buf_bytes(&texts[i]), &records[i], NULL));
    for (size_t i = 0; i < 2; i++) {
        cr_expect(broker_records_are_of_same_broker(records[i], records[2]));
        cr_expect_not(broker_urls_read_protocol(records[i], "mqtt", &arena, &urls));
        cr_assert(broker_urls_read_protocol(records[i], "nng", &arena, &urls));
        cr_expect_str_eq(urls.service, "tcp://a:7");
        cr_expect_str_eq(urls.service_tls, "tls+tcp://a:8");
    }
    cr_expect_not(broker_records_are_of_same_broker(NULL, NULL));
    for (size_t i = 0; i < 3; i++) {
        json_decref(records[i]);
        rt_buf_fini(&texts[i]);
    }
    rt_arena_fini(&arena);
}
