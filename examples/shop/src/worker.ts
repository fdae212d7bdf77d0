import { sql } from "bun";
import { migrate } from "./database.ts";

process.on("SIGTERM", () => process.exit());
await migrate();

for (;;) {
  const orders = await sql`UPDATE orders SET state = 'shipped' WHERE state = 'new' RETURNING item`;
  for (const { item } of orders) console.log(`Shipped ${item}`);
  await Bun.sleep(200);
}
