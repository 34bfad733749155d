#include "tests/bench/bench_client.h"

#include <arpa/inet.h>
#include <endian.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { IN_SIZE = 8 << 20, OUT_SIZE = 1 << 16, DRIVER_SIZE = 256 };

uint64_t bench_now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

_Noreturn void bench_die(const char *what) {
    fprintf(stderr, "bench: %s\n", what);
    exit(1);
}

// THE COMMAND LINE

// Parses a list of numbers such as "2181,2182".
static unsigned parse_list(const char *text, unsigned long numbers[BENCH_SERVERS]) {
    char *end = NULL;
    for (unsigned count = 0; count < BENCH_SERVERS; text = end + 1) {
        numbers[count++] = strtoul(text, &end, 10);
        if (*end != ',') return count;
    }
    bench_die("too many servers");
}

static bool parse_servers(const char *name, const char *value, struct bench_servers *servers) {
    unsigned long numbers[BENCH_SERVERS];
    bool is_ports = strcmp(name, "--ports") == 0;
    if (!is_ports && strcmp(name, "--pids") != 0) return false;
    unsigned count = parse_list(value, numbers);
    for (unsigned i = 0; i < count; i++) {
        if (is_ports)
            servers->ports[i] = (uint16_t)numbers[i];
        else
            servers->pids[i] = (pid_t)numbers[i];
    }
    *(is_ports ? &servers->port_count : &servers->pid_count) = count;
    return true;
}

static void parse_option(const char *name, const char *value, const struct bench_option *options,
                         size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name, options[i].name) != 0) continue;
        if (options[i].text)
            *options[i].text = value;
        else
            *options[i].number = strtoull(value, NULL, 10);
        return;
    }
    bench_die(name);
}

void bench_options_parse(char **argv, const struct bench_option *options, size_t count,
                         struct bench_servers *servers) {
    for (; argv[0] && argv[1]; argv += 2) {
        if (!parse_servers(argv[0], argv[1], servers))
            parse_option(argv[0], argv[1], options, count);
    }
    if (servers->port_count == 0) bench_die("--ports is missing");
}

_Noreturn void bench_become_driver(char **argv, const char *driver, const char *variable) {
    char path[DRIVER_SIZE], python[] = "python3";
    size_t count = 0;
    while (argv[count]) count++;
    char **args = calloc(count + 3, sizeof(*args));
    if (!args) bench_die("memory");
    snprintf(path, sizeof(path), "tests/bench/%s", driver);
    args[0] = python;
    args[1] = path;
    memcpy(args + 2, argv + 1, (count - 1) * sizeof(*args));
    setenv(variable, argv[0], 1);
    execvp(python, args);
    bench_die("python3");
}

// CONNECTIONS

bool bench_conn_open(struct bench_conn *conn, uint16_t port, unsigned timeout_ms) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    *conn = (struct bench_conn){.in_size = IN_SIZE, .out_size = OUT_SIZE};
    conn->in = malloc(conn->in_size);
    conn->out = malloc(conn->out_size);
    if (!conn->in || !conn->out) bench_die("memory");
    conn->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (conn->fd < 0) bench_die("socket");
    int one = 1;
    setsockopt(conn->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    if (timeout_ms > 0) {
        struct timeval timeout = {.tv_sec = timeout_ms / 1000,
                                  .tv_usec = (suseconds_t)(timeout_ms % 1000) * 1000};
        setsockopt(conn->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    }
    if (connect(conn->fd, (struct sockaddr *)&address, sizeof(address)) == 0) return true;
    bench_conn_close(conn);
    return false;
}

void bench_conn_close(struct bench_conn *conn) {
    close(conn->fd);
    free(conn->in);
    free(conn->out);
    *conn = (struct bench_conn){.fd = -1};
}

void bench_put_bytes(struct bench_conn *conn, const void *bytes, size_t size) {
    while (conn->out_used + size > conn->out_size) {
        conn->out_size *= 2;
        conn->out = realloc(conn->out, conn->out_size);
        if (!conn->out) bench_die("memory");
    }
    if (size > 0) memcpy(conn->out + conn->out_used, bytes, size);
    conn->out_used += size;
}

void bench_put_u32(struct bench_conn *conn, uint32_t value) {
    uint32_t wire = htonl(value);
    bench_put_bytes(conn, &wire, sizeof(wire));
}

void bench_put_u64(struct bench_conn *conn, uint64_t value) {
    uint64_t wire = htobe64(value);
    bench_put_bytes(conn, &wire, sizeof(wire));
}

void bench_put_length(struct bench_conn *conn, size_t start) {
    uint32_t length = htonl((uint32_t)(conn->out_used - start - sizeof(length)));
    memcpy(conn->out + start, &length, sizeof(length));
}

bool bench_conn_flush(struct bench_conn *conn) {
    size_t sent = 0;
    while (sent < conn->out_used) {
        ssize_t some = send(conn->fd, conn->out + sent, conn->out_used - sent, MSG_NOSIGNAL);
        if (some <= 0) return false;
        sent += (size_t)some;
    }
    conn->out_used = 0;
    return true;
}

bool bench_conn_receive(struct bench_conn *conn) {
    ssize_t got = recv(conn->fd, conn->in + conn->in_used, conn->in_size - conn->in_used, 0);
    if (got <= 0) return false;
    conn->in_used += (size_t)got;
    return true;
}

bool bench_conn_await(struct bench_conn *conn, uint64_t until_ns) {
    struct pollfd waits = {.fd = conn->fd, .events = POLLIN};
    uint64_t now = bench_now_ns(), left = until_ns > now ? until_ns - now : 0;
    struct timespec time = {.tv_sec = (time_t)(left / 1000000000u),
                            .tv_nsec = (long)(left % 1000000000u)};
    return ppoll(&waits, 1, &time, NULL) > 0;
}

void bench_conn_drop(struct bench_conn *conn, size_t size) {
    memmove(conn->in, conn->in + size, conn->in_used - size);
    conn->in_used -= size;
}

size_t bench_conn_message(const struct bench_conn *conn, size_t at) {
    if (conn->in_used - at < sizeof(uint32_t)) return 0;
    size_t size = bench_get_u32(conn->in + at) + sizeof(uint32_t);
    if (size > conn->in_size) bench_die("an answer is too long");
    return conn->in_used - at < size ? 0 : size;
}

uint32_t bench_get_u32(const uint8_t *at) {
    uint32_t wire;
    memcpy(&wire, at, sizeof(wire));
    return ntohl(wire);
}

uint64_t bench_get_u64(const uint8_t *at) {
    uint64_t wire;
    memcpy(&wire, at, sizeof(wire));
    return be64toh(wire);
}

// MEASURING

// CPU seconds that the servers have used, including threads that have ended.
static double cpu_of(const struct bench_servers *servers) {
    double sum = 0;
    for (unsigned i = 0; i < servers->pid_count; i++) {
        clockid_t clock;
        struct timespec used;
        if (clock_getcpuclockid(servers->pids[i], &clock)) bench_die("no such server");
        if (clock_gettime(clock, &used)) bench_die("the CPU time of a server");
        sum += (double)used.tv_sec + (double)used.tv_nsec / 1e9;
    }
    return sum;
}

void bench_measure_add(struct bench_measure *measure, uint64_t took_ns) {
    if (measure->count == 0) measure->cpu_s = cpu_of(measure->servers);
    if (measure->count == measure->room) {
        measure->room = measure->room ? measure->room * 2 : 1 << 16;
        measure->latencies_ns =
            realloc(measure->latencies_ns, measure->room * sizeof(*measure->latencies_ns));
        if (!measure->latencies_ns) bench_die("memory");
    }
    measure->latencies_ns[measure->count++] = took_ns > UINT32_MAX ? UINT32_MAX : (uint32_t)took_ns;
}

static int compare_u32(const void *a, const void *b) {
    uint32_t one = *(const uint32_t *)a, two = *(const uint32_t *)b;
    return (one > two) - (one < two);
}

void bench_measure_print(struct bench_measure *measure, uint64_t took_ns) {
    if (measure->count == 0) bench_die("no answer in time");
    double cpu_s = cpu_of(measure->servers) - measure->cpu_s, count = (double)measure->count;
    qsort(measure->latencies_ns, measure->count, sizeof(*measure->latencies_ns), compare_u32);
    size_t last = measure->count - 1;
    printf("per_s %.1f\np50_us %.1f\np99_us %.1f\ncpu_ms_per_1000 %.3f\n",
           count * 1e9 / (double)took_ns, measure->latencies_ns[last / 2] / 1e3,
           measure->latencies_ns[last * 99 / 100] / 1e3, cpu_s * 1e6 / count);
}
