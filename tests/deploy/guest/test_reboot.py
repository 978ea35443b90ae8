"""Reboots a machine that runs the shipped units and the manual's scheduler."""

from tests.deploy.guest.guest import GuestCase
from tests.support import lqmanual

# It stops slowly, so that a server that did not wait for it would be gone before the release.
SCHEDULER = """#!/bin/sh
trap 'sleep 10; exit 0' TERM
echo $LOQUET_TOKEN >/run/token
while true; do sleep 1; done
"""


class Reboot(GuestCase):
    def token_of_scheduler(self):
        self.guest.until("test -s /run/token")
        return int(self.guest.type("cat /run/token"))

    def test_a_durable_server_and_its_jobs_return(self):
        guest = self.guest
        (guest.source / "scheduler").write_text(SCHEDULER)
        (guest.source / "scheduler.service").write_text(lqmanual.block("docs/jobs/run.md", "A systemd service", "# scheduler").text)
        guest.boot()
        guest.install()
        guest.type("systemd-sysusers $PWD/deploy/debian/*.sysusers && install -D -m 644 -t /etc/loquet deploy/debian/loquetd.conf")
        guest.type("cp deploy/loquetd.service deploy/loquet-backup.* scheduler.service /etc/systemd/system")
        guest.type("systemctl enable --now loquetd")
        guest.page = "docs/install/servers.md"
        guest.section("Keep the single server")
        # No lease ends during the test, so only a release can free the scheduler's key.
        guest.type("""echo 'lease = "1h";' >/etc/loquet/loquet.conf""")
        guest.type("install -D -t /srv/app scheduler && systemctl enable --now scheduler")
        before = self.token_of_scheduler()
        kept = guest.type("loquet acquire --wait 10m kept").split()[-1]

        guest.reboot()
        guest.until(f"loquet check kept {kept}")
        guest.type(f"loquet check scheduler {before}", status=76)
        self.assertGreater(self.token_of_scheduler(), before)
        guest.type("systemctl is-active loquet-backup.timer && systemctl start loquet-backup")
        self.assertEqual(guest.type("systemctl list-units --no-legend --failed 'loquet*' scheduler.service"), "")
