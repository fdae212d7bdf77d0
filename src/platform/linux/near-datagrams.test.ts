import { expect, test } from "bun:test";
import { bindUdp } from "../sockets.ts";
import { bindNearUdp } from "./near-datagrams.ts";

const quiet = { data: () => undefined, error: () => undefined };

test("a datagram that a router could have passed on is dropped, on both families", async () => {
  const heard: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const listener = await bindNearUdp(
    { host: "::", port: 0 },
    { ...quiet, data: (_, data, __, address) => heard.push(`${data} ${address}`) === 2 && resolve() },
  );
  try {
    for (const host of ["127.0.0.1", "::1"]) {
      // The usual number of hops is 64.
      const far = await bindUdp({ host, port: 0 }, quiet);
      far.send(Buffer.from("far"), listener.port, host);
      const near = await bindNearUdp({ host, port: 0 }, quiet);
      near.send(Buffer.from("near"), listener.port, host);
      for (const socket of [far, near]) socket.close();
    }
    await promise;
    expect(heard).toEqual(["near ::ffff:127.0.0.1", "near ::1"]);
  } finally {
    listener.close();
  }
});
