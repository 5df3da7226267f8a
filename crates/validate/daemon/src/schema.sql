-- Format 1 of the state of `seaworthy serve`. Times are seconds since 1970. store.rs adds columns to `findings`,
-- and the tables of timeline.rs, trends.rs and incident/schema.sql.

CREATE TABLE tasks (
  task TEXT PRIMARY KEY,
  schedule TEXT NOT NULL,
  due INTEGER,                         -- the next time of its schedule
  planned INTEGER NOT NULL,            -- when `due` was set
  added INTEGER NOT NULL,              -- when it got this schedule
  succeeded INTEGER,                   -- when a run last came to a verdict
  first_succeeded INTEGER,
  removed INTEGER
);

-- Triggers that have had their first list.
CREATE TABLE triggers (trigger TEXT PRIMARY KEY);

-- What a trigger last saw of an object.
CREATE TABLE records (
  trigger TEXT NOT NULL,
  uid TEXT NOT NULL,
  generation TEXT NOT NULL,
  PRIMARY KEY (trigger, uid)
);

-- What a trigger has seen and no run has taken yet.
CREATE TABLE events (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  task TEXT NOT NULL,
  trigger TEXT NOT NULL,
  uid TEXT NOT NULL,
  cause TEXT NOT NULL,
  variables TEXT NOT NULL,             -- a JSON object, or empty
  waits_for TEXT NOT NULL,             -- conditions, kubelets, probes, delay
  since INTEGER NOT NULL,
  address TEXT NOT NULL DEFAULT '',    -- where probes go
  upgrade_began INTEGER,
  upgrade_from TEXT,
  kubelets_behind INTEGER,
  UNIQUE (trigger, uid)
);

CREATE TABLE runs (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  task TEXT NOT NULL,
  command TEXT NOT NULL,               -- its first word; the others may hold passwords
  cause TEXT NOT NULL,
  variables TEXT NOT NULL,
  upgrade_began INTEGER,
  state TEXT NOT NULL,                 -- queued, running, stopping; then pass, warn, fail, error, stopped
  queued INTEGER NOT NULL,
  started INTEGER,
  ended INTEGER,
  exit_code INTEGER,
  summary TEXT NOT NULL DEFAULT '',
  changes INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX runs_of_task ON runs (task, id);
CREATE INDEX runs_by_state ON runs (state, id);
CREATE UNIQUE INDEX one_queued_run ON runs (task) WHERE state = 'queued';

-- The last result of each check. Runs of one task with other variables look at other things: they have another scope.
CREATE TABLE checks (
  task TEXT NOT NULL,
  scope TEXT NOT NULL,
  name TEXT NOT NULL,
  command TEXT NOT NULL,
  layer TEXT NOT NULL,
  stages TEXT NOT NULL,
  outcome TEXT NOT NULL,
  errors INTEGER NOT NULL,
  failures INTEGER NOT NULL,           -- runs in a row
  last_seen INTEGER NOT NULL,
  PRIMARY KEY (task, scope, name)
);

-- A finding from its first run to its end. If it comes back, it gets another row.
CREATE TABLE findings (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  task TEXT NOT NULL,
  scope TEXT NOT NULL,
  identity TEXT NOT NULL,
  check_name TEXT NOT NULL,
  code TEXT NOT NULL,
  outcome TEXT NOT NULL,
  standing TEXT NOT NULL,
  stages TEXT NOT NULL,
  namespace TEXT NOT NULL,
  subject TEXT NOT NULL,
  title TEXT NOT NULL,
  why TEXT NOT NULL,
  remedy TEXT NOT NULL,
  errors TEXT NOT NULL,                -- a digest of what its check could not look at when it was last found
  first_seen INTEGER NOT NULL,
  last_seen INTEGER NOT NULL,
  first_run INTEGER NOT NULL,
  last_run INTEGER NOT NULL,           -- the last that found it, or the one that found it gone
  gone INTEGER,
  is_regression INTEGER NOT NULL DEFAULT 0
);
CREATE UNIQUE INDEX open_findings ON findings (task, scope, identity) WHERE gone IS NULL;
CREATE INDEX gone_findings ON findings (last_run) WHERE gone IS NOT NULL;

-- Notifications that were not taken yet.
CREATE TABLE outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, receiver TEXT NOT NULL, body TEXT NOT NULL);

CREATE TABLE counters (
  name TEXT NOT NULL,                  -- runs, skips, notifications
  owner TEXT NOT NULL,                 -- a task or a receiver
  label TEXT NOT NULL,
  count INTEGER NOT NULL,
  PRIMARY KEY (name, owner, label)
);

-- What the page and the metrics show: nothing of tasks that are gone.
CREATE VIEW shown_checks AS SELECT * FROM checks WHERE task NOT IN (SELECT task FROM tasks WHERE removed);
CREATE VIEW shown_findings AS SELECT * FROM findings WHERE task NOT IN (SELECT task FROM tasks WHERE removed);
CREATE VIEW last_runs AS SELECT * FROM runs WHERE id IN
  (SELECT (SELECT max(id) FROM runs WHERE task = tasks.task AND exit_code NOT NULL) FROM tasks WHERE removed IS NULL);

PRAGMA user_version = 1;
