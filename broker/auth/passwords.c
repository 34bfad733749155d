#include "broker/auth/passwords.h"

#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/names/user_input.h"
#include "proto/decimal.h"
#include "runtime/arena.h"
#include "runtime/hash.h"

enum { WARNINGS_MAX = 10, DES_SIZE = 13 };

struct user {
    UT_hash_handle hh;
    struct rt_bytes hash;
    uint64_t id;
};

struct broker_passwords {
    struct user *users;  // uthash by name
    const char *warnings[WARNINGS_MAX];
    size_t warning_count;
    struct rt_arena arena;
};

static struct rt_bytes line_next(struct rt_bytes *rest) {
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    struct rt_bytes line = RT_BYTES(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = rt_bytes_skip(*rest, line.size + 1);
    (void)rt_bytes_strip(&line, "\xef\xbb\xbf");
    while (line.size && line.data[0] <= ' ') line = rt_bytes_skip(line, 1);
    while (line.size && line.data[line.size - 1] <= ' ') line.size--;
    return line;
}

static const struct user *user_find(const struct broker_passwords *passwords,
                                    struct rt_bytes name) {
    struct user *user = NULL;
    if (passwords && name.size) HASH_FIND(hh, passwords->users, name.data, name.size, user);
    return user;
}

static void user_add(struct broker_passwords *passwords, struct rt_bytes name,
                     struct rt_bytes hash) {
    struct user *user = rt_arena_zero(&passwords->arena, 1, sizeof(*user));
    user->hash = hash;
    user->id = broker_hash_id(hash);
    HASH_ADD_KEYPTR(hh, passwords->users, name.data, name.size, user);
}

static void warning_add(struct broker_passwords *passwords, unsigned number, const char *text) {
    if (passwords->warning_count < WARNINGS_MAX)
        passwords->warnings[passwords->warning_count++] =
            rt_arena_print(&passwords->arena, "line %u: %s", number, text);
}

static rt_err line_take(struct broker_passwords *passwords, struct rt_bytes line, unsigned number,
                        struct rt_why *why) {
    const uint8_t *colon = memchr(line.data, ':', line.size);
    const size_t name_size = colon ? (size_t)(colon - line.data) : 0;
    if (!name_size) return rt_why_set(why, RT_EINVAL, "it is not NAME:HASH");
    const struct rt_bytes hash = rt_bytes_skip(line, name_size + 1);
    rt_err err = broker_typed_name_check("the name", RT_BYTES(line.data, name_size), why);
    if (err) return err;
    err = broker_hash_validate(hash, why);
    if (err == RT_EINVAL)
        return rt_why_set(why, err,
                          "the hash is not one of htpasswd, Mosquitto, RabbitMQ or SCRAM; if it is "
                          "a clear-text password, hash it with 'htpasswd -B'");
    if (err) return err;
    if (user_find(passwords, RT_BYTES(line.data, name_size))) {
        warning_add(passwords, number, "it is ignored, since an earlier line has the same name");
        return RT_OK;
    }
    if (hash.size == DES_SIZE)
        warning_add(passwords, number,
                    "its 13 characters are read as a DES hash; if they are a clear-text password, "
                    "the user cannot log in: hash it with 'htpasswd -B'");
    user_add(passwords, RT_BYTES(line.data, name_size), hash);
    return RT_OK;
}

static void former_keep(struct broker_passwords *passwords, const struct broker_passwords *former,
                        struct rt_bytes line) {
    const struct rt_bytes name = proto_text_take(&line, ':');
    const struct user *user = user_find(former, name);
    if (user && !user_find(passwords, name))
        user_add(passwords, name, rt_arena_copy(&passwords->arena, user->hash));
}

rt_err broker_passwords_parse_again(struct rt_bytes lines, const struct broker_passwords *former,
                                    struct broker_passwords **parsed, struct rt_why *why) {
    struct broker_passwords *passwords = RT_NEW(struct broker_passwords);
    struct rt_why fault = {{0}};
    rt_err err = RT_OK;
    lines = rt_arena_copy(&passwords->arena, lines);
    for (unsigned number = 1; lines.size; number++) {
        const struct rt_bytes line = line_next(&lines);
        if (!line.size || line.data[0] == '#' || !line_take(passwords, line, number, &fault))
            continue;
        former_keep(passwords, former, line);
        if (!err) err = rt_why_set(why, RT_EINVAL, "line %u: %s", number, fault.text);
    }
    *parsed = passwords;
    return err;
}

rt_err broker_passwords_parse(struct rt_bytes lines, struct broker_passwords **parsed,
                              struct rt_why *why) {
    struct broker_passwords *passwords;
    const rt_err err = broker_passwords_parse_again(lines, NULL, &passwords, why);
    if (err)
        broker_passwords_free(passwords);
    else
        *parsed = passwords;
    return err;
}

void broker_passwords_free(struct broker_passwords *passwords) {
    if (!passwords) return;
    HASH_CLEAR(hh, passwords->users);
    rt_arena_fini(&passwords->arena);
    rt_free(passwords);
}

bool broker_passwords_find(const struct broker_passwords *passwords, struct rt_bytes name,
                           struct rt_bytes *hash, uint64_t *id) {
    const struct user *user = user_find(passwords, name);
    if (!user) return false;
    *hash = user->hash;
    *id = user->id;
    return true;
}

const char *broker_passwords_warning(const struct broker_passwords *passwords, size_t index) {
    return passwords && index < passwords->warning_count ? passwords->warnings[index] : NULL;
}

size_t broker_passwords_count(const struct broker_passwords *passwords) {
    return HASH_COUNT(passwords->users);
}
