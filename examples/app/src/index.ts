// The application of docs/tutorial.md. Bun serves the default export on port 3000.
import { hostname } from "node:os";
import { Hono } from "hono";
import { greeting } from "./greeting.ts";
import { addNote } from "./notes.ts";
import { countVisit } from "./visits.ts";

export default new Hono()
  .get("/", (c) => c.text(`${greeting(hostname())}\n`))
  .get("/visits", (c) => c.text(`Visit ${countVisit()} to ${hostname()}\n`))
  .post("/notes", async (c) => c.text(`Note ${await addNote(await c.req.text())}\n`));
