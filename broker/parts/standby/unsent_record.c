#include "broker/parts/standby/unsent_record.h"

#include "broker/json.h"
#include "broker/parts/replication/policy.h"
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

struct unsent_tail *unsent_record_at(const struct unsent_record *record,
                                     struct proto_ml_position first) {
    for (size_t i = 0; i < record->count; i++) {
        if (!broker_position_compare(record->tails[i].first, first)) return &record->tails[i];
    }
    return NULL;
}

static bool is_of_txn(const struct broker_entry_facts *facts, struct broker_txn_id txn) {
    return facts->has_txn && facts->txn.most == txn.most && facts->txn.least == txn.least;
}

const struct unsent_tail *unsent_record_find(const struct unsent_record *record,
                                             const struct managed_entry *entry,
                                             const struct broker_entry_facts *facts) {
    struct rt_bytes schema;
    for (size_t i = 0; i < record->count && !facts->is_marker; i++) {
        const struct unsent_tail *tail = &record->tails[i];
        if (broker_position_compare(tail->first, entry->position) <= 0 &&
            broker_position_compare(entry->position, tail->last) <= 0 &&
            (!tail->has_txn || is_of_txn(facts, tail->txn)) &&
            (replication_entry_is_for(facts->parts.metadata, record->cluster, &schema) ||
             replication_adoptions_have(&tail->adoptions, record->cluster, entry, facts)))
            return tail;
    }
    return NULL;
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

static bool txn_take(const json_t *pair, struct broker_txn_id *txn) {
    const json_t *most = json_array_get(pair, 0), *least = json_array_get(pair, 1);
    *txn = (struct broker_txn_id){(uint64_t)json_integer_value(most),
                                  (uint64_t)json_integer_value(least)};
    return json_is_integer(most) && json_is_integer(least);
}

static bool tail_take(const json_t *numbers, struct unsent_tail *tail) {
    enum { FRONT = 6, EACH = 5 };
    tail->has_txn = txn_take(json_array_get(numbers, FRONT), &tail->txn);
    const size_t size = json_array_size(numbers) - tail->has_txn;
    if (size < FRONT || (size - FRONT) % EACH || (size - FRONT) / EACH > REPLICATION_ADOPTIONS_MAX)
        return false;
    for (size_t at = FRONT; at < size; at += EACH) {
        struct replication_adoption *item = &tail->adoptions.items[tail->adoptions.count++];
        const json_t *kept_ms = json_array_get(numbers, at + 4);
        if (!position_take(numbers, at, &item->end) ||
            !position_take(numbers, at + 2, &item->kept) || !json_is_integer(kept_ms))
            return false;
        item->kept_ms = (uint64_t)json_integer_value(kept_ms);
    }
    const json_t *date = json_array_get(numbers, 4), *is_copied = json_array_get(numbers, 5);
    tail->date_ms = (uint64_t)json_integer_value(date);
    tail->is_copied = json_is_true(is_copied);
    return position_take(numbers, 0, &tail->first) && position_take(numbers, 2, &tail->last) &&
           json_is_integer(date) && json_is_boolean(is_copied) &&
           broker_position_compare(tail->first, tail->last) <= 0;
}

rt_err unsent_record_decode(struct rt_bytes text, struct unsent_record *record) {
    json_t *value = NULL;
    *record = (struct unsent_record){0};
    if (broker_json_parse(text, &value, NULL)) return RT_ECORRUPT;
    const char *cluster = json_string_value(json_object_get(value, "cluster"));
    const json_t *tails = json_object_get(value, "tails");
    const json_int_t found = json_integer_value(json_object_get(value, "found"));
    bool is_valid = cluster && found > 0 && found < INT32_MAX && json_is_array(tails);
    record->found = (uint64_t)found;
    if (is_valid) record->cluster = rt_strdup(cluster);
    for (size_t i = 0; is_valid && i < json_array_size(tails); i++) {
        struct unsent_tail tail = {0};
        is_valid = tail_take(json_array_get(tails, i), &tail);
        unsent_record_add(record, tail);
    }
    json_decref(value);
    if (!is_valid) unsent_record_fini(record);
    return is_valid ? RT_OK : RT_ECORRUPT;
}

static void position_add(json_t *numbers, struct proto_ml_position position) {
    json_array_append_new(numbers, json_integer(position.ledger));
    json_array_append_new(numbers, json_integer(position.entry));
}

void unsent_record_encode(const struct unsent_record *record, struct rt_buf *out) {
    json_t *tails = json_array();
    for (size_t i = 0; i < record->count; i++) {
        const struct unsent_tail *tail = &record->tails[i];
        json_t *numbers = json_array();
        position_add(numbers, tail->first);
        position_add(numbers, tail->last);
        json_array_append_new(numbers, json_integer((json_int_t)tail->date_ms));
        json_array_append_new(numbers, json_boolean(tail->is_copied));
        if (tail->has_txn)
            json_array_append_new(numbers, json_pack("[I, I]", (json_int_t)tail->txn.most,
                                                     (json_int_t)tail->txn.least));
        for (size_t a = 0; a < tail->adoptions.count; a++) {
            position_add(numbers, tail->adoptions.items[a].end);
            position_add(numbers, tail->adoptions.items[a].kept);
            json_array_append_new(numbers,
                                  json_integer((json_int_t)tail->adoptions.items[a].kept_ms));
        }
        json_array_append_new(tails, numbers);
    }
    json_t *value =
        json_pack("{s:o, s:I, s:o}", "cluster", broker_json_text(rt_bytes_of(record->cluster)),
                  "found", (json_int_t)record->found, "tails", tails);
    broker_json_print(value, out);
    json_decref(value);
}
