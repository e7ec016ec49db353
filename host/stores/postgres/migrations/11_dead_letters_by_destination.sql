-- A job reads each destination's entries separately, and there may be thousands of destinations.
CREATE INDEX dead_letters_by_destination
ON pumphouse.dead_letters (destination, rejected_at, sequence) WHERE state != 2;
