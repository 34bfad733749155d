#include <criterion/criterion.h>

#include "runtime/http/http_origin.h"

static bool is_served(struct rt_http_page page, bool is_loopback, const char *allowed) {
    const struct rt_http_sites sites = {is_loopback, "broker.example", allowed, false};
    return !rt_http_page_refusal(&page, &sites);
}

static bool has_own_host(const char *host, const char *allowed) {
    return is_served((struct rt_http_page){.host = host}, true, allowed);
}

static bool has_own_origin(const char *origin, const char *allowed) {
    return is_served((struct rt_http_page){.host = "localhost:8080", .origin = origin}, true,
                     allowed);
}

Test(http_origin, a_loopback_port_serves_only_names_that_no_other_site_controls) {
    static const char *const own[] = {"localhost",
                                      "LocalHost:8080",
                                      "a.localhost:1",
                                      "127.0.0.1:8080",
                                      "[::1]:8080",
                                      "[::1]",
                                      "192.0.2.7",
                                      "broker.example:9",
                                      "",
                                      NULL};
    static const char *const foreign[] = {
        "other.example",  "localhost.other.example",      "127.0.0.1.other.example:8080",
        "notlocalhost",   "broker.example.other.example", "127.0.0.1@other.example",
        "[other.example]"};
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        cr_expect(has_own_host(own[i], NULL), "%zu", i);
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++)
        cr_expect(!has_own_host(foreign[i], NULL), "%s", foreign[i]);
}

Test(http_origin, a_port_on_other_addresses_serves_any_host) {
    cr_expect(is_served((struct rt_http_page){.host = "pulsar.svc:8080"}, false, NULL));
}

Test(http_origin, the_origin_has_to_be_that_of_the_host) {
    static const char *const foreign[] = {"null",
                                          "",
                                          "http://localhost",
                                          "http://localhost:80800",
                                          "http://localhost:8081",
                                          "http://127.0.0.1:8080",
                                          "http://localhost:8080.other.example",
                                          "localhost:8080"};
    cr_expect(has_own_origin("http://localhost:8080", NULL));
    cr_expect(has_own_origin("https://LOCALHOST:8080", NULL));
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++)
        cr_expect(!has_own_origin(foreign[i], NULL), "%s", foreign[i]);
    cr_expect(is_served((struct rt_http_page){"a.example:443", "https://a.example", NULL, NULL},
                        false, NULL));
}

Test(http_origin, exceptions_are_origins_or_names) {
    static const char list[] = "https://app.example:8443/, tools.example";
    cr_expect(has_own_origin("https://app.example:8443", list));
    cr_expect(!has_own_origin("http://app.example:8443", list));
    cr_expect(!has_own_origin("https://app.example", list));
    cr_expect(has_own_origin("http://tools.example:3000", list));
    cr_expect(!has_own_origin("http://my.tools.example", list));
    cr_expect(has_own_host("tools.example:8080", list));
    cr_expect(has_own_host("app.example", list));
    cr_expect(!has_own_host("other.example", list));
    cr_expect(has_own_host("other.example", "*"));
    cr_expect(has_own_origin("null", "*"));
    cr_expect(!has_own_origin("", " , "));
}

Test(http_origin, other_sites_may_link_but_not_embed) {
    struct rt_http_page page = {"localhost:8080", NULL, "cross-site", "document"};
    cr_expect(is_served(page, true, NULL));
    page.fetch_destination = "image";
    cr_expect(!is_served(page, true, NULL));
    page.fetch_site = "same-site";
    cr_expect(!is_served(page, true, NULL));
    page =
        (struct rt_http_page){"localhost:8080", "http://other.example", "cross-site", "document"};
    cr_expect(!is_served(page, true, NULL));
}

Test(http_origin, an_own_page_is_served_behind_a_proxy_that_rewrites_the_host) {
    struct rt_http_page page = {"127.0.0.1:8080", "https://front.example", "same-origin", "empty"};
    cr_expect(is_served(page, true, NULL));
    page.host = "front.example";  // as after DNS rebinding
    cr_expect(!is_served(page, true, NULL));
}

Test(http_origin, loopback_listeners_are_told_from_others) {
    cr_expect(rt_http_listens_on_loopback("tcp://127.0.0.2:0"));
    cr_expect(rt_http_listens_on_loopback("tls+tcp://[::1]:8443"));
    cr_expect(rt_http_listens_on_loopback("tcp://localhost:8080"));
    cr_expect(!rt_http_listens_on_loopback("tcp://0.0.0.0:8080"));
    cr_expect(!rt_http_listens_on_loopback("tcp://*:8080"));
}
