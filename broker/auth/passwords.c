#include "broker/auth/passwords.h"

#include <string.h>

#include "runtime/digest/md5.h"
#include "runtime/digest/password_hash.h"
#include "runtime/hash.h"
#include "runtime/log.h"

enum { DIGEST = RT_MD5_SIZE, ROUNDS = 1000, SALT_MAX = 8, SUM_SIZE = 22, PASSWORD_MAX = 256 };
enum { DES_SIZE = 13, BCRYPT_SIZE = 60, BCRYPT_PREFIX_SIZE = 7 };
// A loop has one thread for its checks. Cost 8 takes about 15 ms, and 12 a quarter of a second.
enum { COST_MIN = 4, COST_QUIET_MAX = 8, COST_MAX = 12 };

static const char letters[] = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

struct entry {
    struct rt_bytes name, salt, sum;
    bool is_apr1;   // Other hashes are those of crypt(3); `sum` is then the whole hash.
    unsigned cost;  // A bcrypt hash takes 2^cost rounds; for other hashes this is 0.
};

// LINES

// Returns the text before `mark` and skips the mark, or all text if there is no mark.
static struct rt_bytes field_next(struct rt_bytes *rest, char mark) {
    const uint8_t *end = rest->size ? memchr(rest->data, mark, rest->size) : NULL;
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    struct rt_bytes part = RT_BYTES(rest->data, size);
    size_t passed = end ? size + 1 : size;
    *rest = RT_BYTES(rest->data + passed, rest->size - passed);
    return part;
}

static struct rt_bytes line_next(struct rt_bytes *rest) {
    struct rt_bytes line = field_next(rest, '\n');
    while (line.size && line.data[line.size - 1] <= ' ') line.size--;
    return line;
}

static bool has_only_letters(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (!memchr(letters, text.data[i], sizeof(letters) - 1)) return false;
    }
    return true;
}

// Returns the cost of "$2y$05$SALT_AND_SUM", or 0 if the hash is not one of bcrypt.
static unsigned bcrypt_cost(struct rt_bytes hash) {
    const uint8_t *text = hash.data;
    if (hash.size != BCRYPT_SIZE || text[0] != '$' || text[1] != '2' ||
        !memchr("aby", text[2], 3) || text[3] != '$' || text[6] != '$' ||
        !has_only_letters(rt_bytes_skip(hash, BCRYPT_PREFIX_SIZE)))
        return 0;
    unsigned tens = (unsigned)text[4] - '0', ones = (unsigned)text[5] - '0';
    return tens <= 9 && ones <= 9 ? tens * 10 + ones : 0;
}

static bool entry_read(struct rt_bytes line, struct entry *entry) {
    entry->name = field_next(&line, ':');
    entry->sum = line;
    entry->cost = bcrypt_cost(line);
    entry->is_apr1 = entry->cost < COST_MIN && !(line.size == DES_SIZE && has_only_letters(line));
    if (!entry->is_apr1) return entry->name.size > 0;
    if (field_next(&line, '$').size || !rt_bytes_equal(field_next(&line, '$'), rt_bytes_of("apr1")))
        return false;
    entry->salt = field_next(&line, '$');
    entry->sum = line;
    return entry->name.size && entry->salt.size && entry->salt.size <= SALT_MAX &&
           entry->sum.size == SUM_SIZE;
}

// THE HASH of htpasswd -m, as Apache's HTTP server defines it

static void digest_take(struct rt_buf *text, uint8_t digest[DIGEST]) {
    rt_md5_of(rt_buf_bytes(text), digest);
    rt_buf_clear(text);
}

// Computes the digest that the rounds begin with.
static void digest_begin(struct rt_bytes password, struct rt_bytes salt, struct rt_buf *text,
                         uint8_t digest[DIGEST]) {
    rt_buf_append(text, password);
    rt_buf_append(text, salt);
    rt_buf_append(text, password);
    digest_take(text, digest);
    rt_buf_append(text, password);
    rt_buf_append(text, rt_bytes_of("$apr1$"));
    rt_buf_append(text, salt);
    for (size_t left = password.size; left;) {
        size_t size = left < DIGEST ? left : DIGEST;
        rt_buf_append(text, RT_BYTES(digest, size));
        left -= size;
    }
    for (size_t bits = password.size; bits; bits >>= 1)
        rt_buf_append(text, bits & 1 ? RT_BYTES("", 1) : RT_BYTES(password.data, 1));
    digest_take(text, digest);
}

static void digest_print(const uint8_t digest[DIGEST], char sum[SUM_SIZE]) {
    static const uint8_t order[] = {0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5};
    size_t at = 0;
    for (size_t i = 0; i < sizeof(order); i += 3) {
        uint32_t bits = (uint32_t)digest[order[i]] << 16 | (uint32_t)digest[order[i + 1]] << 8 |
                        digest[order[i + 2]];
        for (unsigned j = 0; j < 4; j++, bits >>= 6) sum[at++] = letters[bits & 63];
    }
    sum[at++] = letters[digest[11] & 63];
    sum[at] = letters[digest[11] >> 6];
}

static void hash_make(struct rt_bytes password, struct rt_bytes salt, char sum[SUM_SIZE]) {
    struct rt_buf text = {0};
    uint8_t digest[DIGEST] = {0};
    digest_begin(password, salt, &text, digest);
    for (unsigned i = 0; i < ROUNDS; i++) {
        rt_buf_append(&text, i & 1 ? password : RT_BYTES(digest, DIGEST));
        if (i % 3) rt_buf_append(&text, salt);
        if (i % 7) rt_buf_append(&text, password);
        rt_buf_append(&text, i & 1 ? RT_BYTES(digest, DIGEST) : password);
        digest_take(&text, digest);
    }
    digest_print(digest, sum);
    rt_buf_fini(&text);
}

static bool hash_matches(struct rt_bytes password, const struct entry *entry) {
    char sum[SUM_SIZE];
    if (!entry->is_apr1) return rt_password_hash_matches(entry->sum, password);
    hash_make(password, entry->salt, sum);
    return rt_bytes_equal(entry->sum, RT_BYTES(sum, SUM_SIZE));
}

// THE FILE

struct broker_password_user {
    UT_hash_handle hh;
    struct rt_bytes line;
};

static const struct broker_password_user *user_find(const struct broker_passwords *passwords,
                                                    struct rt_bytes name) {
    struct broker_password_user *user = NULL;
    if (name.size) HASH_FIND(hh, passwords->users, name.data, name.size, user);
    return user;
}

// The first line of a name counts.
static void user_add(struct broker_passwords *passwords, struct rt_bytes line) {
    struct rt_bytes rest = line, name = field_next(&rest, ':');
    if (user_find(passwords, name)) return;
    struct broker_password_user *user = rt_arena_zero(&passwords->arena, 1, sizeof(*user));
    user->line = rt_arena_copy(&passwords->arena, line);
    HASH_ADD_KEYPTR(hh, passwords->users, user->line.data, name.size, user);
}

static rt_err line_check(struct rt_bytes line, unsigned number, unsigned *highest_cost,
                         struct rt_why *why) {
    struct entry entry;
    if (!entry_read(line, &entry))
        return rt_why_set(why, RT_EINVAL,
                          "line %u is not one of 'htpasswd -B', 'htpasswd -m' or 'htpasswd -d'",
                          number);
    if (entry.cost > COST_MAX)
        return rt_why_set(why, RT_EINVAL,
                          "line %u has the bcrypt cost %u, and the limit is %d: hash the password "
                          "again with 'htpasswd -B -C %d'",
                          number, entry.cost, COST_MAX, COST_QUIET_MAX);
    if (entry.cost > *highest_cost) *highest_cost = entry.cost;
    return RT_OK;
}

rt_err broker_passwords_parse(struct broker_passwords *passwords, struct rt_bytes lines,
                              struct rt_why *why) {
    unsigned highest_cost = 0;
    for (unsigned number = 1; lines.size; number++) {
        struct rt_bytes line = line_next(&lines);
        if (!line.size) continue;
        rt_err err = line_check(line, number, &highest_cost, why);
        if (err) return err;
        user_add(passwords, line);
    }
    if (highest_cost > COST_QUIET_MAX)
        rt_log_warn("broker",
                    "basicAuthConf has the bcrypt cost %u: each login of that user delays other "
                    "logins; use a cost of %d or less, or tokens",
                    highest_cost, COST_QUIET_MAX);
    return RT_OK;
}

rt_err broker_passwords_open(struct broker_passwords *passwords, struct rt_machine *machine,
                             const char *given, struct rt_why *why) {
    struct rt_buf lines = {0};
    rt_err err = broker_key_read(machine, given, &lines, why);
    if (!err) err = broker_passwords_parse(passwords, rt_buf_bytes(&lines), why);
    rt_buf_fini(&lines);
    return err ? rt_why_prefix(why, err, "basicAuthConf") : RT_OK;
}

void broker_passwords_close(struct broker_passwords *passwords) {
    HASH_CLEAR(hh, passwords->users);
    rt_arena_fini(&passwords->arena);
}

bool broker_password_may_match(const struct broker_passwords *passwords,
                               struct rt_bytes credentials) {
    return user_find(passwords, field_next(&credentials, ':')) && credentials.size <= PASSWORD_MAX;
}

rt_err broker_password_check(const struct broker_passwords *passwords, struct rt_bytes credentials,
                             struct rt_arena *arena, struct broker_identity *identity,
                             struct rt_why *why) {
    struct rt_bytes password = credentials, name = field_next(&password, ':');
    const struct broker_password_user *user = user_find(passwords, name);
    struct entry entry;
    if (!user || password.size > PASSWORD_MAX || !entry_read(user->line, &entry) ||
        !hash_matches(password, &entry))
        return rt_why_set(why, RT_EACCESS, "unknown user or invalid password");
    identity->role = rt_arena_text(arena, name);
    return RT_OK;
}
