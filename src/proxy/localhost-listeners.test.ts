// @needs linux
import { expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import type { Logger } from "../platform/log.ts";
import { LocalhostListeners } from "./localhost-listeners.ts";
import type { ServicePort } from "./service-ports.ts";

/** Starts a backend that responds with its name. */
async function backend(name: string) {
  const server = createServer((socket) => socket.end(name)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const close = () => new Promise((resolve) => server.close(resolve));
  return { ip: "127.0.0.1", port: (server.address() as AddressInfo).port, local: true, close };
}

test("a TCP NodePort is forwarded while it has endpoints, as soon as its port is free", async () => {
  const [a, b, holder] = await Promise.all([backend("a"), backend("b"), backend("holder")]);
  let failures = 0;
  const metrics = {
    setListenerCount() {},
    observeKernel() {},
    listenFailed: () => void failures++,
  };
  const listeners = new LocalhostListeners("IPv4", {
    log: { error() {} } as unknown as Logger,
    metrics,
  });
  const sync = (overrides: Partial<ServicePort>) =>
    listeners.sync([
      {
        nodePort: holder.port,
        protocol: "tcp",
        cluster: [a],
        local: [b],
        ...overrides,
      } as ServicePort,
    ]);
  const probe = () =>
    text(connect(holder.port, "127.0.0.1")).catch((error: NodeJS.ErrnoException) => error.code);
  try {
    await sync({});
    expect([await probe(), failures]).toEqual(["holder", 1]);
    await holder.close();
    await sync({});
    expect(await probe()).toBe("a");
    await sync({ externalPolicyLocal: true });
    expect(await probe()).toBe("b");
    await sync({ cluster: [a, b], affinity: 600 });
    expect(new Set(await Promise.all(Array.from({ length: 12 }, probe))).size).toBe(1);
    for (const unserved of [{ cluster: [] }, { protocol: "udp" as const }]) {
      await sync(unserved);
      expect(await probe()).toBe("ECONNREFUSED");
    }
  } finally {
    await Promise.all([listeners.stop(), a.close(), b.close(), holder.close()]);
  }
});
