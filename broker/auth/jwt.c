#include "broker/auth/jwt.h"

#include <stdlib.h>
#include <string.h>

#include "broker/types/roles.h"
#include "runtime/text/base64.h"

enum { TOKEN_SIZE_MAX = 64 << 10 };
#define SECONDS_MAX 1e10  // since 1970; later times count as this one, in the year 2286

// PARTS

// Parses a JSON part of a token. All numbers are read as floating point, since a claim may have an
// integer beyond 64 bits.
static json_t *part_parse(struct rt_bytes part) {
    struct rt_buf text = {0};
    json_t *value = NULL;
    if (!rt_base64_decode(part, &text) && text.size)
        value = json_loadb((const char *)text.data, text.size, JSON_DECODE_INT_AS_REAL, NULL);
    rt_buf_fini(&text);
    return value;
}

// Decodes the signature. Several Base64 texts decode to the same bytes, and only the canonical one
// is accepted, with or without padding, so that a token cannot be changed and stay valid.
static bool signature_decode(struct rt_bytes text, struct rt_buf *signature) {
    struct rt_buf proper = {0};
    if (rt_base64_decode(text, signature) || !signature->size) return false;
    const uint8_t *padding = memchr(text.data, '=', text.size);
    if (padding) text.size = (size_t)(padding - text.data);
    rt_base64_encode_url(rt_buf_bytes(signature), &proper);
    bool is_proper = rt_bytes_equal(rt_buf_bytes(&proper), text);
    rt_buf_fini(&proper);
    return is_proper;
}

// As in Pulsar, the header's "typ" is ignored.
rt_err jwt_parse(struct jwt *jwt, struct rt_bytes token, struct rt_why *why) {
    *jwt = (struct jwt){0};
    // Clients send token files as they are, with the newline at the end.
    while (token.size && token.data[token.size - 1] <= ' ') token.size--;
    if (!token.size) return rt_why_set(why, RT_EACCESS, "no token was given");
    if (token.size > TOKEN_SIZE_MAX || memchr(token.data, 0, token.size))
        return rt_why_set(why, RT_EACCESS, "the token is malformed");
    const uint8_t *end = token.data + token.size, *first = memchr(token.data, '.', token.size);
    const uint8_t *second = first ? memchr(first + 1, '.', (size_t)(end - first - 1)) : NULL;
    if (second) {
        jwt->header = part_parse(RT_BYTES(token.data, (size_t)(first - token.data)));
        jwt->algorithm = json_string_value(json_object_get(jwt->header, "alg"));
        jwt->claims_text = RT_BYTES(first + 1, (size_t)(second - first - 1));
        jwt->signed_part = RT_BYTES(token.data, (size_t)(second - token.data));
    }
    if (jwt->algorithm &&
        signature_decode(rt_bytes_skip(token, jwt->signed_part.size + 1), &jwt->signature))
        return RT_OK;
    return rt_why_set(why, RT_EACCESS, "the token's signature is not valid");
}

void jwt_fini(struct jwt *jwt) {
    json_decref(jwt->header);
    rt_buf_fini(&jwt->signature);
}

json_t *jwt_claims_parse(const struct jwt *jwt) {
    return part_parse(jwt->claims_text);
}

unsigned jwt_hash_bits(const char *algorithm) {
    unsigned bits = strlen(algorithm) == 5 ? (unsigned)strtoul(algorithm + 2, NULL, 10) : 0;
    return bits == 256 || bits == 384 || bits == 512 ? bits : 0;
}

// CLAIMS

uint64_t jwt_seconds(const json_t *claims, const char *name) {
    double seconds = json_number_value(json_object_get(claims, name));
    return seconds > 0 ? (uint64_t)(seconds < SECONDS_MAX ? seconds : SECONDS_MAX) : 0;
}

const char *jwt_time_fault(const json_t *claims, uint64_t now_s, uint64_t leeway_s) {
    if (json_object_get(claims, "exp") && jwt_seconds(claims, "exp") + leeway_s <= now_s)
        return "the token has expired";
    return jwt_seconds(claims, "nbf") > now_s + leeway_s ? "the token is not valid yet" : NULL;
}

// A role with a line feed is left out, since it would become two roles.
static void role_append(const json_t *role, struct rt_buf *list) {
    const char *text = json_string_value(role);
    if (text && *text && !strchr(text, '\n')) rt_buf_print(list, "%s\n", text);
}

// Returns NULL if the list is too long.
static const char *role_list_read(const json_t *claim, struct rt_arena *arena) {
    struct rt_buf list = {0};
    role_append(claim, &list);
    for (size_t i = 0; i < json_array_size(claim); i++)
        role_append(json_array_get(claim, i), &list);
    const char *text =
        list.size <= BROKER_ROLE_LIST_SIZE_MAX ? rt_arena_text(arena, rt_buf_bytes(&list)) : NULL;
    rt_buf_fini(&list);
    return text;
}

const char *jwt_identity_read(const json_t *claims, const char *role_claim, const char *roles_claim,
                              struct rt_arena *arena, struct broker_identity *identity) {
    const json_t *role = json_object_get(claims, role_claim);
    if (json_is_array(role)) role = json_array_get(role, 0);
    if (!json_is_string(role) || !json_string_length(role)) return "the token names no role";
    const char *list =
        roles_claim ? role_list_read(json_object_get(claims, roles_claim), arena) : NULL;
    if (roles_claim && !list) return "the roles of the token have more than 8 KiB together";
    *identity =
        (struct broker_identity){.role = rt_arena_text(arena, rt_bytes_of(json_string_value(role))),
                                 .role_list = list,
                                 .expires_s = jwt_seconds(claims, "exp")};
    return NULL;
}
