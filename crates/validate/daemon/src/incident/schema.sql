-- The incidents, which were added to format 1. Earlier versions ignore them, and can still use the database.

ALTER TABLE findings ADD COLUMN incident INTEGER;
ALTER TABLE findings ADD COLUMN stays_until INTEGER NOT NULL DEFAULT 0;  -- in that incident; see assign.rs
CREATE INDEX findings_of_incident ON findings (incident, gone);

CREATE TABLE incidents (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  place TEXT NOT NULL,                 -- tells apart objects of one name
  object TEXT NOT NULL,
  began INTEGER NOT NULL,
  resolved INTEGER,
  -- The rest summarizes its sightings.
  state TEXT NOT NULL DEFAULT 'pending',  -- pending, firing, recovering, resolved
  severity TEXT NOT NULL DEFAULT '',
  finding INTEGER NOT NULL DEFAULT 0   -- the most important one
);
CREATE UNIQUE INDEX open_incidents ON incidents (place, object) WHERE resolved IS NULL;

-- What one task has seen of an open incident. sighting.rs describes the columns.
CREATE TABLE sightings (
  incident INTEGER NOT NULL,
  task TEXT NOT NULL,
  scope TEXT NOT NULL,
  finding INTEGER NOT NULL,
  firing INTEGER NOT NULL,
  seen INTEGER NOT NULL,
  worse_since INTEGER,
  better_since INTEGER,
  healthy_since INTEGER,
  last_run_at INTEGER,
  PRIMARY KEY (incident, task, scope)
) WITHOUT ROWID;
CREATE INDEX sightings_of_task ON sightings (task, scope);

-- The alerts that are firing at each receiver. Only an incident that was adopted from an earlier version has several.
CREATE TABLE incident_alerts (
  incident INTEGER NOT NULL,
  receiver TEXT NOT NULL,
  alert TEXT NOT NULL,
  identity TEXT NOT NULL,              -- of the finding in its first notification
  PRIMARY KEY (incident, receiver, alert)
) WITHOUT ROWID;

-- Earlier versions had an alert per finding.
CREATE TABLE IF NOT EXISTS alerts (
  finding INTEGER NOT NULL, receiver TEXT NOT NULL, alert TEXT NOT NULL, PRIMARY KEY (finding, receiver)
) WITHOUT ROWID;

CREATE VIEW shown_incidents AS
  SELECT incidents.*, urgency, position FROM incidents JOIN shown_findings ON shown_findings.id = finding;
