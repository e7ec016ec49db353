-- The owner of the schema pgmq, unless the host may trust it. Through a function or a trigger, it
-- could run code with the host's role. No handler may be a superuser or have CREATEROLE.
(
    SELECT quote_ident(rolname) FROM pg_namespace JOIN pg_roles AS owner ON owner.oid = nspowner
    WHERE nspname = 'pgmq' AND NOT (rolname = current_user OR rolsuper OR rolcreaterole)
        -- `pg_has_role` is always true for a superuser.
        AND NOT EXISTS (
            SELECT FROM pg_auth_members WHERE roleid = owner.oid AND pg_get_userbyid(member) = current_user
        )
)
