// Code that the clients of the server benchmarks share: a blocking connection with buffers, the CPU
// time of the servers, latencies, and the start of the driver in Python, which calls the client for
// each measurement.
#ifndef GEMINGA_TESTS_BENCH_BENCH_CLIENT_H
#define GEMINGA_TESTS_BENCH_BENCH_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum { BENCH_SERVERS = 16 };

struct bench_servers {
    uint16_t ports[BENCH_SERVERS];
    pid_t pids[BENCH_SERVERS];  // for measuring their CPU time
    unsigned port_count, pid_count;
};

// An option on the command line, `--name value`. Its value is a number or a text.
struct bench_option {
    const char *name;
    uint64_t *number;
    const char **text;
};
void bench_options_parse(char **argv, const struct bench_option *options, size_t count,
                         struct bench_servers *servers);
// Replaces this process by tests/bench/<driver> with the same arguments. The driver finds the path
// of this program in the environment variable `variable`.
_Noreturn void bench_become_driver(char **argv, const char *driver, const char *variable);

uint64_t bench_now_ns(void);
_Noreturn void bench_die(const char *what);

// Requests are collected in `out` until bench_conn_flush, received bytes in `in` until
// bench_conn_drop.
struct bench_conn {
    int fd;
    uint8_t *out, *in;
    size_t out_used, out_size, in_used, in_size;
};

// Returns false if nothing listens on the port. `timeout_ms` limits every wait for received bytes;
// 0 means no limit.
bool bench_conn_open(struct bench_conn *conn, uint16_t port, unsigned timeout_ms);
void bench_conn_close(struct bench_conn *conn);
void bench_put_bytes(struct bench_conn *conn, const void *bytes, size_t size);
void bench_put_u32(struct bench_conn *conn, uint32_t value);
void bench_put_u64(struct bench_conn *conn, uint64_t value);
// Writes the length word at the start of a message that began at `start`.
void bench_put_length(struct bench_conn *conn, size_t start);
bool bench_conn_flush(struct bench_conn *conn);
bool bench_conn_receive(struct bench_conn *conn);                   // waits for more bytes
bool bench_conn_await(struct bench_conn *conn, uint64_t until_ns);  // false: none arrived in time
void bench_conn_drop(struct bench_conn *conn, size_t size);  // removes bytes from the start of `in`
size_t bench_conn_message(const struct bench_conn *conn, size_t at);  // its size; 0: incomplete
uint32_t bench_get_u32(const uint8_t *at);
uint64_t bench_get_u64(const uint8_t *at);

// Measurements of a load, from its first response on.
struct bench_measure {
    const struct bench_servers *servers;
    double cpu_s;  // CPU seconds of the servers when the measurement began
    uint32_t *latencies_ns;
    size_t count, room;
};
void bench_measure_add(struct bench_measure *measure, uint64_t took_ns);
// Prints per_s, p50_us, p99_us and cpu_ms_per_1000.
void bench_measure_print(struct bench_measure *measure, uint64_t took_ns);

#endif
