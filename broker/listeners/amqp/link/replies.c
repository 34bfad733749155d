// An address is the prefix and three numbers of 16 hexadecimal digits: the hash of the broker's
// name, the loop and the secret. Links attach to a box as they do to a queue.
#include "broker/listeners/amqp/link/replies.h"

#include <inttypes.h>

#include "broker/listeners/amqp/link/link.h"
#include "runtime/digest/siphash.h"
#include "runtime/machine.h"
#include "runtime/text/hex.h"

#define PREFIX RT_BYTES_LITERAL(AMQP_REPLY_TO ".")

enum { FIELD_BROKER, FIELD_LOOP, FIELD_SECRET, FIELDS };
enum { FIELD_DIGITS = 16, ADDRESS_DIGITS = FIELDS * FIELD_DIGITS };

struct amqp_reply_box {
    uint64_t secret;
    UT_hash_handle hh;
    struct amqp_links *links;
    struct rt_buf space, address;
    amqp_reply_fn *on_reply;
    void *context;
    struct rt_list responders;
};

// The attachment of a link to a box.
struct responder {
    struct amqp_reply_box *box;  // NULL: there is none, or it has closed
    struct rt_list node;
    amqp_queue_event_fn *on_event;
    void *context;
};

// ATTACHMENTS

static void responder_end(struct responder *responder) {
    const struct amqp_queue_event ended = {.kind = AMQP_EVENT_ENDED, .result = AMQP_QUEUE_DELETED};
    responder->box = NULL;
    rt_list_remove(&responder->node);
    responder->on_event(responder->context, &ended);
}

// Delivers the first event before it returns, which posts.c permits.
static struct amqp_attachment *responder_attach(struct amqp_server *server,
                                                const struct amqp_queue_address *address,
                                                amqp_queue_event_fn *on_event, void *context) {
    struct responder *responder = RT_NEW(struct responder);
    struct amqp_reply_box *box;
    HASH_FIND(hh, server->links->boxes, &address->id, sizeof(address->id), box);
    *responder = (struct responder){.box = box, .on_event = on_event, .context = context};
    rt_list_init(&responder->node);
    if (box && rt_bytes_equal(rt_buf_bytes(&box->space), address->space)) {
        rt_list_push_back(&box->responders, &responder->node);
        on_event(context, &(struct amqp_queue_event){.kind = AMQP_EVENT_ATTACHED});
    } else {
        responder_end(responder);
    }
    return (struct amqp_attachment *)responder;
}

static void responder_request(struct amqp_attachment *attachment,
                              const struct amqp_queue_request *request) {
    const struct responder *responder = (struct responder *)attachment;
    const struct amqp_reply_box *box = responder->box;
    const struct amqp_queue_event answer = {
        .kind = AMQP_EVENT_ANSWER, .serial = request->serial, .consumers = 1};
    if (!box || !request->serial) return;
    responder->on_event(responder->context, &answer);
    if (request->kind == AMQP_REQUEST_PUBLISH && !request->publish.origin.is_repeat)
        box->on_reply(box->context, request->publish.message);
}

static void responder_detach(struct amqp_attachment *attachment, bool may_return) {
    struct responder *responder = (struct responder *)attachment;
    (void)may_return;
    rt_list_remove(&responder->node);
    rt_free(responder);
}

const struct amqp_queue_host amqp_reply_host = {
    .attach = responder_attach, .request = responder_request, .detach = responder_detach};

// BOXES

struct amqp_reply_box *amqp_reply_box_open(struct amqp_server *server, struct rt_bytes space,
                                           amqp_reply_fn *on_reply, void *context) {
    struct amqp_reply_box *box = RT_NEW(struct amqp_reply_box);
    *box =
        (struct amqp_reply_box){.links = server->links, .on_reply = on_reply, .context = context};
    rt_machine_entropy(rt_loop_machine(server->loop), &box->secret, sizeof(box->secret));
    rt_list_init(&box->responders);
    rt_buf_append(&box->space, space);
    rt_buf_print(&box->address, AMQP_REPLY_TO ".%016" PRIx64 "%016x%016" PRIx64,
                 amqp_own_broker_hash(server->links), server->service->index, box->secret);
    HASH_ADD(hh, server->links->boxes, secret, sizeof(box->secret), box);
    return box;
}

struct rt_bytes amqp_reply_box_address(const struct amqp_reply_box *box) {
    return rt_buf_bytes(&box->address);
}

void amqp_reply_box_close(struct amqp_reply_box *box) {
    rt_list_each_safe (node, &box->responders)
        responder_end(rt_container_of(node, struct responder, node));
    HASH_DEL(box->links->boxes, box);
    rt_buf_fini(&box->space);
    rt_buf_fini(&box->address);
    rt_free(box);
}

// SENDING

bool amqp_reply_is_address(struct rt_bytes name) {
    return rt_bytes_starts_with(name, PREFIX);
}

static bool address_parse(struct rt_bytes address, uint64_t fields[FIELDS]) {
    if (!amqp_reply_is_address(address) || address.size != PREFIX.size + ADDRESS_DIGITS)
        return false;
    const char *digits = (const char *)address.data + PREFIX.size;
    for (size_t i = 0; i < FIELDS; i++) {
        if (!rt_hex_read_lower(digits + i * FIELD_DIGITS, FIELD_DIGITS, &fields[i])) return false;
    }
    return fields[FIELD_LOOP] <= UINT32_MAX;
}

void amqp_reply_send(struct amqp_server *server, struct rt_bytes space, struct rt_bytes address,
                     const struct amqp_message *message, struct amqp_completion completion) {
    struct amqp_links *links = server->links;
    uint64_t fields[FIELDS] = {0};
    bool is_valid = address_parse(address, fields);
    const struct amqp_destination box = {
        .address = {space, RT_BYTES_LITERAL(AMQP_REPLY_TO), fields[FIELD_SECRET]},
        .broker = RT_BYTES(&fields[FIELD_BROKER], sizeof(fields[0])),
        .loop = (uint32_t)fields[FIELD_LOOP]};
    // The key is a secret hash, so that a made-up address cannot reach the link of a queue or of
    // another box.
    uint64_t key =
        rt_siphash(links->hash_secret, rt_siphash(links->hash_secret, 0, space), address);
    struct amqp_link *link = amqp_link_get(links, key, &box);
    if (!is_valid && link->state != AMQP_LINK_ENDED) amqp_link_end(link, AMQP_QUEUE_DELETED);
    if (message) return amqp_requests_publish(link, message, (struct amqp_letter){0}, completion);
    amqp_requests_ask(link, &(struct amqp_queue_request){.kind = AMQP_REQUEST_DECLARE}, completion);
}
