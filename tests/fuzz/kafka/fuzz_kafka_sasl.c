// The messages of SASL, and lists of listeners. The input has two texts with a newline between
// them.
#include <assert.h>

#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/listeners/kafka/security/sasl_messages.h"
#include "broker/listeners/kafka/security/scram.h"
#include "tests/fuzz/fuzz.h"

static void scram_try(struct kafka_scram *scram, struct rt_bytes first, struct rt_bytes last) {
    if (!kafka_scram_read_first(scram, first)) return;
    json_t *verifier = kafka_scram_verifier_new(scram->kind, rt_bytes_of("salt"),
                                                rt_bytes_of("secret"), KAFKA_SCRAM_ITERATIONS_MIN);
    struct rt_bytes challenge = kafka_scram_challenge(scram, verifier, rt_bytes_of("def"));
    struct rt_bytes signature = kafka_scram_verify(scram, last);
    assert(challenge.size && !signature.size);
    json_decref(verifier);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes second = {data, size}, first = kafka_sasl_cut(&second, '\n');
    struct kafka_scram scram = {.kind = &kafka_scram_kinds[0]};
    struct kafka_sasl_claim claim;
    struct kafka_endpoints all;
    if (kafka_sasl_plain_parse(first, &claim) || kafka_sasl_bearer_parse(first, &claim))
        assert(claim.secret.size && claim.secret.size + claim.user.size + claim.space.size < size);
    scram_try(&scram, first, second);
    if (!kafka_endpoints_parse(rt_arena_text(&scram.arena, first), &all, NULL) && all.count &&
        !kafka_endpoint_secure(&all.items[0], rt_arena_text(&scram.arena, second), NULL))
        assert(all.items[0].scheme.size);
    rt_arena_fini(&scram.arena);
    return 0;
}
