// Starts the driver of the benchmark of backups. The publishers are `geminga perf`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_backup.py", "BENCH_BACKUP");
}
