gem_folders(kafka nng pulsar websocket)
