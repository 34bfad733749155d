#include "broker/http/metrics/otlp.h"

#include <string.h>

enum wire { VARINT = 0, FIXED_64 = 1, LENGTH = 2 };

// Numbers of fields, by message.
enum {
    REQUEST_RESOURCE_METRICS = 1,
    RESOURCE_METRICS_RESOURCE = 1,
    RESOURCE_METRICS_SCOPE_METRICS = 2,
    SCOPE_METRICS_SCOPE = 1,
    SCOPE_METRICS_METRICS = 2,
    SCOPE_NAME = 1,
    SCOPE_VERSION = 2,
    METRIC_NAME = 1,
    METRIC_DESCRIPTION = 2,
    METRIC_UNIT = 3,
    METRIC_GAUGE = 5,
    METRIC_SUM = 7,
    DATA_POINTS = 1,  // of gauges and sums
    SUM_TEMPORALITY = 2,
    SUM_IS_MONOTONIC = 3,
    POINT_START = 2,
    POINT_TIME = 3,
    POINT_DOUBLE = 4,
    POINT_INTEGER = 6,
    KEY = 1,
    VALUE = 2,
    VALUE_TEXT = 1,
    VALUE_INTEGER = 3,
    CUMULATIVE = 2
};

static void varint_add(struct rt_buf *out, uint64_t value) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_varint(&w, value);
}

static void tag_add(struct rt_buf *out, unsigned field, enum wire wire) {
    varint_add(out, field << 3 | wire);
}

static void number_add(struct rt_buf *out, unsigned field, uint64_t value) {
    tag_add(out, field, VARINT);
    varint_add(out, value);
}

static void fixed_add(struct rt_buf *out, unsigned field, uint64_t value) {
    tag_add(out, field, FIXED_64);
    struct rt_writer w = rt_writer_into(out);
    rt_write_le64(&w, value);
}

static void bytes_add(struct rt_buf *out, unsigned field, struct rt_bytes value) {
    tag_add(out, field, LENGTH);
    varint_add(out, value.size);
    rt_buf_append(out, value);
}

static void text_add(struct rt_buf *out, unsigned field, const char *text) {
    if (text && *text) bytes_add(out, field, rt_bytes_of(text));
}

// `value`: an encoded AnyValue.
static void key_value_add(struct rt_buf *out, unsigned field, const char *key,
                          const struct rt_buf *value) {
    struct rt_buf pair = {0};
    text_add(&pair, KEY, key);
    bytes_add(&pair, VALUE, rt_buf_bytes(value));
    bytes_add(out, field, rt_buf_bytes(&pair));
    rt_buf_fini(&pair);
}

void otlp_attribute(struct rt_buf *out, unsigned field, const char *key, struct rt_bytes value) {
    struct rt_buf any = {0};
    bytes_add(&any, VALUE_TEXT, value);
    key_value_add(out, field, key, &any);
    rt_buf_fini(&any);
}

void otlp_attribute_number(struct rt_buf *out, unsigned field, const char *key, int64_t value) {
    struct rt_buf any = {0};
    number_add(&any, VALUE_INTEGER, (uint64_t)value);
    key_value_add(out, field, key, &any);
    rt_buf_fini(&any);
}

void otlp_point(struct rt_buf *points, const struct otlp_point *point) {
    struct rt_buf out = {0};
    double value = point->value;
    bool is_whole = value > -9e15 && value < 9e15 && value == (double)(int64_t)value;
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    if (point->start_ns) fixed_add(&out, POINT_START, point->start_ns);
    fixed_add(&out, POINT_TIME, point->now_ns);
    if (is_whole)
        fixed_add(&out, POINT_INTEGER, (uint64_t)(int64_t)value);
    else
        fixed_add(&out, POINT_DOUBLE, bits);
    rt_buf_append(&out, point->attributes);
    bytes_add(points, DATA_POINTS, rt_buf_bytes(&out));
    rt_buf_fini(&out);
}

static void metric_add(struct rt_buf *out, const struct otlp_metric *metric) {
    struct rt_buf body = {0}, data = {0};
    text_add(&body, METRIC_NAME, metric->name);
    text_add(&body, METRIC_DESCRIPTION, metric->description);
    text_add(&body, METRIC_UNIT, metric->unit);
    rt_buf_append(&data, rt_buf_bytes(&metric->points));
    if (metric->is_sum) number_add(&data, SUM_TEMPORALITY, CUMULATIVE);
    if (metric->is_monotonic) number_add(&data, SUM_IS_MONOTONIC, 1);
    bytes_add(&body, metric->is_sum ? METRIC_SUM : METRIC_GAUGE, rt_buf_bytes(&data));
    bytes_add(out, SCOPE_METRICS_METRICS, rt_buf_bytes(&body));
    rt_buf_fini(&data);
    rt_buf_fini(&body);
}

void otlp_request(struct rt_bytes resource, const char *scope, const char *version,
                  const struct otlp_metric *metrics, size_t count, struct rt_buf *out) {
    struct rt_buf head = {0}, of_scope = {0}, of_resource = {0};
    text_add(&head, SCOPE_NAME, scope);
    text_add(&head, SCOPE_VERSION, version);
    bytes_add(&of_scope, SCOPE_METRICS_SCOPE, rt_buf_bytes(&head));
    for (size_t i = 0; i < count; i++) {
        if (metrics[i].points.size) metric_add(&of_scope, &metrics[i]);
    }
    bytes_add(&of_resource, RESOURCE_METRICS_RESOURCE, resource);
    bytes_add(&of_resource, RESOURCE_METRICS_SCOPE_METRICS, rt_buf_bytes(&of_scope));
    bytes_add(out, REQUEST_RESOURCE_METRICS, rt_buf_bytes(&of_resource));
    rt_buf_fini(&head);
    rt_buf_fini(&of_scope);
    rt_buf_fini(&of_resource);
}
