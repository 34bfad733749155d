#include "broker/listeners/mqtt/rules/pattern.h"

#include "proto/mqtt/names.h"

#define ROLE RT_BYTES_LITERAL("${role}")
#define CLIENT RT_BYTES_LITERAL("${clientid}")
enum { EXPANSION_SIZE_MAX = 4096 };

// Takes a variable, or else the text up to the next "$", out of `rest`. Returns the variable's bit.
static unsigned template_token_next(struct rt_bytes *rest, struct rt_bytes *piece) {
    unsigned variable = 0;
    if (rt_bytes_starts_with(*rest, ROLE)) {
        *piece = ROLE;
        variable = MQTT_USES_ROLE;
    } else if (rt_bytes_starts_with(*rest, CLIENT)) {
        *piece = CLIENT;
        variable = MQTT_USES_CLIENT;
    } else {
        const uint8_t *end = memchr(rest->data + 1, '$', rest->size - 1);
        *piece = RT_BYTES(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    }
    *rest = rt_bytes_skip(*rest, piece->size);
    return variable;
}

bool mqtt_template_parse(struct rt_bytes text, struct mqtt_template *parsed) {
    *parsed = (struct mqtt_template){.text = text};
    while (text.size) {
        struct rt_bytes piece;
        unsigned variable = template_token_next(&text, &piece);
        if (!variable && rt_bytes_starts_with(piece, RT_BYTES_LITERAL("${"))) return false;
        parsed->uses |= variable;
    }
    return true;
}

static void template_expand(struct rt_writer *w, struct rt_bytes text,
                            const struct mqtt_variables *variables) {
    while (text.size) {
        struct rt_bytes piece;
        unsigned variable = template_token_next(&text, &piece);
        if (variable) piece = variable == MQTT_USES_ROLE ? variables->role : variables->client;
        rt_write_bytes(w, piece);
    }
}

// The text is split before it is expanded, so a "*" in a value is an ordinary character.
bool mqtt_template_matches(const struct mqtt_template *glob, const struct mqtt_variables *variables,
                           struct rt_bytes text) {
    uint8_t memory[EXPANSION_SIZE_MAX];
    const uint8_t *star = memchr(glob->text.data, '*', glob->text.size);
    struct rt_bytes head = glob->text;
    if (star) head.size = (size_t)(star - head.data);
    struct rt_bytes tail = rt_bytes_skip(glob->text, head.size + 1);
    if (glob->uses) {
        struct rt_writer w = rt_writer_over(memory, sizeof(memory));
        template_expand(&w, head, variables);
        head = RT_BYTES(memory, w.written);
        template_expand(&w, tail, variables);
        tail = RT_BYTES(memory + head.size, w.written - head.size);
        if (rt_writer_failed(&w)) return false;
    }
    if (!star) return rt_bytes_equal(head, text);
    return text.size >= head.size + tail.size && rt_bytes_starts_with(text, head) &&
           rt_bytes_equal(rt_bytes_skip(text, text.size - tail.size), tail);
}

static bool is_valid_as_topic_level(struct rt_bytes value) {
    return value.size && value.size <= EXPANSION_SIZE_MAX && value.data[0] != '$' &&
           !proto_mqtt_has_wildcard(value) && !memchr(value.data, '/', value.size);
}

enum mqtt_coverage mqtt_template_covers(const struct mqtt_template *wide,
                                        const struct mqtt_variables *variables,
                                        struct rt_bytes filter, bool in_part) {
    uint8_t memory[EXPANSION_SIZE_MAX];
    struct rt_bytes text = wide->text;
    if ((wide->uses & MQTT_USES_ROLE) && !is_valid_as_topic_level(variables->role))
        return MQTT_UNFIT_VALUE;
    if ((wide->uses & MQTT_USES_CLIENT) && !is_valid_as_topic_level(variables->client))
        return MQTT_UNFIT_VALUE;
    if (wide->uses) {
        struct rt_writer w = rt_writer_over(memory, sizeof(memory));
        template_expand(&w, text, variables);
        if (rt_writer_failed(&w)) return MQTT_UNFIT_VALUE;
        text = RT_BYTES(memory, w.written);
    }
    const bool covers =
        in_part ? proto_mqtt_filters_overlap(text, filter) : proto_mqtt_filter_covers(text, filter);
    return covers ? MQTT_COVERED : MQTT_NOT_COVERED;
}
