"""Runs the Django view of docs/programs/web-apps.md in gunicorn on PostgreSQL, and counts the deposits that remain."""

from tests.clients.apps.appcase import BIN, TIMEOUT, AppCase
from tests.clients.fencing import recipes
from tests.support import lqmanual
from tests.support.lqpostgres import Postgres

MODELS = """from django.db import models
class Account(models.Model):
    balance = models.BigIntegerField()
    class Meta:
        db_table = "account"
"""


def write_bank(folder, view):
    (folder / "bank").mkdir()
    for name, text in (("__init__", ""), ("models", MODELS), ("views", view)):
        (folder / f"bank/{name}.py").write_text(text)


class Django(AppCase):
    def check_deposits(self, path, count, status, balance):
        for _ in range(count):
            self.get(path)
        self.check({request.result(TIMEOUT) for request in self.requests[-count:]} == {status}, f"a response was not {status}")
        self.assertEqual(int(self.database.query(recipes.BALANCE)), balance)

    def test_every_accepted_deposit_remains(self):
        self.database = self.enterContext(Postgres()).create()
        self.database.query(recipes.ACCOUNTS)
        write_bank(self.folder, lqmanual.block("docs/programs/web-apps.md", "Django").text)
        fd = self.listen()
        master = self.start(BIN / "gunicorn", "--preload", "--workers", 4, "--bind", f"fd://{fd}", "django_bank", pass_fds=[fd],
                            **self.database.environment)
        self.check_deposits("deposit", 40, status=200, balance=40)
        self.database.query(recipes.LATER_HOLDER)
        self.check_deposits("deposit", 1, status=500, balance=40)
        self.assertIn("stale token", self.output())
        self.database.query(recipes.NO_FENCE)
        self.check_deposits("deposit", 40, status=200, balance=80)
        self.check_deposits("nested", 1, status=500, balance=80)
        self.assertIn("RuntimeError: A durable atomic block cannot be nested", self.output())
        master.terminate()
        master.wait(TIMEOUT)
