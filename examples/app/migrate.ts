// The migration of docs/database.md. It can run any number of times.
import { sql } from "bun";

await sql`CREATE TABLE IF NOT EXISTS notes (id serial PRIMARY KEY, text text NOT NULL)`;
await sql.close();
console.log("Migrated");
