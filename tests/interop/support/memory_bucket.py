"""A store with the S3 protocol for small objects, which a test can hang, restrict and look into."""

import http.server
import re
import threading
import urllib.parse


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def log_message(self, *_):
        pass

    def is_denied(self, query):
        return self.command in self.server.denied or "uploads" in query

    def respond(self):
        store = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urllib.parse.urlsplit(self.path)
        signer = re.search("Credential=([^/]*)/", self.headers.get("Authorization", ""))
        store.signers.append(signer and signer[1])
        store.is_awake.wait()
        if store.key_id not in (None, signer and signer[1]) or self.is_denied(url.query):
            status, headers, data = 403, {}, b"<Error><Code>AccessDenied</Code></Error>"
        else:
            status, headers, data = self.carry_out(url.path.split("/", 2)[2], body)
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(data)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data)

    def carry_out(self, key, body):
        objects = self.server.claims if key.startswith("geminga-claim-") else self.server.objects
        if self.command == "PUT":
            objects[key] = body, {name: value for name, value in self.headers.items() if "-meta-" in name}
            return 200, {}, b""
        if self.command == "DELETE":
            objects.pop(key, None)
            return 204, {}, b""
        if key not in objects:
            return 404, {}, b"<Error><Code>NoSuchKey</Code></Error>"
        data, fields = objects[key]
        if "Range" not in self.headers:
            return 200, fields, data
        low, high = (int(number) for number in re.findall(r"\d+", self.headers["Range"]))
        part = data[low:high + 1]
        return 206, {**fields, "Content-Range": f"bytes {low}-{low + len(part) - 1}/{len(data)}"}, part

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond


class MemoryBucket(http.server.ThreadingHTTPServer):
    """Never permits to list unfinished uploads, as the rights that are usual for Pulsar."""

    def __init__(self, key_id=None, handler=Handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.key_id = key_id  # the only one that is accepted
        self.objects, self.claims, self.signers, self.denied = {}, {}, [], ()
        self.is_awake = threading.Event()
        self.is_awake.set()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        pass  # the broker has given up a request

    def __exit__(self, *_):
        self.is_awake.set()
        self.shutdown()
        self.server_close()

    def policy(self):
        keys = {"s3ManagedLedgerOffloadCredentialId": self.key_id, "s3ManagedLedgerOffloadCredentialSecret": "theirs"}
        return {"managedLedgerOffloadDriver": "aws-s3", "s3ManagedLedgerOffloadBucket": "bucket",
                "s3ManagedLedgerOffloadServiceEndpoint": self.url, **(keys if self.key_id else {})}
