// Avro schema definitions as clients send them; the input is two definitions, separated by a
// newline. A definition that can be parsed equals itself and can be compared with another one. The
// checks of every schema type must return a result for any definition.
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "broker/catalog/schemas/compatibility.h"
#include "tests/fuzz/fuzz.h"

static void avro_check(struct rt_bytes one, struct rt_bytes other) {
    struct broker_avro_schema a, b;
    struct rt_why why = {""};
    bool is_valid = !broker_avro_parse(one, &a, &why);
    assert(is_valid || why.text[0]);
    if (is_valid) assert(broker_avro_equal(&a, &a));
    if (!broker_avro_parse(other, &b, NULL) && is_valid) {
        why.text[0] = '\0';
        rt_err err = broker_avro_can_read(&a, &b, &why);
        assert(!err || why.text[0]);
        // Each comparison sets names in both schemas (reads_as). These must not change the result
        // of a later comparison.
        assert(broker_avro_can_read(&b, &a, NULL) == broker_avro_can_read(&b, &a, NULL));
        assert(broker_avro_can_read(&a, &b, NULL) == err);
    }
    broker_avro_fini(&a);
    broker_avro_fini(&b);
}

static void rules_check(struct rt_bytes one, struct rt_bytes other) {
    static const struct proto_ml_property properties[] = {
        {RT_BYTES_LITERAL("key.schema.type"), RT_BYTES_LITERAL("JSON")},
        {RT_BYTES_LITERAL("value.schema.type"), RT_BYTES_LITERAL("AVRO")}};
    for (unsigned type = 0; type <= PROTO_PULSAR_SCHEMA_PROTOBUF_NATIVE; type++) {
        struct broker_schema a = {
            .type = type, .definition = one, .properties = properties, .property_count = 2};
        struct broker_schema b = a;
        b.definition = other;
        RT_IGNORE(broker_schema_validate(&a, NULL));  // any result is allowed
        RT_IGNORE(broker_schema_check_compatibility(&a, &b, BROKER_SCHEMA_FULL, true, NULL));
        assert(broker_schema_same(&a, &a));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t *copy = malloc(size ? size : 1);  // exact size: a read past the end is detected
    if (!copy) abort();
    if (size) memcpy(copy, data, size);
    const uint8_t *line = size ? memchr(copy, '\n', size) : NULL;
    size_t first = line ? (size_t)(line - copy) : size;
    struct rt_bytes one = RT_BYTES(copy, first);
    struct rt_bytes other = rt_bytes_skip(RT_BYTES(copy, size), first + 1);
    avro_check(one, other);
    rules_check(one, other);
    free(copy);
    return 0;
}
