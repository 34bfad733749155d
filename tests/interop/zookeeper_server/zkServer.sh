#!/usr/bin/env bash
# Runs `$GEMINGA meta` for test suites that start Apache ZooKeeper, as `zkServer.sh start-foreground zoo.cfg` or as
# `java FLAG… QuorumPeerMain zoo.cfg`. The server reads settings in flags of the JVM from SERVER_JVMFLAGS.
export SERVER_JVMFLAGS="-Djute.maxbuffer=0xfffff ${SERVER_JVMFLAGS:-} $*"  # ZooKeeper's own limit, not that of Pulsar
exec "$GEMINGA" meta --config "${!#}" --client-port-address 127.0.0.1 --secure-client-port-address 127.0.0.1 \
    --admin.server-address 127.0.0.1
