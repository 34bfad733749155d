#include "broker/listeners/amqp/link/links.h"

#include <assert.h>

#include "broker/listeners/amqp/link/link.h"
#include "broker/listeners/amqp/link/posts.h"
#include "broker/listeners/amqp/link/streams.h"
#include "runtime/machine.h"

enum { LOG_BURST = 2 };

void amqp_link_publish(struct amqp_server *server, const struct amqp_destination *queue,
                       const struct amqp_message *message, struct amqp_completion completion) {
    amqp_link_publish_letter(server, queue, message, (struct amqp_letter){0}, completion);
}

void amqp_link_publish_letter(struct amqp_server *server, const struct amqp_destination *queue,
                              const struct amqp_message *message, struct amqp_letter letter,
                              struct amqp_completion completion) {
    struct amqp_link *link = amqp_link_get(server->links, queue->address.id, queue);
    amqp_requests_publish(link, message, letter, completion);
}

void amqp_link_ask(struct amqp_server *server, const struct amqp_destination *queue,
                   const struct amqp_queue_request *request, struct amqp_completion completion) {
    struct amqp_link *link = amqp_link_get(server->links, queue->address.id, queue);
    assert(request->kind != AMQP_REQUEST_PUBLISH);
    amqp_requests_ask(link, request, completion);
}

void amqp_links_open(struct amqp_server *server) {
    struct rt_machine *machine = rt_loop_machine(server->loop);
    struct amqp_links *links = server->links = RT_NEW(struct amqp_links);
    links->server = server;
    links->log_limit.burst = LOG_BURST;
    links->reply_host = &amqp_reply_host;
    rt_machine_entropy(machine, &links->random, sizeof(links->random));
    rt_machine_entropy(machine, &links->hash_secret, sizeof(links->hash_secret));
    amqp_posts_open(links);
    amqp_downlinks_open(links);
}

void amqp_links_stop(struct amqp_server *server, struct rt_task *stopped) {
    struct amqp_links *links = server->links;
    links->is_stopped = true;
    while (links->by_key) amqp_link_end(links->by_key, AMQP_QUEUE_FAILED);
    amqp_uplinks_stop(links);
    amqp_downlinks_stop(links);
    amqp_posts_stop(links);
    rt_defer(server->loop, stopped);
}

void amqp_links_close(struct amqp_server *server, struct rt_task *closed) {
    assert(server->links->is_stopped);
    if (!server->links->link_count) return rt_defer(server->loop, closed);
    server->links->closed = closed;
}

void amqp_links_free(struct amqp_server *server) {
    if (server->links) rt_free(server->links->posts);
    rt_free(server->links);
}
