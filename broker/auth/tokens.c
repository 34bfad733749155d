#include "broker/auth/tokens.h"

#include <string.h>

#include "broker/auth/jwt.h"
#include "runtime/file.h"
#include "runtime/small_file.h"
#include "runtime/text/base64.h"
#include "runtime/text_file.h"
#include "runtime/tls/tls_verify.h"

enum { SECRET_SIZE_MIN = 32 };

// KEYS

static bool skip_prefix(const char **text, const char *prefix) {
    size_t size = strlen(prefix);
    if (strncmp(*text, prefix, size) != 0) return false;
    *text += size;
    return true;
}

rt_err broker_key_read(struct rt_machine *machine, const char *given, struct rt_buf *out,
                       struct rt_why *why) {
    const char *at = given;
    bool exists = false;
    if (skip_prefix(&at, "data:")) {
        const char *comma = strchr(at, ',');
        if (comma && memmem(at, (size_t)(comma - at), ";base64", 7) &&
            !rt_base64_decode(rt_bytes_of(comma + 1), out))
            return RT_OK;
        return rt_why_set(why, RT_EINVAL, "a key of data: has to be data:;base64,...");
    }
    if (skip_prefix(&at, "file:")) {
        if (skip_prefix(&at, "//") && at[0] != '/')
            return rt_why_set(why, RT_EINVAL,
                              "the URL of a key file must be file:///absolute/path");
        return rt_small_file_read_now(machine, at, out, why);
    }
    rt_err err = rt_path_exists_now(machine, given, &exists);
    if (!err && exists) return rt_small_file_read_now(machine, given, out, why);
    if (!rt_base64_decode(rt_bytes_of(given), out)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "the key is neither an existing file nor valid Base64");
}

// A public key is given as PEM, as DER, or as DER in Base64.
static rt_err public_key_parse(struct broker_tokens *tokens, struct rt_bytes given,
                               struct rt_why *why) {
    struct rt_buf der = {0}, pem = {0};
    if (given.size && memmem(given.data, given.size, "-----BEGIN", 10)) {
        rt_buf_append(&pem, given);
    } else {
        bool is_text = !rt_base64_decode(given, &der);
        rt_buf_print(&pem, "-----BEGIN PUBLIC KEY-----\n");
        rt_base64_encode(is_text ? rt_buf_bytes(&der) : given, true, &pem);
        rt_buf_print(&pem, "-----END PUBLIC KEY-----\n");
    }
    tokens->public_key = rt_public_key_parse(rt_buf_bytes(&pem));
    rt_buf_fini(&der);
    rt_buf_fini(&pem);
    if (tokens->public_key) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "it is not a public key of RSA or of an elliptic curve, in PEM or DER");
}

rt_err broker_tokens_open(struct broker_tokens *tokens, struct rt_machine *machine,
                          const char *secret, const char *public_key, struct rt_why *why) {
    struct rt_buf key = {0};
    rt_err err = RT_OK;
    if (public_key[0]) {
        err = broker_key_read(machine, public_key, &key, why);
        if (!err && rt_text_is_marked(rt_buf_bytes(&key))) err = rt_text_decode(&key, why);
        if (!err) err = public_key_parse(tokens, rt_buf_bytes(&key), why);
        if (err) rt_why_prepend(why, err, "tokenPublicKey");
    }
    rt_buf_fini(&key);
    if (err || !secret[0]) return err;
    err = broker_key_read(machine, secret, &tokens->secrets[0], why);
    if (!err && tokens->secrets[0].size < SECRET_SIZE_MIN)
        err = rt_why_set(why, RT_EINVAL, "the key must have at least %d bytes", SECRET_SIZE_MIN);
    if (err) return rt_why_prefix(why, err, "tokenSecretKey");
    // The bytes of the file are always a key. Only the Base64 in it is read as text.
    rt_buf_append(&key, rt_buf_bytes(&tokens->secrets[0]));
    if (rt_text_decode(&key, NULL) || rt_base64_decode(rt_buf_bytes(&key), &tokens->secrets[1]) ||
        tokens->secrets[1].size < SECRET_SIZE_MIN)
        rt_buf_clear(&tokens->secrets[1]);
    rt_buf_fini(&key);
    return RT_OK;
}

void broker_tokens_close(struct broker_tokens *tokens) {
    rt_buf_fini(&tokens->secrets[0]);
    rt_buf_fini(&tokens->secrets[1]);
    rt_public_key_free(tokens->public_key);
    tokens->public_key = NULL;
}

// TOKENS

// The name of an algorithm has two letters for its scheme, and the bits of its hash: "RS256".
static bool is_signed(const struct broker_tokens *tokens, const char *algorithm,
                      struct rt_bytes message, struct rt_bytes signature) {
    static const char *const schemes[] = {
        [RT_SIGNATURE_RSA] = "RS", [RT_SIGNATURE_RSA_PSS] = "PS", [RT_SIGNATURE_ECDSA] = "ES"};
    unsigned bits = jwt_hash_bits(algorithm);
    if (!bits) return false;
    if (strncasecmp(algorithm, "HS", 2) == 0) {
        return rt_secret_key_verify(rt_buf_bytes(&tokens->secrets[0]), bits, message, signature) ||
               rt_secret_key_verify(rt_buf_bytes(&tokens->secrets[1]), bits, message, signature);
    }
    for (unsigned i = 0; tokens->public_key && i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (strncasecmp(algorithm, schemes[i], 2) != 0) continue;
        return rt_public_key_verify(tokens->public_key, (enum rt_signature_scheme)i, bits, message,
                                    signature);
    }
    return false;
}

// A claim is a string or a list of strings.
static bool claim_has(const json_t *claim, const char *wanted) {
    if (json_is_string(claim)) return strcmp(json_string_value(claim), wanted) == 0;
    return rt_json_has_text(claim, wanted);
}

static const char *claims_fault(const struct broker_tokens *tokens, const json_t *claims,
                                uint64_t now_s) {
    const char *fault = jwt_time_fault(claims, now_s, tokens->skew_s);
    if (!fault && tokens->audience_claim[0] &&
        !claim_has(json_object_get(claims, tokens->audience_claim), tokens->audience))
        return "the token is for another audience";
    return fault;
}

rt_err broker_token_check(const struct broker_tokens *tokens, struct rt_bytes token, uint64_t now_s,
                          struct rt_arena *arena, struct broker_identity *identity,
                          struct rt_why *why) {
    struct jwt jwt;
    rt_err err = jwt_parse(&jwt, token, why);
    bool is_valid =
        !err && is_signed(tokens, jwt.algorithm, jwt.signed_part, rt_buf_bytes(&jwt.signature));
    json_t *claims = is_valid ? jwt_claims_parse(&jwt) : NULL;
    jwt_fini(&jwt);
    if (err) return err;
    if (!claims) return rt_why_set(why, RT_EACCESS, "the token's signature is not valid");
    const char *fault = claims_fault(tokens, claims, now_s);
    if (!fault)
        fault = jwt_identity_read(claims, tokens->role_claim, tokens->roles_claim, arena, identity);
    json_decref(claims);
    return fault ? rt_why_set(why, RT_EACCESS, "%s", fault) : RT_OK;
}
