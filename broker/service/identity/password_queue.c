#include "broker/service/identity/password_queue.h"

#include <assert.h>

#include "broker/auth/hashes.h"
#include "runtime/work.h"

enum { SLOTS = 1024, RANKS = 3, SUSPICION_S = 60, LAST_RANK_MAX = 128 };
enum { WAIT_MAX_S = 60, SUSPECT_WAIT_MAX_S = 5 };
// A tally counts misses (wrong passwords), up to MISSES_MAX. It forgets one every MISS_S.
enum { TALLIES = 4096, MISS_S = 6, FREE_MISSES = 10, MISSES_MAX = 12, LOCKOUT_S = 1 };

// No password has this hash, which is as costly as the hash of a new password.
static const char first_decoy[] =
    "SCRAM-SHA-256$4096:AAAA$"  //
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

// Counts the wrong passwords of a host, or of a host for one user. A repeated password counts once.
struct tally {
    uint64_t key, last_miss;
    uint64_t empty_ns;      // when all its misses are forgotten
    uint64_t pause_end_ns;  // of a host
};

// A new result or tally overwrites the one in its hash slot. Wrong passwords have their own table,
// so that they cannot evict right ones.
struct password_queue {
    struct rt_loop *loop;
    uint8_t key[RT_SHA256_SIZE];
    uint8_t right[SLOTS][RT_SHA256_SIZE], wrong[SLOTS][RT_SHA256_SIZE];
    uint64_t host_suspect_ns[SLOTS], user_suspect_ns[SLOTS];  // until when
    struct tally hosts[TALLIES], pairs[TALLIES];  // apart, so that many names displace no host
    struct rt_list waiting[RANKS];  // of checks, by how many of host and user are suspect
    bool takes_newest;
    struct rt_task *closed;

    struct rt_work work;
    bool is_hashing;
    struct password_check *first;  // the check that is being hashed; NULL: it was removed
    struct password_check hashed;  // a copy of it; its password and hash are in the buffers
    struct rt_buf password;
    struct rt_buf hash;  // It stays, as the decoy for names without one.
    bool matches;
};

// KEYS. They are secret, so that a client cannot choose the slot of another one.

static uint64_t digest_to_u64(const uint8_t digest[RT_SHA256_SIZE]) {
    uint64_t number;
    memcpy(&number, digest, sizeof(number));
    return number;
}

static void digest_extend(uint8_t digest[RT_SHA256_SIZE], struct rt_bytes more) {
    uint8_t key[RT_SHA256_SIZE];
    memcpy(key, digest, sizeof(key));
    rt_hmac_sha256_of(RT_BYTES(key, sizeof(key)), more, digest);
}

// Also leaves the digest of host and user in `check->digest`.
static void keys_derive(const struct password_queue *queue, struct password_check *check) {
    const struct rt_bytes secret = RT_BYTES(queue->key, sizeof(queue->key));
    const char *peer = check->peer ? check->peer : "", *port = strrchr(peer, ':');
    rt_hmac_sha256_of(secret, check->user, check->digest);
    check->user_key = digest_to_u64(check->digest);
    rt_hmac_sha256_of(secret, RT_BYTES(peer, port ? (size_t)(port - peer) : strlen(peer)),
                      check->digest);
    check->host_key = digest_to_u64(check->digest);
    digest_extend(check->digest, check->user);
    check->pair_key = digest_to_u64(check->digest);
}

// GUESSING

static bool has_too_many_wrong_passwords(const struct password_queue *queue,
                                         const struct tally *tallies, uint64_t key) {
    const struct tally *tally = &tallies[key % TALLIES];
    return tally->key == key &&
           tally->empty_ns > rt_loop_now(queue->loop) + FREE_MISSES * (MISS_S * RT_NS_PER_S);
}

static void wrong_password_record(const struct password_queue *queue, struct tally *tallies,
                                  uint64_t key, uint64_t miss) {
    struct tally *tally = &tallies[key % TALLIES];
    const uint64_t now_ns = rt_loop_now(queue->loop), miss_ns = MISS_S * RT_NS_PER_S;
    if (tally->key != key || tally->empty_ns < now_ns)
        *tally = (struct tally){.key = key, .empty_ns = now_ns};
    else if (tally->last_miss == miss)
        return;
    tally->last_miss = miss;
    if (tally->empty_ns - now_ns < MISSES_MAX * miss_ns) tally->empty_ns += miss_ns;
    if (has_too_many_wrong_passwords(queue, tallies, key))
        tally->pause_end_ns = now_ns + LOCKOUT_S * RT_NS_PER_S;
}

bool password_queue_is_paused(const struct password_queue *queue,
                              const struct password_check *check) {
    const struct tally *tally = &queue->hosts[check->host_key % TALLIES];
    return tally->key == check->host_key && tally->pause_end_ns > rt_loop_now(queue->loop);
}

// Host-user pairs with the same slot share one tally, so that other names cannot evict it. Sharing
// costs a pair little, since each has its own queue.
static uint64_t user_host_tally_slot(const struct password_check *check) {
    return check->pair_key % TALLIES;
}

static void guess_throttle_flags_set(const struct password_queue *queue,
                                     struct password_check *check, bool is_remembered) {
    check->needs_turn =
        has_too_many_wrong_passwords(queue, queue->pairs, user_host_tally_slot(check));
    check->is_guess =
        !is_remembered && has_too_many_wrong_passwords(queue, queue->hosts, check->host_key);
}

// RESULTS

static rt_err cached_result_find(const struct password_queue *queue,
                                 const struct password_check *check) {
    const size_t slot = digest_to_u64(check->digest) % SLOTS;
    if (memcmp(queue->right[slot], check->digest, RT_SHA256_SIZE) == 0) return RT_OK;
    return memcmp(queue->wrong[slot], check->digest, RT_SHA256_SIZE) == 0 ? RT_EACCESS : RT_EAGAIN;
}

static void result_remember(struct password_queue *queue, const struct password_check *check,
                            rt_err err) {
    memcpy((err ? queue->wrong : queue->right)[digest_to_u64(check->digest) % SLOTS], check->digest,
           RT_SHA256_SIZE);
    if (!err) return;
    queue->host_suspect_ns[check->host_key % SLOTS] =
        queue->user_suspect_ns[check->user_key % SLOTS] =
            rt_loop_now(queue->loop) + SUSPICION_S * RT_NS_PER_S;
    wrong_password_record(queue, queue->hosts, check->host_key, digest_to_u64(check->digest));
}

// An uncached password counts as a miss for its user at once. A client that knows that the right
// password is cached can tell that this one is wrong, without waiting for the hash.
rt_err password_queue_recall(struct password_queue *queue, struct password_check *check) {
    keys_derive(queue, check);
    digest_extend(check->digest, check->hash);
    digest_extend(check->digest, check->password);
    const rt_err err = cached_result_find(queue, check);
    check->password_key = digest_to_u64(check->digest);
    if (err == RT_EAGAIN)
        wrong_password_record(queue, queue->pairs, user_host_tally_slot(check),
                              check->password_key);
    guess_throttle_flags_set(queue, check, !err);
    check->needs_turn &= err != RT_EACCESS;  // That password has been judged before.
    return err;
}

rt_err password_queue_record_proof(struct password_queue *queue, struct password_check *check,
                                   uint64_t proven_id) {
    keys_derive(queue, check);
    const uint64_t miss = rt_random_u64(rt_loop_random(queue->loop));
    digest_extend(check->digest, RT_BYTES(&proven_id, sizeof(proven_id)));
    const bool is_remembered = cached_result_find(queue, check) == RT_OK;
    const bool waits = !is_remembered && password_queue_is_paused(queue, check);
    if (!proven_id) wrong_password_record(queue, queue->pairs, user_host_tally_slot(check), miss);
    if (!proven_id && !waits) wrong_password_record(queue, queue->hosts, check->host_key, miss);
    if (proven_id && !waits) result_remember(queue, check, RT_OK);
    guess_throttle_flags_set(queue, check, is_remembered);
    return waits ? RT_EAGAIN : proven_id ? RT_OK : RT_EACCESS;
}

// THE ORDER

static unsigned suspicion_rank_of(const struct password_queue *queue,
                                  const struct password_check *check) {
    const uint64_t now_ns = rt_loop_now(queue->loop);
    return (unsigned)(queue->host_suspect_ns[check->host_key % SLOTS] > now_ns) +
           (unsigned)(queue->user_suspect_ns[check->user_key % SLOTS] > now_ns);
}

// Completes the checks at the front of a rank that no longer need a hash, and demotes those that
// have become suspect.
static void rank_front_resolve_or_demote(struct password_queue *queue, unsigned rank) {
    const uint64_t wait_max_ns = (rank ? SUSPECT_WAIT_MAX_S : WAIT_MAX_S) * RT_NS_PER_S;
    while (!rt_list_is_empty(&queue->waiting[rank])) {
        struct password_check *check =
            rt_container_of(queue->waiting[rank].next, struct password_check, link);
        rt_err err = cached_result_find(queue, check);
        if (err == RT_EAGAIN && rt_loop_now(queue->loop) - check->began_ns > wait_max_ns)
            err = RT_EBUSY;
        if (err == RT_EAGAIN && suspicion_rank_of(queue, check) <= rank) return;
        rt_list_remove(&check->link);
        if (err == RT_EAGAIN)
            rt_list_push_back(&queue->waiting[suspicion_rank_of(queue, check)], &check->link);
        else
            check->done(check, err);
    }
}

// Refuses the oldest checks of the last rank beyond LAST_RANK_MAX. Each waiting check holds a
// connection, even if its client has gone.
static void last_rank_overflow_refuse(struct password_queue *queue) {
    struct rt_list *waiting = &queue->waiting[RANKS - 1];
    size_t count = 0;
    rt_list_each (node, waiting) count++;
    for (struct rt_list *node; count-- > LAST_RANK_MAX && (node = rt_list_pop_front(waiting));) {
        struct password_check *check = rt_container_of(node, struct password_check, link);
        check->done(check, RT_EBUSY);
    }
}

// Takes the oldest and the newest check in turn, so that a client does not wait for a whole burst
// that came just before it. Returns NULL if no check waits.
static struct password_check *next_check_pop(struct password_queue *queue) {
    queue->takes_newest = !queue->takes_newest;
    for (struct rt_list *waiting = queue->waiting; waiting < queue->waiting + RANKS; waiting++) {
        if (rt_list_is_empty(waiting)) continue;
        struct rt_list *node = queue->takes_newest ? waiting->prev : waiting->next;
        rt_list_remove(node);
        return rt_container_of(node, struct password_check, link);
    }
    return NULL;
}

// HASHING

static void hash_compare(struct rt_work *work) {
    struct password_queue *queue = rt_container_of(work, struct password_queue, work);
    queue->matches =
        broker_hash_matches(rt_buf_bytes(&queue->hash), rt_buf_bytes(&queue->password));
}

static void on_hashed(struct rt_work *work);

// The work is detached, since the machine's few workers also serve storage.
static void hash_start(struct password_queue *queue, struct password_check *check) {
    queue->is_hashing = true;
    queue->first = check;
    queue->hashed = *check;
    rt_buf_append(&queue->password, check->password);
    if (check->hash.size) rt_buf_clear(&queue->hash);
    rt_buf_append(&queue->hash, check->hash);
    rt_work_submit_detached(&queue->work, queue->loop, hash_compare, on_hashed, "broker.password");
}

static void queue_free(struct password_queue *queue) {
    rt_defer(queue->loop, queue->closed);
    rt_buf_fini(&queue->hash);
    rt_free(queue);
}

// `is_hashing` stays set during the callbacks, which may add and remove checks, and close.
static void on_hashed(struct rt_work *work) {
    struct password_queue *queue = rt_container_of(work, struct password_queue, work);
    struct password_check *check = queue->first;
    const rt_err err = queue->matches && queue->hashed.hash.size ? RT_OK : RT_EACCESS;
    queue->first = NULL;
    rt_buf_fini(&queue->password);
    result_remember(queue, &queue->hashed, err);
    if (check) check->done(check, err);
    for (unsigned rank = 0; rank < RANKS; rank++) rank_front_resolve_or_demote(queue, rank);
    last_rank_overflow_refuse(queue);
    while ((check = next_check_pop(queue)) && password_queue_is_paused(queue, check))
        check->done(check, RT_EAGAIN);
    queue->is_hashing = false;
    assert(!queue->closed || !check);
    if (queue->closed) return queue_free(queue);
    if (check) hash_start(queue, check);
}

void password_queue_add(struct password_queue *queue, struct password_check *check) {
    check->began_ns = rt_loop_now(queue->loop);
    if (!queue->is_hashing) return hash_start(queue, check);
    rt_list_push_back(&queue->waiting[suspicion_rank_of(queue, check)], &check->link);
}

void password_queue_remove(struct password_queue *queue, struct password_check *check) {
    if (queue->first == check) queue->first = NULL;
    if (check->link.next) rt_list_remove(&check->link);
}

// OPENING AND CLOSING

struct password_queue *password_queue_open(struct rt_loop *loop) {
    struct password_queue *queue = RT_NEW(struct password_queue);
    queue->loop = loop;
    rt_buf_append(&queue->hash, rt_bytes_of(first_decoy));
    rt_machine_entropy(rt_loop_machine(loop), queue->key, sizeof(queue->key));
    for (unsigned rank = 0; rank < RANKS; rank++) rt_list_init(&queue->waiting[rank]);
    return queue;
}

void password_queue_close(struct password_queue *queue, struct rt_task *closed) {
    queue->closed = closed;
    if (!queue->is_hashing) queue_free(queue);
}
