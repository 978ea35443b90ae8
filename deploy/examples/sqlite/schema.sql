-- Run this once. The trigger refuses a token below the stored one. See write.sql.
CREATE TABLE fences (resource TEXT PRIMARY KEY, token INTEGER NOT NULL CHECK (typeof(token) = 'integer'));

CREATE TRIGGER fence BEFORE UPDATE ON fences WHEN NEW.token < OLD.token
BEGIN
    SELECT RAISE(ABORT, 'stale token');
END;
