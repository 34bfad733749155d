// The client of a request. Behind a reverse proxy it is named by X-Forwarded-For.
#include <strings.h>

#include "runtime/http/http_conn.h"
#include "runtime/proxy_header.h"

// Removes the last item from a list with commas.
static struct rt_bytes last_item_cut(struct rt_bytes *list) {
    const uint8_t *comma = memrchr(list->data, ',', list->size);
    struct rt_bytes item = rt_bytes_skip(*list, comma ? (size_t)(comma - list->data) + 1 : 0);
    list->size = comma ? (size_t)(comma - list->data) : 0;
    while (item.size && item.data[0] == ' ') item = rt_bytes_skip(item, 1);
    while (item.size && item.data[item.size - 1] == ' ') item.size--;
    return item;
}

// Each proxy appends its own peer's address, and the client may have forged the start of the list.
// So the list is read from its end, as long as the address reached is a trusted proxy. Returns
// false if the walk stops within this list.
static bool forwarded_for_walk(struct rt_bytes list, const char *trusted, char *peer) {
    while (list.size) {
        struct rt_endpoint named = {0};
        const struct rt_bytes item = last_item_cut(&list);
        if (!rt_proxy_is_trusted(trusted, peer)) return false;
        if (!rt_ip_parse(item, &named.ip) && !rt_endpoint_parse(item, &named)) return false;
        rt_endpoint_print(&named, peer);
    }
    return true;
}

const char *rt_http_peer(const struct rt_http_request *request) {
    const struct rt_conn *stream = &request->conn->stream;
    const struct rt_http_proxies *proxies = &request->conn->shard->server->options.proxies;
    const struct rt_http_parser *parser = &request->parser;
    char peer[sizeof(stream->peer)];
    if (!proxies->reads_forwarded_for) return rt_conn_peer(stream);
    memcpy(peer, rt_conn_peer(stream), sizeof(peer));
    for (unsigned i = parser->field_count; i-- > 0;) {
        const char *head = (const char *)parser->head.data;
        if (strcasecmp(head + parser->fields[i].name, "X-Forwarded-For") != 0) continue;
        if (!forwarded_for_walk(rt_bytes_of(head + parser->fields[i].value),
                                proxies->trusted_networks, peer))
            break;
    }
    return rt_arena_text(&request->conn->request->arena, rt_bytes_of(peer));
}

const char *rt_http_label(const struct rt_http_request *request) {
    const char *label = request->conn->shard->server->options.label;
    return label ? label : "";
}
