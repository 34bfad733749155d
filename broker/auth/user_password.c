// The password of a user, which hashes.h describes.
#include <assert.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "runtime/digest/password_hash.h"
#include "runtime/json/json.h"
#include "runtime/mem.h"
#include "runtime/work.h"

static_assert(BROKER_PASSWORD_ENTROPY_BYTES >= BROKER_SCRAM_KINDS * BROKER_SCRAM_SALT_SIZE,
              "each salt has random bytes of its own");

// READING

static bool is_derived(const json_t *password) {
    return json_is_true(json_object_get(password, "isDerived"));
}

struct rt_bytes broker_password_hash(const json_t *password) {
    return rt_bytes_of(rt_json_text_of(password, "hash"));
}

uint64_t broker_password_id(const json_t *password) {
    const uint64_t id = (uint64_t)json_integer_value(json_object_get(password, "id"));
    return id || !password ? id : broker_hash_id(broker_password_hash(password));
}

struct rt_bytes broker_password_scram(const json_t *password,
                                      const struct broker_scram_kind *kind) {
    struct rt_bytes hash = rt_bytes_of(rt_json_text_of(password, "hash"));
    if (broker_scram_verifier_of(hash).kind != kind)
        hash = rt_bytes_of(rt_json_text_of(password, "other"));
    return broker_scram_verifier_of(hash).kind == kind ? hash : RT_BYTES_LITERAL("");
}

// HASHES THAT ARE GIVEN

// Builds a password object. With `id` 0 it is a new password, whose id comes from the hash.
static json_t *password_new(uint64_t id, struct rt_bytes hash, struct rt_bytes other) {
    json_t *password = json_pack("{sI so}", "id", (json_int_t)(id ? id : broker_hash_id(hash)),
                                 "hash", rt_json_text(hash));
    if (other.size) json_object_set_new(password, "other", rt_json_text(other));
    return password;
}

rt_err broker_password_import(const json_t *former, struct rt_bytes hash, json_t **password,
                              struct rt_why *why) {
    rt_err err = broker_hash_validate(hash, why);
    if (err) return err;
    *password = rt_bytes_equal(hash, broker_password_hash(former))
                    ? json_deep_copy(former)
                    : password_new(0, hash, RT_BYTES_LITERAL(""));
    return RT_OK;
}

// Keeps the password's id unless the change invalidates a password that was valid.
rt_err broker_password_set_scram(const json_t *former, const char *mechanism, struct rt_bytes hash,
                                 json_t **password, struct rt_why *why) {
    const size_t index = strcmp(mechanism, broker_scram_kinds[0].mechanism) != 0;
    const struct broker_scram_kind *kind = &broker_scram_kinds[index];
    const struct rt_bytes none = RT_BYTES_LITERAL(""), own = broker_password_scram(former, kind),
                          other = broker_password_scram(former, &broker_scram_kinds[!index]);
    const uint64_t id = broker_password_id(former);
    if (strcmp(mechanism, kind->mechanism) != 0 ||
        (hash.size &&
         (broker_scram_verifier_of(hash).kind != kind || broker_hash_validate(hash, NULL))))
        return rt_why_set(why, RT_EINVAL, "The mechanism is unknown, or the hash is not of it");
    if (!hash.size && !own.size)
        return rt_why_set(why, RT_ENOTFOUND, "The user has no password for %s", mechanism);
    if (!hash.size) {
        const uint64_t next_id = is_derived(former) ? id : id + 1;
        *password = other.size ? password_new(next_id, other, none) : NULL;
        if (other.size && is_derived(former))
            json_object_set_new(*password, "isDerived", json_true());
    } else if (rt_bytes_equal(hash, own)) {
        *password = json_deep_copy(former);
    } else if (is_derived(former)) {
        *password = password_new(0, hash, none);
    } else {
        *password = password_new(other.size && !own.size ? id : 0, hash, other);
    }
    return RT_OK;
}

json_t *broker_password_of_verifiers(const json_t *record) {
    struct rt_buf hashes[BROKER_SCRAM_KINDS] = {{0}}, both = {0};
    size_t count = 0;
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        const char *mechanism = broker_scram_kinds[i].mechanism, *salt, *stored_key, *server_key;
        int iterations;
        if (json_unpack(json_object_get(record, mechanism), "{ss ss ss si}", "salt", &salt,
                        "storedKey", &stored_key, "serverKey", &server_key, "iterations",
                        &iterations))
            continue;
        rt_buf_print(&hashes[count], "%s$%d:%s$%s:%s", mechanism, iterations, salt, stored_key,
                     server_key);
        if (broker_hash_validate(rt_buf_bytes(&hashes[count]), NULL))
            rt_buf_clear(&hashes[count]);
        else
            rt_buf_append(&both, rt_buf_bytes(&hashes[count++]));
    }
    json_t *password = count ? password_new(broker_hash_id(rt_buf_bytes(&both)),
                                            rt_buf_bytes(&hashes[0]), rt_buf_bytes(&hashes[1]))
                             : NULL;
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) rt_buf_fini(&hashes[i]);
    rt_buf_fini(&both);
    return password;
}

// PASSWORDS IN CLEAR

static rt_err cleartext_validate(struct rt_bytes clear, struct rt_why *why) {
    if (clear.size && clear.size <= BROKER_PASSWORD_BYTES_MAX && !memchr(clear.data, 0, clear.size))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "A password has 1 to %d bytes, none of which is NUL",
                      BROKER_PASSWORD_BYTES_MAX);
}

static json_t *password_derive(const json_t *former, struct rt_bytes clear,
                               const uint8_t *entropy) {
    const struct rt_bytes other = rt_bytes_of(rt_json_text_of(former, "other"));
    const bool is_same = broker_hash_matches(broker_password_hash(former), clear) &&
                         (!other.size || is_derived(former) || broker_hash_matches(other, clear));
    struct rt_buf hashes[BROKER_SCRAM_KINDS] = {{0}};
    if (is_same && is_derived(former) && other.size) return json_deep_copy(former);
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) {
        const struct broker_scram_kind *kind = &broker_scram_kinds[i];
        uint8_t salt[BROKER_SCRAM_SALT_SIZE], salted[RT_DIGEST_SIZE_MAX];
        broker_scram_salt_make(entropy + i * sizeof(salt), salt);
        size_t size = rt_pbkdf2_of(kind->digest, clear, RT_BYTES(salt, sizeof(salt)),
                                   BROKER_SCRAM_ITERATIONS_MIN, salted);
        if (!size) rt_panic("OpenSSL computes no PBKDF2");
        broker_scram_hash_print(kind, RT_BYTES(salt, sizeof(salt)), RT_BYTES(salted, size),
                                BROKER_SCRAM_ITERATIONS_MIN, &hashes[i]);
    }
    json_t *password = password_new(is_same ? broker_password_id(former) : 0,
                                    rt_buf_bytes(&hashes[0]), rt_buf_bytes(&hashes[1]));
    json_object_set_new(password, "isDerived", json_true());
    for (size_t i = 0; i < BROKER_SCRAM_KINDS; i++) rt_buf_fini(&hashes[i]);
    return password;
}

rt_err broker_password_make_now(const json_t *former, struct rt_bytes clear, const uint8_t *entropy,
                                json_t **password, struct rt_why *why) {
    rt_err err = cleartext_validate(clear, why);
    if (!err) *password = password_derive(former, clear, entropy);
    return err;
}

struct making {
    struct rt_work work;
    json_t *former, *password;
    struct rt_buf clear;
    uint8_t entropy[BROKER_PASSWORD_ENTROPY_BYTES];
    broker_password_made_fn *made;
    void *owner;
};

static void password_hash_work(struct rt_work *work) {
    struct making *self = rt_container_of(work, struct making, work);
    self->password = password_derive(self->former, rt_buf_bytes(&self->clear), self->entropy);
}

static void on_password_hashed(struct rt_work *work) {
    struct making *self = rt_container_of(work, struct making, work);
    self->made(self->owner, self->password);
    json_decref(self->former);
    rt_buf_fini(&self->clear);
    rt_free(self);
}

// The work is detached, since the machine's few workers also serve storage.
rt_err broker_password_make(struct rt_loop *loop, const json_t *former, struct rt_bytes clear,
                            void *owner, broker_password_made_fn *made, struct rt_why *why) {
    rt_err err = cleartext_validate(clear, why);
    if (err) return err;
    struct making *self = RT_NEW(struct making);
    *self = (struct making){.former = json_deep_copy(former), .made = made, .owner = owner};
    rt_buf_append(&self->clear, clear);
    rt_machine_entropy(rt_loop_machine(loop), self->entropy, sizeof(self->entropy));
    rt_work_submit_detached(&self->work, loop, password_hash_work, on_password_hashed,
                            "broker.new_password");
    return RT_OK;
}
