#include <criterion/criterion.h>

#include "broker/auth/key_set.h"

// The base point of P-256, which is a valid public key.
#define POINT \
    "\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\""
#define EC_KEY POINT ",\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\""

static struct rt_why why;

// Returns the number of usable keys in a set with `count` copies of a key.
static size_t usable_keys(const char *members, unsigned count) {
    struct rt_buf text = {0};
    struct key_set set;
    for (unsigned i = 0; i < count; i++)
        rt_buf_print(&text, "%s{%s}", i ? "," : "{\"keys\":[", members);
    rt_buf_print(&text, "]}");
    rt_err err = key_set_parse(&set, rt_buf_bytes(&text), &why);
    size_t usable = set.count;
    cr_assert_eq(err, usable ? RT_OK : RT_EPROTO);
    key_set_fini(&set);
    rt_buf_fini(&text);
    return usable;
}

static bool is_usable_rsa(unsigned digits, const char *exponent) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "\"kty\":\"RSA\",\"e\":\"%s\",\"n\":\"", exponent);
    for (unsigned i = 0; i < digits; i++) rt_buf_print(&text, "_");
    rt_buf_print(&text, "\"%c", 0);
    bool is_usable = usable_keys((const char *)text.data, 1);
    rt_buf_fini(&text);
    return is_usable;
}

Test(broker_key_set, an_empty_list_withdraws_all_keys) {
    struct key_set set;
    cr_expect_eq(key_set_parse(&set, rt_bytes_of("{\"keys\":[]}"), &why), RT_OK);
    cr_expect_eq(set.count, 0);
    key_set_fini(&set);
    cr_expect_eq(key_set_parse(&set, rt_bytes_of("{}"), &why), RT_EPROTO);
}

Test(broker_key_set, keys_that_cannot_sign_tokens_are_skipped) {
    static const char *const keys[] = {EC_KEY ",\"use\":\"enc\"",
                                       EC_KEY ",\"alg\":\"ECDH-ES\"",
                                       EC_KEY ",\"alg\":\"HS256\"",
                                       EC_KEY ",\"key_ops\":[\"encrypt\"]",
                                       POINT,
                                       POINT ",\"y\":\"AQ\"",
                                       "\"kty\":\"oct\",\"k\":\"AAAA\"",
                                       "\"kty\":7",
                                       ""};
    struct key_set set;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        cr_expect_eq(usable_keys(keys[i], 1), 0, "%s", keys[i]);
    cr_assert(!key_set_parse(
        &set, RT_BYTES_LITERAL("{\"keys\":[5,{\"kid\":\"a\"},{\"kid\":\"b\"," EC_KEY "}]}"), &why));
    cr_expect(key_set_has(&set, "b") && key_set_has(&set, NULL) && !key_set_has(&set, "a"));
    key_set_fini(&set);
}

Test(broker_key_set, weak_and_huge_keys_of_rsa_are_skipped) {
    cr_expect(is_usable_rsa(344, "AQAB"));
    cr_expect_not(is_usable_rsa(172, "AQAB"));
    cr_expect_not(is_usable_rsa(1400, "AQAB"));
    cr_expect_not(is_usable_rsa(344, "AQ"));
}

Test(broker_key_set, the_number_of_keys_is_limited) {
    cr_expect_eq(usable_keys(EC_KEY, KEY_SET_KEYS_MAX), KEY_SET_KEYS_MAX);
    cr_expect_eq(usable_keys(EC_KEY, KEY_SET_KEYS_MAX + 1), 0);
    cr_expect_str_eq(why.text, "the answer has more than 128 keys");
}

Test(broker_key_set, keys_are_fetched_only_from_urls_of_http) {
    static const char *const urls[] = {"file:///etc/passwd", "https://", "https:///a",
                                       "https://a\\r\\nb", "http://a/keys"};
    struct rt_arena arena = {0};
    for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
        const char *document =
            rt_arena_print(&arena, "{\"issuer\":\"i\",\"jwks_uri\":\"%s\"}", urls[i]);
        struct issuer_discovery found =
            key_set_discovery_parse(rt_bytes_of(document), true, &arena);
        cr_expect(!found.keys_url && strcmp(found.issuer, "i") == 0, "%s", urls[i]);
    }
    cr_expect(key_set_url_is_valid(RT_BYTES_LITERAL("http://a/keys"), false));
    rt_arena_fini(&arena);
}
