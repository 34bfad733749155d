// Starts the driver.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_store.py", "BENCH_STORE");
}
