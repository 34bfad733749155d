#include <criterion/criterion.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/auth/passwords.h"
#include "runtime/digest/password_hash.h"

#define BCRYPT_SUM "abcdefghijklmnopqrstuuomsiYEbjvvgJ.3/Z9FXgetmLXNvxzA."
#define APR1 "$apr1$FG4AO6aX$KGYPuMoLUou3i6vUkPUUf."
#define MOSQUITTO_7                                                                           \
    "OzpygQnOz65+9uMG$P3eRr5dAttEL3XHJn+mQc7SFg4Wep9NUw72KIo/ULaiBzFL9WAsndoPsZBHfieRG+bAmGq" \
    "LskWUuBGqv97Ba+Q=="
#define RABBIT_256 "kI3GCu/VYOznowmDRklsJZ7pGSzsEKWuMfQbCOxl0lLGiehy"
#define SCRAM_256                                                            \
    "SCRAM-SHA-256$2:c2FsdA==$xtdjxKCS/0iHIPVBQSWPv52o20vL+t6EsLWdKn+PGS4=:" \
    "7N/+kdQFpa2zLnpjdvaAQX0OwG04yCDbthvVeX4b+TI="
#define SCRAM_512                                                                             \
    "SCRAM-SHA-512$2:c2FsdA==$NNSLpPrZ/dvQ6p7KstVdzuK5WD0+6h1DdVE7EOgJ6zQApDpz0GK0BRbLPGxV+"  \
    "WTlOzVb8ohZZ9yvA4XZJ/5H5Q==:DUBZNK5P0cdmAXe38EFDt4n8yt+6h+dfQFrnE9f8e3SuB6YR8l6AmU9AQPe" \
    "20JCp77/BB7dZF3RRvGZSFB0pFA=="

// Of "123456", by openssl passwd, perl's crypt, mosquitto_passwd 2.0 and Python's hashlib.
static const char *const hashes[] = {
    APR1,
    "ab01FAX.bQRSU",
    "{SHA}fEqNCco3Yq9h5ZUglD3CZJT4lBs=",
    "$1$ab$1ztr/qbu7EAkulpVlrX560",
    "$5$ab$s9wK2qS7vgpf9idNZcjUw0y5JMu4.ksuJ0OMk7XFvO7",
    ("$6$rounds=1000$abcd$HK55WDDPwos6NhU/4xQsbEFEzpGi.04aiGA5OShK.1oEzU41eMViZujWKwPlW0B1/5F."
     "jtvrJYC5brViH/b780"),
    ("$6$abcdefghijklmnop$Sx9N9HV.VKO1IFQy/7G1.V0/1KJSh5mzED/dS/pHcMayF6ETSwn/4JsKnhahj4CBAwP9"
     "TNJEldJncr9OhXlmY/"),
    ("$6$kF36JEoLJCxaSLD7$+mobWh3aEdLuMhjyLVC+wV7vnX6e0bNx01ye2z4QGmmcS+LhzLEGTB8D8U/ip1hdcEyv"
     "CXGQO8WrvPqszBev1A=="),
    ("$7$101$" MOSQUITTO_7),
    RABBIT_256,
    ("kI3GCkzwEu8dUNdM5EKhUCdlcaka8+EMngR7Ggmee4671CPw86pw+oCxhRQfSTqWctk8C/YxKq7LYVoHXDAwkIC3"
     "+eI="),
    "kI3GCrKxUZKqwpwDii/hNLMdEfs=",
    (SCRAM_256),
    (SCRAM_512)};

static bool matches(const char *hash, const char *password) {
    return broker_hash_matches(rt_bytes_of(hash), rt_bytes_of(password));
}

// HASHES

Test(broker_hashes, each_form_takes_only_its_password) {
    for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
        cr_expect_eq(broker_hash_validate(rt_bytes_of(hashes[i]), NULL), RT_OK, "%s", hashes[i]);
        cr_expect(matches(hashes[i], "123456"), "%s", hashes[i]);
        cr_expect(!matches(hashes[i], "123457") && !matches(hashes[i], ""), "%s", hashes[i]);
        cr_expect(!broker_hash_matches(rt_bytes_of(hashes[i]), RT_BYTES("123456", 7)));
    }
    cr_expect(matches("$apr1$xy$Mas5JNOomSJZe0wjlPk3a.", "a much longer one: 0123456789"));
    cr_expect(matches("$2y$04$" BCRYPT_SUM, "secret: \xc3\xa4"));
    cr_expect(!matches("$2y$04$" BCRYPT_SUM, "secret: a"));
    cr_expect_str_eq(broker_hash_rabbit_algorithm(rt_bytes_of(RABBIT_256)),
                     "rabbit_password_hashing_sha256");
    cr_expect_null(broker_hash_rabbit_algorithm(rt_bytes_of(APR1)));
}

Test(broker_hashes, no_truncation_takes_the_password) {
    for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
        for (size_t size = 0; size < strlen(hashes[i]); size++)
            cr_expect(!broker_hash_matches(RT_BYTES(hashes[i], size), rt_bytes_of("123456")));
    }
}

// From `perl -e 'print crypt(PASSWORD, SALT)'`.
Test(broker_hashes, des_crypt_matches_the_unix_function) {
    static const char *const known[][2] = {{"123456", "./.xb2l5RWf/E"},
                                           {"a", "zZ/Dc0K.bMxrQ"},
                                           {"longpassword", "abD6HAB6eqg.k"},
                                           {"", "abmF1QH4PEr.E"}};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        cr_expect(matches(known[i][1], known[i][0]));
    cr_expect(!rt_password_hash_matches(rt_bytes_of("!b"), rt_bytes_of("a")));
    cr_expect(!rt_password_hash_matches(rt_bytes_of("b"), rt_bytes_of("a")));
    cr_expect(!broker_hash_matches(rt_bytes_of("zZ/Dc0K.bMxrQ"), RT_BYTES("a\0b", 3)));
}

// FILES

static void expect_refusal(const char *lines, const char *reason) {
    struct broker_passwords *passwords = NULL;
    struct rt_why why;
    cr_assert_eq(broker_passwords_parse(rt_bytes_of(lines), &passwords, &why), RT_EINVAL);
    cr_expect(strstr(why.text, reason), "%s", why.text);
}

Test(broker_passwords, a_file_with_an_unknown_or_too_costly_hash_is_refused) {
    expect_refusal("a:" APR1 "\n\nb:$2y$13$" BCRYPT_SUM, "line 3: the hash has the bcrypt cost 13");
    expect_refusal("a:$7$250001$" MOSQUITTO_7, "250001 rounds");
    expect_refusal("a:$5$rounds=999999999$ab$s9wK2qS7vgpf9idNZcjUw0y5JMu4.ksuJ0OMk7XFvO7",
                   "rounds");
    expect_refusal("a:$argon2id$v=19$m=19456,t=2,p=1$c2FsdA$c3Vt", "Argon2 is not supported");
    expect_refusal("a:$2y$03$" BCRYPT_SUM, "is not one of");
    expect_refusal("a:$2y$05$short", "is not one of");
    expect_refusal("a:in clear", "is not one of");
    expect_refusal(":" APR1, "NAME:HASH");
}

Test(broker_passwords, the_first_line_of_a_name_counts) {
    static const char lines[] = "# users\nadmin:" APR1 " \r\n\nadmin:ab01FAX.bQRSU\nb:" RABBIT_256;
    struct broker_passwords *passwords = NULL;
    struct rt_bytes hash;
    uint64_t id;
    cr_assert_eq(broker_passwords_parse(rt_bytes_of(lines), &passwords, NULL), RT_OK);
    cr_expect_eq(broker_passwords_count(passwords), 2);
    cr_assert(broker_passwords_find(passwords, rt_bytes_of("admin"), &hash, &id));
    cr_expect(rt_bytes_equal(hash, rt_bytes_of(APR1)));
    cr_expect(!broker_passwords_find(passwords, rt_bytes_of("adm"), &hash, &id));
    cr_expect(!broker_passwords_find(passwords, rt_bytes_of(""), &hash, &id));
    broker_passwords_free(passwords);
}

// THE PASSWORD OF A USER

static json_t *current;

// Returns whether the user's connections stay.
static bool replace(json_t *next) {
    bool is_same = broker_password_id(next) == broker_password_id(current);
    json_decref(current);
    current = next;
    return is_same;
}

static bool set_clear(const char *clear, uint8_t salt) {
    const uint8_t entropy[BROKER_PASSWORD_ENTROPY_BYTES] = {salt};
    json_t *next = NULL;
    cr_assert(!broker_password_make_now(current, rt_bytes_of(clear), entropy, &next, NULL));
    return replace(next);
}

static bool set_hash(const char *hash) {
    json_t *next = NULL;
    cr_assert(!broker_password_import(current, rt_bytes_of(hash), &next, NULL));
    return replace(next);
}

static bool set_scram(size_t kind, const char *hash) {
    json_t *next = NULL;
    cr_assert(!broker_password_set_scram(current, broker_scram_kinds[kind].mechanism,
                                         rt_bytes_of(hash), &next, NULL));
    return replace(next);
}

// A letter for each way that takes the password: p in clear, 2 and 5 for the mechanisms of SCRAM.
static void expect_ways(const char *clear, const char *expected) {
    char ways[4] = "";
    size_t count = 0;
    if (broker_hash_matches(broker_password_hash(current), rt_bytes_of(clear))) ways[count++] = 'p';
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        if (broker_hash_matches(broker_password_scram(current, &broker_scram_kinds[i]),
                                rt_bytes_of(clear)))
            ways[count++] = "25"[i];
    }
    cr_expect_str_eq(ways, expected);
}

Test(broker_user_password, the_same_password_keeps_its_id) {
    cr_expect(!set_hash(RABBIT_256) && set_hash(RABBIT_256));
    expect_ways("123456", "p");
    cr_expect(set_clear("123456", 1) && set_clear("123456", 2));
    expect_ways("123456", "p25");
    cr_expect(!set_clear("other", 3));
    expect_ways("123456", "");
    cr_expect(!replace(NULL));
}

Test(broker_user_password, a_hash_of_kafka_ends_the_former_password) {
    json_t *none = NULL;
    (void)set_clear("former", 1);
    cr_expect(!set_scram(1, SCRAM_512));
    expect_ways("former", "");
    expect_ways("123456", "p5");
    cr_expect_eq(broker_password_set_scram(current, "SCRAM-SHA-256", rt_bytes_of(""), &none, NULL),
                 RT_ENOTFOUND);
    cr_expect_eq(
        broker_password_set_scram(current, "SCRAM-SHA-256", rt_bytes_of(SCRAM_512), &none, NULL),
        RT_EINVAL);
    cr_expect(set_scram(0, SCRAM_256) && set_scram(0, SCRAM_256));
    expect_ways("123456", "p25");
    cr_expect(!set_scram(0, ""));
    expect_ways("123456", "p5");
    cr_expect(!set_scram(1, "") && !current);
}

Test(broker_user_password, a_record_of_scram_users_gives_a_password) {
    json_t *record =
        json_pack("{s{ss ss ss si} s{}}", "SCRAM-SHA-256", "salt", "c2FsdA==", "storedKey",
                  "xtdjxKCS/0iHIPVBQSWPv52o20vL+t6EsLWdKn+PGS4=", "serverKey",
                  "7N/+kdQFpa2zLnpjdvaAQX0OwG04yCDbthvVeX4b+TI=", "iterations", 2, "SCRAM-SHA-512");
    (void)replace(broker_password_of_verifiers(record));
    expect_ways("123456", "p2");
    json_object_del(record, "SCRAM-SHA-256");
    cr_expect(!replace(broker_password_of_verifiers(record)) && !current);
    json_decref(record);
}
