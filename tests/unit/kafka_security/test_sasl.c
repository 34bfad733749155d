// The messages of SASL. The values for SCRAM are the test vector of RFC 7677.
#include <criterion/criterion.h>

#include "broker/service/identity/sasl.h"
#include "broker/service/identity/scram.h"
#include "runtime/text/base64.h"

#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define PROOF ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define LAST_MESSAGE "c=biws,r=" CLIENT_NONCE SERVER_NONCE PROOF

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

static bool exchange_succeeds(bool has_user, const char *nonce, struct rt_bytes last) {
    struct broker_scram scram = {.kind = &broker_scram_kinds[0]};
    struct rt_buf salt = {0}, salted = {0}, hash = {0};
    cr_assert_not(rt_base64_decode(rt_bytes_of("W22ZaJ0SNY7soEsUEjb6gQ=="), &salt));
    cr_assert_not(
        rt_base64_decode(rt_bytes_of("xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0="), &salted));
    if (has_user)
        broker_scram_hash_print(scram.kind, rt_buf_bytes(&salt), rt_buf_bytes(&salted), 4096,
                                &hash);
    cr_assert(broker_scram_read_first(&scram, rt_bytes_of("n,,n=user,r=" CLIENT_NONCE)));
    cr_assert(
        broker_scram_challenge(&scram, rt_buf_bytes(&hash), rt_buf_bytes(&salt), rt_bytes_of(nonce))
            .size);
    struct rt_bytes signature = broker_scram_verify(&scram, last);
    cr_assert(!signature.size ||
              is_text(signature, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
    rt_buf_fini(&hash);
    rt_buf_fini(&salt);
    rt_buf_fini(&salted);
    rt_arena_fini(&scram.arena);
    return signature.size > 0;
}

Test(sasl_scram, the_right_proof_gets_the_signature_of_the_server) {
    cr_assert(exchange_succeeds(true, SERVER_NONCE, rt_bytes_of(LAST_MESSAGE)));
}

Test(sasl_scram, an_unknown_user_and_a_replayed_proof_fail) {
    cr_assert_not(exchange_succeeds(false, SERVER_NONCE, rt_bytes_of(LAST_MESSAGE)));
    cr_assert_not(exchange_succeeds(true, "another", rt_bytes_of(LAST_MESSAGE)));
}

Test(sasl_scram, every_truncation_and_every_changed_byte_fails) {
    for (size_t at = 0; at < strlen(LAST_MESSAGE) - strlen("="); at++) {
        char changed[] = LAST_MESSAGE;
        changed[at] = changed[at] == 'A' ? 'z' : 'A';
        cr_assert_not(exchange_succeeds(true, SERVER_NONCE, RT_BYTES(LAST_MESSAGE, at)));
        cr_assert_not(exchange_succeeds(true, SERVER_NONCE, rt_bytes_of(changed)));
    }
}

Test(sasl_scram, a_name_is_unescaped_and_acts_for_nobody_else) {
    struct broker_scram scram = {.kind = &broker_scram_kinds[1]};
    cr_assert(broker_scram_read_first(&scram, rt_bytes_of("n,,n=a=2Cb=3Dc,r=x")));
    cr_assert(is_text(scram.user, "a,b=c"));
    cr_assert_not(broker_scram_read_first(&scram, rt_bytes_of("n,,n=a=b,r=x")));
    cr_assert_not(broker_scram_read_first(&scram, rt_bytes_of("n,a=admin,n=a,r=x")));
    rt_arena_fini(&scram.arena);
}

Test(sasl, plain_has_three_fields_and_acts_for_nobody_else) {
    struct broker_login login = {0};
    cr_assert(broker_sasl_plain_read(RT_BYTES_LITERAL("ann\0ann\0pw"), &login));
    cr_assert(is_text(login.user, "ann") && is_text(login.password, "pw"));
    cr_assert(broker_sasl_plain_read(RT_BYTES_LITERAL("\0\0"), &login));
    cr_assert_not(broker_sasl_plain_read(RT_BYTES_LITERAL("admin\0ann\0pw"), &login));
    cr_assert_not(broker_sasl_plain_read(RT_BYTES_LITERAL("\0ann"), &login));
    cr_assert_not(broker_sasl_plain_read(RT_BYTES_LITERAL(""), &login));
}

Test(sasl, oauthbearer_has_a_token_an_escaped_role_and_extensions) {
    const struct rt_bytes message = rt_bytes_of("n,a=CN=3Dapp,\1auth=Bearer t\1namespace=x/y\1\1");
    struct broker_login login = {0};
    struct rt_arena arena = {0};
    cr_assert(broker_sasl_bearer_read(message, &arena, &login));
    cr_assert(is_text(login.wanted_role, "CN=app") && is_text(login.data, "t"));
    cr_assert(is_text(broker_sasl_bearer_value(message, "namespace="), "x/y"));
    cr_assert_not(broker_sasl_bearer_read(rt_bytes_of("n,,\1auth=Basic t\1\1"), &arena, &login));
    rt_arena_fini(&arena);
}
