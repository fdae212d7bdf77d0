import { expect, test } from "bun:test";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { CallsInFlight } from "./calls-in-flight.ts";

test("a server that ends answers its open and its next calls, and closes their connections", async () => {
  const calls = new CallsInFlight();
  const server = createServer((_, response) => calls.add(response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  using _ = { [Symbol.dispose]: () => server.close().closeAllConnections() };
  const call = async (): Promise<[Promise<Response>, ServerResponse]> => {
    const arrival = once(server, "request");
    const answer = fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    return [answer, (await arrival)[1]];
  };
  const open = await call();
  const ended = calls.end().then(() => server.closeAllConnections());
  for (const [answer, response] of [open, await call()]) {
    response.end("done");
    expect((await answer).headers.get("connection")).toBe("close");
    expect(await (await answer).text()).toBe("done");
  }
  await ended;
});
