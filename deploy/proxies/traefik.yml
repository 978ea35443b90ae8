# Traefik 3.7, for its file provider.
# Serves the HTTP API of a cluster that has TLS and bearer tokens. See README.md beside this file.
tls:
  certificates:
    - {certFile: /etc/traefik/loquet/cert.pem, keyFile: /etc/traefik/loquet/key.pem}
http:
  routers:
    loquet:
      rule: PathPrefix(`/`)
      service: loquet
      middlewares: [next-node]
      tls: {}
    loquet-eventsource:
      rule: Path(`/v1/watch`) && Header(`Accept`, `text/event-stream`)
      service: loquet
      middlewares: [event-stream, reconnect, next-node]
      tls: {}
  middlewares:
    next-node:  # only after a failed connect, when nothing was sent
      retry: {attempts: 3}
    reconnect:
      errors: {status: ["502-504"], statusRewrites: {"502-504": 200}, service: noop@internal}
    event-stream:
      headers: {customResponseHeaders: {Content-Type: text/event-stream}}
  services:
    loquet:
      loadBalancer:
        serversTransport: loquet
        healthCheck: {path: /readyz, interval: 1s, timeout: 1s}
        servers:
          - url: https://10.0.0.1:7314
          - url: https://10.0.0.2:7314
          - url: https://10.0.0.3:7314
  serversTransports:
    loquet:
      rootCAs: [/etc/traefik/loquet/ca.pem]
      serverName: localhost  # a name in every node's certificate
      forwardingTimeouts: {dialTimeout: 2s}
