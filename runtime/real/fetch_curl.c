#include "runtime/real/fetch_curl.h"

#include <assert.h>
#include <limits.h>
#include <string.h>

#include "runtime/http/fetch_signature.h"
#include "runtime/real/fetch_library.h"
#include "runtime/real/machine.h"

enum {
    HOST_CONNECTIONS_MAX = 64,
    CONNECTIONS_MAX = 256,  // a host that hangs leaves some for the others
    CONNECT_TIMEOUT_MS = 10000,
    STALL_DEFAULT_MS = 30000,
    FIELDS_MAX = 64 << 10,
    IDLE_MS = 10000,  // without any request, after which all connections are closed
    // Polled because a transfer that stalls causes no event. libcurl wakes up for its own timers.
    POLL_MS = 1000
};

// CURLOPT_PROTOCOLS, for libcurl before 7.85. Later headers warn of its name.
#define OLD_PROTOCOLS ((CURLoption)(CURLOPTTYPE_LONG + 181))

// CURLOPT_CA_CACHE_TIMEOUT, which headers before 7.87 lack. Without a CA directory, libcurl would
// cache the CA file for a day.
#define CA_CACHE_TIMEOUT ((CURLoption)(CURLOPTTYPE_LONG + 321))

// All requests of a machine are sent by one thread.
struct client {
    struct rt_machine *machine;
    struct real_thread *thread;
    pthread_mutex_t lock;           // guards the fields up to the line
    struct rt_fetch *first, *last;  // started, not taken by the thread yet
    CURLM *multi;                   // NULL until libcurl is loaded; changed only by the thread
    bool stopping, has_canceled;
    // ----
    pthread_cond_t changed;
    struct fetch_library curl;
    struct rt_list transfers;
    uint64_t stalls_checked_ns;
    uint64_t ended_ns;  // when the last transfer ended; 0: `multi` has no connections
    struct rt_why why;  // why libcurl cannot be used
    rt_err err;
};

struct transfer {
    struct rt_list link;
    struct client *client;
    struct rt_fetch *fetch;
    CURL *easy;
    struct curl_slist *headers;
    char message[CURL_ERROR_SIZE];
    uint64_t moved_bytes, moved_ns;  // bytes in both directions, and when they last grew
    bool too_big;
};

// ANSWERS

static size_t on_body(char *bytes, size_t size, size_t count, void *context) {
    struct transfer *transfer = context;
    struct rt_fetch *fetch = transfer->fetch;
    size *= count;
    long status = 0;
    transfer->client->curl.easy_getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &status);
    if (fetch->memory && status / 100 == 2) {
        transfer->too_big = size > fetch->memory_size - fetch->memory_used;
        if (transfer->too_big) return 0;
        memcpy(fetch->memory + fetch->memory_used, bytes, size);
        fetch->memory_used += size;
        return size;
    }
    size_t size_max = fetch->answer_size_max ? fetch->answer_size_max : RT_FETCH_ANSWER_MAX;
    transfer->too_big = size > size_max - fetch->answer.size;
    if (transfer->too_big) return 0;
    rt_buf_append(&fetch->answer, RT_BYTES(bytes, size));
    return size;
}

static size_t on_field(char *bytes, size_t size, size_t count, void *context) {
    struct transfer *transfer = context;
    struct rt_buf *fields = &transfer->fetch->fields;
    size *= count;
    // An answer "100 Continue" or that of a proxy may come first.
    if (size >= 5 && memcmp(bytes, "HTTP/", 5) == 0) rt_buf_clear(fields);
    transfer->too_big = fields->size + size > FIELDS_MAX;
    if (transfer->too_big) return 0;
    rt_buf_append(fields, RT_BYTES(bytes, size));
    return size;
}

static rt_err err_of(const struct transfer *transfer, CURLcode code) {
    if (transfer->too_big) return RT_ETOOBIG;
    switch (code) {
    case CURLE_OK: return RT_OK;
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY: return RT_EUNREACHABLE;
    case CURLE_COULDNT_CONNECT: return RT_EREFUSED;
    case CURLE_OPERATION_TIMEDOUT: return RT_ETIMEDOUT;
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_SSL_CONNECT_ERROR: return RT_ERESET;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE: return RT_ETLS;
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL: return RT_EADDRESS;
    case CURLE_OUT_OF_MEMORY: return RT_ENOMEMORY;
    default: return RT_EIO;
    }
}

static void transfer_end(struct transfer *transfer, rt_err err, const char *message) {
    struct client *client = transfer->client;
    struct rt_fetch *fetch = transfer->fetch;
    long status = 0;
    client->curl.easy_getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &status);
    fetch->status = (int)status;
    if (err) rt_why_write(&fetch->why, "%s", message);
    client->curl.multi_remove_handle(client->multi, transfer->easy);
    client->curl.easy_cleanup(transfer->easy);
    client->curl.slist_free_all(transfer->headers);
    rt_list_remove(&transfer->link);
    rt_free(transfer);
    client->ended_ns = real_mono_ns();
    rt_fetch_finished(fetch, err);
}

// REQUESTS

// Returns false for a line that would end the header early.
static bool header_add(struct transfer *transfer, const char *line, struct rt_arena *arena) {
    if (strpbrk(line, "\r\n")) return false;
    // libcurl drops an empty header "name:"; "name;" sends it.
    const char *colon = strchr(line, ':');
    if (colon && !colon[1 + strspn(colon + 1, " \t")])
        line = rt_arena_print(arena, "%.*s;", (int)(colon - line), line);
    struct curl_slist *list = transfer->client->curl.slist_append(transfer->headers, line);
    if (!list) rt_panic("out of memory for a header");
    transfer->headers = list;
    return true;
}

static bool headers_add(struct transfer *transfer) {
    const struct rt_fetch *fetch = transfer->fetch;
    struct rt_arena arena = {0};
    bool is_valid = true;
    for (size_t i = 0; i < fetch->header_count; i++)
        is_valid &= header_add(transfer, fetch->headers[i], &arena);
    if (fetch->signature.key_id) {
        const char *lines[FETCH_SIGNATURE_HEADERS];
        fetch_sign(fetch, rt_machine_wall_ns(transfer->client->machine), &arena, lines);
        for (size_t i = 0; i < FETCH_SIGNATURE_HEADERS; i++)
            is_valid &= header_add(transfer, lines[i], &arena);
    }
    rt_arena_fini(&arena);
    return is_valid;
}

static void method_set(struct transfer *transfer) {
    const struct fetch_library *curl = &transfer->client->curl;
    const struct rt_fetch *fetch = transfer->fetch;
    CURL *easy = transfer->easy;
    bool has_body = fetch->body.size > 0 || fetch->method[0] == 'P';  // PUT, POST
    if (has_body) {
        curl->easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)fetch->body.size);
        curl->easy_setopt(easy, CURLOPT_POSTFIELDS,
                          fetch->body.size ? (const char *)fetch->body.data : "");
    }
    if (strcmp(fetch->method, "HEAD") == 0) {
        curl->easy_setopt(easy, CURLOPT_NOBODY, 1L);
    } else if (strcmp(fetch->method, "GET") != 0) {
        curl->easy_setopt(easy, CURLOPT_CUSTOMREQUEST, fetch->method);
    }
}

static void limits_set(struct transfer *transfer) {
    const struct fetch_library *curl = &transfer->client->curl;
    CURL *easy = transfer->easy;
    curl->easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    if (curl->easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https") != CURLE_OK)
        curl->easy_setopt(easy, OLD_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    uint64_t connect_ms = transfer->fetch->connect_timeout_ms;
    curl->easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS,
                      (long)(connect_ms ? connect_ms : CONNECT_TIMEOUT_MS));
    curl->easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)transfer->fetch->timeout_ms);
    // Large bodies are not held back for an answer "100 Continue".
    curl->easy_setopt(easy, CURLOPT_EXPECT_100_TIMEOUT_MS, 1L);
    // Parallel connections are faster than streams of one.
    curl->easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    if (transfer->fetch->is_local) curl->easy_setopt(easy, CURLOPT_NOPROXY, "*");
}

static void tls_set(struct transfer *transfer) {
    const struct fetch_library *curl = &transfer->client->curl;
    const struct rt_fetch_tls *tls = &transfer->fetch->tls;
    if (tls->authorities) curl->easy_setopt(transfer->easy, CURLOPT_CAINFO, tls->authorities);
    if (tls->has_all_authorities) {
        curl->easy_setopt(transfer->easy, CURLOPT_CAPATH, NULL);
        curl->easy_setopt(transfer->easy, CA_CACHE_TIMEOUT, 0L);
    }
    if (tls->certificate) curl->easy_setopt(transfer->easy, CURLOPT_SSLCERT, tls->certificate);
    if (tls->key) curl->easy_setopt(transfer->easy, CURLOPT_SSLKEY, tls->key);
}

static void transfer_begin(struct client *client, struct rt_fetch *fetch) {
    const struct fetch_library *curl = &client->curl;
    struct transfer *transfer = RT_NEW(struct transfer);
    transfer->client = client;
    transfer->fetch = fetch;
    transfer->easy = curl->easy_init();
    if (!transfer->easy) rt_panic("out of memory for an HTTP request");
    CURL *easy = transfer->easy;
    rt_list_push_back(&client->transfers, &transfer->link);
    method_set(transfer);
    limits_set(transfer);
    tls_set(transfer);
    if (!headers_add(transfer)) {
        transfer_end(transfer, RT_EINVAL, "a header of the request has a line break");
        return;
    }
    transfer->moved_ns = real_mono_ns();
    curl->easy_setopt(easy, CURLOPT_HTTPHEADER, transfer->headers);
    curl->easy_setopt(easy, CURLOPT_URL, fetch->url);
    curl->easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
    curl->easy_setopt(easy, CURLOPT_ERRORBUFFER, transfer->message);
    curl->easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl->easy_setopt(easy, CURLOPT_WRITEDATA, transfer);
    curl->easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_field);
    curl->easy_setopt(easy, CURLOPT_HEADERDATA, transfer);
    curl->easy_setopt(easy, CURLOPT_PRIVATE, transfer);
    curl->multi_add_handle(client->multi, easy);
}

// THE THREAD

static void finished_transfers_end(struct client *client) {
    int left;
    for (CURLMsg *message; (message = client->curl.multi_info_read(client->multi, &left));) {
        if (message->msg != CURLMSG_DONE) continue;
        CURLcode code = message->data.result;
        char *private = NULL;
        client->curl.easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &private);
        struct transfer *transfer = (struct transfer *)(void *)private;
        const char *text =
            transfer->message[0] ? transfer->message : client->curl.easy_strerror(code);
        rt_err err = err_of(transfer, code);
        transfer_end(transfer, err, err == RT_ETOOBIG ? "the answer is too long" : text);
    }
}

static void canceled_transfers_end(struct client *client) {
    rt_list_each_safe (link, &client->transfers) {
        struct transfer *transfer = rt_container_of(link, struct transfer, link);
        pthread_mutex_lock(&client->lock);
        bool canceled = transfer->fetch->canceled;
        pthread_mutex_unlock(&client->lock);
        if (canceled) transfer_end(transfer, RT_ECANCELED, "canceled");
    }
}

// A transfer has stalled when no byte at all has moved. libcurl offers only a minimum rate, which
// an object store's keep-alive blanks during a long operation do not reach.
static bool is_stalled(struct transfer *transfer, uint64_t now_ns) {
    const struct rt_fetch *fetch = transfer->fetch;
    curl_off_t sent = 0;
    transfer->client->curl.easy_getinfo(transfer->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    uint64_t moved = (uint64_t)sent + fetch->fields.size + fetch->answer.size + fetch->memory_used;
    if (moved != transfer->moved_bytes) transfer->moved_ns = now_ns;
    transfer->moved_bytes = moved;
    uint64_t stall_ms = fetch->stall_ms ? fetch->stall_ms : STALL_DEFAULT_MS;
    return now_ns - transfer->moved_ns >= stall_ms * RT_NS_PER_MS;
}

static void stalled_transfers_end(struct client *client) {
    uint64_t now_ns = real_mono_ns();
    if (now_ns - client->stalls_checked_ns < POLL_MS / 2 * RT_NS_PER_MS) return;
    client->stalls_checked_ns = now_ns;
    rt_list_each_safe (link, &client->transfers) {
        struct transfer *transfer = rt_container_of(link, struct transfer, link);
        if (is_stalled(transfer, now_ns))
            transfer_end(transfer, RT_ETIMEDOUT, "timed out: the server sends and takes no bytes");
    }
}

// Begins the requests that were started since the last call. Returns false at the end.
static bool queued_fetches_begin(struct client *client) {
    pthread_mutex_lock(&client->lock);
    struct rt_fetch *fetch = client->first;
    bool goes_on = !client->stopping, has_canceled = client->has_canceled;
    client->first = client->last = NULL;
    client->has_canceled = false;
    pthread_mutex_unlock(&client->lock);
    while (fetch) {
        struct rt_fetch *next = fetch->next;
        if (client->err) {
            fetch->why = client->why;
            rt_fetch_finished(fetch, client->err);
        } else {
            transfer_begin(client, fetch);
        }
        fetch = next;
    }
    if (has_canceled) canceled_transfers_end(client);
    return goes_on;
}

// Closes all connections. A wake-up may get lost, so queued_fetches_begin() has to follow.
static void multi_replace(struct client *client) {
    CURLM *former = client->multi, *multi = client->curl.multi_init();
    if (!multi) rt_panic("out of memory for HTTP requests");
    client->curl.multi_setopt(multi, CURLMOPT_MAX_HOST_CONNECTIONS, (long)HOST_CONNECTIONS_MAX);
    client->curl.multi_setopt(multi, CURLMOPT_MAX_TOTAL_CONNECTIONS, (long)CONNECTIONS_MAX);
    pthread_mutex_lock(&client->lock);
    client->multi = multi;
    pthread_mutex_unlock(&client->lock);
    if (former) client->curl.multi_cleanup(former);
    client->ended_ns = 0;
}

static void library_open(struct client *client) {
    client->err = fetch_library_load(&client->curl, &client->why);
    if (!client->err) multi_replace(client);
}

// libcurl looks at unused connections only when a request begins. Until then it would keep them
// all, also after their servers have closed them.
static void multi_await(struct client *client) {
    int wait_ms = POLL_MS;
    if (rt_list_is_empty(&client->transfers)) {
        uint64_t idle_ms = (real_mono_ns() - client->ended_ns) / RT_NS_PER_MS;
        if (client->ended_ns && idle_ms >= IDLE_MS) return multi_replace(client);
        wait_ms = client->ended_ns ? IDLE_MS - (int)idle_ms : INT_MAX;
    }
    client->curl.multi_poll(client->multi, NULL, 0, wait_ms, NULL);
}

// Without libcurl the thread waits on the condition instead.
static void work_await(struct client *client) {
    if (client->multi) return multi_await(client);
    pthread_mutex_lock(&client->lock);
    while (!client->first && !client->stopping) pthread_cond_wait(&client->changed, &client->lock);
    pthread_mutex_unlock(&client->lock);
}

static void client_run(void *argument) {
    struct client *client = argument;
    rt_machine_enter(client->machine);
    library_open(client);
    while (queued_fetches_begin(client)) {
        int running = 0;
        if (client->multi) {
            client->curl.multi_perform(client->multi, &running);
            finished_transfers_end(client);
            stalled_transfers_end(client);
        }
        work_await(client);
    }
    assert(rt_list_is_empty(&client->transfers));
    if (client->multi) client->curl.multi_cleanup(client->multi);
    rt_machine_leave();
}

// THE BACKEND

static void client_free(struct client *client) {
    pthread_cond_destroy(&client->changed);
    pthread_mutex_destroy(&client->lock);
    rt_free(client);
}

static struct client *client_of(struct rt_machine *machine) {
    void *present = atomic_load(&machine->fetches);
    if (present) return present;
    struct client *client = RT_NEW(struct client);
    client->machine = machine;
    rt_list_init(&client->transfers);
    pthread_mutex_init(&client->lock, NULL);
    pthread_cond_init(&client->changed, NULL);
    if (!atomic_compare_exchange_strong(&machine->fetches, &present, client)) {
        client_free(client);  // another loop was first
        return present;
    }
    pthread_mutex_lock(&client->lock);
    client->thread = real_thread_start("http", client_run, client);
    pthread_mutex_unlock(&client->lock);
    return client;
}

// Called with the lock held.
static void client_wake(struct client *client) {
    pthread_cond_signal(&client->changed);
    if (client->multi) client->curl.multi_wakeup(client->multi);
}

static void fetch_start(struct rt_fetch *fetch) {
    struct client *client = client_of(rt_loop_machine(fetch->loop));
    pthread_mutex_lock(&client->lock);
    if (client->last) {
        client->last->next = fetch;
    } else {
        client->first = fetch;
    }
    client->last = fetch;
    client_wake(client);
    pthread_mutex_unlock(&client->lock);
}

static void fetch_cancel(struct rt_fetch *fetch) {
    struct client *client = atomic_load(&rt_loop_machine(fetch->loop)->fetches);
    pthread_mutex_lock(&client->lock);
    fetch->canceled = client->has_canceled = true;
    client_wake(client);
    pthread_mutex_unlock(&client->lock);
}

const struct rt_fetch_backend *real_fetch_backend(void) {
    static const struct rt_fetch_backend backend = {fetch_start, fetch_cancel};
    return &backend;
}

void real_fetches_close(struct rt_machine *machine) {
    struct client *client = atomic_exchange(&machine->fetches, NULL);
    if (!client) return;
    pthread_mutex_lock(&client->lock);
    client->stopping = true;
    client_wake(client);
    struct real_thread *thread = client->thread;
    pthread_mutex_unlock(&client->lock);
    real_thread_join(thread);
    client_free(client);
}
