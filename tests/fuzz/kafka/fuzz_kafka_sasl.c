// The messages of SASL, and lists of listeners. The input has two texts with a newline between
// them.
#include <assert.h>

#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/service/identity/sasl.h"
#include "broker/service/identity/scram.h"
#include "proto/decimal.h"
#include "tests/fuzz/fuzz.h"

static void scram_try(struct broker_scram *scram, struct rt_bytes first, struct rt_bytes last) {
    if (!broker_scram_read_first(scram, first)) return;
    struct rt_buf hash = {0};
    broker_scram_hash_print(scram->kind, rt_bytes_of("salt"), rt_bytes_of("secret"),
                            BROKER_SCRAM_ITERATIONS_MIN, &hash);
    struct rt_bytes challenge = broker_scram_challenge(scram, rt_buf_bytes(&hash),
                                                       rt_bytes_of("decoy"), rt_bytes_of("def"));
    struct rt_bytes signature = broker_scram_verify(scram, last);
    assert(challenge.size && !signature.size);
    rt_buf_fini(&hash);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes second = {data, size}, first = proto_text_take(&second, '\n');
    struct broker_scram scram = {.kind = &broker_scram_kinds[0]};
    struct broker_login login = {0};
    struct kafka_endpoints all;
    if (broker_sasl_plain_read(first, &login)) assert(login.user.size + login.password.size < size);
    if (broker_sasl_bearer_read(first, &scram.arena, &login))
        assert(login.data.size && login.data.size + login.wanted_role.size < size);
    scram_try(&scram, first, second);
    if (!kafka_endpoints_parse(rt_arena_text(&scram.arena, first), &all, NULL) && all.count &&
        !kafka_endpoint_set_security(&all.items[0], rt_arena_text(&scram.arena, second), NULL))
        assert(all.items[0].scheme.size);
    rt_arena_fini(&scram.arena);
    return 0;
}
