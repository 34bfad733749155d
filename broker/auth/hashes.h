// Hashes of passwords as text, and the password of a user. Pure, except for broker_password_make.
//
// A hash is kept as the other program wrote it; its form says how it is checked:
//
//   SCRAM-SHA-256$N:SALT$KEY:KEY   ours and Kafka's (RFC 5803), also with SHA-512
//   48, 92 or 28 digits of Base64  RabbitMQ's SHA-256, SHA-512 and MD5
//   $6$SALT$SUM, $7$N$SALT$SUM     Mosquitto's, in padded Base64
//   $2y$, $apr1$, {SHA}, $1$, $5$, $6$, DES   htpasswd's and those of crypt(3)
//
// The password of a user is a JSON object, which other code stores and does not look into:
// {"id": N, "hash": HASH, "other": HASH, "isDerived": true}. "id" changes when the password does.
// "hash" checks passwords that are sent in clear. "other" is for the second mechanism of SCRAM, and
// "isDerived" says that both were made here, from one password.
#ifndef GEMINGA_BROKER_AUTH_HASHES_H
#define GEMINGA_BROKER_AUTH_HASHES_H

#include <jansson.h>

#include "runtime/loop.h"

enum { BROKER_PASSWORD_BYTES_MAX = 256 };

// Fails with RT_EINVAL if the hash's format is unknown, and with RT_EUNSUPPORTED if it costs too
// much or is Argon2. `why` says what to do, and does not show the hash.
rt_err broker_hash_validate(struct rt_bytes hash, struct rt_why *why);
// Blocks for up to a quarter of a second. An invalid hash matches no password.
bool broker_hash_matches(struct rt_bytes hash, struct rt_bytes password);
// Returns "rabbit_password_hashing_sha256", "..._sha512" or "..._md5"; NULL for other forms.
const char *broker_hash_rabbit_algorithm(struct rt_bytes hash);
// Returns a non-zero id for the hash, which reveals nothing about the password.
uint64_t broker_hash_id(struct rt_bytes hash);

// SCRAM

enum {
    BROKER_SCRAM_ITERATIONS_MIN = 4096,
    BROKER_SCRAM_ITERATIONS_MAX = 16384,
    BROKER_SCRAM_SALT_BYTES_MAX = 1024,
    BROKER_SCRAM_SALT_SIZE = 26,  // of the salts that are made here
    BROKER_SCRAM_KINDS = 2
};

struct broker_scram_kind {
    const char *mechanism, *digest;
    size_t digest_size;
};
// In the order of their numbers in Kafka's admin API, which begin with 1.
extern const struct broker_scram_kind broker_scram_kinds[BROKER_SCRAM_KINDS];

// Appends the hash of a password that has been through PBKDF2.
void broker_scram_hash_print(const struct broker_scram_kind *kind, struct rt_bytes salt,
                             struct rt_bytes salted_password, uint32_t iterations,
                             struct rt_buf *hash);
// Makes a salt from BROKER_SCRAM_SALT_SIZE random bytes. It looks like the salts of Kafka's tools.
void broker_scram_salt_make(const uint8_t *random, uint8_t salt[BROKER_SCRAM_SALT_SIZE]);

// The fields of a SCRAM hash. The texts are in Base64, and borrow from the hash.
struct broker_scram_verifier {
    const struct broker_scram_kind *kind;  // NULL: the hash has another form
    uint32_t iterations;
    struct rt_bytes salt, stored_key, server_key;
};
struct broker_scram_verifier broker_scram_verifier_of(struct rt_bytes hash);

// THE PASSWORD OF A USER. `former` is the current password, or NULL. If the new password is the
// same, the result keeps its "id", so that no connection is closed. Results are new objects that
// share nothing with `former`.

// Takes a hash of another program. The errors are those of broker_hash_validate.
rt_err broker_password_import(const json_t *former, struct rt_bytes hash, json_t **password,
                              struct rt_why *why);
// Returns the hash that checks cleartext passwords, as for an export. It is empty if `password` is
// NULL or has none.
struct rt_bytes broker_password_hash(const json_t *password);
// Returns a number that changes when the password does, or 0 if `password` is NULL.
uint64_t broker_password_id(const json_t *password);
// Returns the hash for this mechanism, or an empty text if there is none.
struct rt_bytes broker_password_scram(const json_t *password, const struct broker_scram_kind *kind);
// Sets the hash of one mechanism, as Kafka's clients do. From then on this hash checks cleartext
// passwords. Former hashes are dropped, except one that a Kafka client set for the other mechanism.
// An empty `hash` removes the mechanism's hash; `password` gets NULL if none is left. Fails with
// RT_ENOTFOUND if there is none to remove, and RT_EINVAL if `hash` is not for this mechanism.
rt_err broker_password_set_scram(const json_t *former, const char *mechanism, struct rt_bytes hash,
                                 json_t **password, struct rt_why *why);
// Converts a record of /admin/scram-users. Returns NULL if it has no valid verifier.
json_t *broker_password_of_verifiers(const json_t *record);

// Hashes a cleartext password on another thread (about 10 ms), for all mechanisms. The callback
// owns `password`.
typedef void broker_password_made_fn(void *owner, json_t *password);
// Fails with RT_EINVAL if `clear` is empty, too long or has a NUL. `former` and `clear` are copied.
// `made` is called once, in a later turn. The caller limits the number of concurrent calls, since
// each uses a thread.
rt_err broker_password_make(struct rt_loop *loop, const json_t *former, struct rt_bytes clear,
                            void *owner, broker_password_made_fn *made, struct rt_why *why);
// Like broker_password_make, but on the calling thread, for a command. `entropy` has
// BROKER_PASSWORD_ENTROPY_BYTES bytes.
enum { BROKER_PASSWORD_ENTROPY_BYTES = 64 };
rt_err broker_password_make_now(const json_t *former, struct rt_bytes clear, const uint8_t *entropy,
                                json_t **password, struct rt_why *why);

#endif
