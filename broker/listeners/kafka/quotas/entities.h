// Whom a quota is for. In the table of quotas an entity is the key "USER\nCLIENT", where each part
// is empty (absent), "*" (the default) or "=NAME". The value maps names of rates to numbers. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_ENTITIES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_QUOTAS_ENTITIES_H

#include "broker/service/manage/table_edits.h"

enum kafka_quota_rate { KAFKA_QUOTA_PRODUCE, KAFKA_QUOTA_FETCH, KAFKA_QUOTA_RATES };
extern const char *const kafka_quota_rate_names[KAFKA_QUOTA_RATES];

enum { KAFKA_QUOTA_USER, KAFKA_QUOTA_CLIENT, KAFKA_QUOTA_PARTS };
extern const char *const kafka_quota_part_names[KAFKA_QUOTA_PARTS];

struct kafka_quota_entity {
    struct kafka_quota_part {
        enum { KAFKA_QUOTA_ABSENT, KAFKA_QUOTA_DEFAULT, KAFKA_QUOTA_NAMED } kind;
        struct rt_bytes name;
    } parts[KAFKA_QUOTA_PARTS];
};
void kafka_quota_key_write(const struct kafka_quota_entity *entity, struct rt_buf *key);
struct kafka_quota_entity kafka_quota_key_read(struct rt_bytes key);  // borrows from the key

// Reads the entry's rates in bytes per second. A rate that it lacks is 0.
void kafka_quota_rates_read(const struct broker_entry *entry, int64_t rates[KAFKA_QUOTA_RATES]);

// Returns a client's limit in bytes per second, by Kafka's precedence of entities, or 0 for no
// limit. On entry `client` has both user and client id. On return it keeps only the parts that the
// matching entity has, and so names all clients that share the rate. Unreadable entries are
// skipped.
int64_t kafka_quota_find(const struct broker_table *table, enum kafka_quota_rate rate,
                         struct kafka_quota_entity *client);

#endif
