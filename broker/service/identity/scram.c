#include "broker/service/identity/scram.h"

#include "broker/auth/auth.h"
#include "broker/auth/known_users.h"
#include "broker/service/identity/sasl.h"
#include "proto/decimal.h"
#include "runtime/digest/password_hash.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

enum { MESSAGE_BYTES_MAX = 4096, NONCE_BYTES = 24 };

#define TEXT(bytes) (int)(bytes).size, (const char *)(bytes).data

static const char *base64_of(struct rt_arena *arena, struct rt_bytes bytes) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    const char *copy = rt_arena_text(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

// Invalid text gives no bytes.
static struct rt_bytes bytes_of_base64(struct rt_arena *arena, struct rt_bytes text) {
    struct rt_buf bytes = {0};
    if (rt_base64_decode(text, &bytes)) rt_buf_clear(&bytes);
    struct rt_bytes copy = rt_arena_copy(arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return copy;
}

static struct rt_bytes digest_of(struct broker_scram *scram, struct rt_bytes bytes) {
    uint8_t *digest = rt_arena_alloc(&scram->arena, RT_DIGEST_SIZE_MAX);
    return RT_BYTES(digest, rt_digest_of(scram->kind->digest, bytes, digest));
}

static struct rt_bytes hmac_of(struct broker_scram *scram, struct rt_bytes key, const char *text) {
    uint8_t *digest = rt_arena_alloc(&scram->arena, RT_DIGEST_SIZE_MAX);
    return RT_BYTES(digest, rt_hmac_of(scram->kind->digest, key, rt_bytes_of(text), digest));
}

static bool is_text(struct rt_bytes message) {
    return message.size && message.size <= MESSAGE_BYTES_MAX &&
           !memchr(message.data, 0, message.size);
}

bool broker_scram_read_first(struct broker_scram *scram, struct rt_bytes message) {
    if (!is_text(message)) return false;
    struct rt_bytes rest = scram->header = rt_arena_copy(&scram->arena, message);
    if (!rt_bytes_strip(&rest, "n,") && !rt_bytes_strip(&rest, "y,")) return false;
    struct rt_bytes acts_as = proto_text_take(&rest, ',');
    scram->header.size -= rest.size;
    scram->client_first = rest;
    struct rt_bytes name = proto_text_take(&rest, ',');
    scram->nonce = proto_text_take(&rest, ',');
    if (!rt_bytes_strip(&name, "n=") || !rt_bytes_strip(&scram->nonce, "r=")) return false;
    if (acts_as.size && !(rt_bytes_strip(&acts_as, "a=") && rt_bytes_equal(acts_as, name)))
        return false;
    scram->user = name;
    return scram->nonce.size && name.size && broker_sasl_name_unescape(&scram->user, &scram->arena);
}

struct rt_bytes broker_scram_challenge(struct broker_scram *scram, struct rt_bytes hash,
                                       struct rt_bytes decoy_salt, struct rt_bytes nonce) {
    struct rt_arena *arena = &scram->arena;
    struct broker_scram_verifier verifier = broker_scram_verifier_of(hash);
    if (verifier.kind != scram->kind)
        verifier =
            (struct broker_scram_verifier){.iterations = BROKER_SCRAM_ITERATIONS_MIN,
                                           .salt = rt_bytes_of(base64_of(arena, decoy_salt))};
    scram->stored_key = bytes_of_base64(arena, verifier.stored_key);
    scram->server_key = bytes_of_base64(arena, verifier.server_key);
    scram->nonce = rt_bytes_of(rt_arena_print(arena, "%.*s%.*s", TEXT(scram->nonce), TEXT(nonce)));
    scram->server_first =
        rt_bytes_of(rt_arena_print(arena, "r=%.*s,s=%.*s,i=%u", TEXT(scram->nonce),
                                   TEXT(verifier.salt), (unsigned)verifier.iterations));
    return scram->server_first;
}

struct rt_bytes broker_scram_challenge_user(struct broker_scram *scram,
                                            const struct broker_auth *auth, struct rt_bytes name,
                                            uint64_t *password_id) {
    const struct broker_known_users *users = broker_auth_known_users(auth);
    struct broker_known_password known;
    uint8_t salt[BROKER_SCRAM_SALT_SIZE], random[NONCE_BYTES];
    if (broker_known_password_find(users, name, scram->kind, &scram->arena, &known) ||
        broker_known_users_decoy_salt(users, name, scram->kind, salt))
        return (struct rt_bytes){0};
    *password_id = known.id;
    rt_machine_entropy(rt_loop_machine(rt_loop_current()), random, sizeof(random));
    struct rt_buf nonce = {0};
    rt_base64_encode_url(RT_BYTES(random, sizeof(random)), &nonce);
    const struct rt_bytes message = broker_scram_challenge(
        scram, known.hash, RT_BYTES(salt, sizeof(salt)), rt_buf_bytes(&nonce));
    rt_buf_fini(&nonce);
    return message;
}

// Compares only the end of the field, since librdkafka before 2.6.1 repeats its own nonce before
// the combined one.
static bool nonce_is_repeated(const struct broker_scram *scram, struct rt_bytes field) {
    return rt_bytes_strip(&field, "r=") && field.size >= scram->nonce.size &&
           rt_bytes_equal(rt_bytes_skip(field, field.size - scram->nonce.size), scram->nonce);
}

static bool proof_is_right(struct broker_scram *scram, const char *exchange,
                           struct rt_bytes proof) {
    size_t size = scram->kind->digest_size;
    if (proof.size != size || scram->stored_key.size != size) return false;
    uint8_t client_key[RT_DIGEST_SIZE_MAX];
    struct rt_bytes signature = hmac_of(scram, scram->stored_key, exchange);
    for (size_t i = 0; i < size; i++) client_key[i] = proof.data[i] ^ signature.data[i];
    return rt_secret_equal(digest_of(scram, RT_BYTES(client_key, size)), scram->stored_key);
}

struct rt_bytes broker_scram_verify(struct broker_scram *scram, struct rt_bytes message) {
    const struct rt_bytes refusal = {0};
    struct rt_arena *arena = &scram->arena;
    struct rt_bytes rest = message, proof = {0};
    if (!is_text(message) || !rt_bytes_strip(&rest, "c=")) return refusal;
    if (!rt_bytes_equal(bytes_of_base64(arena, proto_text_take(&rest, ',')), scram->header) ||
        !nonce_is_repeated(scram, proto_text_take(&rest, ',')))
        return refusal;
    while (rest.size) proof = proto_text_take(&rest, ',');
    if (!rt_bytes_strip(&proof, "p=")) return refusal;
    message.size = (size_t)(proof.data - message.data) - strlen(",p=");
    const char *exchange = rt_arena_print(arena, "%.*s,%.*s,%.*s", TEXT(scram->client_first),
                                          TEXT(scram->server_first), TEXT(message));
    if (!proof_is_right(scram, exchange, bytes_of_base64(arena, proof))) return refusal;
    return rt_bytes_of(rt_arena_print(
        arena, "v=%s", base64_of(arena, hmac_of(scram, scram->server_key, exchange))));
}
