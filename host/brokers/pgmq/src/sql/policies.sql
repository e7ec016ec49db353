-- What row-level security lets the host's role do with `command` on the table `relation`.
(
    SELECT NOT row_security_active(relation.oid)
            OR coalesce(bool_or(polpermissive AND condition IS NOT NULL), false) AS allows_some,
        NOT row_security_active(relation.oid)
            OR coalesce(bool_or(polpermissive AND is_true) AND bool_and(polpermissive OR is_true), false) AS allows_all
    FROM pg_policy,
        pg_get_expr(coalesce(polwithcheck, polqual), polrelid) AS for_new_rows,
        coalesce(CASE command WHEN 'INSERT' THEN for_new_rows ELSE pg_get_expr(polqual, polrelid) END) AS condition,
        coalesce(condition = 'true' AND (command <> 'UPDATE' OR for_new_rows = 'true')) AS is_true
    WHERE polrelid = relation.oid
        AND polcmd::text IN ('*', translate(left(command, 1), 'SIUD', 'rawd'))
        AND EXISTS (SELECT FROM unnest(polroles) AS role WHERE role = 0 OR pg_has_role(role, 'USAGE'))
) AS policies
