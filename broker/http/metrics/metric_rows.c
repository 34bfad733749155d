#include "broker/http/metrics/metric_rows.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "broker/names/kafka.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/replication/replication.h"
#include "broker/features/transactions/stats.h"
#include "broker/records/partitions.h"
#include "runtime/metrics/metrics.h"

// ROWS are packed into blocks. Each is a struct row, then its non-zero values, then its labels.

enum { BLOCK_SIZE = 256 << 10, COLUMNS_MAX = 128, NUMBER_SIZE = 32 };

struct metric_block {
    struct metric_block *next;
    size_t used, size;
    max_align_t data[];
};

struct row {
    uint64_t filled[COLUMNS_MAX / 64];  // which columns are not 0
    uint32_t size, label_size;          // size: of the whole row, a multiple of 8
    bool has_writes, has_compactions, has_transactions, has_queues;
    bool is_of_application, has_offset, has_age;
    double values[];
};

static enum admin_metric_kind kind_of(const struct admin_metric_family *family) {
    if (family->of_subscriptions) return ADMIN_METRIC_SUBSCRIPTION;
    if (family->of_kafka_groups) return ADMIN_METRIC_KAFKA_GROUP;
    if (family->of_rocketmq_groups) return ADMIN_METRIC_ROCKETMQ_GROUP;
    if (family->of_mqtt_groups) return ADMIN_METRIC_MQTT_GROUP;
    return family->of_replicators ? ADMIN_METRIC_REPLICATOR : ADMIN_METRIC_TOPIC;
}

// Whether the object has this metric at all.
static bool row_has_metric(const struct row *row, const struct admin_metric_family *family) {
    return (!family->of_writes || row->has_writes) &&
           (!family->of_compactions || row->has_compactions) &&
           (!family->of_queues || row->has_queues) &&
           (!family->of_applications || row->is_of_application) &&
           (!family->of_offsets || row->has_offset) && (!family->of_ages || row->has_age) &&
           (!family->of_transactions || row->has_transactions);
}

static struct row *row_reserve(struct admin_metric_rows *rows, enum admin_metric_kind kind,
                               size_t size) {
    struct metric_block *last = rows->last[kind];
    if (!last || last->size - last->used < size) {
        size_t block_size = size > BLOCK_SIZE ? size : BLOCK_SIZE;
        struct metric_block *block = rt_alloc(sizeof(*block) + block_size);
        *block = (struct metric_block){.size = block_size};
        if (last)
            last->next = block;
        else
            rows->first[kind] = block;
        rows->last[kind] = last = block;
    }
    struct row *row = (struct row *)((uint8_t *)last->data + last->used);
    last->used += size;
    return row;
}

// COLLECTING

static bool needs_no_escape(struct rt_bytes value) {
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\') return false;
    }
    return true;
}

// `name` is `,topic="`, with the comma.
static void label_add(struct rt_buf *labels, const char *name, struct rt_bytes value) {
    if (needs_no_escape(value)) {
        rt_buf_append(labels, rt_bytes_of(name));
        rt_buf_append(labels, value);
        rt_buf_append(labels, RT_BYTES_LITERAL("\""));
        return;
    }
    char plain[NUMBER_SIZE] = {0};  // without comma, sign and quotation mark
    memcpy(plain, name + 1, strlen(name) - 3);
    rt_metric_label(labels, plain, value);
}

static void row_add(struct admin_metric_rows *rows, enum admin_metric_kind kind,
                    struct admin_metric_subject *of) {
    double values[COLUMNS_MAX];
    struct row head = {.has_writes = of->topic->writes,
                       .has_transactions = broker_txn_is_used(of->topic),
                       .has_compactions =
                           kind == ADMIN_METRIC_TOPIC && broker_compaction_stats(of->topic).status};
    struct broker_feature_stats stats;
    unsigned column = 0, count = 0;
    head.is_of_application = kind == ADMIN_METRIC_SUBSCRIPTION &&
                             broker_audience_of(of->subscription) == BROKER_AUDIENCE_PULSAR &&
                             !broker_topic_is_internal(&of->topic->name);
    head.has_offset = of->lag.has_offset;
    head.has_age = of->lag.has_age;
    head.has_queues = kind < ADMIN_METRIC_REPLICATOR &&
                      broker_feature_stats_collect(of->topic, of->subscription, &stats);
    of->stats = &stats;
    for (size_t i = 0; i < admin_metric_family_count; i++) {
        const struct admin_metric_family *family = &admin_metric_families[i];
        if (kind_of(family) != kind) continue;
        of->index = family->index;
        double value = row_has_metric(&head, family) ? family->value(of) : 0;
        if (value != 0) {
            head.filled[column / 64] |= UINT64_C(1) << column % 64;
            values[count++] = value;
        }
        column++;
    }
    of->stats = NULL;
    assert(column <= COLUMNS_MAX);
    size_t values_size = count * sizeof(double);
    head.label_size = (uint32_t)rows->labels.size;
    head.size = (uint32_t)((sizeof(head) + values_size + head.label_size + 7) & ~(size_t)7);
    struct row *row = row_reserve(rows, kind, head.size);
    *row = head;
    memcpy(row->values, values, values_size);
    memcpy((uint8_t *)row->values + values_size, rows->labels.data, head.label_size);
}

// Adds labels as users of Kafka and RocketMQ know them: the topic without its namespace, and the
// partition's number.
static void partition_labels_add(struct rt_buf *labels, const struct broker_name *topic,
                                 enum broker_audience audience) {
    const int partition = topic->partition < 0 ? 0 : topic->partition;
    struct rt_arena arena = {0};
    label_add(labels, ",topic=\"", broker_kafka_name_of(broker_name_base_local(topic), &arena));
    rt_arena_fini(&arena);
    if (audience == BROKER_AUDIENCE_ROCKETMQ_GROUP)
        return rt_buf_print(labels, ",queue=\"%d\"", partition);
    if (audience == BROKER_AUDIENCE_POP_GROUP)
        return rt_buf_print(labels, ",queue=\"%d\",type=\"pop\"", partition);
    rt_buf_print(labels, ",partition=\"%d\",type=\"%s\"", partition,
                 audience == BROKER_AUDIENCE_SHARE_GROUP ? "share" : "consumer");
}

// Returns the kind of group row for this audience, or ADMIN_METRIC_KINDS if it has none.
static enum admin_metric_kind group_kind_of(enum broker_audience audience) {
    if (broker_audience_is_of_kafka(audience)) return ADMIN_METRIC_KAFKA_GROUP;
    if (audience == BROKER_AUDIENCE_ROCKETMQ_GROUP || audience == BROKER_AUDIENCE_POP_GROUP)
        return ADMIN_METRIC_ROCKETMQ_GROUP;
    return audience == BROKER_AUDIENCE_MQTT_GROUP ? ADMIN_METRIC_MQTT_GROUP : ADMIN_METRIC_KINDS;
}

// The labels begin with `space_size` bytes for the cluster and the namespace.
static void group_add(struct admin_metric_rows *rows, size_t space_size, struct rt_bytes name,
                      struct admin_metric_subject *of) {
    const enum admin_metric_kind kind = group_kind_of(of->lag.audience);
    rows->labels.size = space_size;
    if (kind != ADMIN_METRIC_MQTT_GROUP)
        partition_labels_add(&rows->labels, &of->topic->name, of->lag.audience);
    else
        label_add(&rows->labels, ",topic=\"", of->topic->name.full);
    label_add(&rows->labels, ",group=\"", name);
    row_add(rows, kind, of);
}

static void groups_add(struct admin_metric_rows *rows, size_t space_size,
                       struct admin_metric_subject *of) {
    struct rt_buf name = {0};
    for (of->subscription = of->topic->subscriptions; of->subscription;
         of->subscription = of->subscription->hh.next) {
        if (group_kind_of(broker_audience_of(of->subscription)) == ADMIN_METRIC_KINDS) continue;
        if (rows->groups++ >= ADMIN_METRIC_GROUPS_MAX) continue;
        rt_buf_clear(&name);
        broker_audience_name(of->subscription, &name);
        of->lag = admin_lag_of(of->subscription);
        group_add(rows, space_size, rt_buf_bytes(&name), of);
    }
    rt_buf_fini(&name);
    for (const struct broker_uncommitted *at = NULL;
         (at = broker_uncommitted_next(of->topic, at));) {
        if (rows->groups++ >= ADMIN_METRIC_GROUPS_MAX) continue;
        of->lag = admin_lag_of_uncommitted(at);
        group_add(rows, space_size, admin_uncommitted_name(at), of);
    }
}

void admin_metric_rows_add(struct admin_metric_rows *rows, const char *cluster,
                           const struct broker_topic *topic) {
    const struct broker_name *name = &topic->name;
    struct admin_metric_subject of = {.topic = topic, .now_ns = rt_loop_now(topic->loop)};
    if (topic->state != BROKER_TOPIC_READY || !topic->log) return;
    rt_buf_clear(&rows->labels);
    rt_metric_label(&rows->labels, "cluster", rt_bytes_of(cluster));
    label_add(&rows->labels, ",namespace=\"", broker_name_namespace(name));
    size_t space_size = rows->labels.size;
    label_add(&rows->labels, ",topic=\"", name->full);
    size_t topic_size = rows->labels.size;
    row_add(rows, ADMIN_METRIC_TOPIC, &of);
    for (of.subscription = topic->subscriptions; of.subscription;
         of.subscription = of.subscription->hh.next) {
        rows->labels.size = topic_size;
        label_add(&rows->labels, ",subscription=\"", rt_bytes_of(of.subscription->name));
        row_add(rows, ADMIN_METRIC_SUBSCRIPTION, &of);
    }
    for (of.subscription = topic->cursors; of.subscription;
         of.subscription = of.subscription->hh.next) {
        const char *remote = broker_replication_cluster(of.subscription);
        if (!remote) continue;
        rows->labels.size = topic_size;
        label_add(&rows->labels, ",remote_cluster=\"", rt_bytes_of(remote));
        row_add(rows, ADMIN_METRIC_REPLICATOR, &of);
    }
    groups_add(rows, space_size, &of);
}

// PRINTING

// Prints an integer backwards, so that it ends at `end`. Returns the beginning of the text.
static char *integer_print(int64_t value, char *end) {
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    do {
        *--end = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest);
    if (value < 0) *--end = '-';
    return end;
}

static void value_print(double value, struct rt_buf *out) {
    char text[NUMBER_SIZE], *end = text + sizeof(text);
    bool is_whole = value > -9e15 && value < 9e15 && value == (double)(int64_t)value;
    if (!is_whole) return rt_buf_print(out, "%.6f\n", value);
    *--end = '\n';
    char *begin = integer_print((int64_t)value, end);
    rt_buf_append(out, RT_BYTES(begin, (size_t)(end + 1 - begin)));
}

static double row_value(const struct row *row, unsigned column) {
    uint64_t word = row->filled[column / 64], bit = UINT64_C(1) << column % 64;
    if (!(word & bit)) return 0;
    int before = __builtin_popcountll(word & (bit - 1));
    if (column >= 64) before += __builtin_popcountll(row->filled[0]);
    return row->values[before];
}

// Prints one sample. `start` is the metric's name followed by "{".
static void row_print(const struct row *row, struct rt_bytes start, unsigned column,
                      struct rt_buf *out) {
    int count = __builtin_popcountll(row->filled[0]) + __builtin_popcountll(row->filled[1]);
    rt_buf_append(out, start);
    rt_buf_append(out, RT_BYTES(row->values + count, row->label_size));
    rt_buf_append(out, RT_BYTES_LITERAL("} "));
    value_print(row_value(row, column), out);
}

static unsigned column_of(size_t family) {
    enum admin_metric_kind kind = kind_of(&admin_metric_families[family]);
    unsigned column = 0;
    for (size_t i = 0; i < family; i++) column += kind_of(&admin_metric_families[i]) == kind;
    return column;
}

static void family_begin(struct admin_metric_rows *rows, const struct admin_metric_family *family,
                         struct rt_buf *out) {
    rt_buf_print(out, "# HELP %s %s\n# TYPE %s %s\n", family->name, family->help, family->name,
                 family->is_counter ? "counter" : "gauge");
    rows->column = column_of(rows->family);
    rows->block = rows->first[kind_of(family)];
    rows->at = 0;
}

// Prints rows of the current metric. Returns false if all were printed.
static bool family_print(struct admin_metric_rows *rows, size_t size, struct rt_buf *out) {
    const struct admin_metric_family *family = &admin_metric_families[rows->family];
    char text[128];
    size_t length = strlen(family->name);
    assert(length < sizeof(text));
    memcpy(text, family->name, length);
    text[length] = '{';
    for (; rows->block; rows->block = rows->block->next, rows->at = 0) {
        while (rows->at < rows->block->used) {
            const struct row *row =
                (const struct row *)((const uint8_t *)rows->block->data + rows->at);
            if (out->size > size) return true;
            if (row_has_metric(row, family))
                row_print(row, RT_BYTES(text, length + 1), rows->column, out);
            rows->at += row->size;
        }
    }
    return false;
}

bool admin_metric_rows_print(struct admin_metric_rows *rows, size_t size, struct rt_buf *out) {
    while (rows->family < admin_metric_family_count) {
        if (out->size > size) return true;
        if (!rows->block && !rows->at)
            family_begin(rows, &admin_metric_families[rows->family], out);
        if (family_print(rows, size, out)) return true;
        rows->family++;
        rows->at = 0;
    }
    return false;
}

void admin_metric_rows_fini(struct admin_metric_rows *rows) {
    for (int kind = 0; kind < ADMIN_METRIC_KINDS; kind++) {
        struct metric_block *block = rows->first[kind], *next;
        for (; block; block = next) {
            next = block->next;
            rt_free(block);
        }
    }
    rt_buf_fini(&rows->labels);
}
