// The stored form of a definition, and which topics a deletion means.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/records/definition.h"
#include "broker/records/topic_identity.h"

static const char golden[] =
    "{\"format\":1,\"kind\":\"topics\",\"key\":\"orders\",\"form\":\"set\",\"value\":{\"kafka."
    "retention.ms\":\"-1\"},\"version\":1700000000000,\"origin\":\"east\",\"ms\":1699999999000,"
    "\"first\":7,\"former\":[8,7],\"here\":{\"base\":5,\"next\":6,\"madeMs\":9,\"pending\":true,"
    "\"shared\":false,"
    "\"own\":true,\"periodMs\":3,\"original\":true,\"ms\":4}}";

static json_t *parsed(const char *text) {
    json_t *json = NULL;
    cr_assert_eq(rt_json_parse(rt_bytes_of(text), &json, NULL), RT_OK);
    return json;
}

Test(broker_definition, golden_record_is_read_and_written_again) {
    struct broker_definition record;
    struct rt_buf text = {0};
    char name[BROKER_DEFINITION_NAME_SIZE];
    json_t *json = parsed(golden);
    cr_assert_eq(broker_definition_read(json, true, &record), RT_OK);
    cr_expect_eq(record.digest, 35903330809469054);
    broker_definition_name(record.kind, record.key, name);
    cr_expect_str_eq(name, "def.r.bDY_be1AsRpQuhDNjSNpTg");
    json_t *again = broker_definition_json(&record, true);
    rt_json_print(again, &text);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&text), rt_bytes_of(golden)));
    rt_buf_fini(&text);
    json_decref(again);
    json_decref(json);
    broker_definition_fini(&record);
}

Test(broker_definition, another_cluster_cannot_set_what_is_known_here) {
    struct broker_definition record;
    json_t *json = parsed(golden);
    cr_assert_eq(broker_definition_read(json, false, &record), RT_OK);
    cr_expect(!record.here.base && !record.here.is_own);
    json_decref(json);
    broker_definition_fini(&record);
}

Test(broker_definition, truncated_and_incomplete_records_are_refused) {
    static const char *const needed[] = {"format", "kind",    "key",   "form",
                                         "value",  "version", "origin"};
    struct broker_definition record;
    for (size_t size = 0; size < strlen(golden); size++) {
        json_t *json = NULL;
        cr_expect(rt_json_parse(RT_BYTES(golden, size), &json, NULL) ||
                  broker_definition_read(json, true, &record));
    }
    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        json_t *json = parsed(golden);
        json_object_del(json, needed[i]);
        cr_expect_eq(broker_definition_read(json, true, &record), RT_EINVAL, "%s", needed[i]);
        json_decref(json);
    }
}

Test(broker_definition, digest_ignores_the_order_of_members) {
    json_t *a = parsed("{\"a\":1,\"b\":2}"), *b = parsed("{\"b\":2,\"a\":1}");
    cr_expect_eq(broker_definition_digest(a), broker_definition_digest(b));
    cr_expect_eq(broker_definition_digest(b), 18900110951333865);  // stored, so it must stay
    json_decref(a);
    json_decref(b);
}

static bool covers(const json_t *deletion, const char *properties, int64_t made_ms,
                   const char *cluster) {
    json_t *json = parsed(properties), *identity = broker_topic_identity(json, made_ms, cluster);
    bool does = broker_deletion_covers(deletion, identity);
    json_decref(json);
    json_decref(identity);
    return does;
}

Test(broker_deletion, means_copies_and_old_namesakes_but_no_successor) {
    enum { MADE_MS = 5000000, DELETED_MS = 9000000, MINUTE_MS = 60000 };
    json_t *identity = broker_topic_identity(NULL, MADE_MS, "east"), *others = parsed("[\"west\"]");
    json_t *deletion = broker_deletion_extend(NULL, identity, others, DELETED_MS);
    const char *successor = "{\"geminga.kafkaNonce\":\"b\"}";
    cr_expect(covers(deletion, "{}", MADE_MS, "east"));
    cr_expect(covers(deletion, "{\"geminga.copyOf\":\"made-5000000\"}", DELETED_MS + 1, "west"));
    cr_expect(covers(deletion, "{}", DELETED_MS - 6 * MINUTE_MS, "west"));
    cr_expect(!covers(deletion, successor, DELETED_MS + 1, "east"));
    cr_expect(!covers(deletion, successor, DELETED_MS - 2 * MINUTE_MS, "west"), "a slow clock");
    cr_expect(!covers(deletion, "{}", MADE_MS, "north"), "it was listed later");
    cr_expect(!covers(NULL, "{}", MADE_MS, "east"));
    json_decref(identity);
    json_decref(others);
    json_decref(deletion);
}
