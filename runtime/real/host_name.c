// Names and addresses of this computer: addresses of its interfaces, and its host name as Java
// programs see it.
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "runtime/bytes.h"
#include "runtime/host.h"
#include "runtime/ip.h"

static const char fallback_name[] = "localhost";

static void own_name(char name[RT_HOST_TEXT_SIZE]) {
    if (gethostname(name, RT_HOST_TEXT_SIZE) || !name[0])
        snprintf(name, RT_HOST_TEXT_SIZE, "%s", fallback_name);
    name[RT_HOST_TEXT_SIZE - 1] = '\0';
}

static bool resolve(const char *name, int family, struct sockaddr_storage *address,
                    socklen_t *size) {
    const struct addrinfo wanted = {.ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    struct rt_ip ip;
    char bare[RT_IP_TEXT_SIZE];
    if (name[0] == '[' && rt_ip_parse(rt_bytes_of(name), &ip)) {
        rt_ip_print(&ip, bare);
        name = bare;
    }
    if (getaddrinfo(name, NULL, &wanted, &found) || !found) return false;
    *size = found->ai_addrlen;
    memcpy(address, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

static bool address_print(const struct sockaddr *address, char text[RT_HOST_TEXT_SIZE]) {
    const void *bytes = address->sa_family == AF_INET
                            ? (const void *)&((const struct sockaddr_in *)address)->sin_addr
                            : (const void *)&((const struct sockaddr_in6 *)address)->sin6_addr;
    return inet_ntop(address->sa_family, bytes, text, RT_HOST_TEXT_SIZE);
}

// Prefers IPv4, because Pulsar's and BookKeeper's servers register with their IPv4 address.
void rt_host_address(char address[RT_HOST_TEXT_SIZE]) {
    struct sockaddr_storage found;
    socklen_t size;
    own_name(address);
    if (resolve(address, AF_INET, &found, &size))
        address_print((const struct sockaddr *)&found, address);
}

void rt_host_canonical_name(const char *address, char name[RT_HOST_TEXT_SIZE]) {
    struct sockaddr_storage found;
    socklen_t size;
    bool has_name = resolve(address, AF_UNSPEC, &found, &size) &&
                    getnameinfo((const struct sockaddr *)&found, size, name, RT_HOST_TEXT_SIZE,
                                NULL, 0, NI_NAMEREQD) == 0;
    if (!has_name) own_name(name);
}

// INTERFACES

static bool is_usable(const struct ifaddrs *at, int family) {
    if (!at->ifa_addr || at->ifa_addr->sa_family != family) return false;
    if (family != AF_INET6) return true;
    const struct sockaddr_in6 *address = (const struct sockaddr_in6 *)(const void *)at->ifa_addr;
    return !IN6_IS_ADDR_LINKLOCAL(&address->sin6_addr);  // unusable without its scope id
}

static const struct ifaddrs *interface_find(const struct ifaddrs *all, const char *name) {
    static const int families[] = {AF_INET, AF_INET6};
    for (unsigned i = 0; i < 2; i++) {
        for (const struct ifaddrs *at = all; at; at = at->ifa_next) {
            if (strcmp(at->ifa_name, name) == 0 && is_usable(at, families[i])) return at;
        }
    }
    return NULL;
}

static rt_err unknown_interface_error(const char *name, struct rt_why *why) {
    struct rt_buf names = {0};
    struct if_nameindex *all = if_nameindex();
    for (const struct if_nameindex *at = all; at && at->if_name; at++)
        rt_buf_print(&names, "%s%s", names.size ? ", " : "", at->if_name);
    if (all) if_freenameindex(all);
    rt_err err = rt_why_set(why, RT_ENOTFOUND,
                            "'%.60s' is neither a network interface with an address nor an address "
                            "of this computer; its interfaces are %.*s",
                            name, (int)names.size, (const char *)names.data);
    rt_buf_fini(&names);
    return err;
}

rt_err rt_host_listen_address(const char *name, char address[RT_HOST_TEXT_SIZE],
                              struct rt_why *why) {
    struct ifaddrs *all = NULL;
    struct sockaddr_storage resolved;
    socklen_t size;
    if (getifaddrs(&all)) all = NULL;
    const struct ifaddrs *found = interface_find(all, name);
    bool has_address = found ? address_print(found->ifa_addr, address)
                             : resolve(name, AF_UNSPEC, &resolved, &size) &&
                                   address_print((const struct sockaddr *)&resolved, address);
    if (all) freeifaddrs(all);
    return has_address ? RT_OK : unknown_interface_error(name, why);
}

bool rt_host_has_address(const char *address) {
    struct sockaddr_storage resolved;
    socklen_t size;
    if (!resolve(address, AF_UNSPEC, &resolved, &size)) return false;
    int fd = socket(resolved.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool is_bound = bind(fd, (const struct sockaddr *)&resolved, size) == 0;
    close(fd);
    return is_bound;
}
