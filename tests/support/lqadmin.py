"""A loquetd whose admin interface is asked."""

import http.client
import json
import urllib.parse

from tests.support import lqserver, lqtls

PATIENCE = 20.0


class AdminServer(lqserver.Server):
    admin = None  # (host, port)
    tls = lqtls.CONTEXT  # with which it is asked; None: plain

    def ask(self, method, path, body=None, timeout=2.0):
        """(status, body): the body read as JSON if it is that, else as text. (0, "") when nobody answers."""
        if self.tls is None:
            connection = http.client.HTTPConnection(*self.admin, timeout=timeout)
        else:
            connection = http.client.HTTPSConnection(*self.admin, timeout=timeout, context=self.tls)
        try:
            headers = {"Content-Type": "application/json"} if method == "POST" else {}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        except OSError:
            return 0, ""
        except http.client.HTTPException:
            return 0, ""
        finally:
            connection.close()
        try:
            return response.status, json.loads(text)
        except ValueError:
            return response.status, text

    def see(self, route, **parameters):
        """The answer of /v1/ROUTE, which has to be 200."""
        status, body = self.ask("GET", f"/v1/{route}?{urllib.parse.urlencode(parameters)}", timeout=PATIENCE)
        if status != 200:
            raise lqserver.ServerTrouble(f"{route} {parameters}: {status} {body}")
        return body

    def pages(self, **parameters):
        page = self.see("locks", **parameters)
        yield page
        while page["next"] is not None:
            page = self.see("locks", after=page["next"], **parameters)
            yield page

    def force(self, key, token, **fields):
        """(status, result or error)"""
        path = "/v1/lock/release?" + urllib.parse.urlencode({"key": key})
        status, body = self.ask("POST", path, {"token": str(token), **fields}, timeout=PATIENCE)
        return status, body and body.get("result", body.get("error"))

    def reserve(self, key, verb="reserve", **fields):
        """(status, body)"""
        return self.ask("POST", f"/v1/lock/{verb}?" + urllib.parse.urlencode({"key": key}), fields, timeout=PATIENCE)

    def unreserve(self, key, **fields):
        return self.reserve(key, "unreserve", **fields)

    def samples(self):
        """The metrics: {name with its labels: value}."""
        lines = self.ask("GET", "/metrics", timeout=PATIENCE)[1].splitlines()
        return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if not line.startswith("#")}

    def logged(self, msg, **fields):
        """The first such line of the log, which has to come."""
        line = self.wait_for_log(lambda pairs: {"msg": msg, **fields}.items() <= pairs.items(), PATIENCE)
        if line is None:
            raise lqserver.ServerTrouble(f"did not log '{msg}' {fields}." + self.story())
        return line


class Single(AdminServer):
    """A single server with its admin interface on a free port."""

    def __init__(self, *options, **more):
        super().__init__("--admin", "127.0.0.1:0", *options, **more)

    def start(self):
        super().start()
        self.admin = lqserver.parse_address(self.logged("listening for admin")["address"])
        return self

    def admin_text(self):
        return "%s:%d" % self.admin
