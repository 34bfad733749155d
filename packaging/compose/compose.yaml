# A cluster on one computer, with Prometheus and Grafana. In the root of the checkout:
#   docker build -t geminga .
#   docker compose -f packaging/compose/compose.yaml up -d --wait
# It has no authentication, so only this computer can connect:
#   Pulsar 6650; admin API 8080; Kafka 9092, 9093; MQTT 1883, 1884; AMQP 5672, 5673
#   console 8081; Prometheus 9090; Grafana 3000
# Other containers of its network use broker1 and broker2, for Kafka with port 29092.
name: geminga-cluster

x-server: &server
  image: geminga
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m

x-meta: &meta
  <<: *server
  configs: [zoo.cfg]

x-bookie: &bookie
  <<: *server
  entrypoint: [sh, -c]
  command:
    - geminga init --if-missing --config /bookkeeper.conf && exec geminga bookie --config /bookkeeper.conf
  configs: [bookkeeper.conf]
  depends_on:
    meta1: {condition: service_healthy}

x-broker: &broker
  <<: *server
  command: [broker, --config, /broker.conf]
  configs: [broker.conf]
  depends_on:
    bookie1: {condition: service_healthy}
    bookie2: {condition: service_healthy}
    bookie3: {condition: service_healthy}

services:
  meta1:
    <<: *meta
    command: [meta, --config, /zoo.cfg, --geminga.myid=1]
    volumes: [meta1:/data]
  meta2:
    <<: *meta
    command: [meta, --config, /zoo.cfg, --geminga.myid=2]
    volumes: [meta2:/data]
  meta3:
    <<: *meta
    command: [meta, --config, /zoo.cfg, --geminga.myid=3]
    volumes: [meta3:/data]

  bookie1:
    <<: *bookie
    environment: {advertisedAddress: bookie1}
    volumes: [bookie1:/data]
  bookie2:
    <<: *bookie
    environment: {advertisedAddress: bookie2}
    volumes: [bookie2:/data]
  bookie3:
    <<: *bookie
    environment: {advertisedAddress: bookie3}
    volumes: [bookie3:/data]

  broker1:
    <<: *broker
    environment:
      advertisedAddress: broker1
      kafkaAdvertisedListeners: HOST://localhost:9092,CONTAINERS://broker1:29092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:1883:1883", "127.0.0.1:5672:5672", "127.0.0.1:8081:8080"]
  broker2:
    <<: *broker
    environment:
      advertisedAddress: broker2
      kafkaAdvertisedListeners: HOST://localhost:9093,CONTAINERS://broker2:29092
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:1884:1883", "127.0.0.1:5673:5672"]

  # Clients of Pulsar and of the admin API cannot resolve the names of the brokers from outside.
  proxy:
    <<: *server
    command: [proxy]
    environment:
      brokerServiceURL: pulsar://broker1:6650,broker2:6650
      brokerWebServiceURL: http://broker1:8080,broker2:8080
    healthcheck:
      test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://127.0.0.1:8080/status.html"]
    ports: ["127.0.0.1:6650:6650", "127.0.0.1:8080:8080"]
    depends_on:
      broker1: {condition: service_healthy}
      broker2: {condition: service_healthy}

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    configs:
      - {source: prometheus.yml, target: /etc/prometheus/prometheus.yml}
      - {source: geminga.rules.yaml, target: /etc/prometheus/geminga.rules.yaml}
    volumes: [prometheus:/prometheus]
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/dashboards/geminga.json
    configs:
      - {source: grafana-datasource.yaml, target: /etc/grafana/provisioning/datasources/prometheus.yaml}
      - {source: grafana-dashboards.yaml, target: /etc/grafana/provisioning/dashboards/geminga.yaml}
      - {source: geminga.dashboard.json, target: /etc/dashboards/geminga.json}
    ports: ["127.0.0.1:3000:3000"]

configs:
  zoo.cfg: {file: zoo.cfg}
  bookkeeper.conf: {file: bookkeeper.conf}
  broker.conf: {file: broker.conf}
  prometheus.yml: {file: prometheus.yml}
  grafana-datasource.yaml: {file: grafana-datasource.yaml}
  grafana-dashboards.yaml: {file: grafana-dashboards.yaml}
  geminga.rules.yaml: {file: ../../k8s/chart/files/geminga.rules.yaml}
  geminga.dashboard.json: {file: ../../k8s/chart/files/geminga.dashboard.json}

volumes:
  meta1:
  meta2:
  meta3:
  bookie1:
  bookie2:
  bookie3:
  prometheus:
