#include "meta/server/node/jaas.h"

#include <stdio.h>
#include <string.h>

#include "proto/zookeeper/zookeeper_jaas.h"
#include "runtime/mem.h"
#include "runtime/text_file.h"

enum { FILE_SIZE_MAX = 1 << 20 };
static const char user_prefix[] = "user_";

static void user_add(struct meta_sasl_users *users, const char *name, const char *password) {
    users->items = rt_realloc(users->items, (users->count + 1) * sizeof(*users->items));
    users->items[users->count++] = (struct meta_sasl_user){rt_strdup(name), rt_strdup(password)};
}

rt_err meta_jaas_parse(struct rt_bytes text, const char *section, struct meta_sasl_users *users,
                       struct rt_why *why) {
    struct rt_arena arena = {0};
    struct proto_zk_jaas jaas = {0};
    rt_err err = proto_zk_jaas_parse(text, section, &arena, &jaas, why);
    for (const struct proto_zk_jaas_option *at = jaas.first; at; at = at->next) {
        if (strncmp(at->name, user_prefix, strlen(user_prefix)) == 0)
            user_add(users, at->name + strlen(user_prefix), at->value);
    }
    rt_arena_fini(&arena);
    return err;
}

rt_err meta_jaas_load(struct rt_machine *machine, const char *path, const char *section,
                      struct meta_sasl_users *users, struct rt_why *why) {
    struct rt_buf text = {0};
    rt_err err = rt_text_file_read_now(machine, path, FILE_SIZE_MAX, &text, why);
    if (!err && (err = meta_jaas_parse(rt_buf_bytes(&text), section, users, why)))
        err = rt_why_prefix(why, err, "%s", path);
    rt_buf_fini(&text);
    return err;
}

void meta_jaas_users_fini(struct meta_sasl_users *users) {
    for (size_t i = 0; i < users->count; i++) {
        rt_free(users->items[i].name);
        rt_free(users->items[i].password);
    }
    rt_free(users->items);
    *users = (struct meta_sasl_users){0};
}
