#!/usr/bin/env bash
# Uses the installed packages as an administrator would, and removes them. tools/check_packages.sh runs this in a
# throw-away system with a network of its own. systemd does not run there, so the services' commands are run directly.
set -Eeuo pipefail
[[ $$ -eq 1 && $0 == /tmp/use_packages.sh ]] || { echo "Run tools/check_packages.sh instead." >&2 && exit 2; }
trap 'echo "FAILED: $BASH_COMMAND" >&2; tail -n 20 /tmp/*.log >&2' ERR

units=/usr/lib/systemd/system
patience=120  # seconds for each step
servers=()

# start NAME: runs the command of the service geminga-NAME as its user, and waits until it is ready.
start() {
    local command deadline=$((SECONDS + patience))
    command=$(sed -n 's/^ExecStart=//p' "$units/geminga-$1.service")
    install -d -o geminga -g geminga /var/lib/geminga
    : >"/tmp/$1.log"
    env -C /var/lib/geminga setpriv --reuid geminga --regid geminga --clear-groups sh -c "exec $command" >>"/tmp/$1.log" 2>&1 &
    servers=($! "${servers[@]}")
    until grep -q "$1 is ready" "/tmp/$1.log"; do
        kill -0 $!
        ((SECONDS < deadline))
        sleep 0.2
    done
}

stop_all() {
    local server
    for server in "${servers[@]}"; do
        kill "$server"
        wait "$server"
    done
    servers=()
}

# prints TEXT COMMAND ...: the command has to succeed, with this text in its output.
prints() {
    timeout "$patience" "${@:2}" >/tmp/client.log
    [[ $(</tmp/client.log) == *"$1"* ]]
    echo "ok: ${*:2}"
}

use_library() {
    local flags
    read -ra flags < <(pkg-config --cflags --libs geminga)
    tcc -o /tmp/send - "${flags[@]}" <<'END'
#include <geminga.h>
int main(void) {
    geminga_client *client = geminga_client_open("pulsar://127.0.0.1:6650", 0, 0);
    geminga_producer *producer = client ? geminga_producer_open(client, "events", 0, 0) : 0;
    geminga_payload payload = {.data = "by-library", .size = 10};
    return !producer || geminga_send(producer, &payload, 0, 0);
}
END
    prints '' /tmp/send
}

use_standalone() {
    local nng=(nngcat --req --dial tcp://127.0.0.1:5555 --raw --data)
    sed -i -E 's/^#([A-Za-z.]+=)/\1/' /etc/geminga/standalone.conf
    start standalone
    prints '' geminga admin topics create-subscription events -s all
    use_library
    prints '' kcat -b 127.0.0.1:9092 -P -t records <<<by-kafka
    prints '' mosquitto_pub -h 127.0.0.1 -q 1 -r -t door -m by-mqtt
    prints tasks amqp-declare-queue -s 127.0.0.1 -d -q tasks
    prints '' amqp-publish -s 127.0.0.1 -p -r tasks -b by-amqp
    prints 'ok id=' "${nng[@]}" 'publish events -- by-nng'
    kill -9 "${servers[0]}"
    wait "${servers[0]}" || servers=()

    start standalone
    prints by-library "${nng[@]}" 'receive events other wait=30'
    prints by-nng geminga consume events -s all -n 2
    prints by-kafka kcat -b 127.0.0.1:9092 -C -t records -e
    prints by-mqtt mosquitto_sub -h 127.0.0.1 -t door -C 1
    prints by-amqp amqp-get -s 127.0.0.1 -q tasks
    stop_all
    mv /var/lib/geminga /var/lib/geminga.standalone
}

use_cluster() {
    start meta
    start bookie
    start broker
    prints ok geminga admin brokers healthcheck
    stop_all
}

ip link set lo up
prints '' systemd-analyze verify --man=no "$units"/geminga-*.service
prints '# OK' geminga config check proxy /etc/geminga/proxy.conf
prints '# OK' geminga config check mqtt-front /etc/geminga/mqtt-front.conf
prints '' ls /usr/share/geminga/geminga.{rules.yaml,dashboard.json} /usr/share/doc/geminga/{CHANGELOG.md,docs/install.md}
use_standalone
use_cluster
prints '' dpkg --purge geminga libgeminga-dev libgeminga0
[[ ! -e /etc/geminga && -d /var/lib/geminga/meta ]]
