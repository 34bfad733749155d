// Version 1 is a line of text:
//   PROXY TCP4|TCP6 source destination source-port destination-port CR LF
//   PROXY UNKNOWN any-text CR LF
//
// VERSION 2 (big-endian)  OFFSET  SIZE  FIELD
//                              0    12  signature
//                             12     1  0x20 health check, 0x21 connection of a client
//                             13     1  family (high four bits) and transport
//                             14     2  size of the rest
//                             16     *  source, destination, their two ports; then extensions
#include "runtime/proxy_header.h"

#include <assert.h>
#include <stdio.h>

#define SIGNATURE_1 RT_BYTES_LITERAL("PROXY ")
#define SIGNATURE_2 RT_BYTES_LITERAL("\r\n\r\n\0\r\nQUIT\n")

enum { COMMAND_LOCAL = 0x20, COMMAND_PROXY = 0x21, FIXED_SIZE_2 = 16, PORTS_SIZE = 4 };
enum { FAMILY_IPV4 = 1, FAMILY_IPV6 = 2, FAMILY_UNIX = 3 };
enum { TRANSPORT_STREAM = 1, TRANSPORT_DATAGRAM = 2 };

// DECODING

static struct rt_bytes word_next(struct rt_bytes *rest) {
    const uint8_t *space = rest->size ? memchr(rest->data, ' ', rest->size) : NULL;
    struct rt_bytes word = space ? RT_BYTES(rest->data, (size_t)(space - rest->data)) : *rest;
    *rest = rt_bytes_skip(*rest, word.size + 1);
    return word;
}

static bool ip_word_parse(struct rt_bytes word, bool is_v6, struct rt_ip *ip) {
    return rt_ip_parse(word, ip) && word.data[0] != '[' &&
           (memchr(word.data, ':', word.size) != NULL) == is_v6;
}

// `line` lies between the signature and the end of the line.
static bool line_parse(struct rt_bytes line, struct rt_proxy_header *header) {
    const struct rt_bytes family = word_next(&line);
    if (rt_bytes_equal(family, RT_BYTES_LITERAL("UNKNOWN"))) return true;
    bool is_v6 = rt_bytes_equal(family, RT_BYTES_LITERAL("TCP6"));
    header->has_addresses = true;
    return (is_v6 || rt_bytes_equal(family, RT_BYTES_LITERAL("TCP4"))) &&
           ip_word_parse(word_next(&line), is_v6, &header->source.ip) &&
           ip_word_parse(word_next(&line), is_v6, &header->destination.ip) &&
           rt_port_parse(word_next(&line), &header->source.port) &&
           rt_port_parse(line, &header->destination.port);
}

static enum rt_proxy_header_result version_1_decode(struct rt_bytes have,
                                                    struct rt_proxy_header *header, size_t *size) {
    bool is_full = have.size >= RT_PROXY_HEADER_NEEDED_MAX;
    const uint8_t *end = memchr(have.data, '\n', is_full ? RT_PROXY_HEADER_NEEDED_MAX : have.size);
    if (!end) return is_full ? RT_PROXY_HEADER_INVALID : RT_PROXY_HEADER_INCOMPLETE;
    if (end[-1] != '\r') return RT_PROXY_HEADER_INVALID;
    *size = (size_t)(end - have.data) + 1;
    header->version = 1;
    const struct rt_bytes line = rt_bytes_skip(RT_BYTES(have.data, *size - 2), SIGNATURE_1.size);
    return line_parse(line, header) ? RT_PROXY_HEADER_FOUND : RT_PROXY_HEADER_INVALID;
}

static enum rt_proxy_header_result version_2_decode(struct rt_bytes have,
                                                    struct rt_proxy_header *header, size_t *size) {
    struct rt_reader r = rt_reader_over(rt_bytes_skip(have, SIGNATURE_2.size));
    unsigned command = rt_read_u8(&r), kind = rt_read_u8(&r);
    size_t rest_size = rt_read_be16(&r);
    if (rt_reader_failed(&r)) return RT_PROXY_HEADER_INCOMPLETE;
    *size = FIXED_SIZE_2 + rest_size;
    header->version = 2;
    if (command == COMMAND_LOCAL) return RT_PROXY_HEADER_FOUND;
    unsigned family = kind >> 4, transport = kind & 0xf;
    if (command != COMMAND_PROXY || family > FAMILY_UNIX || transport > TRANSPORT_DATAGRAM)
        return RT_PROXY_HEADER_INVALID;
    if (transport != TRANSPORT_STREAM || (family != FAMILY_IPV4 && family != FAMILY_IPV6))
        return RT_PROXY_HEADER_FOUND;
    size_t ip_size = family == FAMILY_IPV4 ? RT_IPV4_SIZE : RT_IP_SIZE;
    if (rest_size < 2 * ip_size + PORTS_SIZE) return RT_PROXY_HEADER_INVALID;
    if (rt_reader_left(&r) < 2 * ip_size + PORTS_SIZE) return RT_PROXY_HEADER_INCOMPLETE;
    header->has_addresses = true;
    header->source.ip = rt_ip_of_bytes(rt_read_bytes(&r, ip_size));
    header->destination.ip = rt_ip_of_bytes(rt_read_bytes(&r, ip_size));
    header->source.port = rt_read_be16(&r);
    header->destination.port = rt_read_be16(&r);
    return RT_PROXY_HEADER_FOUND;
}

enum rt_proxy_header_result rt_proxy_header_decode(struct rt_bytes have,
                                                   struct rt_proxy_header *header, size_t *size) {
    *header = (struct rt_proxy_header){0};
    if (rt_bytes_starts_with(have, SIGNATURE_1)) return version_1_decode(have, header, size);
    if (rt_bytes_starts_with(have, SIGNATURE_2)) return version_2_decode(have, header, size);
    bool may_begin =
        rt_bytes_starts_with(SIGNATURE_1, have) || rt_bytes_starts_with(SIGNATURE_2, have);
    return may_begin ? RT_PROXY_HEADER_INCOMPLETE : RT_PROXY_HEADER_ABSENT;
}

// ENCODING

static void version_1_encode(const struct rt_proxy_header *header, struct rt_writer *w) {
    char source[RT_IP_TEXT_SIZE], destination[RT_IP_TEXT_SIZE], line[2 * RT_ENDPOINT_TEXT_SIZE + 8];
    rt_write_bytes(w, SIGNATURE_1);
    if (!header->has_addresses) return rt_write_bytes(w, RT_BYTES_LITERAL("UNKNOWN\r\n"));
    rt_ip_print(&header->source.ip, source);
    rt_ip_print(&header->destination.ip, destination);
    snprintf(line, sizeof(line), "TCP%c %s %s %u %u\r\n",
             rt_ip_is_v4(&header->source.ip) ? '4' : '6', source, destination,
             (unsigned)header->source.port, (unsigned)header->destination.port);
    rt_write_bytes(w, rt_bytes_of(line));
}

static void version_2_encode(const struct rt_proxy_header *header, struct rt_writer *w) {
    rt_write_bytes(w, SIGNATURE_2);
    if (!header->has_addresses) return rt_write_be32(w, (uint32_t)COMMAND_LOCAL << 24);
    bool is_v4 = rt_ip_is_v4(&header->source.ip);
    size_t ip_size = is_v4 ? RT_IPV4_SIZE : RT_IP_SIZE;
    rt_write_u8(w, COMMAND_PROXY);
    rt_write_u8(w, (uint8_t)((is_v4 ? FAMILY_IPV4 : FAMILY_IPV6) << 4 | TRANSPORT_STREAM));
    rt_write_be16(w, (uint16_t)(2 * ip_size + PORTS_SIZE));
    rt_write_bytes(w, RT_BYTES(header->source.ip.bytes + RT_IP_SIZE - ip_size, ip_size));
    rt_write_bytes(w, RT_BYTES(header->destination.ip.bytes + RT_IP_SIZE - ip_size, ip_size));
    rt_write_be16(w, header->source.port);
    rt_write_be16(w, header->destination.port);
}

void rt_proxy_header_encode(const struct rt_proxy_header *header, struct rt_writer *w) {
    assert(header->version == 1 || header->version == 2);
    assert(!header->has_addresses ||
           rt_ip_is_v4(&header->source.ip) == rt_ip_is_v4(&header->destination.ip));
    if (header->version == 1) return version_1_encode(header, w);
    version_2_encode(header, w);
}

void rt_proxy_header_for_peer(const char *peer, const char *destination, struct rt_writer *w) {
    static const uint8_t zeros[RT_IP_SIZE];
    struct rt_proxy_header header = {.version = 1};
    const char *colon = strrchr(destination, ':');
    header.has_addresses = rt_endpoint_parse(rt_bytes_of(peer), &header.source) && colon &&
                           rt_port_parse(rt_bytes_of(colon + 1), &header.destination.port);
    bool is_v4 = rt_ip_is_v4(&header.source.ip);
    if (!rt_endpoint_parse(rt_bytes_of(destination), &header.destination) ||
        rt_ip_is_v4(&header.destination.ip) != is_v4)
        header.destination.ip = rt_ip_of_bytes(RT_BYTES(zeros, is_v4 ? RT_IPV4_SIZE : RT_IP_SIZE));
    rt_proxy_header_encode(&header, w);
}

// TRUST

bool rt_proxy_is_trusted(const char *networks, const char *peer) {
    struct rt_endpoint sender;
    if (!rt_endpoint_parse(rt_bytes_of(peer), &sender)) return strcmp(networks, "*") == 0;
    return rt_networks_contain(networks, &sender.ip);
}
