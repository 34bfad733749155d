// Starts the driver of the benchmark of the lists of topics and groups.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_lists.py", "BENCH_LISTS");
}
