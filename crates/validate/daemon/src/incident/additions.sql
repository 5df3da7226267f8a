-- Later additions to format 1. Earlier versions ignore them, and can still use the database.

ALTER TABLE runs ADD COLUMN is_for_rollouts INTEGER NOT NULL DEFAULT 0;

-- Alerts are based on the metrics of checks and findings, so only tasks with `notify: incidents` have those.
ALTER TABLE tasks ADD COLUMN is_alerting INTEGER NOT NULL DEFAULT 1;
CREATE VIEW alerting_checks AS SELECT * FROM shown_checks WHERE task IN (SELECT task FROM tasks WHERE is_alerting);
CREATE VIEW alerting_findings AS SELECT * FROM shown_findings WHERE task IN (SELECT task FROM tasks WHERE is_alerting);

-- That of the incident's object. Its symptoms may be in other namespaces.
ALTER TABLE incidents ADD COLUMN namespace TEXT NOT NULL DEFAULT '';
UPDATE incidents SET namespace = ifnull((SELECT namespace FROM findings WHERE incident = incidents.id AND
  (label = incidents.object OR instr(incidents.object, ' ' || findings.namespace || '/'))), '');

-- The problems that a firing sighting has had recently. See problem.rs.
CREATE TABLE known_problems (
  incident INTEGER NOT NULL,
  task TEXT NOT NULL,
  scope TEXT NOT NULL,
  code TEXT NOT NULL,
  severity TEXT NOT NULL,
  last_seen INTEGER NOT NULL,
  PRIMARY KEY (incident, task, scope, code, severity)
) WITHOUT ROWID;
