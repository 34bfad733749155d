#include "cli/zk/zk_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/json/base64_text.h"
#include "runtime/utf8.h"

// JSON

void zk_json_print(json_t *json) {
    struct rt_buf text = {0};
    rt_json_print(json, &text);
    zk_print_line(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(json);
}

void zk_json_pair(json_t *json, struct rt_bytes name, struct rt_bytes value) {
    if (rt_utf8_valid_size(value) == value.size) {
        rt_json_set(json, name, value.data ? rt_json_text(value) : json_null());
        return;
    }
    struct rt_buf key = {0};
    rt_buf_append(&key, name);
    rt_buf_append(&key, RT_BYTES_LITERAL("Base64"));
    rt_json_set(json, rt_buf_bytes(&key), rt_json_base64(value));
    rt_buf_fini(&key);
}

void zk_json_data(json_t *json, const char *name, struct rt_bytes value) {
    zk_json_pair(json, rt_bytes_of(name), value);
}

void zk_json_names(json_t *json, const char *name, const struct proto_zk_strings *names) {
    json_t *list = rt_json_set(json, rt_bytes_of(name), json_array());
    for (size_t i = 0; i < names->count; i++)
        json_array_append_new(list, rt_json_text(names->items[i]));
}

void zk_json_stat(json_t *json, const struct proto_zk_stat *stat) {
    json_t *object = rt_json_set(json, RT_BYTES_LITERAL("stat"), json_object());
    rt_json_set_number(object, "czxid", stat->czxid);
    rt_json_set_number(object, "mzxid", stat->mzxid);
    rt_json_set_number(object, "pzxid", stat->pzxid);
    rt_json_set_number(object, "ctime", stat->ctime_ms);
    rt_json_set_number(object, "mtime", stat->mtime_ms);
    rt_json_set_number(object, "version", stat->version);
    rt_json_set_number(object, "cversion", stat->cversion);
    rt_json_set_number(object, "aversion", stat->aversion);
    rt_json_set_number(object, "ephemeralOwner", stat->ephemeral_owner);
    rt_json_set_number(object, "dataLength", stat->data_size);
    rt_json_set_number(object, "numChildren", stat->children);
}

// LETTERS OF PERMISSIONS, in display order.

static const struct {
    char letter;
    int32_t perm;
} perm_letters[] = {
    {'c', PROTO_ZK_PERM_CREATE}, {'d', PROTO_ZK_PERM_DELETE}, {'r', PROTO_ZK_PERM_READ},
    {'w', PROTO_ZK_PERM_WRITE},  {'a', PROTO_ZK_PERM_ADMIN},
};
enum { PERM_COUNT = sizeof(perm_letters) / sizeof(perm_letters[0]) };

static void perms_format(int32_t perms, char out[PERM_COUNT + 1]) {
    size_t size = 0;
    for (size_t i = 0; i < PERM_COUNT; i++) {
        if (perms & perm_letters[i].perm) out[size++] = perm_letters[i].letter;
    }
    out[size] = '\0';
}

static bool perms_parse(struct rt_bytes text, int32_t *perms) {
    *perms = 0;
    for (size_t at = 0; at < text.size; at++) {
        size_t i = 0;
        while (i < PERM_COUNT && perm_letters[i].letter != (char)text.data[at]) i++;
        if (i == PERM_COUNT) return false;
        *perms |= perm_letters[i].perm;
    }
    return text.size > 0;
}

void zk_json_acl(json_t *json, const struct proto_zk_acls *acl) {
    json_t *list = rt_json_set(json, RT_BYTES_LITERAL("acl"), json_array());
    for (size_t i = 0; i < acl->count; i++) {
        const struct proto_zk_acl *entry = &acl->items[i];
        char perms[PERM_COUNT + 1];
        perms_format(entry->perms, perms);
        json_array_append_new(list,
                              json_pack("{s:o,s:o,s:s}", "scheme", rt_json_text(entry->id.scheme),
                                        "id", rt_json_text(entry->id.id), "perms", perms));
    }
}

// TEXT

void zk_print_line(struct rt_bytes bytes) {
    if (bytes.size > 0) fwrite(bytes.data, 1, bytes.size, stdout);
    printf("\n");
}

void zk_print_stat(const struct proto_zk_stat *stat) {
    printf("cZxid = 0x%" PRIx64 "\nctime = %" PRId64 "\nmZxid = 0x%" PRIx64 "\nmtime = %" PRId64
           "\npZxid = 0x%" PRIx64 "\ncversion = %" PRId32 "\ndataVersion = %" PRId32
           "\naclVersion = %" PRId32 "\nephemeralOwner = 0x%" PRIx64 "\ndataLength = %" PRId32
           "\nnumChildren = %" PRId32 "\n",
           (uint64_t)stat->czxid, stat->ctime_ms, (uint64_t)stat->mzxid, stat->mtime_ms,
           (uint64_t)stat->pzxid, stat->cversion, stat->version, stat->aversion,
           (uint64_t)stat->ephemeral_owner, stat->data_size, stat->children);
}

void zk_print_acl(const struct proto_zk_acls *acl) {
    for (size_t i = 0; i < acl->count; i++) {
        const struct proto_zk_acl *entry = &acl->items[i];
        char perms[PERM_COUNT + 1];
        perms_format(entry->perms, perms);
        printf("%.*s:%.*s:%s\n", (int)entry->id.scheme.size, (const char *)entry->id.scheme.data,
               (int)entry->id.id.size, (const char *)entry->id.id.data, perms);
    }
}

// The scheme ends at the first colon, and the permissions follow the last one.
static bool acl_entry_parse(struct rt_bytes text, struct proto_zk_acl *entry) {
    if (text.size == 0) return false;
    const uint8_t *first = memchr(text.data, ':', text.size);
    const uint8_t *last = memrchr(text.data, ':', text.size);
    if (!first || first == last || first == text.data) return false;
    entry->id.scheme = RT_BYTES(text.data, (size_t)(first - text.data));
    entry->id.id = RT_BYTES(first + 1, (size_t)(last - first - 1));
    return perms_parse(rt_bytes_skip(text, (size_t)(last - text.data) + 1), &entry->perms);
}

bool zk_acl_parse(struct rt_bytes text, struct rt_arena *arena, struct proto_zk_acls *acl) {
    size_t parts = 1;
    for (size_t i = 0; i < text.size; i++) parts += text.data[i] == ',';
    struct proto_zk_acl *items = rt_arena_zero(arena, parts, sizeof(items[0]));
    size_t count = 0;
    for (; count < parts; count++) {
        const uint8_t *comma = text.size > 0 ? memchr(text.data, ',', text.size) : NULL;
        size_t size = comma ? (size_t)(comma - text.data) : text.size;
        if (!acl_entry_parse(RT_BYTES(text.data, size), &items[count])) return false;
        text = rt_bytes_skip(text, size + 1);
    }
    *acl = (struct proto_zk_acls){.items = items, .count = count};
    return true;
}
