#!/bin/sh
# The image's health check. It asks /livez, not /readyz: some engines restart unhealthy containers, which does not help a
# node that is waiting for its peers.
admin=${LOQUETD_ADMIN-127.0.0.1:7313}
case $admin in
'' | *:0) exec echo "not checked, because LOQUETD_ADMIN names no port" ;;
0.0.0.0:* | '[::]':* | '*':*) admin=127.0.0.1:${admin##*:} ;; # A container may have no IPv6 loopback address.
esac
exec wget -q -Y off -O - "http://$admin/livez"
