// Starts the driver of the benchmark of two tenants on one server.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_neighbours.py", "BENCH_NEIGHBOURS");
}
