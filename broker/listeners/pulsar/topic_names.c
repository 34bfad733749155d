#include "broker/listeners/pulsar/topic_names.h"

#include <string.h>

static struct rt_bytes without_domain(struct rt_bytes name) {
    static const char separator[] = "://";
    const uint8_t *at =
        name.size ? memmem(name.data, name.size, separator, sizeof(separator) - 1) : NULL;
    return at ? rt_bytes_skip(name, (size_t)(at - name.data) + sizeof(separator) - 1) : name;
}

rt_err topic_pattern_open(struct rt_bytes text, struct rt_pattern **pattern) {
    char copy[TOPIC_PATTERN_MAX + 1];
    struct rt_bytes rest = without_domain(text);
    if (rest.size > TOPIC_PATTERN_MAX || (rest.size && memchr(rest.data, 0, rest.size)))
        return RT_EINVAL;
    if (rest.size) memcpy(copy, rest.data, rest.size);
    copy[rest.size] = '\0';
    return rt_pattern_open(copy, pattern, NULL);
}

static struct rt_bytes without_partition(struct rt_bytes full) {
    struct broker_name name;
    if (broker_name_parse(full, &name) || name.partition < 0) return full;
    while (full.size && full.data[full.size - 1] != '-') full.size--;
    full.size -= sizeof("-partition-") - 1;
    return full;
}

struct rt_bytes topic_name_for_pattern_match(struct rt_bytes full) {
    return without_domain(without_partition(full));
}
