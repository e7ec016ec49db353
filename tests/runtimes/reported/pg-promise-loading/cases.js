// pg-promise loads internal files of pg, such as pg/lib/utils. Formatting a query needs no database.
import pgPromise from "pg-promise";

export function formatsQuery() {
  const { as, helpers } = pgPromise();
  return [
    as.format("SELECT * FROM orders WHERE customer = $1 AND id IN ($2:csv)", ["O'Neil", [1, 2]]),
    helpers.insert({ id: 7, tags: ["new"] }, null, "orders"),
  ];
}
