import { sql } from "bun";
import { migrate } from "./database.ts";

process.on("SIGTERM", () => process.exit());
await migrate();

Bun.serve({
  port: 8080,
  routes: {
    "/orders": {
      GET: async () => Response.json(await sql`SELECT item, state FROM orders ORDER BY id`),
      async POST(request) {
        await sql`INSERT INTO orders (item) VALUES (${await request.text()})`;
        return new Response(null, { status: 201 });
      },
    },
  },
});
