#include "broker/service/identity/password_queue.h"

#include <assert.h>

#include "broker/auth/auth.h"
#include "runtime/work.h"

enum { SLOTS = 1024, RANKS = 3, WAIT_MAX_S = 5, SUSPICION_S = 60, LAST_RANK_MAX = 128 };

// A result replaces the one in its slot. Wrong passwords have their own table, so that they cannot
// displace right ones.
struct password_queue {
    struct rt_loop *loop;
    const struct broker_auth *auth;
    uint8_t key[RT_SHA256_SIZE];
    uint8_t right[SLOTS][RT_SHA256_SIZE], wrong[SLOTS][RT_SHA256_SIZE];
    uint64_t host_suspect_ns[SLOTS], user_suspect_ns[SLOTS];  // until when
    struct rt_list waiting[RANKS];  // of checks, by how many of host and user are suspect
    struct rt_task *closed;

    struct rt_work work;
    bool is_hashing;
    struct password_check *first;  // the check that is being hashed; NULL: it was removed
    struct password_check hashed;  // a copy of it, whose credentials are in `text`
    struct rt_buf text;
    rt_err result;
};

// RESULTS

static unsigned slot_of(const uint8_t digest[RT_SHA256_SIZE]) {
    return (unsigned)(digest[0] << 8 | digest[1]) % SLOTS;
}

// The key keeps a client from choosing the slot of another one.
static unsigned slot_of_name(const struct password_queue *queue, struct rt_bytes name,
                             uint8_t digest[RT_SHA256_SIZE]) {
    rt_hmac_sha256_of(RT_BYTES(queue->key, sizeof(queue->key)), name, digest);
    return slot_of(digest);
}

static rt_err result_find(const struct password_queue *queue, const struct password_check *check) {
    const unsigned slot = slot_of(check->digest);
    if (memcmp(queue->right[slot], check->digest, RT_SHA256_SIZE) == 0) return RT_OK;
    return memcmp(queue->wrong[slot], check->digest, RT_SHA256_SIZE) == 0 ? RT_EACCESS : RT_EAGAIN;
}

static void result_keep(struct password_queue *queue, const struct password_check *check,
                        rt_err err) {
    memcpy((err ? queue->wrong : queue->right)[slot_of(check->digest)], check->digest,
           RT_SHA256_SIZE);
    if (!err) return;
    queue->host_suspect_ns[check->host_slot] = queue->user_suspect_ns[check->user_slot] =
        rt_loop_now(queue->loop) + SUSPICION_S * RT_NS_PER_S;
}

rt_err password_queue_recall(struct password_queue *queue, struct password_check *check,
                             const char *peer) {
    const struct rt_bytes text = check->credentials;
    const uint8_t *colon = memchr(text.data, ':', text.size);
    const char *port = peer ? strrchr(peer, ':') : NULL;
    struct rt_bytes host = rt_bytes_of(peer ? peer : "");
    uint8_t digest[RT_SHA256_SIZE];
    assert(colon);
    if (port) host.size = (size_t)(port - peer);
    check->user_slot =
        slot_of_name(queue, RT_BYTES(text.data, (size_t)(colon - text.data)), digest);
    check->host_slot = slot_of_name(queue, host, digest);
    rt_hmac_sha256_of(RT_BYTES(digest, sizeof(digest)), text, check->digest);
    return result_find(queue, check);
}

// THE ORDER

static unsigned rank_of(const struct password_queue *queue, const struct password_check *check) {
    const uint64_t now_ns = rt_loop_now(queue->loop);
    return (unsigned)(queue->host_suspect_ns[check->host_slot] > now_ns) +
           (unsigned)(queue->user_suspect_ns[check->user_slot] > now_ns);
}

// Ends the checks at the front that need no hash any more, and moves checks down that have become
// suspect.
static void rank_settle(struct password_queue *queue, unsigned rank) {
    while (!rt_list_is_empty(&queue->waiting[rank])) {
        struct password_check *check =
            rt_container_of(queue->waiting[rank].next, struct password_check, link);
        rt_err err = result_find(queue, check);
        if (err == RT_EAGAIN &&
            rt_loop_now(queue->loop) - check->began_ns > WAIT_MAX_S * RT_NS_PER_S)
            err = RT_EBUSY;
        if (err == RT_EAGAIN && rank_of(queue, check) <= rank) return;
        rt_list_remove(&check->link);
        if (err == RT_EAGAIN)
            rt_list_push_back(&queue->waiting[rank_of(queue, check)], &check->link);
        else
            check->done(check, err);
    }
}

// Each waiting check holds a connection, also if its client has gone. The newest ones stay.
static void last_rank_shed(struct password_queue *queue) {
    struct rt_list *waiting = &queue->waiting[RANKS - 1];
    size_t count = 0;
    rt_list_each (node, waiting) count++;
    for (struct rt_list *node; count-- > LAST_RANK_MAX && (node = rt_list_pop_front(waiting));) {
        struct password_check *check = rt_container_of(node, struct password_check, link);
        check->done(check, RT_EBUSY);
    }
}

// HASHING

static void hash_run(struct rt_work *work) {
    struct password_queue *queue = rt_container_of(work, struct password_queue, work);
    const struct broker_credentials credentials = {
        .method = RT_BYTES_LITERAL("basic"), .data = rt_buf_bytes(&queue->text), .certificate = ""};
    struct broker_identity identity;
    struct rt_arena arena = {0};
    queue->result = broker_auth_identify(queue->auth, &credentials, &arena, &identity, NULL);
    rt_arena_fini(&arena);
}

static void on_hashed(struct rt_work *work);

// The work is detached, since the machine's few workers also serve storage.
static void hash_start(struct password_queue *queue, struct password_check *check) {
    queue->is_hashing = true;
    queue->first = check;
    queue->hashed = *check;
    rt_buf_append(&queue->text, check->credentials);
    rt_work_submit_detached(&queue->work, queue->loop, hash_run, on_hashed, "broker.password");
}

static void queue_free(struct password_queue *queue) {
    rt_defer(queue->loop, queue->closed);
    rt_free(queue);
}

// `is_hashing` stays set during the callbacks, which may add and remove checks, and close.
static void on_hashed(struct rt_work *work) {
    struct password_queue *queue = rt_container_of(work, struct password_queue, work);
    struct password_check *check = queue->first;
    queue->first = NULL;
    rt_buf_fini(&queue->text);
    result_keep(queue, &queue->hashed, queue->result);
    if (check) check->done(check, queue->result);
    for (unsigned rank = 0; rank < RANKS; rank++) rank_settle(queue, rank);
    last_rank_shed(queue);
    queue->is_hashing = false;
    if (queue->closed) return queue_free(queue);
    for (unsigned rank = 0; rank < RANKS; rank++) {
        struct rt_list *node = rt_list_pop_front(&queue->waiting[rank]);
        if (node) return hash_start(queue, rt_container_of(node, struct password_check, link));
    }
}

void password_queue_add(struct password_queue *queue, struct password_check *check) {
    check->began_ns = rt_loop_now(queue->loop);
    if (!queue->is_hashing) return hash_start(queue, check);
    rt_list_push_back(&queue->waiting[rank_of(queue, check)], &check->link);
}

void password_queue_remove(struct password_queue *queue, struct password_check *check) {
    if (queue->first == check) queue->first = NULL;
    if (check->link.next) rt_list_remove(&check->link);
}

// OPENING AND CLOSING

struct password_queue *password_queue_open(struct rt_loop *loop, const struct broker_auth *auth) {
    struct password_queue *queue = RT_NEW(struct password_queue);
    queue->loop = loop;
    queue->auth = auth;
    rt_machine_entropy(rt_loop_machine(loop), queue->key, sizeof(queue->key));
    for (unsigned rank = 0; rank < RANKS; rank++) rt_list_init(&queue->waiting[rank]);
    return queue;
}

void password_queue_close(struct password_queue *queue, struct rt_task *closed) {
    queue->closed = closed;
    if (!queue->is_hashing) queue_free(queue);
}
