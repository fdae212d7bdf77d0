// Bun's PostgreSQL client connects to DATABASE_URL at the first query.
import { sql } from "bun";

/** Waits for the database, and creates the table. The API and the worker both call it. */
export async function migrate(): Promise<void> {
  while (!(await sql`SELECT 1`.catch(({ message }) => console.log(`Waiting: ${message}`))))
    await Bun.sleep(250);
  await sql.begin(async (transaction) => {
    await transaction`SELECT pg_advisory_xact_lock(1)`;
    await transaction`CREATE TABLE IF NOT EXISTS orders (id serial, item text, state text DEFAULT 'new')`;
  });
}
