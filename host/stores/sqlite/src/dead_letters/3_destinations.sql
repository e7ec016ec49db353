-- A job reads each destination's entries separately, and there may be thousands of destinations.
CREATE INDEX entries_by_destination ON entries (destination, rejected_at) WHERE state != 2;
