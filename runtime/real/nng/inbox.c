#include "runtime/real/nng/inbox.h"

#include <assert.h>

// REP has one inbox, PULL has one for each peer.
enum { REP_BYTES = 4 << 20, PULL_BYTES = 256 << 10 };

static nng_msg **slot_of(struct real_nng_inbox *inbox, unsigned index) {
    return &inbox->messages[(inbox->first + index) % REAL_NNG_INBOX_MESSAGES];
}

// RECEIVING

static void receive_start_locked(struct real_nng_inbox *inbox) {
    size_t bytes_max = inbox->owner->options.protocol == RT_NNG_REP ? REP_BYTES : PULL_BYTES;
    if (!inbox->is_started || inbox->is_receiving) return;
    if (inbox->count == REAL_NNG_INBOX_MESSAGES || inbox->bytes >= bytes_max) return;
    inbox->is_receiving = true;
    nng_recv_aio(inbox->socket, inbox->receive);
}

static void deliver_post_locked(struct real_nng_inbox *inbox) {
    if (!inbox->count || inbox->is_posted) return;
    inbox->is_posted = true;
    rt_post(inbox->owner->loop, &inbox->deliver);
}

// Runs on a thread of the library.
static void on_received(void *argument) {
    struct real_nng_inbox *inbox = argument;
    pthread_mutex_lock(&inbox->lock);
    inbox->is_receiving = false;
    if (nng_aio_result(inbox->receive) == 0) {
        nng_msg *message = nng_aio_get_msg(inbox->receive);
        *slot_of(inbox, inbox->count++) = message;
        inbox->bytes += nng_msg_len(message);
    }
    receive_start_locked(inbox);
    deliver_post_locked(inbox);
    pthread_mutex_unlock(&inbox->lock);
}

int real_nng_inbox_start(struct real_nng_inbox *inbox, nng_socket socket) {
    pthread_mutex_lock(&inbox->lock);
    int code = nng_aio_alloc(&inbox->receive, on_received, inbox);
    inbox->socket = socket;
    inbox->is_started = code == 0;
    receive_start_locked(inbox);
    pthread_mutex_unlock(&inbox->lock);
    return code;
}

void real_nng_inbox_stop_blocking(struct real_nng_inbox *inbox) {
    pthread_mutex_lock(&inbox->lock);
    bool was_started = inbox->is_started;
    inbox->is_started = false;
    pthread_mutex_unlock(&inbox->lock);
    if (!was_started) return;
    nng_aio_stop(inbox->receive);
    nng_aio_free(inbox->receive);
}

// DELIVERING

// A closing socket discards its messages, so that the library reads each connection to its end.
static bool may_deliver(const struct real_nng_inbox *inbox) {
    return inbox->owner->is_closing || (!inbox->is_held && !inbox->owner->is_paused);
}

static nng_msg *first_message_peek(struct real_nng_inbox *inbox) {
    pthread_mutex_lock(&inbox->lock);
    nng_msg *message = inbox->count ? *slot_of(inbox, 0) : NULL;
    pthread_mutex_unlock(&inbox->lock);
    return message;
}

static void first_message_drop(struct real_nng_inbox *inbox) {
    pthread_mutex_lock(&inbox->lock);
    nng_msg *message = *slot_of(inbox, 0);
    inbox->first = (inbox->first + 1) % REAL_NNG_INBOX_MESSAGES;
    inbox->count--;
    inbox->bytes -= nng_msg_len(message);
    pthread_mutex_unlock(&inbox->lock);
    nng_msg_free(message);
}

// REP is opened in raw mode, in which the library leaves a request's route with the message.
static void message_deliver(struct real_nng_inbox *inbox, nng_msg *message) {
    struct rt_nng_route route = {.size = 0};
    struct rt_bytes body = RT_BYTES(nng_msg_body(message), nng_msg_len(message));
    if (inbox->owner->options.protocol != RT_NNG_REP) {
        inbox->is_held = !rt_nng_deliver(inbox->owner, inbox->sender, &route, body);
        return inbox->on_message(inbox, 0, body.size);
    }
    struct rt_reader header =
        rt_reader_over(RT_BYTES(nng_msg_header(message), nng_msg_header_len(message)));
    size_t size = rt_reader_left(&header);
    uint32_t pipe = rt_read_be32(&header);
    inbox->owner->sender_account = NULL;
    if (size >= 2 * sizeof(uint32_t) && size <= RT_NNG_ROUTE_MAX) {
        route.size = (uint8_t)size;
        memcpy(route.bytes, nng_msg_header(message), size);
        (void)rt_nng_deliver(inbox->owner, inbox->sender, &route, body);  // only PULL holds
    }
    inbox->on_message(inbox, pipe, rt_reader_left(&header) + body.size);
}

static void queued_messages_deliver(struct rt_task *task) {
    struct real_nng_inbox *inbox = rt_container_of(task, struct real_nng_inbox, deliver);
    for (unsigned i = 0; i < REAL_NNG_INBOX_MESSAGES && may_deliver(inbox); i++) {
        nng_msg *message = first_message_peek(inbox);
        if (!message) break;
        if (!inbox->owner->is_closing) message_deliver(inbox, message);
        if (!inbox->is_held || inbox->owner->is_closing) first_message_drop(inbox);
    }
    pthread_mutex_lock(&inbox->lock);
    inbox->is_posted = false;
    receive_start_locked(inbox);
    if (may_deliver(inbox)) deliver_post_locked(inbox);
    pthread_mutex_unlock(&inbox->lock);
    inbox->on_delivered(inbox);
}

void real_nng_inbox_wake(struct real_nng_inbox *inbox) {
    pthread_mutex_lock(&inbox->lock);
    if (may_deliver(inbox)) deliver_post_locked(inbox);
    pthread_mutex_unlock(&inbox->lock);
}

// LIFE

void real_nng_inbox_init(struct real_nng_inbox *inbox, struct rt_nng_socket *owner, uint32_t sender,
                         void (*on_delivered)(struct real_nng_inbox *inbox)) {
    *inbox =
        (struct real_nng_inbox){.owner = owner, .sender = sender, .on_delivered = on_delivered};
    pthread_mutex_init(&inbox->lock, NULL);
    rt_task_init(&inbox->deliver, queued_messages_deliver, "nng messages");
}

bool real_nng_inbox_is_done(struct real_nng_inbox *inbox) {
    pthread_mutex_lock(&inbox->lock);
    assert(!inbox->is_started);
    bool is_done = !inbox->is_posted && (!inbox->count || inbox->owner->is_closing);
    pthread_mutex_unlock(&inbox->lock);
    return is_done;
}

void real_nng_inbox_fini(struct real_nng_inbox *inbox) {
    while (first_message_peek(inbox)) first_message_drop(inbox);
    pthread_mutex_destroy(&inbox->lock);
}
