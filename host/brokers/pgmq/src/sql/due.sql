-- The messages that are due. The index on `vt` skips those that are leased or delayed.
WHERE vt <= now() ORDER BY vt
