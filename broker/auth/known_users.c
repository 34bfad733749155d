#include "broker/auth/known_users.h"

#include <assert.h>
#include <string.h>

#include "broker/auth/password_file.h"
#include "broker/auth/user.h"
#include "runtime/digest/sha256.h"

enum { WATCHES_A_TURN = 1024 };
enum { GATHER_MS = 100 };  // changes within this time share a sweep

// The watches of one loop. After a change of the users, a sweep looks at each of them.
struct watches {
    const struct broker_known_users *users;
    struct rt_list swept, unswept;
    size_t count;
    bool has_changed;  // since the start of the last sweep
    // These three are in use while there are watches.
    struct rt_timer timer;
    struct broker_password_watch file_watch;
    struct broker_tables_watch tables_watch;
};

struct broker_known_users {
    const struct broker_password_file *file;
    struct broker_tables *tables;
    unsigned loop_count;
    struct watches loops[];
};

struct broker_user_watch {
    struct rt_list link;
    struct watches *all;
    void (*lost)(void *owner);
    void *owner;
    uint64_t password_id;
    bool was_superuser;
    char name[];
};

// PASSWORDS

static bool password_file_entry_find(const struct broker_known_users *users, struct rt_bytes name,
                                     struct rt_bytes *hash, uint64_t *id) {
    return broker_passwords_find(broker_password_file_users(users->file), name, hash, id);
}

rt_err broker_known_password_find(const struct broker_known_users *users, struct rt_bytes name,
                                  const struct broker_scram_kind *scram, struct rt_arena *arena,
                                  struct broker_known_password *found) {
    const struct broker_user *user = NULL;
    json_t *password = NULL;
    struct rt_bytes hash = {0};
    *found = (struct broker_known_password){0};
    found->has_user = password_file_entry_find(users, name, &hash, &found->id);
    if (!found->has_user || (scram && broker_scram_verifier_of(hash).kind != scram)) {
        rt_err err = broker_user_find(users->tables, name, &user, &password);
        if (err && err != RT_ENOTFOUND) return RT_EUNREACHABLE;
        found->has_user |= !err;
        found->id = broker_password_id(password);
        hash = scram ? broker_password_scram(password, scram) : broker_password_hash(password);
    }
    found->hash = rt_arena_copy(arena, hash);
    json_decref(password);
    return RT_OK;
}

bool broker_known_password_is_outdated(const struct broker_known_users *users, struct rt_bytes name,
                                       uint64_t id) {
    const struct broker_user *user = NULL;
    struct rt_bytes hash;
    uint64_t line_id = 0;
    if (password_file_entry_find(users, name, &hash, &line_id) && line_id == id) return false;
    rt_err err = broker_user_find(users->tables, name, &user, NULL);
    return err ? err == RT_ENOTFOUND || line_id : user->password_id != id;
}

bool broker_known_password_is_in_file(const struct broker_known_users *users, struct rt_bytes name,
                                      uint64_t id) {
    struct rt_bytes hash;
    uint64_t line_id = 0;
    return password_file_entry_find(users, name, &hash, &line_id) && line_id == id;
}

bool broker_known_user_is_in_file(const struct broker_known_users *users, struct rt_bytes name) {
    struct rt_bytes hash;
    uint64_t id;
    return password_file_entry_find(users, name, &hash, &id);
}

rt_err broker_known_users_decoy_salt(const struct broker_known_users *users, struct rt_bytes name,
                                     const struct broker_scram_kind *scram,
                                     uint8_t salt[BROKER_SCRAM_SALT_SIZE]) {
    const struct rt_bytes secret = broker_tables_secret(users->tables);
    uint8_t random[RT_DIGEST_SIZE_MAX] = {0};
    if (!secret.size || rt_hmac_of(scram->digest, secret, name, random) < BROKER_SCRAM_SALT_SIZE)
        return RT_EUNREACHABLE;
    broker_scram_salt_make(random, salt);
    return RT_OK;
}

// WATCHES

static bool is_login_revoked(struct broker_user_watch *watch) {
    const struct broker_known_users *users = watch->all->users;
    const struct rt_bytes name = rt_bytes_of(watch->name);
    const struct broker_user *user = NULL;
    const bool was_superuser = watch->was_superuser;
    rt_err err = broker_user_find(users->tables, name, &user, NULL);
    if (!err || err == RT_ENOTFOUND) watch->was_superuser = !err && user->is_superuser;
    return (was_superuser && !watch->was_superuser) ||
           (watch->password_id &&
            broker_known_password_is_outdated(users, name, watch->password_id));
}

static void login_recheck_schedule(struct watches *all) {
    if (!rt_timer_is_armed(&all->timer)) rt_timer_after(&all->timer, GATHER_MS * RT_NS_PER_MS);
}

static void on_file_changed(struct broker_password_watch *watch) {
    struct watches *all = rt_container_of(watch, struct watches, file_watch);
    all->has_changed = true;
    login_recheck_schedule(all);
}

static void on_table_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                             struct rt_bytes space, struct rt_bytes key) {
    struct watches *all = rt_container_of(watch, struct watches, tables_watch);
    (void)kind, (void)space, (void)key;
    all->has_changed = true;
    login_recheck_schedule(all);
}

static void logins_recheck(struct rt_timer *timer) {
    struct watches *all = rt_container_of(timer, struct watches, timer);
    if (all->has_changed && rt_list_is_empty(&all->unswept)) {
        all->has_changed = false;
        rt_list_splice(&all->unswept, &all->swept);
    }
    for (unsigned i = 0; i < WATCHES_A_TURN && !rt_list_is_empty(&all->unswept); i++) {
        struct broker_user_watch *watch =
            rt_container_of(rt_list_pop_front(&all->unswept), struct broker_user_watch, link);
        if (is_login_revoked(watch))
            watch->lost(watch->owner);
        else
            rt_list_push_back(&all->swept, &watch->link);
    }
    if (!rt_list_is_empty(&all->unswept))
        rt_timer_after(timer, 0);
    else if (all->has_changed && all->count)
        login_recheck_schedule(all);
}

struct broker_user_watch *broker_user_watch_start(struct broker_known_users *users,
                                                  const char *name, uint64_t password_id,
                                                  void (*lost)(void *owner), void *owner) {
    struct rt_loop *loop = rt_loop_current();
    struct watches *all = &users->loops[rt_loop_index(loop)];
    struct broker_user_watch *watch = rt_alloc(sizeof(*watch) + strlen(name) + 1);
    *watch = (struct broker_user_watch){
        .all = all, .lost = lost, .owner = owner, .password_id = password_id};
    memcpy(watch->name, name, strlen(name) + 1);
    if (!all->count++) {
        rt_timer_init(&all->timer, loop, logins_recheck, "broker.user_watches");
        all->file_watch.changed = on_file_changed;
        all->tables_watch.changed = on_table_changed;
        broker_password_file_watch(users->file, &all->file_watch);
        broker_tables_watch(users->tables, &all->tables_watch);
    }
    // If the password changed after the login was checked, queues the watch for a sweep: the sweep
    // for that change may already be over.
    rt_list_push_back(is_login_revoked(watch) ? &all->unswept : &all->swept, &watch->link);
    if (!rt_list_is_empty(&all->unswept)) login_recheck_schedule(all);
    return watch;
}

void broker_user_watch_renew(struct broker_user_watch *watch, uint64_t password_id) {
    watch->password_id = password_id;
}

bool broker_user_watch_has_lost_password(const struct broker_user_watch *watch) {
    if (!watch || !watch->password_id) return false;
    const struct rt_bytes name = rt_bytes_of(watch->name);
    const struct broker_user *user = NULL;
    struct rt_bytes hash;
    uint64_t id;
    if (password_file_entry_find(watch->all->users, name, &hash, &id)) return false;
    rt_err err = broker_user_find(watch->all->users->tables, name, &user, NULL);
    return err ? err == RT_ENOTFOUND : !user->password_id;
}

void broker_user_watch_end(struct broker_user_watch *watch) {
    if (!watch) return;
    struct watches *all = watch->all;
    rt_list_remove(&watch->link);
    rt_free(watch);
    if (--all->count) return;
    rt_timer_cancel(&all->timer);
    broker_password_file_watch(all->users->file, NULL);
    broker_tables_unwatch(&all->tables_watch);
}

// CREATION AND END

struct broker_known_users *broker_known_users_new(unsigned loop_count,
                                                  const struct broker_password_file *file,
                                                  struct broker_tables *tables) {
    struct broker_known_users *users =
        rt_alloc_zero(1, sizeof(*users) + loop_count * sizeof(users->loops[0]));
    users->file = file;
    users->tables = tables;
    users->loop_count = loop_count;
    for (unsigned i = 0; i < loop_count; i++) {
        users->loops[i].users = users;
        rt_list_init(&users->loops[i].swept);
        rt_list_init(&users->loops[i].unswept);
    }
    return users;
}

void broker_known_users_free(struct broker_known_users *users) {
    for (unsigned i = 0; users && i < users->loop_count; i++) assert(!users->loops[i].count);
    rt_free(users);
}
