#include "broker/listeners/amqp/management/facts.h"

#include <stdlib.h>

#include "broker/listeners/amqp/management/meters.h"
#include "broker/listeners/amqp/management/values.h"
#include "broker/listeners/amqp/queue/queues.h"
#include "broker/listeners/amqp/session/inspection.h"
#include "runtime/address.h"

enum { PAGE_BYTES = 256 << 10 };

struct page {
    struct amqp_server *server;
    const json_t *request;
    json_t *vhost;  // of the object that is being visited
    json_t *node;
    json_int_t skip, rows, connections, channels;
    uint64_t from;    // the number of the queue or connection that is being visited
    uint64_t passed;  // its rows on this page and on earlier ones
    bool has_more;
    struct rt_buf *out;
};

static bool page_select_vhost(struct page *page, struct rt_bytes space) {
    page->vhost = json_object_getn(json_object_get(page->request, "vhosts"),
                                   (const char *)space.data, space.size);
    return page->vhost && !page->has_more;
}

static bool name_is_wanted(const struct page *page, struct rt_bytes name) {
    return !json_object_get(page->request, "name") ||
           rt_bytes_equal(amqp_member_bytes(page->request, "name"), name);
}

// Returns whether the row with this name belongs on the page.
static bool row_begin(struct page *page, struct rt_bytes name) {
    if (!name_is_wanted(page, name)) return false;
    if (page->skip > 0) {
        page->skip--;
        page->passed++;
        return false;
    }
    page->has_more = page->out->size >= PAGE_BYTES;
    page->passed += !page->has_more;
    return !page->has_more;
}

// Goes on to the queue or connection with this number. Returns false if the page is complete.
static bool page_advance(struct page *page, uint64_t number) {
    if (page->has_more) return false;
    if (json_integer_value(json_object_get(page->request, "from"))) page->skip = 0;
    page->from = number;
    page->passed = 0;
    return number != 0;
}

static void row_end(struct page *page, json_t *row) {
    json_object_set(row, "vhost", page->vhost);
    json_object_set(row, "node", page->node);
    if (page->rows++) rt_buf_print(page->out, ",");
    rt_json_print(row, page->out);
    json_decref(row);
}

// QUEUES AND EXCHANGES

json_t *amqp_queue_id_json(uint64_t id) {
    return json_sprintf("%016llx", (unsigned long long)id);
}

uint64_t amqp_queue_id_read(const json_t *text) {
    return json_is_string(text) ? strtoull(json_string_value(text), NULL, 16) : 0;
}

static void queue_row_add(void *owner, const struct amqp_queue_address *queue,
                          const struct amqp_queue_stats *stats) {
    struct page *page = owner;
    if (!page_select_vhost(page, queue->space) || !row_begin(page, queue->name)) return;
    json_t *row = amqp_meters_queue_json(page->server, queue, stats);
    json_object_set_new(row, "id", amqp_queue_id_json(queue->id));
    row_end(page, row);
}

static void queues_list(struct page *page) {
    const json_t *ids = json_object_get(page->request, "ids");
    for (size_t i = 0; i < json_array_size(ids); i++)
        amqp_queues_visit_id(page->server, amqp_queue_id_read(json_array_get(ids, i)),
                             queue_row_add, page);
    if (ids) return;
    while (page_advance(page, amqp_queues_visit(page->server, page->from, queue_row_add, page)))
        continue;
}

static void vhost_totals_list(struct page *page) {
    for (const struct amqp_vhost *vhost = NULL; (vhost = amqp_vhost_next(page->server, vhost));) {
        uint64_t checksum;
        if (!page_select_vhost(page, amqp_vhost_space(vhost))) continue;
        json_t *row = amqp_meters_sums_json(page->server, vhost, &checksum);
        if (row && row_begin(page, amqp_vhost_space(vhost))) {
            json_object_set_new(row, "checksum", amqp_queue_id_json(checksum));
            row_end(page, row);
        } else {
            json_decref(row);
        }
    }
}

static void exchanges_list(struct page *page) {
    for (const struct amqp_vhost *vhost = NULL; (vhost = amqp_vhost_next(page->server, vhost));) {
        if (!page_select_vhost(page, amqp_vhost_space(vhost))) continue;
        for (const struct amqp_exchange *at = NULL; (at = amqp_exchange_next(vhost, at));) {
            if (!at->published || !row_begin(page, at->name)) continue;
            json_t *row = amqp_meters_exchange_json(page->server, amqp_vhost_space(vhost), at);
            json_object_set_new(row, "name", rt_json_text(at->name));
            row_end(page, row);
        }
    }
}

// CONNECTIONS

static void sessions_list(struct page *page, const struct amqp_session_visitor *visitor) {
    while (page_advance(page, amqp_sessions_visit(page->server, page->from, visitor, page)))
        continue;
}

static json_t *peer_json(const struct amqp_connection_facts *connection) {
    const char *colon = strrchr(connection->peer, ':');
    return json_pack("{s:s, s:o, s:i, s:o}", "name", connection->name, "peer_host",
                     rt_json_text(rt_host_of_id(rt_bytes_of(connection->peer))), "peer_port",
                     colon ? (int)strtol(colon + 1, NULL, 10) : 0, "user",
                     rt_json_text(connection->user));
}

static bool connection_row_add(void *owner, const struct amqp_connection_facts *facts) {
    struct page *page = owner;
    if (!page_select_vhost(page, facts->space) || !row_begin(page, rt_bytes_of(facts->name)))
        return false;
    json_t *row = peer_json(facts), *properties = amqp_table_json(facts->client_properties);
    json_object_set(row, "user_provided_name", json_object_get(properties, "connection_name"));
    json_object_update_new(row, json_pack("{s:s, s:s, s:s, s:s?, s:b, s:s, s:o}", "type", "network",
                                          "protocol", "AMQP 0-9-1", "state", facts->state,
                                          "auth_mechanism", facts->mechanism, "ssl", facts->has_tls,
                                          "host", page->server->service->host, "client_properties",
                                          properties));
    amqp_member_set_count(row, "port", facts->port);
    amqp_member_set_count(row, "timeout", facts->heartbeat_s);
    amqp_member_set_count(row, "frame_max", facts->frame_max);
    amqp_member_set_count(row, "channel_max", facts->channel_max);
    amqp_member_set_count(row, "channels", facts->channels);
    amqp_member_set_count(row, "connected_at", facts->connected_ms);
    amqp_member_set_count(row, "recv_oct", facts->in_bytes);
    amqp_member_set_count(row, "send_oct", facts->out_bytes);
    row_end(page, row);
    return false;
}

static bool connection_select_vhost(void *owner, const struct amqp_connection_facts *facts) {
    return page_select_vhost(owner, facts->space);
}

static json_t *channel_json(const struct page *page, const struct amqp_channel_facts *facts) {
    json_t *row = peer_json(facts->connection);
    json_object_set(row, "connection_name", json_object_get(row, "name"));
    json_object_set_new(row, "name",
                        json_sprintf("%s (%u)", facts->connection->name, facts->number));
    json_object_set(row, "node", page->node);
    amqp_member_set_count(row, "number", facts->number);
    return row;
}

static void channel_row_add(void *owner, const struct amqp_channel_facts *facts) {
    struct page *page = owner;
    if (!row_begin(page, rt_bytes_of(facts->connection->name))) return;
    json_t *row = channel_json(page, facts);
    json_object_update_new(
        row,
        json_pack("{s:s, s:b, s:b, s:o, s:{s:I, s:I}}", "state", facts->connection->state,
                  "confirm", facts->confirms, "transactional", facts->is_transactional,
                  "connection_details", peer_json(facts->connection), "message_stats", "publish",
                  (json_int_t)facts->published, "deliver_get", (json_int_t)facts->delivered));
    amqp_member_set_count(row, "prefetch_count", facts->prefetch);
    amqp_member_set_count(row, "global_prefetch_count", facts->global_prefetch);
    amqp_member_set_count(row, "consumer_count", facts->consumers);
    amqp_member_set_count(row, "messages_unacknowledged", facts->unacknowledged);
    amqp_member_set_count(row, "messages_unconfirmed", facts->unconfirmed);
    amqp_member_set_count(row, "messages_uncommitted", facts->uncommitted);
    amqp_member_set_count(row, "acks_uncommitted", facts->uncommitted_acks);
    row_end(page, row);
}

static void consumer_row_add(void *owner, const struct amqp_subscriber_facts *facts) {
    struct page *page = owner;
    if (!row_begin(page, facts->queue)) return;
    json_t *row = json_pack(
        "{s:o, s:{s:o, s:O}, s:b, s:b, s:b, s:o, s:o}", "consumer_tag", rt_json_text(facts->tag),
        "queue", "name", rt_json_text(facts->queue), "vhost", page->vhost, "ack_required",
        facts->needs_acks, "exclusive", facts->is_exclusive, "active", true, "arguments",
        amqp_table_json(facts->arguments), "channel_details", channel_json(page, facts->channel));
    amqp_member_set_count(row, "prefetch_count", facts->prefetch);
    amqp_member_set_count(row, "consumer_timeout", facts->timeout_ms);
    amqp_member_set_count(row, "messages_unacknowledged", facts->unacknowledged);
    amqp_member_set_count(row, "unacknowledged_seconds", facts->silent_s);
    row_end(page, row);
}

static bool connection_add_to_totals(void *owner, const struct amqp_connection_facts *facts) {
    struct page *page = owner;
    if (!page_select_vhost(page, facts->space)) return false;
    page->connections++;
    page->channels += facts->channels;
    return false;
}

static void totals_list(struct page *page) {
    static const struct amqp_session_visitor visitor = {.connection = connection_add_to_totals};
    sessions_list(page, &visitor);
    row_end(page,
            json_pack("{s:I, s:I}", "connections", page->connections, "channels", page->channels));
}

static bool connection_is_wanted(void *owner, const struct amqp_connection_facts *facts) {
    return page_select_vhost(owner, facts->space) &&
           name_is_wanted(owner, rt_bytes_of(facts->name));
}

static void connections_close(struct page *page) {
    if (amqp_sessions_force_close(page->server, connection_is_wanted, page,
                                  amqp_member_bytes(page->request, "reason")))
        row_end(page, json_object());
}

static const struct subject {
    const char *name;
    void (*run)(struct page *page);  // NULL: the visitor lists the rows
    struct amqp_session_visitor visitor;
} subjects[] = {
    {AMQP_ABOUT_QUEUES, .run = queues_list},
    {AMQP_ABOUT_SUMS, .run = vhost_totals_list},
    {AMQP_ABOUT_EXCHANGES, .run = exchanges_list},
    {AMQP_ABOUT_CONNECTIONS, .visitor = {.connection = connection_row_add}},
    {AMQP_ABOUT_CHANNELS,
     .visitor = {.connection = connection_select_vhost, .channel = channel_row_add}},
    {AMQP_ABOUT_CONSUMERS,
     .visitor = {.connection = connection_select_vhost, .consumer = consumer_row_add}},
    {AMQP_ABOUT_TOTALS, .run = totals_list},
    {AMQP_ABOUT_CLOSING, .run = connections_close},
};

void amqp_facts_answer(struct amqp_server *server, const json_t *request, struct rt_buf *answer) {
    struct page page = {.server = server,
                        .request = request,
                        .node = json_object_get(request, "node"),
                        .skip = json_integer_value(json_object_get(request, "skip")),
                        .from = (uint64_t)json_integer_value(json_object_get(request, "from")),
                        .out = answer};
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++) {
        if (!amqp_member_is(request, "about", subjects[i].name)) continue;
        rt_buf_print(answer, "{\"rows\":[");
        if (subjects[i].run)
            subjects[i].run(&page);
        else
            sessions_list(&page, &subjects[i].visitor);
        rt_buf_print(answer, "],\"more\":%s,\"loops\":%u,\"from\":%llu,\"skip\":%llu}",
                     page.has_more ? "true" : "false", server->service->count,
                     (unsigned long long)page.from, (unsigned long long)page.passed);
    }
}
