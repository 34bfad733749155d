// Starts the driver of the comparison with Apache Kafka. The load programs are Kafka's own.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_kafka.py", "BENCH_KAFKA");
}
