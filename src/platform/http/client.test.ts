// What a request carries, what a route shares, and what is sent again.
import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { gzipSync } from "node:zlib";
import { serverChain } from "../tls/testing/shapes.ts";
import { HttpClient, type HttpClientOptions } from "./client.ts";
import { type FetchOptions, fieldOf, type Hop } from "./request.ts";
import { causeOfRequestError } from "./request-error.ts";
import { Route } from "./route.ts";

test("a connection that one CA has verified serves no request with another CA", async () => {
  const chain = serverChain("an intermediate");
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert: chain.cert, key: chain.key },
    fetch: () => new Response("ok"),
  });
  using client = new HttpClient();
  const get = async (ca: string): Promise<string> =>
    (await client.fetch(server.url, { tls: { ca, serverName: chain.host } })).text();
  expect(await get(chain.ca)).toBe("ok");
  await expect(get(serverChain("another CA").ca)).rejects.toThrow("unknown authority");
});

test.each([
  ["GET", "200", 3],
  ["POST", "error", 2],
])(
  "a %s whose idle connection is closed gives %s, after %d requests",
  async (method, outcome, count) => {
    let requests = 0;
    await using server = createServer((socket) =>
      socket.on("data", () => {
        if (++requests === 2) socket.end();
        else socket.write("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
      }),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    using client = new HttpClient();
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/a`;
    await client.fetch(url);
    const second = client.fetch(url, { method }).then(
      ({ status }) => String(status),
      () => "error",
    );
    expect([await second, requests]).toEqual([outcome, count]);
  },
);

/** A client whose requests go to `respond`, and the list of those. */
function mocked(
  respond: (hop: Hop) => Response = () => new Response(),
  options: HttpClientOptions = {},
): { client: HttpClient; sent: Hop[] } {
  const sent: Hop[] = [];
  const send = async (hop: Hop): Promise<Response> => {
    sent.push(hop);
    return respond(hop);
  };
  return { client: new HttpClient({ ...options, send }), sent };
}

const URL_A = "https://a.test/";
const agent = ["user-agent", expect.stringMatching(/^kubun\//)];
const gzip = ["accept-encoding", "gzip"];

test.each<[FetchOptions, unknown[], HttpClientOptions?]>([
  [{}, [agent, gzip]],
  [{}, [agent], { encodings: [] }],
  [{ method: "HEAD" }, [agent]],
  [{ headers: { Range: "bytes=1-" } }, [["range", "bytes=1-"], agent]],
  [{ headers: [["User-Agent", ""]] }, [["user-agent", ""], gzip]],
  [{ headers: { "accept-encoding": "br" } }, [["accept-encoding", "br"], agent]],
])("a request with %j gets the missing headers", async (...[options, fields, clientOptions]) => {
  const { client, sent } = mocked(undefined, clientOptions);
  await client.fetch(URL_A, options);
  expect<unknown>(sent[0]!.fields).toEqual(fields);
});

test.each([
  [undefined, undefined, "Basic dTpw"],
  ["given", undefined, "given"],
  ["given", "for the URL", "for the URL"],
])(
  "a URL's login, the header %p and forUrl's %p give %p",
  async (given, authorization, expected) => {
    const { client, sent } = mocked();
    const headers = { "user-agent": "a", ...(given && { authorization: given }) };
    await client.fetch("https://u:p@a.test/b?c", { headers, forUrl: () => ({ authorization }) });
    expect(sent[0]!.url.href).toBe("https://a.test/b?c");
    expect<unknown>(sent[0]!.fields.toSorted()).toEqual([
      gzip,
      ["authorization", expected],
      ["user-agent", "a"],
    ]);
  },
);

test("a request to another origin still names its own host", async () => {
  const { client, sent } = mocked();
  await client.fetch(`${URL_A}b`, { forUrl: () => ({ origin: "https://mirror.test" }) });
  expect(sent[0]!.url.href).toBe("https://mirror.test/b");
  expect(sent[0]!.fields).toContainEqual(["host", "a.test"]);
});

test("a body is decoded, and the headers of a HEAD are not changed", async () => {
  const headers = { "content-encoding": "gzip" };
  const { client } = mocked(() => new Response(gzipSync("text"), { headers }));
  for (const duration of ["short", "long"] as const)
    expect(await (await client.fetch(URL_A, { duration })).text()).toBe("text");
  expect((await client.fetch(URL_A, { method: "HEAD" })).headers.has("content-encoding")).toBe(
    true,
  );
});

test("a chain of redirects ends after ten, and frees each response", async () => {
  let canceled = 0;
  const { client, sent } = mocked(() => {
    const body = new ReadableStream({ cancel: () => void canceled++ });
    return new Response(body, { status: 302, headers: { location: `/${sent.length}` } });
  });
  const error = await client.fetch(URL_A).catch((error: unknown) => error as Error);
  expect(causeOfRequestError(error as Error)).toBe(
    'after a redirect: Get "https://a.test/10": stopped after 10 redirects',
  );
  expect([sent.length, canceled]).toEqual([10, 10]);
});

test("each redirect is judged against the first URL, and a refused one is the response", async () => {
  const hosts = ["b.a.test", "c.a.test", "d.test", "refused.test"];
  const asked: string[] = [];
  const follows = (to: URL, first: URL): boolean => {
    asked.push(first.host);
    return to.host !== "refused.test";
  };
  const { client, sent } = mocked(() => Response.redirect(`https://${hosts.shift()}`), { follows });
  const forUrl = (url: URL) => (url.host === "d.test" ? { origin: "https://mirror.test" } : {});
  const response = await client.fetch(URL_A, { headers: { authorization: "secret" }, forUrl });
  expect([response.status, new Set(asked)]).toEqual([302, new Set(["a.test"])]);
  expect(sent.map(({ url, fields }) => `${url.host} ${fieldOf(fields, "authorization")}`)).toEqual([
    "a.test secret",
    "b.a.test secret",
    "c.a.test secret",
    "mirror.test undefined",
  ]);
});

test("a failure is not retried and names the URL, but the caller's own reason stays", async () => {
  const { client, sent } = mocked(() => {
    if (sent.length > 1) return new Response();
    throw new Error("refused");
  });
  const error = (await client.fetch(URL_A).catch((error: unknown) => error)) as Error;
  expect([error.message, causeOfRequestError(error)]).toEqual([
    `Get "${URL_A}": refused`,
    "refused",
  ]);
  const abortedBy = (reason: Error) => client.fetch(URL_A, { signal: AbortSignal.abort(reason) });
  const reason = new Error("stopping");
  await expect(abortedBy(reason)).rejects.toBe(reason);
  await expect(abortedBy(new DOMException("", "TimeoutError"))).rejects.toThrow(
    "request timed out",
  );
});

test("the least recently used of too many routes is closed, and all with the client", async () => {
  using send = spyOn(Route.prototype, "send").mockResolvedValue(new Response());
  using close = spyOn(Route.prototype, "close");
  const { client } = mocked();
  const routeOf = async (port: number): Promise<unknown> => {
    await client.fetch(`http://a.test:${port}`);
    return send.mock.contexts.at(-1);
  };
  const first = await routeOf(1);
  const second = await routeOf(2);
  expect(await routeOf(1)).toBe(first);
  for (let port = 3; port <= 512; port++) await routeOf(port);
  expect(close).not.toHaveBeenCalled();
  await routeOf(513);
  expect(close.mock.contexts[0]).toBe(second);
  client[Symbol.dispose]();
  expect([close.mock.calls.length, client.generation]).toEqual([513, 1]);
  expect(await routeOf(1)).not.toBe(first);
});

test("no proxy is chosen for a Unix socket", async () => {
  const asked: string[] = [];
  const { client } = mocked(undefined, { proxy: ({ host }) => void asked.push(host) });
  await client.fetch(URL_A, { unix: "/socket" });
  await client.fetch("https://b.test");
  expect(asked).toEqual(["b.test"]);
});
