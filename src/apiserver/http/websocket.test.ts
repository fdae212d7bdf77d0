// Watches over a WebSocket, as Java's clients ask for them.
//
// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const MAPS = "/api/v1/namespaces/default/configmaps";

interface Received {
  type: string;
  object: { metadata: { name: string } };
}

/** The events until the server ends the watch, and the protocol that it chose. */
function watch(
  path: string,
  protocols: string[],
  onEvent: (count: number, socket: WebSocket) => void,
): Promise<{ events: Received[]; protocol: string }> {
  const { cert, key } = s.admin;
  const options = { protocols, tls: { ca: s.ca, cert, key } };
  const socket = new WebSocket(
    s.server.replace("https", "wss") + path,
    options as unknown as string[],
  );
  const events: Received[] = [];
  return new Promise((resolve, reject) => {
    socket.onmessage = ({ data }) => {
      events.push(JSON.parse(data as string) as Received);
      onEvent(events.length, socket);
    };
    socket.onerror = (event) => reject(new Error((event as ErrorEvent).message));
    socket.onclose = () => resolve({ events, protocol: socket.protocol });
  });
}

test.each([[], ["binary.k8s.io"], ["base64.binary.k8s.io"]])(
  "a watch sends one message per event (%j)",
  async (...protocols) => {
    for (const name of ["a", "b"]) await s.call("POST", MAPS, { metadata: { name } });
    const received = await watch(`${MAPS}?watch=true`, protocols, (count, socket) => {
      if (count === 4) socket.close();
      if (count === 2) void s.call("DELETE", `${MAPS}/a`).then(() => s.call("DELETE", `${MAPS}/b`));
    });
    expect(received.protocol).toBe(protocols[0] ?? "");
    expect(received.events.map((e) => `${e.type} ${e.object.metadata.name}`)).toEqual([
      "ADDED a",
      "ADDED b",
      "DELETED a",
      "DELETED b",
    ]);
  },
);

test("a watch over a WebSocket ends after the time that was asked for", async () => {
  expect((await watch(`${MAPS}?watch=true&timeoutSeconds=1`, [], () => {})).events).toEqual([]);
});

test("an invalid watch is rejected before the WebSocket opens", async () => {
  await expect(watch("/api/v1/nothing?watch=true", [], () => {})).rejects.toThrow("101");
  await expect(watch(`${MAPS}?watch=true&resourceVersion=x`, [], () => {})).rejects.toThrow("101");
});

test("a watch in protobuf sends each event without its length, under any subprotocol", async () => {
  const options = {
    protocols: ["v4.channel.k8s.io"],
    headers: { accept: "application/vnd.kubernetes.protobuf" },
    tls: { ca: s.ca, ...s.admin },
  };
  const socket = new WebSocket(
    `${s.server.replace("https", "wss")}/api/v1/namespaces?watch=1&timeoutSeconds=1`,
    options as never,
  );
  const starts: string[] = [];
  socket.onmessage = ({ data }) => starts.push(Buffer.from(data).toString("latin1", 0, 7));
  await new Promise((resolve) => socket.addEventListener("close", resolve));
  expect([socket.protocol, ...starts]).toEqual([
    "v4.channel.k8s.io",
    ...Array(4).fill("\n\x05ADDED"),
  ]);
});
