"""A reverse proxy that serves a node's admin port under a path, notes what is asked, and can lose answers."""

import contextlib
import http.client
import http.server
import threading
import time

PATH = "/tools/loquet/"


class Handler(http.server.BaseHTTPRequestHandler):
    def forward(self):
        self.server.requests.append((time.monotonic(), self.path))
        if not self.path.startswith(PATH):
            self.send_error(404)
            return
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(*self.server.node.admin)) as upstream:
            upstream.request(self.command, "/" + self.path.removeprefix(PATH), body or None, dict(self.headers))
            self.answer(upstream.getresponse())

    def answer(self, response):
        if self.command == "POST" and self.server.loses_decisions:
            self.send_error(502)
            return
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.read())

    do_GET = do_POST = forward

    def log_message(self, *unused):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Handler)
        self.node = node
        self.url = f"http://127.0.0.1:{self.server_port}{PATH}"
        self.requests = []
        self.loses_decisions = False
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *unused):
        self.shutdown()
        self.server_close()

    def rounds(self):
        """When the status was asked for."""
        return [at for at, path in self.requests if path.endswith("/status")]
