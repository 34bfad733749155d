#include <criterion/criterion.h>

#include "client/oauth2_protocol.h"
#include "runtime/json/find.h"

static struct rt_arena arena;
static struct oauth2_settings settings;
static struct rt_why why;

static rt_err settings_parse(const char *more) {
    const char *params = rt_arena_print(
        &arena, "{\"issuerUrl\":\"https://a/b/\",\"privateKey\":\"file:///key\"%s}", more);
    return oauth2_settings_parse(params, &arena, &settings, &why);
}

Test(client_oauth2, parameters_have_the_meaning_of_pulsars_clients) {
    cr_assert(!settings_parse(",\"readTimeout\":\"PT2M\",\"type\":\"client_credentials\""));
    cr_expect_str_eq(settings.discovery_url, "https://a/b/.well-known/openid-configuration");
    cr_expect_str_eq(settings.key_path, "/key");
    cr_expect(settings.read_timeout_ms == 120000 && settings.tls.verify_peer &&
              !settings.tls.any_server_name);
    cr_assert(!settings_parse(",\"wellKnownMetadataPath\":\"/.well-known/other\""));
    cr_expect_str_eq(settings.discovery_url, "https://a/b/.well-known/other");
    cr_expect_eq(settings_parse(",\"type\":\"device_code\""), RT_EUNSUPPORTED);
    cr_expect_eq(settings_parse(",\"connectTimeout\":\"10\""), RT_EINVAL);
    cr_expect_eq(settings_parse(",\"issuerUrl\":\"https://user:secret@a\""), RT_EINVAL);
    cr_expect_eq(settings_parse(",\"privateKey\":\"data:;base64,secret\""), RT_EINVAL);
    cr_expect_null(strstr(why.text, "base64,secret"));
    rt_arena_fini(&arena);
}

Test(client_oauth2, an_answer_needs_a_token_that_fits_into_a_header) {
    struct oauth2_token token;
    cr_assert(!oauth2_answer_parse(
        200,
        RT_BYTES_LITERAL(
            "{\"a\":{\"access_token\":\"no\"},\"access_token\":\"t\",\"expires_in\":\"61\"}"),
        &arena, &token, &why));
    cr_expect(rt_bytes_equal(token.text, RT_BYTES_LITERAL("t")) && token.lifetime_ms == 60000);
    cr_expect_eq(oauth2_answer_parse(200, RT_BYTES_LITERAL("{\"access_token\":\"t\\r\\nx: y\"}"),
                                     &arena, &token, &why),
                 RT_EUNREACHABLE);
    cr_expect_eq(oauth2_answer_parse(429, RT_BYTES_LITERAL("<html>"), &arena, &token, &why),
                 RT_EUNREACHABLE);
    cr_expect_eq(oauth2_answer_parse(400, RT_BYTES_LITERAL("{\"error\":\"invalid_scope\"}"), &arena,
                                     &token, &why),
                 RT_EACCESS);
    cr_expect_str_eq(why.text, "status 400, invalid_scope");
    rt_arena_fini(&arena);
}

Test(client_oauth2, escapes_in_a_secret_become_utf8) {
    const char *text =
        rt_json_find_member(RT_BYTES_LITERAL("{\"s\":\"\\u00e4\\ud83d\\ude00\\/\"}"), "s", &arena);
    cr_expect_str_eq(text, "\xc3\xa4\xf0\x9f\x98\x80/");
    cr_expect_null(rt_json_find_member(RT_BYTES_LITERAL("{\"s\":\"\\ud83d\"}"), "s", &arena));
    cr_expect_null(rt_json_find_member(RT_BYTES_LITERAL("{\"s\":\"a\\u0000b\"}"), "s", &arena));
    cr_expect_null(rt_json_find_member(RT_BYTES_LITERAL("{\"s\":\"a\""), "s", &arena));
    rt_arena_fini(&arena);
}
