"""One address in front of several brokers."""

import asyncio
import contextlib
import threading


class Balancer:
    """Forwards each connection to the next of `targets`, pairs of host and port, that accepts it. `forwarded`
    counts the bytes of both directions."""

    def __init__(self, targets, port=0):
        self.targets, self.loop, self.writers = targets, asyncio.new_event_loop(), set()
        self.forwarded = 0
        self.server = self.loop.run_until_complete(asyncio.start_server(self.serve, "127.0.0.1", port))
        self.port = self.server.sockets[0].getsockname()[1]
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    async def serve(self, *client):
        self.targets = self.targets[1:] + self.targets[:1]
        for target in self.targets:
            with contextlib.suppress(OSError):
                broker = await asyncio.open_connection(*target)
                await asyncio.gather(self.forward(client[0], broker[1]), self.forward(broker[0], client[1]))
                return
        client[1].close()

    async def forward(self, reader, writer):
        self.writers.add(writer)
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                self.forwarded += len(data)
                writer.write(data)
                await writer.drain()
        self.writers.remove(writer)
        writer.close()

    async def end(self):
        self.server.close()
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for writer in self.writers:
                writer.transport.abort()
            await asyncio.wait(tasks, timeout=0.1)
        self.loop.stop()

    def close(self):
        asyncio.run_coroutine_threadsafe(self.end(), self.loop)
        self.thread.join()
        self.loop.close()
