#include <criterion/criterion.h>

#include "broker/listeners/registry/model.h"

#define GUID "00000000-0000-0000-0000-000000000000"

static struct registry_key record_put(struct registry_model *model, json_t *record) {
    struct rt_buf text = {0};
    json_object_set_new(record, "format", json_integer(REGISTRY_RECORD_FORMAT));
    const struct registry_key key = registry_key_of(record);
    rt_json_print(record, &text);
    registry_model_update(model, key.text, rt_buf_bytes(&text), true);
    rt_buf_fini(&text);
    json_decref(record);
    return key;
}

static void schema_put(struct registry_model *model, json_int_t id) {
    record_put(model, json_pack("{s:s, s:I, s:s, s:s, s:s, s:[]}", "kind", "schema", "id", id,
                                "guid", GUID, "type", "AVRO", "schema", "\"int\"", "references"));
}

static struct registry_key version_put(struct registry_model *model, int number, int id,
                                       bool is_deleted) {
    return record_put(model,
                      json_pack("{s:s, s:s, s:i, s:i, s:s, s:b}", "kind", "version", "subject", "s",
                                "version", number, "id", id, "guid", GUID, "deleted", is_deleted));
}

static json_int_t id_found(const struct registry_model *model, int number, bool counts_deleted) {
    return registry_int(registry_version_find(model, "s", number, counts_deleted), "id");
}

Test(registry_model, versions_are_found_in_whatever_order_they_arrive) {
    struct registry_model model;
    registry_model_init(&model);
    const struct registry_key keys[] = {
        version_put(&model, 3, 30, true), version_put(&model, 2, 20, false),
        version_put(&model, 1, 10, false), version_put(&model, 2, 21, false)};
    cr_assert_str_eq(keys[0].text, "sr.v.BDpxh3TFcr2KJa2-sb_NXAJW.3.30");
    cr_assert(id_found(&model, -1, true) == 30 && id_found(&model, -1, false) == 20);
    cr_assert(id_found(&model, 1, false) == 10 && !id_found(&model, 3, false));
    cr_assert(registry_uses_of(&model, 21), "both ids of a version from two regions stay in use");
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        registry_model_update(&model, keys[i].text, RT_BYTES(NULL, 0), false);
    cr_assert(!json_object_size(model.subjects) && !registry_uses_of(&model, 21) && !model.bytes);
    registry_model_fini(&model);
}

Test(registry_model, a_record_that_does_not_match_its_key_is_damaged) {
    struct registry_model model;
    registry_model_init(&model);
    schema_put(&model, 1);
    registry_model_update(&model, "sr.s.1", RT_BYTES_LITERAL("{\"format\":2}"), true);
    cr_assert(json_object_get(model.damaged, "sr.s.1") && !registry_schema_by_id(&model, 1));
    schema_put(&model, 1);
    cr_assert(!json_object_size(model.damaged) && registry_schema_by_guid(&model, GUID));
    registry_model_fini(&model);
}

Test(registry_model, clusters_of_a_namespace_draw_from_separate_ids) {
    const struct broker_cluster_place alone = {.is_alone = true, .count = 1};
    struct registry_model model;
    registry_model_init(&model);
    schema_put(&model, 41);
    cr_assert_eq(registry_id_choose(&model, GUID, alone), 42);
    for (unsigned i = 0; i < 30; i++) {
        const struct broker_cluster_place place = {.rank = i % 3, .count = 3};
        const json_int_t id = registry_id_choose(&model, GUID, place);
        cr_assert(id >= REGISTRY_DRAWN_IDS_FIRST && id < REGISTRY_DRAWN_IDS_END);
        cr_assert_eq((id - REGISTRY_DRAWN_IDS_FIRST) % 3, place.rank);
        cr_assert_null(registry_schema_by_id(&model, id));
        schema_put(&model, id);
    }
    cr_assert_neq(registry_id_choose(&model, "other", alone), model.last_id + 1);
    registry_model_fini(&model);
}
