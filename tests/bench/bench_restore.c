// Starts the driver of the benchmark of restores. The publisher is `geminga perf`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_restore.py", "BENCH_RESTORE");
}
