// @needs linux
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "./ports.ts";

test("free ports are distinct, can be bound, and are outside the ephemeral range", () => {
  const ports = [...freePorts(200), ...freePorts(200)];
  expect(new Set(ports).size).toBe(400);
  const ephemeral = Number(
    readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8").split(/\s+/)[0],
  );
  expect(ports.filter((port) => port >= ephemeral)).toEqual([]);
  const [port] = freePorts(1);
  const listener = Bun.listen({ hostname: "127.0.0.1", port: port!, socket: { data() {} } });
  expect(listener.port).toBe(port!);
  listener.stop(true);
});

test("a process does not get a port that another was given and has not bound", async () => {
  // Both processes draw the same numbers.
  const program = `
    const { seeded } = await import(${JSON.stringify(join(import.meta.dir, "seed.ts"))});
    const { freePort } = await import(${JSON.stringify(join(import.meta.dir, "ports.ts"))});
    Math.random = seeded();
    console.log(freePort());
    await Bun.stdin.text();`;
  const start = () => Bun.spawn([process.execPath, "-e", program], { stdin: "pipe" });
  const portOf = async ({ stdout }: ReturnType<typeof start>): Promise<number> =>
    Number(Buffer.from((await stdout.getReader().read()).value!));
  await using first = start();
  const taken = await portOf(first);
  await using second = start();
  expect(await portOf(second)).not.toBe(taken);
});
