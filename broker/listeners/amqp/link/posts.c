#include "broker/listeners/amqp/link/posts.h"

#include <assert.h>

// What this loop exchanges with one loop.
struct amqp_post {
    struct amqp_carrier carrier;
    struct amqp_server *own, *other;
    struct amqp_packets out;
    struct rt_flush flush;
    struct queue_end *ends;  // of the other loop's pipes; uthash by the pipe's id
};

// The end of a pipe at its queue.
struct queue_end {
    uint64_t pipe;
    UT_hash_handle hh;
    struct amqp_post *post;
    const struct amqp_queue_host *host;
    struct amqp_attachment *attachment;
    bool is_attached;
};

struct batch {
    struct rt_task task;
    struct amqp_server *to;
    unsigned from;
    struct amqp_packets packets;
};

static void post_send(struct amqp_carrier *carrier, const struct amqp_packet *packet) {
    struct amqp_post *post = rt_container_of(carrier, struct amqp_post, carrier);
    if (post->own->links->is_stopped) return;
    if (!post->out.first) rt_flush_later(post->own->loop, &post->flush);
    amqp_packets_push(&post->out, packet);
}

// THE QUEUE'S END

static void on_queue_event(void *context, const struct amqp_queue_event *event) {
    struct queue_end *end = context;
    const struct amqp_packet packet = {AMQP_PACKET_EVENT, end->pipe, .event = *event};
    end->is_attached |= event->kind == AMQP_EVENT_ATTACHED;
    post_send(&end->post->carrier, &packet);
}

static void queue_end_attach(struct amqp_post *post, const struct amqp_packet *packet) {
    struct amqp_server *server = post->own;
    struct queue_end *end = RT_NEW(struct queue_end);
    end->pipe = packet->pipe;
    end->post = post;
    end->host = amqp_destination_is_reply_box(packet->destination) ? server->links->reply_host
                                                                   : server->queue_host;
    HASH_ADD(hh, post->ends, pipe, sizeof(end->pipe), end);
    end->attachment = end->host->attach(server, &packet->destination->address, on_queue_event, end);
}

static void queue_end_detach(struct amqp_post *post, struct queue_end *end, bool may_return) {
    end->host->detach(end->attachment, may_return);
    HASH_DEL(post->ends, end);
    rt_free(end);
}

// BATCHES

static void packet_receive(struct amqp_post *post, const struct amqp_packet *packet) {
    struct queue_end *end;
    if (packet->kind == AMQP_PACKET_EVENT) return amqp_carrier_receive(&post->carrier, packet);
    if (packet->kind == AMQP_PACKET_ATTACH) return queue_end_attach(post, packet);
    HASH_FIND(hh, post->ends, &packet->pipe, sizeof(packet->pipe), end);
    assert(end);
    if (packet->kind == AMQP_PACKET_DETACH) return queue_end_detach(post, end, packet->may_return);
    // A request before ATTACHED is dropped; only a faulty stream from another broker sends one.
    if (end->is_attached) end->host->request(end->attachment, &packet->request);
}

static void batch_receive(struct rt_task *task) {
    struct batch *batch = rt_container_of(task, struct batch, task);
    const struct amqp_links *links = batch->to->links;
    for (; batch->packets.first; amqp_packets_pop(&batch->packets)) {
        if (!links->is_stopped)
            packet_receive(&links->posts[batch->from], amqp_packets_at(&batch->packets, 0));
    }
    rt_free(batch);
}

static void batch_post(struct rt_flush *flush) {
    struct amqp_post *post = rt_container_of(flush, struct amqp_post, flush);
    struct batch *batch = rt_alloc(sizeof(*batch));
    *batch =
        (struct batch){.to = post->other, .from = post->own->service->index, .packets = post->out};
    post->out = (struct amqp_packets){0};
    rt_task_init(&batch->task, batch_receive, "amqp.link_batch");
    rt_post(post->other->loop, &batch->task);
}

// ALL POSTS OF A LOOP

void amqp_posts_open(struct amqp_links *links) {
    struct amqp_server *server = links->server;
    links->posts = rt_alloc_zero(server->service->count, sizeof(*links->posts));
    for (unsigned i = 0; i < server->service->count; i++) {
        links->posts[i] =
            (struct amqp_post){.carrier.send = post_send, .own = server, .other = &server->all[i]};
        rt_flush_init(&links->posts[i].flush, batch_post, "amqp.link_post");
    }
}

struct amqp_carrier *amqp_posts_carrier(struct amqp_links *links,
                                        const struct amqp_destination *destination) {
    const struct broker_service *service = links->server->service;
    struct broker_name topic;
    if (!destination->topic.size)
        return destination->loop < service->count ? &links->posts[destination->loop].carrier : NULL;
    if (broker_name_parse(destination->topic, &topic)) return NULL;
    return &links->posts[broker_service_of_topic(service, &topic)->index].carrier;
}

void amqp_posts_stop(struct amqp_links *links) {
    assert(links->is_stopped);
    for (unsigned i = 0; i < links->server->service->count; i++) {
        struct amqp_post *post = &links->posts[i];
        assert(!post->carrier.pipes);
        while (post->ends) queue_end_detach(post, post->ends, true);
        rt_flush_forget(links->server->loop, &post->flush);
        amqp_packets_clear(&post->out);
    }
}
