import { expect, test } from "bun:test";
import { GENERATION_HEADER } from "../api/rules/generation.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { until } from "../testing/until.ts";
import { ServerPool } from "./failover.ts";
import { HttpTransport } from "./http.ts";
import { configMaps } from "./resources.ts";

type State = "ready" | "killed" | "hung" | "no quorum";

const target = { ...configMaps, namespace: "default", name: "x" };
const urlOf = (name: string): string => `https://${name}:6443`;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A client of simulated API servers, each of which answers with its name. */
function clientOf(states: Record<string, State>) {
  const clock = new SimulatedClock();
  const requests: string[] = [];
  const probes: string[] = [];
  const fetch = async (url: string, { method, signal }: RequestInit): Promise<Response> => {
    const { hostname, pathname, searchParams } = new URL(url);
    const state = states[hostname];
    const isProbe = pathname === "/readyz";
    if (isProbe) probes.push(hostname);
    else requests.push(`${method} ${hostname}`);
    const aborted = () =>
      new Promise<never>((_, reject) =>
        signal!.addEventListener("abort", () => reject(signal!.reason)),
      );
    if (state === "killed")
      throw Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" });
    if (state === "hung") return aborted();
    if (isProbe) return new Response("", { status: state === "ready" ? 200 : 500 });
    if (searchParams.has("watch")) return new Response(new ReadableStream({ pull: aborted }));
    return state === "ready" ? Response.json({ from: hostname }) : aborted();
  };
  const pool = new ServerPool({ servers: Object.keys(states).map(urlOf), clock });
  const api = new HttpTransport(
    { server: pool.current },
    { fetch: (url, init) => pool.fetch(url, init, fetch) },
  );
  const advance = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await turn();
      clock.advance(1000);
    }
    await turn();
  };
  return { pool, api, requests, probes, pass: advance };
}

test("a read moves at once from a server that was killed to one that is ready", async () => {
  const { api, requests } = clientOf({ a: "killed", b: "no quorum", c: "ready" });
  expect(await api.get<object>(target)).toEqual({ from: "c" });
  expect(requests).toEqual(["GET a", "GET c"]);
});

test("a write that failed is not sent again, and the next one goes to another server", async () => {
  const { api, requests } = clientOf({ a: "killed", b: "ready" });
  await expect(api.create(target, {})).rejects.toThrow("connection refused");
  expect(await api.create<object>(target, {})).toEqual({ from: "b" });
  expect(requests).toEqual(["POST a", "POST b"]);
});

test.each<State>(["hung", "no quorum"])(
  "with a server that is %s, reads and watches move within 5 s",
  async (state) => {
    const states: Record<string, State> = { a: "ready", b: "ready" };
    const { api, pool, requests, pass: advance } = clientOf(states);
    const watch = Array.fromAsync(api.watch(configMaps, {}, new AbortController().signal)).catch(
      (error: Error) => error.message,
    );
    await until("the watch to be open", () => requests.length === 1);
    states.a = state;
    const read = api.get<object>(target);
    await advance(5);
    expect(pool.current).toBe(urlOf("b"));
    expect(await read).toEqual({ from: "b" });
    expect(await watch).toContain("switched from the API server https://a:6443 to https://b:6443");
  },
);

test("a write gets ten more seconds on the previous server after a failover, and then fails", async () => {
  const { api, pool, requests, pass: advance } = clientOf({ a: "hung", b: "ready" });
  let failure: string | undefined;
  api.update(target, {}).catch((error: Error) => {
    failure = error.message;
  });
  await advance(14);
  expect([pool.current, failure]).toEqual([urlOf("b"), undefined]);
  await advance(1);
  expect(failure).toContain("no response within 3 s");
  expect(requests).toEqual(["PUT a"]);
});

test("while no server is ready, the one in use is kept with its watches", async () => {
  const states: Record<string, State> = { a: "no quorum", b: "no quorum" };
  const { api, pool, pass: advance } = clientOf(states);
  let isOpen = true;
  const close = () => {
    isOpen = false;
  };
  Array.fromAsync(api.watch(configMaps, {}, new AbortController().signal)).then(close, close);
  await advance(30);
  expect([pool.current, isOpen]).toEqual([urlOf("a"), true]);
  states.b = "ready";
  await advance(2);
  expect([pool.current, isOpen]).toEqual([urlOf("b"), false]);
});

test("a single server is never probed, and is dropped once it is no longer a member", async () => {
  const states: Record<string, State> = { a: "ready" };
  const { api, pool, probes, pass: advance } = clientOf(states);
  await api.get(target);
  await advance(10);
  expect(probes).toEqual([]);
  states.b = "ready";
  let changes = 0;
  pool.onChange(() => changes++);
  pool.setServers([urlOf("b")]);
  pool.setServers([urlOf("b")]);
  await advance(2);
  expect([pool.current, changes]).toEqual([urlOf("b"), 1]);
});

test("a server of a generation that is not accepted gets only health checks, and is left for one that is", async () => {
  const generations: Record<string, number> = { a: 0, b: 4 };
  const writes: string[] = [];
  const fetch = async (url: string, { method }: RequestInit): Promise<Response> => {
    const { hostname } = new URL(url);
    if (method === "POST") writes.push(hostname);
    return Response.json(
      { from: hostname },
      { headers: generations[hostname] ? { [GENERATION_HEADER]: `${generations[hostname]}` } : {} },
    );
  };
  using pool = new ServerPool({
    servers: ["a", "b"].map(urlOf),
    acceptsGeneration: (generation) => generation >= 5,
    clock: new SimulatedClock(),
  });
  const api = new HttpTransport(
    { server: pool.current },
    { fetch: (url, init) => pool.fetch(url, init, fetch) },
  );
  await expect(api.get(target)).rejects.toThrow("another generation");
  await expect(api.create(target, {})).rejects.toThrow("another generation");
  expect(writes).toEqual([]);
  generations.b = 5;
  expect(await api.get<object>(target)).toEqual({ from: "b" });
});
