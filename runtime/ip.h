// IP addresses of both families, and lists of networks. Host names are never resolved here.
#ifndef GEMINGA_RUNTIME_IP_H
#define GEMINGA_RUNTIME_IP_H

#include "runtime/bytes.h"

enum {
    RT_IP_SIZE = 16,
    RT_IPV4_SIZE = 4,
    RT_IP_TEXT_SIZE = 46,
    RT_ENDPOINT_TEXT_SIZE = RT_IP_TEXT_SIZE + 8
};

// An IPv4 address is stored in its mapped form, ::ffff:a.b.c.d, so both spellings are equal.
struct rt_ip {
    uint8_t bytes[RT_IP_SIZE];
};

struct rt_endpoint {
    struct rt_ip ip;
    uint16_t port;
};

// `bytes` is an address in network order, of RT_IPV4_SIZE or RT_IP_SIZE bytes.
struct rt_ip rt_ip_of_bytes(struct rt_bytes bytes);
// Accepts "10.0.0.1", "::1" and "[::1]".
bool rt_ip_parse(struct rt_bytes text, struct rt_ip *ip);
void rt_ip_print(const struct rt_ip *ip, char text[RT_IP_TEXT_SIZE]);  // without brackets
bool rt_ip_is_v4(const struct rt_ip *ip);
bool rt_ip_is_loopback(const struct rt_ip *ip);
bool rt_ip_is_unspecified(const struct rt_ip *ip);  // 0.0.0.0 or ::

bool rt_port_parse(struct rt_bytes text, uint16_t *port);
// Both use the form of rt_conn_peer: "10.0.0.1:5" and "[::1]:5".
bool rt_endpoint_parse(struct rt_bytes text, struct rt_endpoint *endpoint);
void rt_endpoint_print(const struct rt_endpoint *endpoint, char text[RT_ENDPOINT_TEXT_SIZE]);

// NETWORKS. A list has items with commas between them. An item is `*`, an address, a prefix
// (10.0.0.0/8, fd00::/64), a range (10.0.0.5-10.0.0.9), or four IPv4 numbers of which each may be
// `*` or a range (10.1-3.*.*).

// Checks a list. Fails with RT_EINVAL, and `why` then quotes the first invalid item.
rt_err rt_networks_check(const char *list, struct rt_why *why);
// Whether an item of the list matches the address. An invalid item matches none.
bool rt_networks_contain(const char *list, const struct rt_ip *ip);

#endif
