-- Sends numbered messages while `load.is_on`. Both versions of the handler log `<NUMBER>`.
DO $$
DECLARE
    number integer;
BEGIN
    LOOP
        UPDATE load SET sent = sent + 1 WHERE is_on RETURNING sent INTO number;
        EXIT WHEN NOT FOUND;
        PERFORM pgmq.send('orders', jsonb_build_object('do', 'log', 'text', '<' || number || '>'));
        COMMIT;
        PERFORM pg_sleep(0.02);
    END LOOP;
END $$
