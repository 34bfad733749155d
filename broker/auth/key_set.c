#include "broker/auth/key_set.h"

#include <string.h>

#include "runtime/json/members.h"
#include "runtime/mem.h"
#include "runtime/text/base64.h"
#include "runtime/tls/tls_jwk.h"

struct set_key {
    char *id;         // It is NULL if the key has none.
    char *algorithm;  // NULL allows each algorithm that fits the key.
    struct rt_public_key *key;
};

// DISCOVERY

static bool is_one_word(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~' || text.data[i] == '"') return false;
    }
    return text.size && text.size <= KEY_SET_URL_SIZE_MAX;
}

bool key_set_url_is_valid(struct rt_bytes url, bool requires_https) {
    struct rt_bytes scheme = RT_BYTES_LITERAL("https://");
    if (!requires_https && !rt_bytes_starts_with(url, scheme)) scheme = RT_BYTES_LITERAL("http://");
    return is_one_word(url) && rt_bytes_starts_with(url, scheme) && url.size > scheme.size &&
           url.data[scheme.size] != '/';
}

struct issuer_discovery key_set_discovery_parse(struct rt_bytes document, bool requires_https,
                                                struct rt_arena *arena) {
    struct issuer_discovery found = {0};
    json_t *parsed = NULL;
    if (rt_json_parse(document, &parsed, NULL)) return found;
    const char *issuer = rt_json_string_of(parsed, "issuer"),
               *url = rt_json_string_of(parsed, "jwks_uri");
    if (issuer && is_one_word(rt_bytes_of(issuer)))
        found.issuer = rt_arena_optional_text(arena, issuer);
    if (url && key_set_url_is_valid(rt_bytes_of(url), requires_https))
        found.keys_url = rt_arena_optional_text(arena, url);
    json_decref(parsed);
    return found;
}

// KEYS

bool key_set_allows(const char *algorithm) {
    return jwt_hash_bits(algorithm) &&
           (strncmp(algorithm, "RS", 2) == 0 || strncmp(algorithm, "ES", 2) == 0);
}

static bool signs_tokens(const json_t *jwk) {
    const char *use = rt_json_string_of(jwk, "use"), *algorithm = rt_json_string_of(jwk, "alg");
    const json_t *operations = json_object_get(jwk, "key_ops");
    return (!use || strcmp(use, "sig") == 0) && (!algorithm || key_set_allows(algorithm)) &&
           (!operations || rt_json_has_text(operations, "verify"));
}

static bool number_decode(const json_t *jwk, const char *name, struct rt_buf *number) {
    const char *text = rt_json_string_of(jwk, name);
    return text && !rt_base64_decode(rt_bytes_of(text), number);
}

static struct rt_public_key *public_key_parse(const json_t *jwk) {
    const char *type = rt_json_string_of(jwk, "kty"), *curve = rt_json_string_of(jwk, "crv");
    struct rt_buf a = {0}, b = {0};
    struct rt_public_key *key = NULL;
    if (!type || !signs_tokens(jwk)) return NULL;
    if (strcmp(type, "RSA") == 0 && number_decode(jwk, "n", &a) && number_decode(jwk, "e", &b))
        key = rt_public_key_of_rsa(rt_buf_bytes(&a), rt_buf_bytes(&b));
    if (strcmp(type, "EC") == 0 && curve && number_decode(jwk, "x", &a) &&
        number_decode(jwk, "y", &b))
        key = rt_public_key_of_point(curve, rt_buf_bytes(&a), rt_buf_bytes(&b));
    rt_buf_fini(&a);
    rt_buf_fini(&b);
    return key;
}

static void keys_add(struct key_set *set, const json_t *jwks) {
    set->keys = rt_alloc_zero(json_array_size(jwks) + 1, sizeof(*set->keys));
    for (size_t i = 0; i < json_array_size(jwks); i++) {
        const json_t *jwk = json_array_get(jwks, i);
        const char *id = rt_json_string_of(jwk, "kid"), *algorithm = rt_json_string_of(jwk, "alg");
        struct rt_public_key *key = public_key_parse(jwk);
        if (!key) continue;
        set->keys[set->count++] =
            (struct set_key){.id = id ? rt_strdup(id) : NULL,
                             .algorithm = algorithm ? rt_strdup(algorithm) : NULL,
                             .key = key};
    }
}

rt_err key_set_parse(struct key_set *set, struct rt_bytes document, struct rt_why *why) {
    json_t *parsed = NULL;
    *set = (struct key_set){0};
    if (rt_json_parse(document, &parsed, NULL))
        return rt_why_set(why, RT_EPROTO, "the answer is no JSON");
    const json_t *jwks = json_object_get(parsed, "keys");
    size_t count = json_array_size(jwks);
    if (count <= KEY_SET_KEYS_MAX) keys_add(set, jwks);
    const bool is_empty = json_is_array(jwks) && !count;  // The issuer has withdrawn its keys.
    json_decref(parsed);
    if (set->count || is_empty) return RT_OK;
    key_set_fini(set);
    if (count > KEY_SET_KEYS_MAX)
        return rt_why_set(why, RT_EPROTO, "the answer has more than %d keys", KEY_SET_KEYS_MAX);
    return rt_why_set(why, RT_EPROTO,
                      "the answer has no key for signatures: RSA with 2048 to 8192 bits, P-256, "
                      "P-384 or P-521");
}

void key_set_fini(struct key_set *set) {
    for (size_t i = 0; i < set->count; i++) {
        rt_free(set->keys[i].id);
        rt_free(set->keys[i].algorithm);
        rt_public_key_free(set->keys[i].key);
    }
    rt_free(set->keys);
    *set = (struct key_set){0};
}

// SIGNATURES

static bool key_matches_id(const struct key_set *set, const struct set_key *key, const char *id) {
    return id ? key->id && strcmp(key->id, id) == 0 : set->count == 1;
}

bool key_set_has(const struct key_set *set, const char *id) {
    for (size_t i = 0; i < set->count; i++) {
        if (key_matches_id(set, &set->keys[i], id)) return true;
    }
    return false;
}

// Keys of different types may share an id.
bool key_set_verify(const struct key_set *set, const char *id, const struct jwt *jwt) {
    if (!key_set_allows(jwt->algorithm)) return false;
    enum rt_signature_scheme scheme =
        *jwt->algorithm == 'R' ? RT_SIGNATURE_RSA : RT_SIGNATURE_ECDSA;
    for (size_t i = 0; i < set->count; i++) {
        const struct set_key *key = &set->keys[i];
        if (!key_matches_id(set, key, id)) continue;
        if (key->algorithm && strcmp(key->algorithm, jwt->algorithm) != 0) continue;
        if (rt_public_key_verify(key->key, scheme, jwt_hash_bits(jwt->algorithm), jwt->signed_part,
                                 rt_buf_bytes(&jwt->signature)))
            return true;
    }
    return false;
}
