// Starts the driver of the comparison of MQTT servers. The load program is `geminga perf mqtt`.
#include "tests/bench/bench_client.h"

int main(int argc, char **argv) {
    (void)argc;
    bench_become_driver(argv, "bench_mqtt.py", "BENCH_MQTT");
}
