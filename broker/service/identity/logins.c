#include "broker/service/identity/logins.h"

#include "broker/auth/audit.h"
#include "broker/auth/auth.h"
#include "broker/auth/known_users.h"
#include "broker/service/identity/guess_queue.h"
#include "broker/service/identity/password_queue.h"
#include "proto/decimal.h"

enum { CHECKS_A_TURN = 32, ARENA_BYTES = 256 };
// A wrong password is refused no sooner than the slowest hash would finish, so timing does not
// reveal whether the user exists. A suspected guess is checked only after its delay.
enum { REFUSAL_DELAY_MS = 300, GUESS_DELAY_MS = 1000, GUESS_DELAYS_MAX = 5 };

struct broker_logins {
    struct rt_loop *loop;
    const struct broker_auth *auth;
    struct password_queue *passwords;  // NULL: none has come yet
    struct guess_queue *guesses;       // likewise
    struct rt_list fresh;              // of checks
    struct rt_timer turn;
};

// What is known about a login so far. It borrows from the login and from `arena`.
struct proof {
    struct broker_logins *logins;
    const struct broker_login *login;
    struct rt_arena *arena;
    struct broker_identity *identity;
    struct rt_why *why;
    struct rt_bytes token;           // after RT_EAGAIN, unless `is_by_password`
    struct password_check password;  // if `is_by_password`
    struct broker_known_password known;
    bool is_by_password;
    bool is_token_refused;  // The password has the form of a token, and `why` is its fault.
};

struct broker_login_check {
    struct rt_list link;
    broker_login_checked_fn *checked;
    void *owner;
    struct proof proof;
    struct broker_login login;
    struct broker_identity identity;
    struct rt_why why;
    struct broker_key_wait keys;
    struct rt_timer delay;
    uint64_t began_ns;  // of its last run
    unsigned delays;    // as a guess
    bool is_noted;      // The queue has counted its result of SCRAM.
    struct guess_turn turn;
    bool has_had_turn, has_missed_turn;
    struct rt_arena arena;
};

// PROOFS

// The providers answer at once for all methods but "basic".
static rt_err auth_method_verify(struct proof *proof, struct rt_bytes method,
                                 struct rt_bytes data) {
    const char *certificate = proof->login->certificate;
    if (rt_bytes_equal(method, RT_BYTES_LITERAL("token"))) (void)rt_bytes_strip(&data, "token:");
    const struct broker_credentials given = {method, data, certificate ? certificate : "",
                                             proof->login->uses_known_keys};
    rt_err err = broker_auth_identify(proof->logins->auth, &given, proof->arena, proof->identity,
                                      proof->why);
    proof->identity->method = method;
    proof->identity->data = proof->token = data;
    return err;
}

static rt_err password_result_apply(struct proof *proof, rt_err err) {
    const struct password_check *check = &proof->password;
    if (err == RT_EBUSY)
        return rt_why_set(proof->why, err, "too many passwords wait to be checked");
    if (err == RT_EACCESS && proof->login->scram)
        return rt_why_set(proof->why, err, "Invalid username or password");
    if (err == RT_EACCESS && !proof->is_token_refused)
        return rt_why_set(proof->why, err, "unknown user or invalid password");
    if (err) return err;
    *proof->identity = (struct broker_identity){.role = rt_arena_text(proof->arena, check->user),
                                                .password_id = proof->known.id};
    if (proof->login->scram) return RT_OK;
    const size_t size = check->user.size + 1 + check->password.size;
    uint8_t *joined = rt_arena_alloc(proof->arena, size);
    struct rt_writer w = rt_writer_over(joined, size);
    rt_write_bytes(&w, check->user);
    rt_write_u8(&w, ':');
    rt_write_bytes(&w, check->password);
    proof->identity->method = RT_BYTES_LITERAL("basic");
    proof->identity->data = RT_BYTES(joined, size);
    return RT_OK;
}

// Looks up the user's password hash. RT_EAGAIN means that `proof->password` is ready to be queued.
static rt_err password_prepare(struct proof *proof, struct rt_bytes user,
                               struct rt_bytes password) {
    struct broker_logins *logins = proof->logins;
    if (password.size > BROKER_PASSWORD_BYTES_MAX) return password_result_apply(proof, RT_EACCESS);
    if (broker_known_password_find(broker_auth_known_users(logins->auth), user, NULL, proof->arena,
                                   &proof->known))
        return proof->is_token_refused
                   ? RT_EACCESS
                   : rt_why_set(proof->why, RT_EUNREACHABLE, "the users cannot be read now");
    if (!logins->passwords) logins->passwords = password_queue_open(logins->loop);
    proof->is_by_password = true;
    proof->password = (struct password_check){
        .user = user, .password = password, .hash = proof->known.hash, .peer = proof->login->peer};
    return RT_EAGAIN;
}

// Tries the password as a token first, so that tokens never wait behind passwords. If no provider
// takes the password, `method` decides: the client may have its certificate's role, or the
// anonymous one.
static rt_err password_prove(struct proof *proof, struct rt_bytes user, struct rt_bytes password) {
    const struct broker_auth *auth = proof->logins->auth;
    const struct broker_login *login = proof->login;
    const bool is_basic = login->method.size > 0;
    if (broker_auth_takes_tokens(auth)) {
        rt_err err = auth_method_verify(proof, RT_BYTES_LITERAL("token"), password);
        if (err != RT_EACCESS) return err;
        if (!is_basic && (!user.size || !broker_auth_takes_passwords(auth))) return err;
        proof->is_token_refused = rt_bytes_starts_with(proof->token, RT_BYTES_LITERAL("eyJ"));
    }
    if (broker_auth_takes_passwords(auth) && (is_basic || user.size))
        return password_prepare(proof, user, password);
    return auth_method_verify(proof, login->method, login->data);
}

static rt_err credentials_verify_begin(struct proof *proof) {
    const struct broker_login *login = proof->login;
    struct rt_bytes password = login->data;
    proof->is_by_password = false;
    if (login->scram) return password_prepare(proof, login->user, RT_BYTES_LITERAL(""));
    if (!login->method.size && login->password.size)
        return password_prove(proof, login->user, login->password);
    if (!rt_bytes_equal(login->method, RT_BYTES_LITERAL("basic")))
        return auth_method_verify(proof, login->method, login->data);
    const struct rt_bytes user = proto_text_take(&password, ':');
    return password_prove(proof, user, password);
}

// A proxy's role may log in only on behalf of another role.
static rt_err role_check(const struct proof *proof, rt_err err) {
    const struct broker_login *login = proof->login;
    const char *role = err ? NULL : proof->identity->role;
    if (!role) return err;
    if (login->wanted_role.size && !rt_bytes_equal(login->wanted_role, rt_bytes_of(role)))
        return rt_why_set(proof->why, RT_EACCESS,
                          "the token is for another role than the authorization id");
    if (!login->allows_proxy &&
        broker_auth_original_fault(proof->logins->auth, role, RT_BYTES(NULL, 0), false))
        return rt_why_set(proof->why, RT_EACCESS, "the role is that of a proxy");
    return RT_OK;
}

static const char *mechanism_of(const struct proof *proof) {
    const struct broker_login *login = proof->login;
    if (login->scram) return login->scram;
    if (proof->is_by_password && !proof->is_token_refused) return "password";
    return proof->token.size ? "token" : login->password.size ? "password" : "none";
}

static rt_err proof_end(const struct proof *proof, rt_err proof_err) {
    const rt_err err = role_check(proof, proof_err);
    if (err != RT_EACCESS || !proof->why) return err;
    const char *user = proof_err ? NULL : proof->identity->role;
    if (proof->known.has_user) user = rt_arena_text(proof->arena, proof->password.user);
    broker_audit(proof->logins->auth,
                 &(struct broker_audit_event){.kind = BROKER_AUDIT_LOGIN_FAILED,
                                              .user = user,
                                              .peer = proof->login->peer,
                                              .protocol = proof->login->protocol,
                                              .action = mechanism_of(proof),
                                              .detail = proof->why->text});
    return err;
}

rt_err broker_login_try(struct broker_logins *logins, const struct broker_login *login,
                        struct rt_arena *arena, struct broker_identity *identity,
                        struct rt_why *why) {
    struct proof proof = {
        .logins = logins, .login = login, .arena = arena, .identity = identity, .why = why};
    *identity = (struct broker_identity){0};
    rt_err err = credentials_verify_begin(&proof);
    if (proof.is_by_password && !login->scram &&
        !password_queue_recall(logins->passwords, &proof.password) && !proof.password.needs_turn)
        err = password_result_apply(&proof, RT_OK);
    return proof_end(&proof, err);
}

struct broker_identity broker_identity_copy(const struct broker_identity *identity,
                                            struct rt_arena *arena) {
    return (struct broker_identity){.role = rt_arena_optional_text(arena, identity->role),
                                    .role_list = rt_arena_optional_text(arena, identity->role_list),
                                    .expires_s = identity->expires_s,
                                    .password_id = identity->password_id,
                                    .method = rt_arena_copy(arena, identity->method),
                                    .data = rt_arena_copy(arena, identity->data)};
}

// CHECKS

static void check_end(struct broker_login_check *check, rt_err err) {
    err = proof_end(&check->proof, err);
    check->checked(check->owner, err, &check->identity, check->why.text);
    broker_login_check_abandon(check);
}

static void check_queue(struct broker_login_check *check) {
    struct broker_logins *logins = check->proof.logins;
    rt_list_push_back(&logins->fresh, &check->link);
    if (!rt_timer_is_armed(&logins->turn)) rt_timer_after(&logins->turn, 0);
}

static void on_keys_wait_ended(struct broker_key_wait *keys) {
    struct broker_login_check *check = rt_container_of(keys, struct broker_login_check, keys);
    check->login.uses_known_keys = true;
    check_queue(check);
}

static void on_refusal_due(struct rt_timer *timer) {
    struct broker_login_check *check = rt_container_of(timer, struct broker_login_check, delay);
    check_end(check, password_result_apply(&check->proof, RT_EACCESS));
}

static void on_guess_delay_over(struct rt_timer *timer) {
    check_queue(rt_container_of(timer, struct broker_login_check, delay));
}

static void check_delay(struct broker_login_check *check, uint64_t delay_ms,
                        void (*due)(struct rt_timer *timer)) {
    struct rt_loop *loop = check->proof.logins->loop;
    const uint64_t passed_ns = rt_loop_now(loop) - check->began_ns,
                   delay_ns = delay_ms * RT_NS_PER_MS;
    rt_timer_init(&check->delay, loop, due, "broker.login_delay");
    rt_timer_after(&check->delay, passed_ns < delay_ns ? delay_ns - passed_ns : 0);
}

static void guess_delay(struct broker_login_check *check) {
    if (check->delays++ == GUESS_DELAYS_MAX)
        return check_end(check, password_result_apply(&check->proof, RT_EBUSY));
    check_delay(check, GUESS_DELAY_MS, on_guess_delay_over);
}

// The password may have changed while it waited, or during the exchange of SCRAM.
static void on_password_checked(struct password_check *password, rt_err err) {
    struct broker_login_check *check =
        rt_container_of(password, struct broker_login_check, proof.password);
    struct proof *proof = &check->proof;
    const struct broker_known_users *users = broker_auth_known_users(proof->logins->auth);
    password->done = NULL;
    if (err == RT_EAGAIN) return guess_delay(check);
    if (!err && broker_known_password_is_outdated(users, password->user, proof->known.id)) {
        if (!check->login.scram) return check_queue(check);
        err = RT_EACCESS;
    }
    if (err == RT_EACCESS) return check_delay(check, REFUSAL_DELAY_MS, on_refusal_due);
    check_end(check, password_result_apply(proof, err));
}

static void on_guess_queue_wait_ended(struct guess_turn *turn, rt_err err) {
    struct broker_login_check *check = rt_container_of(turn, struct broker_login_check, turn);
    check->has_had_turn = !err;
    check->has_missed_turn = err != RT_OK;
    check_queue(check);
}

static void guess_queue_enter(struct broker_login_check *check, bool is_right) {
    struct broker_logins *logins = check->proof.logins;
    const struct password_check *password = &check->proof.password;
    if (!logins->guesses) logins->guesses = guess_queue_open(logins->loop);
    check->turn = (struct guess_turn){password->pair_key, password->password_key, is_right,
                                      .done = on_guess_queue_wait_ended};
    guess_queue_add(logins->guesses, &check->turn);
}

static void password_verify(struct broker_login_check *check) {
    struct proof *proof = &check->proof;
    struct password_queue *queue = proof->logins->passwords;
    rt_err err = check->login.proven_password_id ? RT_OK : RT_EACCESS;
    if (check->login.scram) {
        proof->known.id = check->login.proven_password_id;
        if (!check->is_noted)
            err = password_queue_record_proof(queue, &proof->password, proof->known.id);
        check->is_noted = err != RT_EAGAIN;
    } else {
        err = password_queue_recall(queue, &proof->password);
    }
    if (proof->password.needs_turn && !check->has_had_turn)
        return guess_queue_enter(check, !err || check->login.proven_password_id);
    check->began_ns = rt_loop_now(proof->logins->loop);
    if ((proof->password.is_guess && !check->delays) ||
        (err == RT_EAGAIN && password_queue_is_paused(queue, &proof->password)))
        return guess_delay(check);
    if (err != RT_EAGAIN) return on_password_checked(&proof->password, err);
    proof->password.done = on_password_checked;
    password_queue_add(queue, &proof->password);
}

static void check_continue(struct broker_login_check *check) {
    struct proof *proof = &check->proof;
    if (check->has_missed_turn)
        return check_end(check, rt_why_set(&check->why, RT_EBUSY,
                                           "this host has sent too many wrong passwords for the "
                                           "user; try again later"));
    rt_err err = credentials_verify_begin(proof);
    if (err != RT_EAGAIN) return check_end(check, err);
    if (proof->is_by_password) return password_verify(check);
    broker_auth_await_keys(proof->logins->auth, &check->keys, proof->token, on_keys_wait_ended);
}

static void queued_checks_run_fire(struct rt_timer *timer) {
    struct broker_logins *logins = rt_container_of(timer, struct broker_logins, turn);
    for (unsigned i = 0; i < CHECKS_A_TURN && !rt_list_is_empty(&logins->fresh); i++)
        check_continue(
            rt_container_of(rt_list_pop_front(&logins->fresh), struct broker_login_check, link));
    if (!rt_list_is_empty(&logins->fresh)) rt_timer_after(timer, 0);
}

struct broker_login_check *broker_login_check_start(struct broker_logins *logins,
                                                    const struct broker_login *login, void *owner,
                                                    broker_login_checked_fn *checked) {
    struct broker_login_check *check = RT_NEW(struct broker_login_check);
    struct rt_arena *arena = &check->arena;
    arena->chunk_size = ARENA_BYTES;
    check->checked = checked;
    check->owner = owner;
    check->login =
        (struct broker_login){.method = rt_arena_copy(arena, login->method),
                              .data = rt_arena_copy(arena, login->data),
                              .user = rt_arena_copy(arena, login->user),
                              .password = rt_arena_copy(arena, login->password),
                              .wanted_role = rt_arena_copy(arena, login->wanted_role),
                              .certificate = rt_arena_optional_text(arena, login->certificate),
                              .peer = rt_arena_optional_text(arena, login->peer),
                              .protocol = login->protocol,
                              .scram = login->scram,
                              .proven_password_id = login->proven_password_id,
                              .allows_proxy = login->allows_proxy,
                              .uses_known_keys = login->uses_known_keys};
    check->proof = (struct proof){.logins = logins,
                                  .login = &check->login,
                                  .arena = arena,
                                  .identity = &check->identity,
                                  .why = &check->why};
    rt_timer_init(&check->delay, logins->loop, on_guess_delay_over, "broker.login_delay");
    check_queue(check);
    return check;
}

void broker_login_check_abandon(struct broker_login_check *check) {
    struct proof *proof = &check->proof;
    if (proof->password.done) password_queue_remove(proof->logins->passwords, &proof->password);
    guess_queue_remove(&check->turn);
    (void)broker_key_wait_cancel(&check->keys);
    rt_timer_cancel(&check->delay);
    rt_list_remove(&check->link);
    rt_arena_fini(&check->arena);
    rt_free(check);
}

// OPENING AND CLOSING

struct broker_logins *broker_logins_open(struct rt_loop *loop, const struct broker_auth *auth) {
    struct broker_logins *logins = RT_NEW(struct broker_logins);
    logins->loop = loop;
    logins->auth = auth;
    rt_list_init(&logins->fresh);
    rt_timer_init(&logins->turn, loop, queued_checks_run_fire, "broker.logins");
    return logins;
}

void broker_logins_close(struct broker_logins *logins, struct rt_task *closed) {
    rt_timer_cancel(&logins->turn);
    if (logins->guesses) guess_queue_close(logins->guesses);
    if (logins->passwords)
        password_queue_close(logins->passwords, closed);
    else
        rt_defer(logins->loop, closed);
    rt_free(logins);
}
