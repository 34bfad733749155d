// Starts the driver of the benchmark that counts instructions.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_instructions.py", "BENCH_INSTRUCTIONS");
}
