// Starts the driver of the benchmark of a standby cluster. The load program is `geminga perf`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_standby.py", "BENCH_STANDBY");
}
