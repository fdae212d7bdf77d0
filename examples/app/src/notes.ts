// Bun's PostgreSQL client connects to DATABASE_URL at the first query.
import { sql } from "bun";

/** Stores a note, and returns its number. */
export const addNote = async (text: string): Promise<number> => {
  const [note] = await sql`INSERT INTO notes (text) VALUES (${text}) RETURNING id`;
  return note.id;
};
