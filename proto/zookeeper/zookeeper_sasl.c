#include "proto/zookeeper/zookeeper_sasl.h"

#include <assert.h>
#include <string.h>

#include "runtime/digest/md5.h"
#include "runtime/utf8.h"

enum { HEX_SIZE = 2 * RT_MD5_SIZE, LATIN1_SIZE = 256 };

static void hex_append(struct rt_buf *out, const uint8_t *bytes, size_t size) {
    for (size_t i = 0; i < size; i++) rt_buf_print(out, "%02x", bytes[i]);
}

// TOKENS

static const char *const field_names[PROTO_ZK_SASL_FIELDS] = {
    "username", "realm", "nonce", "cnonce", "nc", "qop", "digest-uri", "response", "authzid"};

void proto_zk_sasl_token_fini(struct proto_zk_sasl_token *token) {
    for (size_t i = 0; i < PROTO_ZK_SASL_FIELDS; i++) rt_buf_fini(&token->fields[i]);
}

static size_t value_read(struct rt_bytes text, struct rt_buf *value) {
    bool is_quoted = text.size && text.data[0] == '"';
    size_t at = is_quoted;
    for (; at < text.size; at++) {
        if (text.data[at] == (is_quoted ? '"' : ',')) break;
        if (is_quoted && text.data[at] == '\\' && at + 1 < text.size) at++;
        rt_buf_append(value, RT_BYTES(text.data + at, 1));
    }
    return at + is_quoted;
}

bool proto_zk_sasl_token_parse(struct rt_bytes text, struct proto_zk_sasl_token *token) {
    while (text.size) {
        while (text.size && (text.data[0] == ',' || text.data[0] == ' '))
            text = rt_bytes_skip(text, 1);
        if (!text.size) break;
        const uint8_t *equals = memchr(text.data, '=', text.size);
        if (!equals) return false;
        struct rt_bytes name = RT_BYTES(text.data, (size_t)(equals - text.data));
        struct rt_buf value = {0};
        text = rt_bytes_skip(text, name.size + 1);
        text = rt_bytes_skip(text, value_read(text, &value));
        size_t i = 0;
        while (i < PROTO_ZK_SASL_FIELDS && !rt_bytes_equal(name, rt_bytes_of(field_names[i]))) i++;
        bool is_new = i == PROTO_ZK_SASL_FIELDS || !token->has[i];
        if (i < PROTO_ZK_SASL_FIELDS && is_new) {
            token->has[i] = true;
            token->fields[i] = value;
        } else {
            rt_buf_fini(&value);
        }
        if (!is_new) return false;
    }
    return true;
}

bool proto_zk_sasl_field_is(const struct proto_zk_sasl_token *token, unsigned field,
                            const char *text) {
    return token->has[field] &&
           rt_bytes_equal(rt_buf_bytes(&token->fields[field]), rt_bytes_of(text));
}

// HASHES

// Appends text in ISO 8859-1 if all its characters exist there, otherwise in UTF-8: RFC
// 2831, 2.1.2.1.
static void text_append(struct rt_buf *out, struct rt_bytes text) {
    size_t before = out->size;
    for (struct rt_bytes left = text; left.size;) {
        uint32_t code = LATIN1_SIZE;
        size_t size = rt_utf8_decode(left, &code);
        if (!size || code >= LATIN1_SIZE) {
            out->size = before;
            rt_buf_append(out, text);
            return;
        }
        uint8_t byte = (uint8_t)code;
        rt_buf_append(out, RT_BYTES(&byte, 1));
        left = rt_bytes_skip(left, size);
    }
}

static void field_append(struct rt_buf *out, const struct proto_zk_sasl_token *token,
                         unsigned field) {
    rt_buf_append(out, RT_BYTES_LITERAL(":"));
    rt_buf_append(out, rt_buf_bytes(&token->fields[field]));
}

// Replaces the text by its MD5 in hexadecimal.
static void text_replace_with_md5_hex(struct rt_buf *text) {
    uint8_t digest[RT_MD5_SIZE];
    rt_md5_of(rt_buf_bytes(text), digest);
    rt_buf_clear(text);
    hex_append(text, digest, sizeof(digest));
}

// Hash of user, password and both nonces: A1 in RFC 2831.
static void secret_hash(const struct proto_zk_sasl_token *token, const char *password,
                        struct rt_buf *out) {
    uint8_t digest[RT_MD5_SIZE];
    text_append(out, rt_buf_bytes(&token->fields[PROTO_ZK_SASL_USERNAME]));
    rt_buf_print(out, ":%s:", PROTO_ZK_SASL_REALM_NAME);
    text_append(out, rt_bytes_of(password));
    rt_md5_of(rt_buf_bytes(out), digest);
    rt_buf_clear(out);
    rt_buf_append(out, RT_BYTES(digest, sizeof(digest)));
    field_append(out, token, PROTO_ZK_SASL_NONCE);
    field_append(out, token, PROTO_ZK_SASL_CNONCE);
    if (token->has[PROTO_ZK_SASL_AUTHZID]) field_append(out, token, PROTO_ZK_SASL_AUTHZID);
    text_replace_with_md5_hex(out);
}

void proto_zk_sasl_proof_append(const struct proto_zk_sasl_token *token, const char *password,
                                const char *method, struct rt_buf *out) {
    struct rt_buf text = {0}, place = {0};
    secret_hash(token, password, &text);
    rt_buf_print(&place, "%s", method);
    field_append(&place, token, PROTO_ZK_SASL_URI);
    text_replace_with_md5_hex(&place);
    field_append(&text, token, PROTO_ZK_SASL_NONCE);
    field_append(&text, token, PROTO_ZK_SASL_NC);
    field_append(&text, token, PROTO_ZK_SASL_CNONCE);
    rt_buf_print(&text, ":auth:");
    rt_buf_append(&text, rt_buf_bytes(&place));
    text_replace_with_md5_hex(&text);
    rt_buf_append(out, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    rt_buf_fini(&place);
}

bool proto_zk_sasl_proofs_are_equal(struct rt_bytes a, struct rt_bytes b) {
    unsigned different = 0;
    if (a.size != HEX_SIZE || b.size != HEX_SIZE) return false;
    for (size_t i = 0; i < HEX_SIZE; i++) different |= a.data[i] ^ (unsigned)b.data[i];
    return !different;
}

// THE CLIENT'S ANSWER

static void quoted_append(struct rt_buf *out, const char *name, struct rt_bytes value) {
    rt_buf_print(out, ",%s=\"", name);
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\') rt_buf_print(out, "\\");
        rt_buf_append(out, RT_BYTES(value.data + i, 1));
    }
    rt_buf_print(out, "\"");
}

static void proofs_append(const char *password, struct rt_buf *answer, struct rt_buf *expected) {
    struct proto_zk_sasl_token token = {0};
    bool is_parsed = proto_zk_sasl_token_parse(rt_buf_bytes(answer), &token);
    assert(is_parsed);
    rt_buf_print(answer, ",response=");
    proto_zk_sasl_proof_append(&token, password, "AUTHENTICATE", answer);
    rt_buf_print(expected, "rspauth=");
    proto_zk_sasl_proof_append(&token, password, "", expected);
    proto_zk_sasl_token_fini(&token);
}

bool proto_zk_sasl_answer(struct rt_bytes challenge, const struct proto_zk_sasl_login *login,
                          struct rt_buf *answer, struct rt_buf *expected) {
    struct proto_zk_sasl_token token = {0};
    assert(answer->size == 0);
    bool is_sound = proto_zk_sasl_token_parse(challenge, &token) &&
                    token.has[PROTO_ZK_SASL_NONCE] &&
                    proto_zk_sasl_field_is(&token, PROTO_ZK_SASL_REALM, PROTO_ZK_SASL_REALM_NAME);
    if (is_sound) {
        rt_buf_print(answer, "charset=utf-8");
        quoted_append(answer, "username", rt_bytes_of(login->user));
        quoted_append(answer, "realm", RT_BYTES_LITERAL(PROTO_ZK_SASL_REALM_NAME));
        quoted_append(answer, "nonce", rt_buf_bytes(&token.fields[PROTO_ZK_SASL_NONCE]));
        rt_buf_print(answer, ",nc=00000001,cnonce=\"");
        hex_append(answer, login->entropy.data, login->entropy.size);
        rt_buf_print(answer, "\",digest-uri=\"zookeeper/%s\",qop=auth", PROTO_ZK_SASL_REALM_NAME);
        proofs_append(login->password, answer, expected);
    }
    proto_zk_sasl_token_fini(&token);
    return is_sound;
}
