import { expect, test } from "bun:test";
import { canConnect } from "./can-connect.ts";

test("an IPv6 address may have the brackets of a URL", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  // A mapped address needs no IPv6 address on the loopback interface.
  expect(await canConnect({ host: "[::ffff:127.0.0.1]", port: server.port }, 60_000)).toBe(true);
});
