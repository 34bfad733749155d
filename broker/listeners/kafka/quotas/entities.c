#include "broker/listeners/kafka/quotas/entities.h"

#include "proto/decimal.h"
#include "runtime/json/json.h"

const char *const kafka_quota_rate_names[] = {"producer_byte_rate", "consumer_byte_rate"};
const char *const kafka_quota_part_names[] = {"user", "client-id"};

void kafka_quota_key_write(const struct kafka_quota_entity *entity, struct rt_buf *key) {
    static const char *const marks[] = {
        [KAFKA_QUOTA_ABSENT] = "", [KAFKA_QUOTA_DEFAULT] = "*", [KAFKA_QUOTA_NAMED] = "="};
    rt_buf_clear(key);
    for (size_t i = 0; i < KAFKA_QUOTA_PARTS; i++) {
        const struct kafka_quota_part *part = &entity->parts[i];
        rt_buf_print(key, "%s%s", i ? "\n" : "", marks[part->kind]);
        if (part->kind == KAFKA_QUOTA_NAMED) rt_buf_append(key, part->name);
    }
}

struct kafka_quota_entity kafka_quota_key_read(struct rt_bytes key) {
    struct kafka_quota_entity entity = {0};
    for (size_t i = 0; i < KAFKA_QUOTA_PARTS; i++) {
        const struct rt_bytes text = proto_text_take(&key, '\n');
        if (text.size) entity.parts[i].kind = KAFKA_QUOTA_DEFAULT;
        if (text.size > 1)
            entity.parts[i] = (struct kafka_quota_part){KAFKA_QUOTA_NAMED, rt_bytes_skip(text, 1)};
    }
    return entity;
}

void kafka_quota_rates_read(const struct broker_entry *entry, int64_t rates[KAFKA_QUOTA_RATES]) {
    json_t *value = NULL;
    RT_IGNORE(rt_json_parse(entry->text, &value, NULL));
    for (size_t i = 0; i < KAFKA_QUOTA_RATES; i++)
        rates[i] = json_integer_value(json_object_get(value, kafka_quota_rate_names[i]));
    json_decref(value);
}

// Kafka's precedence goes by the user part, then by the client part, each in the order named,
// default, absent.
int64_t kafka_quota_find(const struct broker_table *table, enum kafka_quota_rate rate,
                         struct kafka_quota_entity *client) {
    enum { KINDS = KAFKA_QUOTA_NAMED + 1 };
    struct kafka_quota_entity tried = *client;
    struct rt_buf key = {0};
    int64_t rates[KAFKA_QUOTA_RATES] = {0};
    for (unsigned rank = KINDS * KINDS - 1; rank > 0 && rates[rate] <= 0; rank--) {
        const struct broker_entry *entry;
        tried.parts[KAFKA_QUOTA_USER].kind = rank / KINDS;
        tried.parts[KAFKA_QUOTA_CLIENT].kind = rank % KINDS;
        kafka_quota_key_write(&tried, &key);
        if (!broker_table_find(table, rt_buf_bytes(&key), &entry))
            kafka_quota_rates_read(entry, rates);
    }
    for (size_t i = 0; i < KAFKA_QUOTA_PARTS; i++) {
        if (tried.parts[i].kind == KAFKA_QUOTA_ABSENT) client->parts[i].kind = KAFKA_QUOTA_ABSENT;
    }
    rt_buf_fini(&key);
    return rates[rate] > 0 ? rates[rate] : 0;
}
