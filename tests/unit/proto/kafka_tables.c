// Prints the tables of Kafka's messages as JSON, one line for each version of a message, for
// tests/interop/wide/clients/test_kafka_tables.py.
#include <stdio.h>

#include "proto/kafka/apis.h"
#include "proto/kafka/groups.h"

enum { CONSUMER_PROTOCOL_VERSION_MAX = 3 };

// A field is [name, type, is nullable, tag, default, fields].
static void fields_print(const struct proto_kafka_table *table, int16_t version) {
    static const char *const kinds[] = {"bool", "int8",   "int16", "int32",   "int64", "float64",
                                        "uuid", "string", "bytes", "records", "struct"};
    const char *separator = "";
    putchar('[');
    for (size_t i = 0; table && i < table->field_count; i++) {
        const struct proto_kafka_field *field = &table->fields[i];
        if (!proto_kafka_field_exists(field, version)) continue;
        printf("%s[\"%s\",\"%s%s\",%d,%d,%d,", separator, field->name,
               field->shape == PROTO_KAFKA_SHAPE_ARRAY ? "[]" : "", kinds[field->kind],
               field->shape == PROTO_KAFKA_SHAPE_OPTIONAL ||
                   proto_kafka_field_is_nullable(field, version),
               field->tagged ? field->tag : -1, field->initial);
        fields_print(field->table, version);
        putchar(']');
        separator = ",";
    }
    putchar(']');
}

// A line is [name, key, version, is flexible, fields].
static void message_print(const struct proto_kafka_api *api, const char *suffix,
                          const struct proto_kafka_table *table) {
    for (int16_t version = api->version_min; version <= api->version_max; version++) {
        printf("[\"%s%s\",%d,%d,%d,", api->name, suffix, api->key, version,
               version >= api->first_flexible);
        fields_print(table, version);
        puts("]");
    }
}

int main(void) {
    const struct proto_kafka_api consumer = {.key = -1,
                                             .name = "ConsumerProtocol",
                                             .version_max = CONSUMER_PROTOCOL_VERSION_MAX,
                                             .first_flexible = INT16_MAX};
    for (const struct proto_kafka_api *const *api = proto_kafka_apis; *api; api++) {
        message_print(*api, "Request", (*api)->request);
        message_print(*api, "Response", (*api)->response);
    }
    message_print(&consumer, "Subscription", &proto_kafka_consumer_protocol_subscription_table);
    message_print(&consumer, "Assignment", &proto_kafka_consumer_protocol_assignment_table);
    return 0;
}
