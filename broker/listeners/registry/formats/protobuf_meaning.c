// The meaning of a Protobuf schema is its printed text, with the statements of each block sorted:
// Confluent's Java client prints plain fields before oneofs, and both before nested messages. The
// order of messages counts, as does that of an enum's values and of an option's.
#include "broker/listeners/registry/formats/protobuf.h"
#include "proto/decimal.h"

// Takes the lines up to the end of the block. The printer puts each statement into one line.
static void block_statements_sort(struct rt_bytes *text, bool is_enum, struct rt_buf *out) {
    json_t *unordered = json_array(), *item;
    struct rt_buf statement = {0};
    size_t i;
    while (text->size) {
        struct rt_bytes line = proto_text_take(text, '\n');
        while (rt_bytes_strip(&line, " ")) {
        }
        if (rt_bytes_equal(line, RT_BYTES_LITERAL("}"))) break;
        rt_buf_clear(&statement);
        rt_buf_append(&statement, line);
        if (line.size && line.data[line.size - 1] == '{')
            block_statements_sort(text, rt_bytes_starts_with(line, RT_BYTES_LITERAL("enum ")),
                                  &statement);
        const bool is_ordered =
            is_enum ? !rt_bytes_strip(&line, "reserved ")
                    : rt_bytes_strip(&line, "message ") || rt_bytes_strip(&line, "option ");
        if (is_ordered)
            rt_buf_append(out, rt_buf_bytes(&statement));
        else
            json_array_append_new(unordered, pb_bytes_json(rt_buf_bytes(&statement)));
    }
    registry_pb_texts_sort(unordered);
    json_array_foreach(unordered, i, item) rt_buf_append(out, pb_bytes_of(item));
    rt_buf_print(out, "}");
    json_decref(unordered);
    rt_buf_fini(&statement);
}

// Describes the indexes by which records name nested messages. Map entry types take up indexes too.
// Appends nothing if they all come first, as in a text that Java's client has printed. `count`
// numbers the messages.
static void message_indexes_describe(const json_t *messages, size_t *count, struct rt_buf *out) {
    size_t entries = 0, i;
    json_t *message;
    json_array_foreach(messages, i, message) entries += pb_is_map_entry(message);
    json_array_foreach(messages, i, message) {
        if (pb_is_map_entry(message)) {
            entries--;
            continue;
        }
        ++*count;
        if (entries) rt_buf_print(out, "%zu:%zu ", *count, i);
        message_indexes_describe(json_object_get(message, "nested_type"), count, out);
    }
}

void registry_pb_describe(const struct registry_schema *schema, struct registry_meaning *meaning) {
    struct rt_buf printed = {0};
    json_t *undefined = json_copy(json_object_get(schema->root, "undefined_options")), *item;
    size_t count = 0, i;
    registry_protobuf_render(schema, false, &printed);
    struct rt_bytes text = rt_buf_bytes(&printed);
    block_statements_sort(&text, false, &meaning->core);
    message_indexes_describe(json_object_get(schema->root, "message_type"), &count,
                             &meaning->details[REGISTRY_DETAIL_INDEXES]);
    registry_pb_texts_sort(undefined);
    json_array_foreach(undefined, i, item)
        rt_buf_append(&meaning->details[REGISTRY_DETAIL_OPTIONS], pb_bytes_of(item));
    json_decref(undefined);
    rt_buf_fini(&printed);
}
