# A standalone for Pulsar, Kafka, MQTT and AMQP: docker compose up -d --wait
# It has no authentication, so only this computer can connect. packaging/compose has a cluster with monitoring.
services:
  geminga:
    build: .
    image: geminga
    restart: unless-stopped
    stop_grace_period: 1m
    environment:
      # A Kafka client connects to the address that its listener advertises. Other containers use geminga:29092.
      kafkaListeners: HOST://:9092,CONTAINERS://:29092
      kafkaProtocolMap: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
      kafkaAdvertisedListeners: HOST://localhost:${KAFKA_PORT:-9092},CONTAINERS://geminga:29092
    ports:
      - 127.0.0.1:${PULSAR_PORT:-6650}:6650
      - 127.0.0.1:${HTTP_PORT:-8080}:8080
      - 127.0.0.1:${KAFKA_PORT:-9092}:9092
      - 127.0.0.1:${MQTT_PORT:-1883}:1883
      - 127.0.0.1:${MQTT_WEBSOCKET_PORT:-8083}:8083
      - 127.0.0.1:${AMQP_PORT:-5672}:5672
      - 127.0.0.1:${AMQP_MANAGEMENT_PORT:-15672}:15672
      - 127.0.0.1:${NNG_PORT:-5555}:5555
    volumes:
      - data:/data

volumes:
  data:
