// The input is a file of definitions, and the body of a publish. Tables must survive the way to
// JSON and back.
#include <assert.h>

#include "broker/listeners/amqp/management/definitions.h"
#include "proto/amqp/tables.h"
#include "tests/fuzz/fuzz.h"

static void table_check(struct rt_bytes table, struct rt_arena *arena) {
    assert(proto_amqp_table_is_valid(table));
    json_t *object = json_pack("{s:o}", "table", amqp_table_json(table));
    struct amqp_members members = {.object = object, .arena = arena};
    struct rt_bytes again = amqp_members_table(&members, "table");
    assert(rt_bytes_equal(table, again));
    json_decref(object);
}

static void properties_try(struct rt_bytes text, struct rt_arena *arena) {
    struct rt_why why;
    struct rt_buf encoded = {0};
    struct rt_writer w = rt_writer_into(&encoded);
    json_t *body = amqp_object_parse(text, &why);
    struct amqp_members members = {.object = body, .arena = arena};
    const struct proto_amqp_properties properties = amqp_members_properties(&members, "properties");
    table_check(properties.headers, arena);
    proto_amqp_properties_encode(&w, &properties);
    json_decref(amqp_properties_json(rt_buf_bytes(&encoded)));
    rt_buf_fini(&encoded);
    json_decref(body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char tenant[] = "public", vhosts[] = "";
    const struct amqp_settings settings = {.tenant = tenant, .vhosts = vhosts};
    struct rt_arena arena = {0};
    struct rt_why why;
    struct amqp_definitions file = {.settings = &settings,
                                    .arena = &arena,
                                    .takes_users = true,
                                    .only_space = size % 4 ? NULL : "a/b"};
    rt_err err = amqp_definitions_read(&file, RT_BYTES(data, size), &why);
    for (size_t i = 0; !err && i < file.count; i++) {
        assert(file.items[i].space < json_array_size(file.spaces));
        table_check(file.items[i].request.arguments, &arena);
    }
    json_decref(file.owner);
    properties_try(RT_BYTES(data, size), &arena);
    rt_arena_fini(&arena);
    return 0;
}
