#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/storage/offload/custody_record.h"

static struct offload_claim claim_of(json_t *record, unsigned run) {
    struct offload_claim claim = {.time_ms = 5};
    snprintf(claim.run, sizeof(claim.run), "%016x", run);
    offload_custody_record_claim(record, "east-1", "a:2181,b:2181/pulsar", true, &claim);
    return claim;
}

Test(offload_custody, a_claim_has_these_bytes_and_no_part_of_them_is_one) {
    static const char golden[] =
        "{\"epoch\":0,\"number\":1,\"proof\":1,\"run\":\"00000000000000ab\",\"time\":5}";
    json_t *record = json_object();
    struct offload_claim claim = claim_of(record, 0xab), read;
    struct rt_buf text = {0};
    offload_claim_encode(&claim, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    cr_assert_eq(offload_claim_decode(rt_bytes_of(golden), &read), RT_OK);
    cr_expect(read.number == 1 && read.time_ms == 5 && !offload_claim_is_of_rival(record, &read));
    for (size_t size = 0; size < text.size; size++)
        cr_expect_eq(offload_claim_decode(RT_BYTES(golden, size), &read), RT_ECORRUPT);
    rt_buf_fini(&text);
    json_decref(record);
}

Test(offload_custody, each_of_two_clusters_with_one_past_knows_the_claims_of_the_other) {
    json_t *original = json_object();
    const struct offload_claim shared = claim_of(original, 1);
    json_t *copy = json_deep_copy(original);
    const struct offload_claim later = claim_of(original, 1), other = claim_of(copy, 2);
    cr_expect_not(offload_claim_is_of_rival(original, &shared));
    cr_expect_not(offload_claim_is_of_rival(copy, &shared));
    cr_expect(offload_claim_is_of_rival(copy, &later));
    cr_expect(offload_claim_is_of_rival(original, &other));
    cr_expect(offload_claim_is_of_rival(NULL, &shared), "a copy from before the first claim");
    json_decref(original);
    json_decref(copy);
}

Test(offload_custody, own_claims_stay_known_after_many_restarts) {
    struct offload_claim claims[200];
    json_t *record = json_object();
    for (unsigned i = 0; i < 200; i++) claims[i] = claim_of(record, i % 3 ? i : 0);
    for (unsigned i = 0; i < 200; i++) cr_expect_not(offload_claim_is_of_rival(record, &claims[i]));
    cr_expect_leq(json_object_size(json_object_get(record, "runs")), 32);
    json_decref(record);
}

Test(offload_custody, the_later_adoption_wins_although_its_clock_is_behind) {
    json_t *first = json_object(), *second = json_object();
    offload_custody_record_adoption(first, "", 60000);
    const struct offload_claim ahead = claim_of(first, 1);
    cr_assert(offload_claim_is_of_rival(second, &ahead));
    offload_custody_record_rival(second, "east-1", &ahead, false, 1);
    cr_expect_eq(offload_custody_judge(second, ""), OFFLOAD_CUSTODY_COPY);
    offload_custody_record_adoption(second, "", 2);
    cr_expect_eq(offload_custody_judge(second, ""), OFFLOAD_CUSTODY_HELD);
    cr_expect_not(offload_claim_is_of_rival(second, &ahead));
    const struct offload_claim behind = claim_of(second, 2);
    cr_expect(offload_claim_is_of_rival(first, &behind));
    json_decref(first);
    json_decref(second);
}

Test(offload_custody, only_metadata_servers_that_are_all_new_raise_a_doubt) {
    json_t *record = json_object();
    cr_expect_eq(offload_custody_judge(record, "x:2181"), OFFLOAD_CUSTODY_HELD);
    claim_of(record, 1);
    cr_expect_eq(offload_custody_judge(record, "b:2181,c:2181/pulsar"), OFFLOAD_CUSTODY_HELD);
    cr_expect_eq(offload_custody_judge(record, "a:2182,c:2181/pulsar"), OFFLOAD_CUSTODY_DOUBT);
    offload_custody_record_adoption(record, "a:2182,c:2181/pulsar", 1);
    cr_expect_eq(offload_custody_judge(record, "c:2181"), OFFLOAD_CUSTODY_HELD);
    json_decref(record);
}

Test(offload_custody, only_a_standalone_on_the_mount_of_its_last_proof_needs_no_new_one) {
    static const char here[] = "directory-1" OFFLOAD_HOME_MOUNT "1";
    static const char there[] = "directory-1" OFFLOAD_HOME_MOUNT "2";
    struct offload_claim claim = {.run = "00000000000000ab"};
    json_t *record = json_object();
    offload_custody_record_claim(record, "east-1", here, true, &claim);
    cr_expect_not(offload_custody_needs_proof(record, here));
    cr_expect_eq(offload_custody_judge(record, there), OFFLOAD_CUSTODY_HELD);
    offload_custody_record_claim(record, "east-1", there, false, &claim);
    cr_expect(offload_custody_needs_proof(record, there), "a snapshot that restarts");
    offload_custody_record_claim(record, "east-1", "a:2181", true, &claim);
    cr_expect(offload_custody_needs_proof(record, "a:2181"));
    cr_expect(offload_custody_needs_proof(record, here));
    json_decref(record);
}

Test(offload_custody, a_restored_cluster_is_a_copy_and_inherits_only_by_an_adoption) {
    struct rt_arena arena = {0};
    json_t *record = offload_custody_decode(
        offload_custody_of_restored(RT_BYTES(NULL, 0), RT_BYTES_LITERAL("id"), 1, &arena));
    cr_expect_eq(offload_custody_judge(record, "a"), OFFLOAD_CUSTODY_COPY);
    cr_expect_not(rt_json_has_text(json_object_get(record, "formers"), "id"));
    offload_custody_record_adoption(record, "a", 2);
    cr_expect(rt_json_has_text(json_object_get(record, "formers"), "id"));
    json_decref(record);
    rt_arena_fini(&arena);
}
