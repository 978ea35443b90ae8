#!/bin/sh
# Reboots this host when its turn comes. Run it as root on each of twenty web hosts, for example at the end of your update
# script. Two hosts reboot at once, and two more every 15 minutes. `loquet show reboots/web` lists whose turn it is.
#
# --limit 2            lets two hosts hold the key together. Use the same limit on every host.
# --keep-at-least 15m  keeps a host's lock while that host is down. `systemctl reboot` returns before the reboot happens, so
#                      without this option all hosts would go down together. Choose more than a host needs to shut down, boot
#                      and serve again. The servers refuse more than their max_lease.
# --wait 6h            must outlast the queue. The last two of twenty hosts wait for nine turns. A host whose wait ends does
#                      not reboot, and exits with 75 (the lock is held).
#
# Nothing checks that a host came back, so a kernel that does not boot would take down two more hosts in every turn. Try the
# update on one host first, and alert on hosts that are down. To stop further reboots, and later to let them continue:
#
#     loquet reserve reboots/web --reason 'web-7 did not come back'
#     loquet unreserve reboots/web
#
# Do not use this script for the machines of the Loquet servers, which must stay available to count the turns.
exec loquet run --wait 6h --limit 2 --keep-at-least 15m reboots/web -- systemctl reboot
