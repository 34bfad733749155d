#include <criterion/criterion.h>
#include <string.h>

#include "broker/auth/passwords.h"
#include "runtime/digest/password_hash.h"
#include "runtime/text/base64.h"

#define BCRYPT_SUM "abcdefghijklmnopqrstuuomsiYEbjvvgJ.3/Z9FXgetmLXNvxzA."

// From `openssl passwd -apr1 -salt SALT PASSWORD`, and from perl's crypt.
#define LINES                                         \
    "admin:$apr1$FG4AO6aX$KGYPuMoLUou3i6vUkPUUf.\r\n" \
    "\n"                                              \
    "old:ab01FAX.bQRSU\n"                             \
    "new:$2y$04$" BCRYPT_SUM                          \
    "\n"                                              \
    "other:$apr1$xy$Mas5JNOomSJZe0wjlPk3a."

static rt_err check(const char *text) {
    struct broker_passwords passwords = {0};
    struct broker_identity identity = {0};
    struct rt_arena arena = {0};
    struct rt_why why;
    cr_assert_eq(broker_passwords_parse(&passwords, rt_bytes_of(LINES), &why), RT_OK);
    rt_err err = broker_password_check(&passwords, rt_bytes_of(text), &arena, &identity, &why);
    if (!err) cr_expect_eq(strncmp(identity.role, text, strlen(identity.role)), 0);
    broker_passwords_close(&passwords);
    rt_arena_fini(&arena);
    return err;
}

Test(broker_passwords, only_the_correct_password_is_accepted) {
    cr_expect_eq(check("admin:123456"), RT_OK);
    cr_expect_eq(check("other:a much longer one: 0123456789"), RT_OK);
    cr_expect_eq(check("admin:123457"), RT_EACCESS);
    cr_expect_eq(check("admin:"), RT_EACCESS);
    cr_expect_eq(check("admin"), RT_EACCESS);
    cr_expect_eq(check("adm:123456"), RT_EACCESS);
    cr_expect_eq(check(""), RT_EACCESS);
}

Test(broker_passwords, passwords_hashed_by_crypt_are_accepted) {
    cr_expect_eq(check("old:123456"), RT_OK);
    cr_expect_eq(check("old:123457"), RT_EACCESS);
    cr_expect_eq(check("old:"), RT_EACCESS);
}

// From `perl -e 'print crypt(PASSWORD, SALT)'`.
Test(broker_passwords, des_crypt_matches_the_unix_function) {
    static const char *const known[][2] = {{"123456", "./.xb2l5RWf/E"},
                                           {"a", "zZ/Dc0K.bMxrQ"},
                                           {"longpassword", "abD6HAB6eqg.k"},
                                           {"", "abmF1QH4PEr.E"}};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        cr_expect(rt_password_hash_matches(rt_bytes_of(known[i][1]), rt_bytes_of(known[i][0])));
    cr_expect(!rt_password_hash_matches(rt_bytes_of("!b"), rt_bytes_of("a")));
    cr_expect(!rt_password_hash_matches(rt_bytes_of("b"), rt_bytes_of("a")));
    cr_expect(!rt_password_hash_matches(rt_bytes_of("zZ/Dc0K.bMxrQ"), RT_BYTES("a\0b", 3)));
}

Test(broker_passwords, passwords_hashed_by_bcrypt_are_accepted) {
    cr_expect_eq(check("new:secret: \xc3\xa4"), RT_OK);
    cr_expect_eq(check("new:secret: a"), RT_EACCESS);
    cr_expect_eq(check("new:"), RT_EACCESS);
}

static rt_err open_lines(const char *lines, struct rt_why *why) {
    struct broker_passwords passwords = {0};
    struct rt_buf given = {0};
    rt_buf_print(&given, "data:;base64,");
    rt_base64_encode(rt_bytes_of(lines), false, &given);
    rt_buf_append(&given, RT_BYTES("", 1));
    rt_err err = broker_passwords_open(&passwords, NULL, (const char *)given.data, why);
    broker_passwords_close(&passwords);
    rt_buf_fini(&given);
    return err;
}

Test(broker_passwords, a_file_with_an_unknown_or_too_costly_hash_is_refused) {
    struct rt_why why;
    cr_expect_eq(open_lines(LINES "\na:$2b$08$" BCRYPT_SUM, &why), RT_OK);
    cr_expect_eq(open_lines("a:$2y$13$" BCRYPT_SUM, &why), RT_EINVAL);
    cr_expect(strstr(why.text, "line 1 has the bcrypt cost 13"), "%s", why.text);
    cr_expect_eq(open_lines("a:$2y$03$" BCRYPT_SUM, &why), RT_EINVAL);
    cr_expect_eq(open_lines("a:$2y$05$short", &why), RT_EINVAL);
    cr_expect_eq(open_lines("a:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M=", &why), RT_EINVAL);
}
