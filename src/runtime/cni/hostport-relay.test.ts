// @needs linux
import { expect, test } from "bun:test";
import { freePort } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
import { RelayedHostPorts } from "./hostport-relay.ts";

test("a host port is closed by stop, so that the next process can open it", async () => {
  using pod = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("pod") });
  const hostPort = freePort();
  const mapping = { hostPort, containerPort: pod.port!, protocol: "tcp", hostIP: "127.0.0.1" };
  const clusterId = crypto.randomUUID().slice(0, 8);
  await using stack = new AsyncDisposableStack();
  for (let i = 0; i < 2; i++) {
    const ports = new RelayedHostPorts();
    stack.defer(() => ports.remove(clusterId, "sandbox"));
    await ports.add(clusterId, "sandbox", ["127.0.0.1"], [], [mapping]);
    const get = async () =>
      (await fetch(`http://127.0.0.1:${hostPort}`, { keepalive: false })).text();
    await eventually(async () => expect(await get()).toBe("pod"));
    await ports.stop();
    await expect(get()).rejects.toThrow();
    expect(ports.areMissing(clusterId, "sandbox")).toBe(true);
  }
});
