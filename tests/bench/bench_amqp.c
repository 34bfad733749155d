// Starts the driver of the comparison with RabbitMQ. The load program is `geminga perf amqp`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_amqp.py", "BENCH_AMQP");
}
