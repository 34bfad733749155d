// The functions of vhost.h that read a loop's model.
#include "broker/listeners/amqp/topology/checks.h"
#include "broker/listeners/amqp/topology/state.h"

static struct amqp_exchange_item *exchange_item(const struct amqp_exchange *exchange) {
    return rt_container_of(exchange, struct amqp_exchange_item, exchange);
}

static struct amqp_queue_item *queue_item(const struct amqp_queue_definition *queue) {
    return rt_container_of(queue, struct amqp_queue_item, queue);
}

static struct amqp_binding_item *binding_item(const struct amqp_binding *binding) {
    return rt_container_of(binding, struct amqp_binding_item, binding);
}

struct rt_bytes amqp_vhost_space(const struct amqp_vhost *vhost) {
    return vhost->model.space;
}

const char *amqp_vhost_name(const struct amqp_vhost *vhost) {
    return vhost->model.name;
}

const char *amqp_vhost_queue_type(const struct amqp_vhost *vhost) {
    return vhost->model.default_type ? vhost->model.default_type : "classic";
}

struct rt_bytes amqp_vhost_metadata(const struct amqp_vhost *vhost) {
    return vhost->model.defaults;
}

bool amqp_vhost_is_local(const struct amqp_vhost *vhost) {
    const struct broker_region *region = &vhost->regions.region;
    return region->is_known && (!region->replicates || region->sharing.keeps_queues_local);
}

struct amqp_vhost *amqp_vhost_next(const struct amqp_server *server,
                                   const struct amqp_vhost *after) {
    struct amqp_vhost *vhost = after ? after->hh.next : server->topology->vhosts;
    while (vhost && !vhost->is_ready) vhost = vhost->hh.next;
    return vhost;
}

// EXCHANGES AND QUEUES

const struct amqp_exchange *amqp_exchange_find(const struct amqp_vhost *vhost,
                                               struct rt_bytes name) {
    const struct amqp_exchange_item *item = amqp_model_exchange(&vhost->model, name);
    return item ? &item->exchange : NULL;
}

const struct amqp_queue_definition *amqp_queue_find(const struct amqp_vhost *vhost,
                                                    struct rt_bytes name) {
    const struct amqp_queue_item *item = amqp_model_queue(&vhost->model, name);
    return item ? &item->queue : NULL;
}

const struct amqp_exchange *amqp_exchange_next(const struct amqp_vhost *vhost,
                                               const struct amqp_exchange *after) {
    const struct amqp_exchange_item *item =
        after ? exchange_item(after)->by_name.next : vhost->model.exchanges;
    return item ? &item->exchange : NULL;
}

const struct amqp_queue_definition *amqp_fed_queue_next(const struct amqp_vhost *vhost,
                                                        const struct amqp_queue_definition *after) {
    struct rt_list *node = after ? queue_item(after)->item.link.next : vhost->model.fed.next;
    if (node == &vhost->model.fed) return NULL;
    return &rt_container_of(node, struct amqp_queue_item, item.link)->queue;
}

const struct amqp_queue_definition *amqp_queue_next(const struct amqp_vhost *vhost,
                                                    const struct amqp_queue_definition *after) {
    const struct amqp_queue_item *item =
        after ? queue_item(after)->by_name.next : vhost->model.queues;
    return item ? &item->queue : NULL;
}

const struct amqp_queue_definition *amqp_deleted_queue_next(
    const struct amqp_vhost *vhost, const struct amqp_queue_definition *after) {
    const struct rt_list *list = &vhost->model.tombstones;
    struct rt_list *node = after ? queue_item(after)->item.link.next : list->next;
    return node == list ? NULL : &rt_container_of(node, struct amqp_queue_item, item.link)->queue;
}

const struct amqp_queue_definition *amqp_queue_access(const struct amqp_vhost *vhost,
                                                      struct rt_bytes name, uint64_t connection,
                                                      struct proto_amqp_error *error) {
    const struct amqp_resource named = {"queue", name, vhost->model.name, error};
    const struct amqp_queue_definition *queue = amqp_queue_find(vhost, name);
    if (!queue)
        amqp_refuse_missing(&named);
    else if (queue->is_exclusive && queue->owner != connection)
        amqp_refuse_locked(&named);
    else
        return queue;
    return NULL;
}

bool amqp_queue_has_id(const struct amqp_queue_definition *queue, uint64_t id) {
    const struct amqp_end *end = queue_item(queue)->end;
    uint64_t own = 0;
    while ((own = amqp_end_next_id(end, own)) != 0 && own != id) continue;
    return own != 0;
}

void amqp_queue_watch_start(struct amqp_queue_watch *watch,
                            const struct amqp_queue_definition *queue) {
    amqp_queue_watch_end(watch);
    rt_list_push_back(&queue_item(queue)->watches, &watch->link);
}

void amqp_queue_watch_end(struct amqp_queue_watch *watch) {
    if (watch->link.next) rt_list_remove(&watch->link);
}

// BINDINGS

const struct amqp_binding *amqp_binding_next_from(const struct amqp_exchange *source,
                                                  const struct amqp_binding *after) {
    const struct rt_list *list = &exchange_item(source)->end->outgoing;
    struct rt_list *node = after ? binding_item(after)->outgoing.next : list->next;
    for (; node != list; node = node->next) {
        const struct amqp_binding_item *item =
            rt_container_of(node, struct amqp_binding_item, outgoing);
        if (item->rule && !item->alias) return &item->binding;
    }
    return NULL;
}

static const struct amqp_binding *incoming_binding_next(const struct amqp_end *end,
                                                        const struct amqp_binding *after) {
    struct rt_list *node = after ? binding_item(after)->incoming.next : end->incoming.next;
    for (; node != &end->incoming; node = node->next) {
        const struct amqp_binding_item *item =
            rt_container_of(node, struct amqp_binding_item, incoming);
        if (item->rule && !item->alias) return &item->binding;
    }
    return NULL;
}

const struct amqp_binding *amqp_binding_next_to_exchange(const struct amqp_exchange *exchange,
                                                         const struct amqp_binding *after) {
    return incoming_binding_next(exchange_item(exchange)->end, after);
}

const struct amqp_binding *amqp_binding_next_to_queue(const struct amqp_queue_definition *queue,
                                                      const struct amqp_binding *after) {
    return incoming_binding_next(queue_item(queue)->end, after);
}

// POLICIES

const struct amqp_policy *amqp_policy_next(const struct amqp_vhost *vhost,
                                           const struct amqp_policy *after) {
    const struct rt_list *list = &vhost->model.policies;
    struct rt_list *node =
        after ? rt_container_of(after, struct amqp_policy_item, policy)->item.link.next
              : list->next;
    return node == list ? NULL : &rt_container_of(node, struct amqp_policy_item, item.link)->policy;
}

const struct amqp_policy *amqp_exchange_policy(const struct amqp_exchange *exchange) {
    const struct amqp_policy_item *item = exchange_item(exchange)->policy;
    return item ? &item->policy : NULL;
}

const struct amqp_policy *amqp_queue_policy(const struct amqp_queue_definition *queue,
                                            bool is_of_operator) {
    const struct amqp_policy_item *item =
        is_of_operator ? queue_item(queue)->operator_policy : queue_item(queue)->policy;
    return item ? &item->policy : NULL;
}
