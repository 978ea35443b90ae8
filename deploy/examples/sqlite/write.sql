-- Start every transaction by storing the token. If a later write depends on a transaction that only reads, store the token and commit
-- in that one too. write.sh runs this file under the lock.
BEGIN IMMEDIATE;
INSERT INTO fences VALUES ('report', :token) ON CONFLICT (resource) DO UPDATE SET token = excluded.token;
UPDATE report SET runs = runs + 1 WHERE id = 7;
COMMIT;
