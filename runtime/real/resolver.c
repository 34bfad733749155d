// A few threads take lookups from a queue that all machines of the process share, and end when it
// is empty. No one waits for them: a machine can be closed while getaddrinfo() still waits for the
// answer to a lookup that was canceled.
#include "runtime/real/resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>

#include "runtime/address.h"

enum { THREADS_MAX = 4 };

struct real_lookup {
    struct real_lookup *next;
    struct rt_loop *loop;
    struct rt_task *task;
    enum { LOOKUP_WAITS, LOOKUP_CANCELED, LOOKUP_POSTED } state;  // guarded by `lock`
    rt_err err;
    uint16_t port;
    struct real_addresses addresses;
    char host[RT_HOST_SIZE];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;  // guards the fields below
static struct real_lookup *first, *last;
static unsigned thread_count;

// ADDRESSES

socklen_t real_address_size(const union real_address *address) {
    return address->any.sa_family == AF_INET6 ? sizeof(address->in6) : sizeof(address->in);
}

static void address_add(struct real_addresses *addresses, const struct addrinfo *info) {
    bool known = info->ai_family == AF_INET || info->ai_family == AF_INET6;
    if (!known || addresses->count == REAL_ADDRESSES_MAX) return;
    memcpy(&addresses->at[addresses->count++], info->ai_addr, info->ai_addrlen);
}

static rt_err addresses_look_up(const char *host, uint16_t port, int flags,
                                struct real_addresses *addresses) {
    const struct addrinfo hints = {.ai_family = AF_UNSPEC,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_protocol = IPPROTO_TCP,
                                   .ai_flags = flags | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char service[8];
    snprintf(service, sizeof(service), "%u", port);
    addresses->count = 0;
    if (getaddrinfo(host, service, &hints, &found)) return RT_ENOTFOUND;
    for (const struct addrinfo *info = found; info; info = info->ai_next)
        address_add(addresses, info);
    freeaddrinfo(found);
    return addresses->count ? RT_OK : RT_ENOTFOUND;
}

bool real_is_localhost(const char *host) {
    static const char name[] = "localhost";
    size_t size = strlen(host), end = sizeof(name) - 1;
    if (size < end || strcasecmp(host + size - end, name) != 0) return false;
    return size == end || host[size - end - 1] == '.';
}

bool real_resolve_at_once(const char *host, uint16_t port, struct real_addresses *addresses) {
    if (!real_is_localhost(host)) return !addresses_look_up(host, port, AI_NUMERICHOST, addresses);
    addresses->count = 2;
    addresses->at[0].in = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    addresses->at[1].in6 = (struct sockaddr_in6){
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    return true;
}

rt_err real_resolve_now(const char *host, uint16_t port, struct real_addresses *addresses) {
    if (real_resolve_at_once(host, port, addresses)) return RT_OK;
    return addresses_look_up(host, port, 0, addresses);
}

// LOOKUPS

// Called under the lock.
static struct real_lookup *lookup_pop(void) {
    struct real_lookup *lookup = first;
    if (!lookup) return NULL;
    first = lookup->next;
    if (!first) last = NULL;
    return lookup;
}

// Called under the lock. The loop then still exists, since its connections cancel their lookups
// before it ends.
static void lookup_finish(struct real_lookup *lookup) {
    if (lookup->state == LOOKUP_CANCELED) {
        rt_free(lookup);
        return;
    }
    lookup->state = LOOKUP_POSTED;
    rt_post(lookup->loop, lookup->task);
}

static void *resolver_thread_main(void *argument) {
    (void)argument;
    prctl(PR_SET_NAME, "resolver");
    pthread_mutex_lock(&lock);
    for (struct real_lookup *lookup; (lookup = lookup_pop());) {
        bool canceled = lookup->state == LOOKUP_CANCELED;
        pthread_mutex_unlock(&lock);
        if (!canceled)
            lookup->err = real_resolve_now(lookup->host, lookup->port, &lookup->addresses);
        pthread_mutex_lock(&lock);
        lookup_finish(lookup);
    }
    thread_count--;
    pthread_mutex_unlock(&lock);
    return NULL;
}

// Called under the lock.
static bool thread_start(void) {
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    bool started = pthread_create(&thread, &attributes, resolver_thread_main, NULL) == 0;
    pthread_attr_destroy(&attributes);
    if (started) thread_count++;
    return started;
}

struct real_lookup *real_lookup_start(const char *host, uint16_t port, struct rt_loop *loop,
                                      struct rt_task *task) {
    struct real_lookup *lookup = RT_NEW(struct real_lookup);
    *lookup = (struct real_lookup){.loop = loop, .task = task, .port = port};
    snprintf(lookup->host, sizeof(lookup->host), "%s", host);
    pthread_mutex_lock(&lock);
    if (last)
        last->next = lookup;
    else
        first = lookup;
    last = lookup;
    if (thread_count < THREADS_MAX && !thread_start() && thread_count == 0)
        rt_panic("a thread for host names cannot be started (too many threads, or out of memory)");
    pthread_mutex_unlock(&lock);
    return lookup;
}

rt_err real_lookup_end(struct real_lookup *lookup, struct real_addresses *addresses) {
    pthread_mutex_lock(&lock);  // the thread that has posted the task may still hold the lookup
    pthread_mutex_unlock(&lock);
    rt_err err = lookup->err;
    *addresses = lookup->addresses;
    rt_free(lookup);
    return err;
}

bool real_lookup_cancel(struct real_lookup *lookup) {
    pthread_mutex_lock(&lock);
    bool waits = lookup->state == LOOKUP_WAITS;
    if (waits) lookup->state = LOOKUP_CANCELED;
    pthread_mutex_unlock(&lock);
    return waits;
}
