#include "broker/auth/hashes.h"

#include <inttypes.h>
#include <string.h>

#include "proto/decimal.h"
#include "runtime/digest/md5.h"
#include "runtime/digest/password_hash.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

// Limits on the cost of a hash, because a loop has one thread for its password checks. A hash at
// either maximum takes about a quarter of a second.
enum { BCRYPT_COST_MIN = 4, BCRYPT_COST_MAX = 12, ROUNDS_MAX = 250000 };
enum { HASH_BYTES_MAX = 2048, RABBIT_SALT_SIZE = 4, SHA1_SIZE = 20, SHA512_SIZE = 64 };
enum { DES_SIZE = 13, BCRYPT_SUM_SIZE = 53, CRYPT_SALT_MAX = 16 };
enum { MD5_ROUNDS = 1000, MD5_SALT_MAX = 8, MD5_SUM_SIZE = 22 };

const struct broker_scram_kind broker_scram_kinds[BROKER_SCRAM_KINDS] = {
    {"SCRAM-SHA-256", "SHA-256", RT_SHA256_SIZE}, {"SCRAM-SHA-512", "SHA-512", SHA512_SIZE}};

static const struct rabbit_form {
    const char *algorithm, *digest;
    size_t digest_size;
} rabbit_forms[] = {{"rabbit_password_hashing_sha256", "SHA-256", RT_SHA256_SIZE},
                    {"rabbit_password_hashing_sha512", "SHA-512", SHA512_SIZE},
                    {"rabbit_password_hashing_md5", "MD5", RT_MD5_SIZE}};

static const char crypt_digits[] =
    "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

enum form {
    FORM_UNKNOWN,
    FORM_CRYPT,        // libcrypt checks the whole text
    FORM_APR1,         // `salt` and `sum` count as they are; in the other forms they are Base64
    FORM_RABBIT,       // `sum` is the salt, and the digest of salt and password
    FORM_SALT_BEHIND,  // `sum` is the digest of password and salt
    FORM_PBKDF2,
    FORM_SCRAM
};

struct parts {
    enum form form;
    const char *digest;
    uint32_t rounds, bcrypt_cost;
    struct rt_bytes salt, sum;
};

// READING

// Returns 0 for a text that is not a number of up to nine digits.
static uint32_t number_parse(struct rt_bytes text) {
    int64_t number;
    return text.size <= 9 && proto_decimal_read(text, &number) && number > 0 ? (uint32_t)number : 0;
}

static bool is_crypt_text(struct rt_bytes text, size_t size_min, size_t size_max) {
    for (size_t i = 0; i < text.size; i++) {
        if (!memchr(crypt_digits, text.data[i], sizeof(crypt_digits) - 1)) return false;
    }
    return text.size >= size_min && text.size <= size_max;
}

// Returns the decoded size of a text in padded Base64, or 0 if it is not such a text.
static size_t base64_size(struct rt_bytes text) {
    size_t digits = text.size;
    while (digits && text.size - digits < 2 && text.data[digits - 1] == '=') digits--;
    for (size_t i = 0; i < digits; i++) {
        if (text.data[i] == '.' ||
            (text.data[i] != '+' && !is_crypt_text(RT_BYTES(text.data + i, 1), 1, 1)))
            return 0;
    }
    return text.size % 4 ? 0 : digits * 3 / 4;
}

static const struct rabbit_form *rabbit_form_of(struct rt_bytes hash) {
    size_t size = base64_size(hash);
    for (size_t i = 0; i < sizeof(rabbit_forms) / sizeof(rabbit_forms[0]); i++) {
        if (size == RABBIT_SALT_SIZE + rabbit_forms[i].digest_size) return &rabbit_forms[i];
    }
    return NULL;
}

const char *broker_hash_rabbit_algorithm(struct rt_bytes hash) {
    const struct rabbit_form *form = rabbit_form_of(hash);
    return form ? form->algorithm : NULL;
}

struct broker_scram_verifier broker_scram_verifier_of(struct rt_bytes hash) {
    const struct rt_bytes mechanism = proto_text_take(&hash, '$');
    struct broker_scram_verifier verifier = {.iterations =
                                                 number_parse(proto_text_take(&hash, ':'))};
    verifier.salt = proto_text_take(&hash, '$');
    verifier.stored_key = proto_text_take(&hash, ':');
    verifier.server_key = hash;
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        const struct broker_scram_kind *kind = &broker_scram_kinds[i];
        if (rt_bytes_equal(mechanism, rt_bytes_of(kind->mechanism)) && verifier.iterations &&
            base64_size(verifier.salt) && base64_size(verifier.stored_key) == kind->digest_size &&
            base64_size(verifier.server_key) == kind->digest_size)
            verifier.kind = kind;
    }
    return verifier;
}

// Reads "SALT$SUM" of Mosquitto.
static bool mosquitto_read(struct rt_bytes rest, struct parts *parts) {
    parts->digest = "SHA-512";
    parts->salt = proto_text_take(&rest, '$');
    parts->sum = rest;
    return base64_size(parts->salt) && base64_size(parts->sum) == SHA512_SIZE;
}

// Reads "[rounds=N$]SALT$SUM" of crypt(3), which takes no fewer than 1,000 rounds.
static bool sha_crypt_read(struct rt_bytes rest, size_t sum_size, struct parts *parts) {
    if (rt_bytes_strip(&rest, "rounds=") &&
        (parts->rounds = number_parse(proto_text_take(&rest, '$'))) < 1000)
        return false;
    return proto_text_take(&rest, '$').size <= CRYPT_SALT_MAX &&
           is_crypt_text(rest, sum_size, sum_size);
}

// Reads what follows "$NAME$".
static enum form dollar_hash_parse(struct rt_bytes name, struct rt_bytes rest,
                                   struct parts *parts) {
    const bool is_apr1 = rt_bytes_equal(name, RT_BYTES_LITERAL("apr1"));
    const int number = name.size == 1 ? name.data[0] : 0;
    if (name.size == 2 && name.data[0] == '2' && memchr("aby", name.data[1], 3)) {
        const struct rt_bytes cost = proto_text_take(&rest, '$');
        parts->bcrypt_cost = cost.size == 2 ? number_parse(cost) : 0;
        if (parts->bcrypt_cost >= BCRYPT_COST_MIN &&
            is_crypt_text(rest, BCRYPT_SUM_SIZE, BCRYPT_SUM_SIZE))
            return FORM_CRYPT;
    } else if (is_apr1 || number == '1') {
        parts->salt = proto_text_take(&rest, '$');
        parts->sum = rest;
        if (parts->salt.size && parts->salt.size <= MD5_SALT_MAX &&
            is_crypt_text(rest, MD5_SUM_SIZE, MD5_SUM_SIZE))
            return is_apr1 ? FORM_APR1 : FORM_CRYPT;
    } else if (number == '5' || number == '6') {
        // The sum of Mosquitto's $6$ ends in "==", and that of crypt(3) has no padding.
        if (number == '6' && mosquitto_read(rest, parts)) return FORM_SALT_BEHIND;
        if (sha_crypt_read(rest, number == '5' ? 43 : 86, parts)) return FORM_CRYPT;
    } else if (number == '7') {
        parts->rounds = number_parse(proto_text_take(&rest, '$'));
        if (parts->rounds && mosquitto_read(rest, parts)) return FORM_PBKDF2;
    }
    return FORM_UNKNOWN;
}

static struct parts hash_parse(struct rt_bytes hash) {
    struct parts parts = {0};
    if (hash.size > HASH_BYTES_MAX) return parts;
    for (size_t i = 0; i < hash.size; i++) {
        if (hash.data[i] < ' ' || hash.data[i] > '~') return parts;
    }
    const struct rabbit_form *rabbit = rabbit_form_of(hash);
    const struct broker_scram_verifier scram = broker_scram_verifier_of(hash);
    if (rabbit) return (struct parts){.form = FORM_RABBIT, .digest = rabbit->digest, .sum = hash};
    if (scram.kind)
        return (struct parts){.form = FORM_SCRAM,
                              .digest = scram.kind->digest,
                              .rounds = scram.iterations,
                              .salt = scram.salt,
                              .sum = scram.stored_key};
    if (is_crypt_text(hash, DES_SIZE, DES_SIZE)) return (struct parts){.form = FORM_CRYPT};
    if (rt_bytes_strip(&hash, "$")) {
        const struct rt_bytes name = proto_text_take(&hash, '$');
        parts.form = dollar_hash_parse(name, hash, &parts);
    } else if (rt_bytes_strip(&hash, "{SHA}") && base64_size(hash) == SHA1_SIZE) {
        parts = (struct parts){.form = FORM_SALT_BEHIND, .digest = "SHA1", .sum = hash};
    }
    return parts;
}

rt_err broker_hash_validate(struct rt_bytes hash, struct rt_why *why) {
    const struct parts parts = hash_parse(hash);
    if (rt_bytes_starts_with(hash, RT_BYTES_LITERAL("$argon2")))
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "Argon2 is not supported, since OpenSSL 3.0 and libcrypt lack it: set "
                          "the password again, as with 'mosquitto_passwd -H sha512-pbkdf2'");
    if (!parts.form)
        return rt_why_set(why, RT_EINVAL,
                          "the hash is not one of htpasswd, Mosquitto, RabbitMQ or SCRAM");
    if (parts.bcrypt_cost > BCRYPT_COST_MAX)
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "the hash has the bcrypt cost %" PRIu32
                          ", and the limit is %d: hash the "
                          "password again with 'htpasswd -B -C 8'",
                          parts.bcrypt_cost, BCRYPT_COST_MAX);
    if (parts.rounds > ROUNDS_MAX)
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "the hash has %" PRIu32
                          " rounds, and the limit is %d: hash the password "
                          "again with fewer",
                          parts.rounds, ROUNDS_MAX);
    return RT_OK;
}

uint64_t broker_hash_id(struct rt_bytes hash) {
    enum { ID_BYTES = 6 };  // so that every reader of JSON takes the number as it is
    uint8_t digest[RT_SHA256_SIZE];
    uint64_t id = 1;
    rt_sha256_of(hash, digest);
    for (size_t i = 0; i < ID_BYTES; i++) id = id << 8 | digest[i];
    return id;
}

// THE HASH of htpasswd -m, as Apache's HTTP server defines it

static void md5_compute_and_clear(struct rt_buf *text, uint8_t digest[RT_MD5_SIZE]) {
    rt_md5_of(rt_buf_bytes(text), digest);
    rt_buf_clear(text);
}

// Computes the digest that the rounds begin with.
static void apr1_initial_digest_compute(struct rt_bytes password, struct rt_bytes salt,
                                        struct rt_buf *text, uint8_t digest[RT_MD5_SIZE]) {
    rt_buf_append(text, password);
    rt_buf_append(text, salt);
    rt_buf_append(text, password);
    md5_compute_and_clear(text, digest);
    rt_buf_append(text, password);
    rt_buf_append(text, rt_bytes_of("$apr1$"));
    rt_buf_append(text, salt);
    for (size_t left = password.size; left;) {
        size_t size = left < RT_MD5_SIZE ? left : RT_MD5_SIZE;
        rt_buf_append(text, RT_BYTES(digest, size));
        left -= size;
    }
    for (size_t bits = password.size; bits; bits >>= 1)
        rt_buf_append(text, bits & 1 ? RT_BYTES("", 1) : RT_BYTES(password.data, 1));
    md5_compute_and_clear(text, digest);
}

static void digest_print(const uint8_t digest[RT_MD5_SIZE], char sum[MD5_SUM_SIZE]) {
    static const uint8_t order[] = {0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5};
    size_t at = 0;
    for (size_t i = 0; i < sizeof(order); i += 3) {
        uint32_t bits = (uint32_t)digest[order[i]] << 16 | (uint32_t)digest[order[i + 1]] << 8 |
                        digest[order[i + 2]];
        for (unsigned j = 0; j < 4; j++, bits >>= 6) sum[at++] = crypt_digits[bits & 63];
    }
    sum[at++] = crypt_digits[digest[11] & 63];
    sum[at] = crypt_digits[digest[11] >> 6];
}

static void apr1_compute(struct rt_bytes password, struct rt_bytes salt, char sum[MD5_SUM_SIZE]) {
    struct rt_buf text = {0};
    uint8_t digest[RT_MD5_SIZE] = {0};
    apr1_initial_digest_compute(password, salt, &text, digest);
    for (unsigned i = 0; i < MD5_ROUNDS; i++) {
        rt_buf_append(&text, i & 1 ? password : RT_BYTES(digest, RT_MD5_SIZE));
        if (i % 3) rt_buf_append(&text, salt);
        if (i % 7) rt_buf_append(&text, password);
        rt_buf_append(&text, i & 1 ? RT_BYTES(digest, RT_MD5_SIZE) : password);
        md5_compute_and_clear(&text, digest);
    }
    digest_print(digest, sum);
    rt_buf_fini(&text);
}

// SCRAM

static size_t stored_key_derive(const char *digest, struct rt_bytes salted_password,
                                uint8_t key[RT_DIGEST_SIZE_MAX]) {
    uint8_t client_key[RT_DIGEST_SIZE_MAX];
    size_t size = rt_hmac_of(digest, salted_password, RT_BYTES_LITERAL("Client Key"), client_key);
    return rt_digest_of(digest, RT_BYTES(client_key, size), key);
}

void broker_scram_hash_print(const struct broker_scram_kind *kind, struct rt_bytes salt,
                             struct rt_bytes salted_password, uint32_t iterations,
                             struct rt_buf *hash) {
    uint8_t key[RT_DIGEST_SIZE_MAX];
    rt_buf_print(hash, "%s$%" PRIu32 ":", kind->mechanism, iterations);
    rt_base64_encode(salt, false, hash);
    rt_buf_print(hash, "$");
    size_t size = stored_key_derive(kind->digest, salted_password, key);
    rt_base64_encode(RT_BYTES(key, size), false, hash);
    rt_buf_print(hash, ":");
    size = rt_hmac_of(kind->digest, salted_password, RT_BYTES_LITERAL("Server Key"), key);
    rt_base64_encode(RT_BYTES(key, size), false, hash);
}

void broker_scram_salt_make(const uint8_t *random, uint8_t salt[BROKER_SCRAM_SALT_SIZE]) {
    static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    for (size_t i = 0; i < BROKER_SCRAM_SALT_SIZE; i++)
        salt[i] = (uint8_t)digits[random[i] % (sizeof(digits) - 1)];
}

// CHECKING

static size_t joined_digest_compute(const char *digest, struct rt_bytes first,
                                    struct rt_bytes second, uint8_t made[RT_DIGEST_SIZE_MAX]) {
    struct rt_buf joined = {0};
    rt_buf_append(&joined, first);
    rt_buf_append(&joined, second);
    size_t size = rt_digest_of(digest, rt_buf_bytes(&joined), made);
    rt_buf_fini(&joined);
    return size;
}

static bool password_matches_decoded_hash(const struct parts *parts, struct rt_bytes salt,
                                          struct rt_bytes sum, struct rt_bytes password) {
    uint8_t made[RT_DIGEST_SIZE_MAX];
    size_t size;
    if (parts->form == FORM_RABBIT) {
        size = joined_digest_compute(parts->digest, RT_BYTES(sum.data, RABBIT_SALT_SIZE), password,
                                     made);
        sum = rt_bytes_skip(sum, RABBIT_SALT_SIZE);
    } else if (parts->form == FORM_SALT_BEHIND) {
        size = joined_digest_compute(parts->digest, password, salt, made);
    } else {
        size = rt_pbkdf2_of(parts->digest, password, salt, parts->rounds, made);
    }
    if (size && parts->form == FORM_SCRAM)
        size = stored_key_derive(parts->digest, RT_BYTES(made, size), made);
    return rt_secret_equal(RT_BYTES(made, size), sum);
}

bool broker_hash_matches(struct rt_bytes hash, struct rt_bytes password) {
    const struct parts parts = hash_parse(hash);
    struct rt_buf salt = {0}, sum = {0};
    char apr1[MD5_SUM_SIZE];
    if (password.size > BROKER_PASSWORD_BYTES_MAX || broker_hash_validate(hash, NULL)) return false;
    // Refuses a password with a NUL. HMAC pads its key with zeroes, so a trailing NUL would be
    // ignored.
    if (password.size && memchr(password.data, 0, password.size)) return false;
    if (parts.form == FORM_CRYPT) return rt_password_hash_matches(hash, password);
    if (parts.form == FORM_APR1) {
        apr1_compute(password, parts.salt, apr1);
        return rt_secret_equal(parts.sum, RT_BYTES(apr1, sizeof(apr1)));
    }
    bool matches =
        !rt_base64_decode(parts.salt, &salt) && !rt_base64_decode(parts.sum, &sum) &&
        password_matches_decoded_hash(&parts, rt_buf_bytes(&salt), rt_buf_bytes(&sum), password);
    rt_buf_fini(&salt);
    rt_buf_fini(&sum);
    return matches;
}
