"""A reverse proxy that serves a node's admin port under a path, notes what is asked, and can delay or lose answers.
With an SSL context, it connects with TLS, and its users share that identity."""

import contextlib
import http.client
import http.server
import json
import threading
import time

PATH = "/tools/loquet/"


class Handler(http.server.BaseHTTPRequestHandler):
    def forward(self):
        self.server.requests.append((time.monotonic(), self.path))
        if not self.path.startswith(PATH):
            self.send_error(404)
            return
        self.server.passes.wait(60)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.suppress(OSError), contextlib.closing(self.server.connect()) as upstream:
            upstream.request(self.command, "/" + self.path.removeprefix(PATH), body or None, dict(self.headers))
            self.answer(upstream.getresponse())

    def answer(self, response):
        if self.command == "POST" and self.server.loses_decisions:
            self.send_error(502)
            return
        body = response.read()
        if self.server.edit_status and self.path.endswith("/status"):
            body = json.dumps(self.server.edit_status(json.loads(body))).encode()
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            self.send_header(name, len(body) if name == "Content-Length" else value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = forward

    def log_message(self, *unused):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, node, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.node, self.tls = node, tls
        self.url = f"http://127.0.0.1:{self.server_port}{PATH}"
        self.requests = []
        self.loses_decisions = False
        self.edit_status = None
        self.passes = threading.Event()  # while it is cleared, requests wait
        self.passes.set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *unused):
        self.passes.set()
        self.shutdown()
        self.server_close()

    def connect(self):
        if self.tls is None:
            return http.client.HTTPConnection(*self.node.admin)
        return http.client.HTTPSConnection(*self.node.admin, context=self.tls)

    def rounds(self):
        """When the status was asked for."""
        return [at for at, path in self.requests if path.endswith("/status")]
