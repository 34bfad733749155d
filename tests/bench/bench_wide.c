// Starts the driver of the benchmark that compares each feature with its plain path.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_wide.py", "BENCH_WIDE");
}
