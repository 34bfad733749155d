#include "broker/names/topic.h"

#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/names/kafka.h"
#include "broker/names/state_topics.h"
#include "runtime/text/form.h"
#include "runtime/text/hex.h"
#include "runtime/text/suffix.h"
#include "runtime/utf8.h"

static const char persistent[] = "persistent://", other[] = "non-persistent://";
static const char partition_mark[] = "-partition-", escaped_mark[] = "-partition=";

static bool has_only_name_characters(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool is_word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!is_word && !memchr("-=:._", c, 5)) return false;
    }
    return text.size > 0;
}

bool broker_label_is_valid(struct rt_bytes label) {
    return label.size <= BROKER_NAME_MAX && !(label.size && memchr(label.data, 0, label.size)) &&
           rt_utf8_valid_size(label) == label.size;
}

// "." and ".." have a meaning in paths of the metadata, so they are not names.
static bool is_dot_segment(struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES_LITERAL(".")) ||
           rt_bytes_equal(text, RT_BYTES_LITERAL(".."));
}

bool broker_subscription_is_valid(struct rt_bytes name) {
    return name.size > 0 && broker_label_is_valid(name) && !is_dot_segment(name);
}

static bool segment_consume(struct rt_bytes *rest, struct rt_bytes *part) {
    const uint8_t *slash = rest->size ? memchr(rest->data, '/', rest->size) : NULL;
    if (!slash) return false;
    *part = RT_BYTES(rest->data, (size_t)(slash - rest->data));
    *rest = rt_bytes_skip(*rest, part->size + 1);
    return has_only_name_characters(*part) && !is_dot_segment(*part);
}

// Returns the number after `mark` at the end, or -1. Numbers with a leading zero do not count.
static int32_t number_after(struct rt_bytes local, const char *mark) {
    size_t mark_size = strlen(mark), at = local.size;
    int64_t index = 0, scale = 1;
    while (at > 0 && local.data[at - 1] >= '0' && local.data[at - 1] <= '9') {
        index += scale * (local.data[--at] - '0');
        scale *= 10;
        if (index > INT32_MAX || local.size - at > 10) return -1;
    }
    size_t digits = local.size - at;
    if (!digits || (digits > 1 && local.data[at] == '0') || at <= mark_size) return -1;
    bool is_marked = memcmp(local.data + at - mark_size, mark, mark_size) == 0;
    return is_marked ? (int32_t)index : -1;
}

void broker_name_complete(struct rt_bytes given, struct rt_buf *full) {
    unsigned slashes = 0;
    for (size_t i = 0; i < given.size; i++) slashes += given.data[i] == '/';
    bool has_scheme = given.size && memmem(given.data, given.size, "://", 3) != NULL;
    if (!has_scheme) rt_buf_print(full, "%s%s", persistent, slashes ? "" : "public/default/");
    rt_buf_append(full, given);
}

rt_err broker_name_parse(struct rt_bytes full, struct broker_name *name) {
    struct rt_bytes rest = full;
    if (!broker_label_is_valid(full)) return RT_EINVAL;
    name->full = full;
    name->is_persistent = rt_bytes_starts_with(rest, rt_bytes_of(persistent));
    if (!name->is_persistent && !rt_bytes_starts_with(rest, rt_bytes_of(other))) return RT_EINVAL;
    rest = rt_bytes_skip(rest, strlen(name->is_persistent ? persistent : other));
    if (!segment_consume(&rest, &name->tenant) || !segment_consume(&rest, &name->space))
        return RT_EINVAL;
    // A v1 name (tenant/cluster/namespace/local): so far `space` has only the cluster.
    if (rest.size && memchr(rest.data, '/', rest.size)) {
        struct rt_bytes space;
        if (!segment_consume(&rest, &space)) return RT_EINVAL;
        name->space.size += 1 + space.size;
    }
    name->local = rest;
    name->partition = number_after(rest, partition_mark);
    return rest.size && !is_dot_segment(rest) ? RT_OK : RT_EINVAL;
}

struct rt_bytes broker_namespace_cluster(struct rt_bytes space) {
    const uint8_t *slash = space.size ? memchr(space.data, '/', space.size) : NULL;
    return RT_BYTES(space.data, slash ? (size_t)(slash - space.data) : 0);
}

struct rt_bytes broker_namespace_local(struct rt_bytes space) {
    size_t size = broker_namespace_cluster(space).size;
    return size ? rt_bytes_skip(space, size + 1) : space;
}

bool broker_namespace_needs_no_record(struct rt_bytes space) {
    struct rt_bytes cluster = broker_namespace_cluster(space);
    return cluster.size && !rt_bytes_equal(cluster, RT_BYTES_LITERAL("global"));
}

const char *const broker_leader_topics[BROKER_LEADER_TOPICS] = {
    BROKER_CHANGES_TOPIC, BROKER_LOADS_TOPIC, BROKER_BUSIEST_TOPIC};

bool broker_name_is_leader_topic(const struct broker_name *topic) {
    for (unsigned i = 0; i < BROKER_LEADER_TOPICS; i++) {
        if (rt_bytes_equal(topic->full, rt_bytes_of(broker_leader_topics[i]))) return true;
    }
    return false;
}

static struct rt_bytes base_local_name(const struct broker_name *topic) {
    struct rt_bytes local = topic->local;
    if (topic->partition >= 0) {
        while (local.data[local.size - 1] != '-') local.size--;
        local.size -= strlen(partition_mark);
    }
    return local;
}

bool broker_name_is_of_transactions(const struct broker_name *topic) {
    static const struct rt_bytes pending = RT_BYTES_LITERAL("__transaction_pending_ack");
    struct rt_bytes local = base_local_name(topic);
    bool is_pending = local.size >= pending.size &&
                      rt_bytes_equal(rt_bytes_skip(local, local.size - pending.size), pending);
    return is_pending ||
           (topic->is_persistent && rt_bytes_equal(topic->tenant, RT_BYTES_LITERAL("pulsar")) &&
            rt_bytes_equal(topic->space, RT_BYTES_LITERAL("system")) &&
            (rt_bytes_starts_with(local, RT_BYTES_LITERAL("transaction_coordinator_assign")) ||
             rt_bytes_starts_with(local, RT_BYTES_LITERAL("__transaction_log_"))));
}

bool broker_name_is_system(const struct broker_name *topic) {
    static const struct rt_bytes locals[] = {
        RT_BYTES_LITERAL("__change_events"), RT_BYTES_LITERAL("__transaction_buffer_snapshot"),
        RT_BYTES_LITERAL("__transaction_buffer_snapshot_segments"),
        RT_BYTES_LITERAL("__transaction_buffer_snapshot_indexes"),
        RT_BYTES_LITERAL(BROKER_SESSIONS_TOPIC)};
    struct rt_bytes local = base_local_name(topic);
    for (size_t i = 0; i < sizeof(locals) / sizeof(locals[0]); i++) {
        if (rt_bytes_equal(local, locals[i])) return true;
    }
    return broker_name_is_leader_topic(topic) || broker_name_is_of_transactions(topic) ||
           broker_name_is_machine_log(topic);
}

void broker_name_encode(struct rt_bytes text, struct rt_buf *out) {
    rt_form_encode(text, out);
}

rt_err broker_name_decode(struct rt_bytes text, struct rt_buf *out) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i] == '+' ? ' ' : text.data[i];
        if (c == '%') {
            int high = i + 2 < text.size ? rt_hex_digit(text.data[i + 1]) : -1;
            int low = high < 0 ? -1 : rt_hex_digit(text.data[i + 2]);
            if (low < 0) return RT_EINVAL;
            c = (uint8_t)(high * 16 + low);
            i += 2;
        }
        rt_buf_append(out, RT_BYTES(&c, 1));
    }
    return RT_OK;
}

static const char managed_domain[] = "/persistent/";

void broker_name_to_managed_ledger(const struct broker_name *name, struct rt_buf *out) {
    rt_buf_append(out, name->tenant);
    rt_buf_append(out, RT_BYTES_LITERAL("/"));
    rt_buf_append(out, name->space);
    rt_buf_append(out, rt_bytes_of(managed_domain));
    broker_name_encode(name->local, out);
}

rt_err broker_name_from_managed_ledger(struct rt_bytes managed, struct rt_buf *full) {
    const size_t before = full->size;
    struct rt_bytes front = managed;
    while (front.size && front.data[front.size - 1] != '/') front.size--;
    if (front.size <= strlen(managed_domain) || !rt_bytes_ends_with(front, managed_domain))
        return RT_EINVAL;
    rt_buf_append(full, rt_bytes_of(persistent));
    rt_buf_append(full, RT_BYTES(front.data, front.size - strlen(managed_domain) + 1));
    rt_err err = broker_name_decode(rt_bytes_skip(managed, front.size), full);
    if (err) full->size = before;
    return err;
}

bool broker_local_name_is_system(const char *tenant, const char *space, struct rt_bytes local) {
    struct broker_name name;
    struct rt_buf full = {0};
    bool may_be = rt_bytes_starts_with(local, RT_BYTES_LITERAL("__")) ||
                  (local.size && memmem(local.data, local.size, "transaction", 11));
    if (!may_be) return false;
    rt_buf_print(&full, "persistent://%s/%s/%.*s", tenant, space, (int)local.size,
                 (const char *)local.data);
    bool is_one = !broker_name_parse(rt_buf_bytes(&full), &name) && broker_name_is_system(&name);
    rt_buf_fini(&full);
    return is_one;
}

// KAFKA'S NAMES

// If the local name ends in `mark` and a number, returns the index of the mark's last character.
// Otherwise returns 0.
static size_t partition_separator_find(struct rt_bytes name, const char *mark) {
    if (number_after(name, mark) < 0) return 0;
    size_t at = name.size - 1;
    while (name.data[at] >= '0' && name.data[at] <= '9') at--;
    return name.data[at - strlen(mark)] == '/' ? 0 : at;
}

void broker_kafka_name_escape(void *name, size_t size) {
    const size_t at = partition_separator_find(RT_BYTES(name, size), partition_mark);
    if (at) ((uint8_t *)name)[at] = '=';
}

bool broker_kafka_name_is_escaped(struct rt_bytes name) {
    return partition_separator_find(name, escaped_mark) > 0;
}

struct rt_bytes broker_kafka_name_of(struct rt_bytes name, struct rt_arena *arena) {
    const size_t at = partition_separator_find(name, escaped_mark);
    if (!at) return name;
    uint8_t *copy = rt_arena_alloc(arena, name.size);
    memcpy(copy, name.data, name.size);
    copy[at] = '-';
    return RT_BYTES(copy, name.size);
}

static uint8_t unescaped_at(struct rt_bytes name, size_t at) {
    const bool is_sign =
        name.data[at] == '=' && rt_bytes_ends_with(RT_BYTES(name.data, at), "partition");
    return is_sign ? '-' : name.data[at];
}

bool broker_unescaped_name_starts_with(struct rt_bytes name, struct rt_bytes start) {
    if (name.size < start.size) return false;
    for (size_t i = 0; i < start.size; i++) {
        if (unescaped_at(name, i) != unescaped_at(start, i)) return false;
    }
    return true;
}

struct rt_bytes broker_name_base_local(const struct broker_name *name) {
    struct rt_bytes local = name->local;
    if (name->partition < 0) return local;
    while (local.data[local.size - 1] != '-') local.size--;  // removes the number
    local.size -= sizeof("-partition-") - 1;
    return local;
}
