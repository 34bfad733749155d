gem_folders(amqp kafka mqtt nng pulsar websocket)
