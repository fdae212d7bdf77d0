import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, lacks } from "../../testing/needs.ts";
import { TestHost } from "../testing/host.ts";
import { runPod, startContainer } from "../testing/pods.ts";

test.skipIf(lacks(...containers))("a CDI device's poststart hook runs once", async () => {
  await using host = await new TestHost().up();
  await host.busybox();
  const kind = `example.com/test-${host.id}`;
  const calls = join(host.dir, "calls");
  const hook = {
    hookName: "poststart",
    path: "/bin/sh",
    args: ["sh", "-c", 'echo ran >>"$0"', calls],
  };
  const devices = [{ name: "device", containerEdits: { hooks: [hook] } }];
  const file = `/var/run/cdi/${host.id}.json`;
  mkdirSync("/var/run/cdi", { recursive: true });
  using _ = { [Symbol.dispose]: () => rmSync(file, { force: true }) };
  writeFileSync(file, JSON.stringify({ cdiVersion: "0.5.0", kind, devices }));

  const CDIDevices = [{ name: `${kind}=device` }];
  await startContainer(host, await runPod(host), "sleep 1000", { CDIDevices });
  expect(readFileSync(calls, "utf8")).toBe("ran\n");
});
