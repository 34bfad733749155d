#include "broker/parts/standby/unsent_record.h"

#include "broker/json.h"
#include "broker/topic/place.h"
#include "runtime/mem.h"

void unsent_record_fini(struct unsent_record *record) {
    rt_free(record->cluster);
    rt_free(record->tails);
    *record = (struct unsent_record){0};
}

void unsent_record_add(struct unsent_record *record, struct unsent_tail tail) {
    record->tails = rt_realloc(record->tails, (record->count + 1) * sizeof(tail));
    record->tails[record->count++] = tail;
}

bool unsent_record_has(const struct unsent_record *record, struct proto_ml_position position) {
    for (size_t i = 0; i < record->count; i++) {
        if (broker_position_compare(record->tails[i].first, position) <= 0 &&
            broker_position_compare(position, record->tails[i].last) <= 0)
            return true;
    }
    return false;
}

struct rt_bytes unsent_property_of(const struct proto_ml_info *info) {
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, RT_BYTES_LITERAL(UNSENT_PROPERTY)))
            return info->properties[i].value;
    }
    return RT_BYTES(NULL, 0);
}

static bool position_take(const json_t *numbers, size_t at, struct proto_ml_position *position) {
    const json_t *ledger = json_array_get(numbers, at), *entry = json_array_get(numbers, at + 1);
    *position = (struct proto_ml_position){json_integer_value(ledger), json_integer_value(entry)};
    return json_is_integer(ledger) && json_is_integer(entry);
}

rt_err unsent_record_decode(struct rt_bytes text, struct unsent_record *record) {
    json_t *value = NULL;
    *record = (struct unsent_record){0};
    if (broker_json_parse(text, &value, NULL)) return RT_ECORRUPT;
    const char *cluster = json_string_value(json_object_get(value, "cluster"));
    const json_t *tails = json_object_get(value, "tails");
    bool is_valid = cluster && json_is_array(tails) &&
                    position_take(json_object_get(value, "copied"), 0, &record->copied);
    if (is_valid) record->cluster = rt_strdup(cluster);
    for (size_t i = 0; is_valid && i < json_array_size(tails); i++) {
        struct unsent_tail tail = {0};
        is_valid = position_take(json_array_get(tails, i), 0, &tail.first) &&
                   position_take(json_array_get(tails, i), 2, &tail.last) &&
                   broker_position_compare(tail.first, tail.last) <= 0 &&
                   (!i || broker_position_compare(record->tails[i - 1].last, tail.first) < 0);
        unsent_record_add(record, tail);
    }
    json_decref(value);
    if (!is_valid) unsent_record_fini(record);
    return is_valid ? RT_OK : RT_ECORRUPT;
}

void unsent_record_encode(const struct unsent_record *record, struct rt_buf *out) {
    json_t *tails = json_array();
    for (size_t i = 0; i < record->count; i++) {
        const struct unsent_tail *tail = &record->tails[i];
        json_array_append_new(
            tails,
            json_pack("[IIII]", (json_int_t)tail->first.ledger, (json_int_t)tail->first.entry,
                      (json_int_t)tail->last.ledger, (json_int_t)tail->last.entry));
    }
    json_t *value = json_pack(
        "{s:o, s:[II], s:o}", "cluster", broker_json_text(rt_bytes_of(record->cluster)), "copied",
        (json_int_t)record->copied.ledger, (json_int_t)record->copied.entry, "tails", tails);
    broker_json_print(value, out);
    json_decref(value);
}
