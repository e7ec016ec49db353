SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.pumphouse_marks (
    scope text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    expires_at timestamp with time zone NOT NULL,
    kept_until timestamp with time zone,
    id_hash bigint,
    messages bytea DEFAULT '\x'::bytea NOT NULL
);
COMMENT ON TABLE public.pumphouse_marks IS 'acme/ledger';
INSERT INTO public.pumphouse_marks VALUES ('scopes of acme/ledger', 'ledger', '2200-01-01 00:00:00+00', NULL, NULL, '\x6c656467657220656d626564646564206c6564676572');
INSERT INTO public.pumphouse_marks VALUES ('acme/ledger/acme/ledger', '1', '2200-01-01 00:00:00+00', NULL, 7707452643247306122, '\x0100000000000000066576656e7473000000000000000a746578742f706c61696e00000000000000016b00000000000000000000000000000006626f6f6b6564000000000000000200000000000000016100000000000000000162000000000000000f6964656d706f74656e63792d6b65790000000000000000203435653539613165626261353135316535353134333132656563396430396632');
ALTER TABLE ONLY public.pumphouse_marks
    ADD CONSTRAINT pumphouse_marks_pkey PRIMARY KEY (scope, key);
CREATE INDEX pumphouse_marks_scope_expires_at_idx ON public.pumphouse_marks USING btree (scope, expires_at);
