#include "meta/server/zk/sasl.h"

#include <string.h>

#include "proto/zookeeper/zookeeper_sasl.h"

void meta_sasl_challenge(const uint8_t entropy[META_SASL_ENTROPY],
                         char nonce[META_SASL_NONCE_SIZE + 1], struct rt_buf *challenge) {
    struct rt_buf text = {0};
    for (size_t i = 0; i < META_SASL_ENTROPY; i++) rt_buf_print(&text, "%02x", entropy[i]);
    memcpy(nonce, text.data, META_SASL_NONCE_SIZE);
    nonce[META_SASL_NONCE_SIZE] = '\0';
    rt_buf_fini(&text);
    rt_buf_print(challenge,
                 "realm=\"%s\",nonce=\"%s\",qop=\"auth\",charset=utf-8,algorithm=md5-sess",
                 PROTO_ZK_SASL_REALM_NAME, nonce);
}

static bool is_valid_digest_response(const struct proto_zk_sasl_token *answer, const char *nonce) {
    return proto_zk_sasl_field_is(answer, PROTO_ZK_SASL_NONCE, nonce) &&
           proto_zk_sasl_field_is(answer, PROTO_ZK_SASL_REALM, PROTO_ZK_SASL_REALM_NAME) &&
           proto_zk_sasl_field_is(answer, PROTO_ZK_SASL_NC, "00000001") &&
           answer->has[PROTO_ZK_SASL_USERNAME] && answer->has[PROTO_ZK_SASL_CNONCE] &&
           answer->has[PROTO_ZK_SASL_URI] && answer->has[PROTO_ZK_SASL_RESPONSE] &&
           (!answer->has[PROTO_ZK_SASL_QOP] ||
            proto_zk_sasl_field_is(answer, PROTO_ZK_SASL_QOP, "auth"));
}

static const struct meta_sasl_user *user_find(const struct meta_sasl_users *users,
                                              struct rt_bytes name) {
    for (size_t i = 0; i < users->count; i++) {
        if (rt_bytes_equal(rt_bytes_of(users->items[i].name), name)) return &users->items[i];
    }
    return NULL;
}

const struct meta_sasl_user *meta_sasl_check(const struct meta_sasl_users *users, const char *nonce,
                                             struct rt_bytes text, struct rt_buf *reply) {
    struct proto_zk_sasl_token answer = {0};
    struct rt_buf proof = {0};
    const struct meta_sasl_user *user = NULL;
    if (proto_zk_sasl_token_parse(text, &answer) && is_valid_digest_response(&answer, nonce))
        user = user_find(users, rt_buf_bytes(&answer.fields[PROTO_ZK_SASL_USERNAME]));
    if (user) proto_zk_sasl_proof_append(&answer, user->password, "AUTHENTICATE", &proof);
    if (user && !proto_zk_sasl_proofs_are_equal(
                    rt_buf_bytes(&proof), rt_buf_bytes(&answer.fields[PROTO_ZK_SASL_RESPONSE])))
        user = NULL;
    if (user) {
        rt_buf_print(reply, "rspauth=");
        proto_zk_sasl_proof_append(&answer, user->password, "", reply);
    }
    proto_zk_sasl_token_fini(&answer);
    rt_buf_fini(&proof);
    return user;
}
