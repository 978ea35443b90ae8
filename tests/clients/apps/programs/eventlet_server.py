"""Serves wsgi_app with eventlet on the listening socket whose descriptor is the argument, until SIGTERM."""

import eventlet

eventlet.monkey_patch()

import signal  # noqa: E402
import socket  # noqa: E402
import sys  # noqa: E402

import eventlet.wsgi  # noqa: E402
import wsgi_app  # noqa: E402

signals = []
signal.signal(signal.SIGTERM, lambda number, frame: signals.append(number))
server = eventlet.spawn(eventlet.wsgi.server, socket.socket(fileno=int(sys.argv[1])), wsgi_app.application)
while not signals:
    eventlet.sleep(0.1)
server.kill()
