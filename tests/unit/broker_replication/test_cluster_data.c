#include <criterion/criterion.h>
#include <string.h>

#include "broker/features/replication/cluster_data.h"

static char none[] = "", ca[] = "/ca.pem", token[] = "token", params[] = "token:mine";

static struct rt_arena arena;
static struct replication_cluster_data data;
static struct rt_why why;

static rt_err read_data(const char *record, const struct broker_config *config) {
    return replication_cluster_data_read(rt_bytes_of(record), config, &arena, &data, &why);
}

Test(broker_replication_cluster, address_follows_the_use_of_tls) {
    const char *both =
        "{\"brokerServiceUrl\":\"pulsar://a:1,b:1\",\"brokerServiceUrlTls\":\"pulsar+ssl://a:2\","
        "\"serviceUrl\":\"http://a:3\",\"serviceUrlTls\":\"https://a:4\"}";
    struct broker_config config = {.client_tls = true,
                                   .client_auth_plugin = none,
                                   .client_auth_params = none,
                                   .client_tls_ca = ca};
    cr_assert(!read_data(both, NULL));
    cr_expect_str_eq(data.service_url, "pulsar://a:1,b:1");
    cr_expect_str_eq(data.web_url, "http://a:3");
    cr_assert(!read_data(both, &config));
    cr_expect_str_eq(data.service_url, "pulsar+ssl://a:2");
    cr_expect_str_eq(data.web_url, "https://a:4");
    cr_expect_str_eq(data.tls.ca_file, "/ca.pem");
    cr_expect(data.tls.verify_peer);
    cr_expect_eq(read_data("{\"brokerServiceUrl\":\"pulsar://a:1\"}", &config), RT_EINVAL);
    cr_expect_eq(read_data("{\"serviceUrl\":\"http://a:3\"}", NULL), RT_EINVAL);
    cr_expect_str_eq(why.text, "its record has no brokerServiceUrl");
    rt_arena_fini(&arena);
}

Test(broker_replication_cluster, credentials_of_the_cluster_precede_those_of_the_broker) {
    const struct broker_config config = {.client_auth_plugin = token, .client_auth_params = params};
    cr_assert(!read_data("{\"brokerServiceUrl\":\"pulsar://a\"}", &config));
    cr_expect(strcmp(data.auth_plugin, "token") == 0 &&
              strcmp(data.auth_params, "token:mine") == 0);
    cr_assert(
        !read_data("{\"brokerServiceUrl\":\"pulsar://a\",\"authenticationPlugin\":"
                   "\"org.apache.pulsar.client.impl.auth.AuthenticationBasic\","
                   "\"authenticationParameters\":\"{\\\"userId\\\":\\\"u\\\","
                   "\\\"password\\\":\\\"p\\\"}\"}",
                   &config));
    cr_expect(strstr(data.auth_plugin, "Basic") && strstr(data.auth_params, "userId"));
    cr_assert(
        !read_data("{\"brokerServiceUrl\":\"pulsar://a\",\"authenticationPlugin\":\"token\","
                   "\"authenticationParameters\":\"file:///etc/token\"}",
                   NULL));
    cr_expect_str_eq(data.auth_params, "file:///etc/token");
    cr_expect_eq(
        read_data("{\"brokerServiceUrl\":\"pulsar://a\",\"authenticationPlugin\":\"oauth2\"}",
                  NULL),
        RT_EINVAL);
    cr_expect(strstr(why.text, "issuerUrl"), "%s", why.text);
    cr_expect_eq(read_data("{\"brokerServiceUrl\":\"pulsar://a\",\"authenticationPlugin\":\"own\"}",
                           &config),
                 RT_EINVAL);
    rt_arena_fini(&arena);
}
