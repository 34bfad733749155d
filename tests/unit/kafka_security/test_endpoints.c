// Lists of listeners, and their security protocols.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/core/endpoints.h"

Test(kafka_endpoints, a_listener_is_found_by_its_name) {
    const char *list = "PLAINTEXT://:9092, OUTSIDE://[::1]:9094";
    struct broker_endpoint found;
    cr_assert(kafka_endpoint_find(list, rt_bytes_of("OUTSIDE"), &found));
    cr_assert(rt_bytes_equal(found.host, rt_bytes_of("::1")) && found.port == 9094);
    cr_assert(kafka_endpoint_find(list, rt_bytes_of("PLAINTEXT"), &found));
    cr_assert(!found.host.size && found.port == 9092);
    cr_assert_not(kafka_endpoint_find(list, rt_bytes_of("SSL"), &found));
}

Test(kafka_endpoints, malformed_lists_are_refused) {
    const char *const lists[] = {"host:9092", "A://host", "A://h:65536", "A://h:1,A://h:2"};
    struct kafka_endpoints all;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        cr_assert_eq(kafka_endpoints_parse(lists[i], &all, NULL), RT_EINVAL, "%s", lists[i]);
}

Test(kafka_endpoints, a_name_without_a_protocol_is_not_taken_as_plain_text) {
    struct broker_endpoint endpoint = {.scheme = rt_bytes_of("OUT")};
    cr_assert_eq(kafka_endpoint_set_security(&endpoint, "OUTSIDE:SSL", NULL), RT_EINVAL);
    cr_assert_eq(kafka_endpoint_set_security(&endpoint, "OUTSIDE:SSL,OUT:SASL_SSL", NULL), RT_OK);
    cr_assert(endpoint.has_sasl && endpoint.has_tls);
}
