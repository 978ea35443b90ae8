"""The manual's recipes, and the database on which Django and Spring run those of docs/transactions.md."""

import re

from tests.support.lqprograms import ROOT


def snippets(title: str, page: str = "docs/fencing.md") -> list[str]:
    section = (ROOT / page).read_text(encoding="utf-8").partition(f"\n## {title}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S)


# Commits are slow, so that the next holder reads before any commit that follows its release.
ACCOUNTS = snippets("PostgreSQL")[0] + """
CREATE TABLE account (id int PRIMARY KEY, balance bigint);
INSERT INTO account VALUES (7, 0);
CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.03); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER delay AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION delay();
"""
BALANCE = "SELECT balance FROM account"
LATER_HOLDER = f"SELECT fence('accounts/7', {2**63 - 1})"
# The fence's row lock would hide a release that comes before the commit.
NO_FENCE = "CREATE OR REPLACE FUNCTION fence(given_resource text, given_token bigint) RETURNS void LANGUAGE sql AS ''"
