"""The manual's recipes, and the database on which Django and Spring run those of docs/programs/protect-data.md."""

from tests.support import lqmanual

# Commits are slow, so that the next holder reads before any commit that follows its release.
ACCOUNTS = lqmanual.block("docs/programs/protect-data.md", "PostgreSQL", "CREATE").text + """
CREATE TABLE account (id int PRIMARY KEY, balance bigint);
INSERT INTO account VALUES (7, 0);
CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.03); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER delay AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION delay();
"""
BALANCE = "SELECT balance FROM account"
LATER_HOLDER = f"SELECT fence('accounts/7', {2**63 - 1})"
# The fence's row lock would hide a release that comes before the commit.
NO_FENCE = "CREATE OR REPLACE FUNCTION fence(given_resource text, given_token bigint) RETURNS void LANGUAGE sql AS ''"
