gem_folders(kafka mqtt nng pulsar websocket)
