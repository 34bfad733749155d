// The messages of SASL. The values for SCRAM are the test vector of RFC 7677.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/security/sasl_messages.h"
#include "broker/listeners/kafka/security/scram.h"
#include "runtime/text/base64.h"

#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define PROOF ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define LAST_MESSAGE "c=biws,r=" CLIENT_NONCE SERVER_NONCE PROOF

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

static bool exchange_succeeds(bool has_user, const char *nonce, struct rt_bytes last) {
    struct kafka_scram scram = {.kind = &kafka_scram_kinds[0]};
    struct rt_buf salt = {0}, salted = {0};
    cr_assert_not(rt_base64_decode(rt_bytes_of("W22ZaJ0SNY7soEsUEjb6gQ=="), &salt));
    cr_assert_not(
        rt_base64_decode(rt_bytes_of("xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0="), &salted));
    json_t *verifier =
        kafka_scram_verifier_new(scram.kind, rt_buf_bytes(&salt), rt_buf_bytes(&salted), 4096);
    cr_assert(kafka_scram_read_first(&scram, rt_bytes_of("n,,n=user,r=" CLIENT_NONCE)));
    cr_assert(kafka_scram_challenge(&scram, has_user ? verifier : NULL, rt_bytes_of(nonce)).size);
    struct rt_bytes signature = kafka_scram_verify(&scram, last);
    cr_assert(!signature.size ||
              is_text(signature, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
    json_decref(verifier);
    rt_buf_fini(&salt);
    rt_buf_fini(&salted);
    rt_arena_fini(&scram.arena);
    return signature.size > 0;
}

Test(kafka_scram, the_right_proof_gets_the_signature_of_the_server) {
    cr_assert(exchange_succeeds(true, SERVER_NONCE, rt_bytes_of(LAST_MESSAGE)));
}

Test(kafka_scram, an_unknown_user_and_a_replayed_proof_fail) {
    cr_assert_not(exchange_succeeds(false, SERVER_NONCE, rt_bytes_of(LAST_MESSAGE)));
    cr_assert_not(exchange_succeeds(true, "another", rt_bytes_of(LAST_MESSAGE)));
}

Test(kafka_scram, every_truncation_and_every_changed_byte_fails) {
    for (size_t at = 0; at < strlen(LAST_MESSAGE) - strlen("="); at++) {
        char changed[] = LAST_MESSAGE;
        changed[at] = changed[at] == 'A' ? 'z' : 'A';
        cr_assert_not(exchange_succeeds(true, SERVER_NONCE, RT_BYTES(LAST_MESSAGE, at)));
        cr_assert_not(exchange_succeeds(true, SERVER_NONCE, rt_bytes_of(changed)));
    }
}

Test(kafka_scram, a_name_is_unescaped_and_acts_for_nobody_else) {
    struct kafka_scram scram = {.kind = &kafka_scram_kinds[1]};
    cr_assert(kafka_scram_read_first(&scram, rt_bytes_of("n,,n=a=2Cb=3Dc,r=x")));
    cr_assert(is_text(scram.user, "a,b=c"));
    cr_assert_not(kafka_scram_read_first(&scram, rt_bytes_of("n,,n=a=b,r=x")));
    cr_assert_not(kafka_scram_read_first(&scram, rt_bytes_of("n,a=admin,n=a,r=x")));
    rt_arena_fini(&scram.arena);
}

Test(kafka_sasl, plain_names_a_namespace_and_a_user_or_a_token) {
    struct kafka_sasl_claim claim;
    cr_assert(kafka_sasl_plain_parse(RT_BYTES_LITERAL("\0shop/orders/ann\0pw"), &claim));
    cr_assert(is_text(claim.space, "shop/orders") && is_text(claim.user, "ann") &&
              is_text(claim.secret, "pw"));
    cr_assert(kafka_sasl_plain_parse(RT_BYTES_LITERAL("x\0x\0token:abc"), &claim));
    cr_assert(!claim.space.size && !claim.user.size && is_text(claim.secret, "abc"));
    cr_assert_not(kafka_sasl_plain_parse(RT_BYTES_LITERAL("admin\0ann\0pw"), &claim));
    cr_assert_not(kafka_sasl_plain_parse(RT_BYTES_LITERAL("\0ann\0token:"), &claim));
}

Test(kafka_sasl, oauthbearer_names_a_namespace_in_an_extension) {
    struct kafka_sasl_claim claim;
    cr_assert(
        kafka_sasl_bearer_parse(rt_bytes_of("n,,\1auth=Bearer t\1namespace=x/y\1\1"), &claim));
    cr_assert(is_text(claim.space, "x/y") && is_text(claim.secret, "t"));
    cr_assert_not(kafka_sasl_bearer_parse(rt_bytes_of("n,,\1auth=Basic t\1\1"), &claim));
}
