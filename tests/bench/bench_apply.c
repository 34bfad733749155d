// Starts the driver of the benchmark of `geminga apply`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_apply.py", "BENCH_APPLY");
}
