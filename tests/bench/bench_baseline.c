// Starts the driver of the benchmark that compares two builds.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_baseline.py", "BENCH_BASELINE");
}
