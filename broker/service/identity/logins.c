#include "broker/service/identity/logins.h"

#include "broker/auth/auth.h"
#include "runtime/work.h"

enum { HASH_WAIT_MS = 5000, CHECKS_A_TURN = 32, ARENA_BYTES = 256 };

struct broker_logins {
    struct rt_loop *loop;
    const struct broker_auth *auth;
    struct rt_list fresh, to_hash;  // of checks
    struct rt_timer turn;
    struct rt_work work;
    struct broker_login_check *hashing;  // the worker uses its arena and its result
    struct rt_task *closed;
};

struct broker_login_check {
    struct rt_list link;
    struct broker_logins *logins;
    broker_login_checked_fn *checked;  // NULL: abandoned
    void *owner;
    // `quick` is tried first, on the loop, so that a token never waits behind passwords.
    struct broker_credentials quick, hashed;
    bool has_quick, has_hashed;
    struct broker_key_wait keys;
    uint64_t began_ns;
    struct rt_arena arena;
    rt_err err;  // the result from here
    struct broker_identity identity;
    const char *why;
};

static void check_free(struct broker_login_check *check) {
    (void)broker_key_wait_cancel(&check->keys);
    rt_list_remove(&check->link);
    rt_arena_fini(&check->arena);
    rt_free(check);
}

static void check_end(struct broker_login_check *check) {
    if (check->checked) check->checked(check->owner, check->err, &check->identity, check->why);
    check_free(check);
}

static void check_identify(struct broker_login_check *check,
                           const struct broker_credentials *credentials) {
    const struct broker_auth *auth = check->logins->auth;
    struct rt_why why = {{0}};
    check->err = broker_auth_identify(auth, credentials, &check->arena, &check->identity, &why);
    check->why = rt_arena_text(&check->arena, rt_bytes_of(why.text));
}

// The role of a proxy may only act for another role.
static void check_conclude(struct broker_login_check *check) {
    const char *role = check->err ? NULL : check->identity.role;
    if (role && broker_auth_original_fault(check->logins->auth, role, RT_BYTES(NULL, 0), false)) {
        check->err = RT_EACCESS;
        check->why = "the role is that of a proxy";
    }
    check_end(check);
}

static void logins_free(struct broker_logins *logins) {
    rt_defer(logins->loop, logins->closed);
    rt_free(logins);
}

// PASSWORDS

static void hash_next(struct broker_logins *logins);

static void hash_run(struct rt_work *work) {
    struct broker_login_check *check = rt_container_of(work, struct broker_logins, work)->hashing;
    check_identify(check, &check->hashed);
}

static void on_hashed(struct rt_work *work) {
    struct broker_logins *logins = rt_container_of(work, struct broker_logins, work);
    check_conclude(logins->hashing);
    logins->hashing = NULL;
    if (logins->closed) return logins_free(logins);
    hash_next(logins);
}

// The work is detached, since the machine's few workers also serve storage.
static void hash_next(struct broker_logins *logins) {
    while (!logins->hashing && !rt_list_is_empty(&logins->to_hash)) {
        struct broker_login_check *check =
            rt_container_of(rt_list_pop_front(&logins->to_hash), struct broker_login_check, link);
        if (rt_loop_now(logins->loop) - check->began_ns > HASH_WAIT_MS * RT_NS_PER_MS) {
            check->err = RT_EBUSY;
            check->why = "too many passwords wait to be checked";
            check_end(check);
            continue;
        }
        logins->hashing = check;
        rt_work_submit_detached(&logins->work, logins->loop, hash_run, on_hashed,
                                "broker.password");
    }
}

// CHECKS

static void check_queue(struct broker_login_check *check) {
    rt_list_push_back(&check->logins->fresh, &check->link);
    if (!rt_timer_is_armed(&check->logins->turn)) rt_timer_after(&check->logins->turn, 0);
}

static void on_keys(struct broker_key_wait *keys) {
    struct broker_login_check *check = rt_container_of(keys, struct broker_login_check, keys);
    check->quick.has_waited = true;
    check_queue(check);
}

static void check_run(struct broker_login_check *check) {
    struct broker_logins *logins = check->logins;
    if (check->has_quick) check_identify(check, &check->quick);
    if (check->err == RT_EAGAIN)
        return broker_auth_await_keys(logins->auth, &check->keys, check->quick.data, on_keys);
    if (check->err != RT_EACCESS || !check->has_hashed) return check_conclude(check);
    rt_list_push_back(&logins->to_hash, &check->link);
}

static void turn_run(struct rt_timer *timer) {
    struct broker_logins *logins = rt_container_of(timer, struct broker_logins, turn);
    for (unsigned i = 0; i < CHECKS_A_TURN && !rt_list_is_empty(&logins->fresh); i++)
        check_run(
            rt_container_of(rt_list_pop_front(&logins->fresh), struct broker_login_check, link));
    if (!rt_list_is_empty(&logins->fresh)) rt_timer_after(timer, 0);
    hash_next(logins);
}

// A password that no provider could check does not count, so the certificate decides.
static void password_take(struct broker_login_check *check, const struct broker_login *login) {
    const struct broker_auth *auth = check->logins->auth;
    size_t size = login->user.size + 1 + login->password.size;
    uint8_t *joined = rt_arena_alloc(&check->arena, size);
    struct rt_writer w = rt_writer_over(joined, size);
    rt_write_bytes(&w, login->user);
    rt_write_u8(&w, ':');
    rt_write_bytes(&w, login->password);
    check->hashed.data = RT_BYTES(joined, size);
    check->has_hashed = login->user.size && broker_auth_takes_passwords(auth);
    check->has_quick = !check->has_hashed || broker_auth_takes_tokens(auth);
    if (!broker_auth_takes_tokens(auth)) return;
    check->quick.method = RT_BYTES_LITERAL("token");
    check->quick.data = rt_bytes_skip(check->hashed.data, login->user.size + 1);
}

static void credentials_take(struct broker_login_check *check, const struct broker_login *login) {
    const char *certificate = rt_arena_optional_text(&check->arena, login->certificate);
    check->quick.certificate = check->hashed.certificate = certificate ? certificate : "";
    check->hashed.method = RT_BYTES_LITERAL("basic");
    if (!login->method.size && login->password.size) return password_take(check, login);
    check->quick.method = rt_arena_copy(&check->arena, login->method);
    check->quick.data = check->hashed.data = rt_arena_copy(&check->arena, login->data);
    check->has_hashed = rt_bytes_equal(login->method, check->hashed.method) &&
                        broker_auth_takes_passwords(check->logins->auth);
    check->has_quick = !check->has_hashed;
}

struct broker_login_check *broker_login_check_start(struct broker_logins *logins,
                                                    const struct broker_login *login, void *owner,
                                                    broker_login_checked_fn *checked) {
    struct broker_login_check *check = RT_NEW(struct broker_login_check);
    *check = (struct broker_login_check){.logins = logins,
                                         .checked = checked,
                                         .owner = owner,
                                         .began_ns = rt_loop_now(logins->loop),
                                         .arena.chunk_size = ARENA_BYTES,
                                         .err = RT_EACCESS};
    credentials_take(check, login);
    check_queue(check);
    return check;
}

void broker_login_check_abandon(struct broker_login_check *check) {
    check->checked = NULL;
    if (check != check->logins->hashing) check_free(check);
}

struct broker_logins *broker_logins_open(struct rt_loop *loop, const struct broker_auth *auth) {
    struct broker_logins *logins = RT_NEW(struct broker_logins);
    logins->loop = loop;
    logins->auth = auth;
    rt_list_init(&logins->fresh);
    rt_list_init(&logins->to_hash);
    rt_timer_init(&logins->turn, loop, turn_run, "broker.logins");
    return logins;
}

void broker_logins_close(struct broker_logins *logins, struct rt_task *closed) {
    rt_timer_cancel(&logins->turn);
    logins->closed = closed;
    if (!logins->hashing) logins_free(logins);
}
