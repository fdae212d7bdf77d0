// @needs linux
import { expect, test } from "bun:test";
import { bindUdp } from "../sockets.ts";
import { bindGtsmUdp } from "./gtsm.ts";

const quiet = { data: () => undefined, error: () => undefined };

test("a datagram with a TTL below 255 is dropped, in IPv4 and IPv6", async () => {
  const received: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const listener = await bindGtsmUdp(
    { host: "::", port: 0 },
    {
      ...quiet,
      data: (_, data, __, address) => received.push(`${data} ${address}`) === 2 && resolve(),
    },
  );
  try {
    for (const host of ["127.0.0.1", "::1"]) {
      // An ordinary socket sends with a TTL of 64.
      const far = await bindUdp({ host, port: 0 }, quiet);
      far.send(Buffer.from("far"), listener.port, host);
      const near = await bindGtsmUdp({ host, port: 0 }, quiet);
      near.send(Buffer.from("near"), listener.port, host);
      for (const socket of [far, near]) socket.close();
    }
    await promise;
    expect(received).toEqual(["near ::ffff:127.0.0.1", "near ::1"]);
  } finally {
    listener.close();
  }
});
