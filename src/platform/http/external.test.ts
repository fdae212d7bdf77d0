import { afterEach, expect, spyOn, test } from "bun:test";
import { serverChain } from "../tls/testing/shapes.ts";
import * as trust from "../tls-trust.ts";
import { environmentProxy, externalFetch, withSystemCAs } from "./external.ts";

const PROXY = "http://proxy.example.test:3128";
const proxyOf = (url: string, env: Record<string, string>) =>
  environmentProxy(new URL(url), env)?.url;

test("a scheme's own variable names its proxy, in either case, with or without a scheme", () => {
  expect(proxyOf("https://a.test/", { HTTPS_PROXY: PROXY })).toBe(PROXY);
  expect(proxyOf("https://a.test/", { HTTP_PROXY: PROXY, ALL_PROXY: PROXY })).toBeUndefined();
  expect(proxyOf("http://a.test/", { http_proxy: "10.0.0.1:3128" })).toBe("http://10.0.0.1:3128");
  expect(proxyOf("http://a.test/", { HTTP_PROXY: "", http_proxy: PROXY })).toBe(PROXY);
  expect(proxyOf("https://a.test/", { https_proxy: "socks5://10.0.0.1" })).toBe(
    "socks5://10.0.0.1",
  );
});

test("this machine is reached without a proxy, whatever the variables say", () => {
  for (const host of ["localhost", "127.0.0.1:5000", "127.8.9.1", "[::1]:5000"])
    expect([host, proxyOf(`http://${host}/`, { HTTP_PROXY: PROXY, http_proxy: PROXY })]).toEqual([
      host,
      undefined,
    ]);
});

// As golang.org/x/net/http/httpproxy documents NO_PROXY.
const exceptions: [entry: string, covered: string[], not: string[]][] = [
  ["*", ["http://a.test", "http://10.0.0.1"], []],
  [
    "foo.test",
    ["http://foo.test", "http://bar.foo.test:8080", "http://FOO.test"],
    ["http://afoo.test", "http://foo.test.example"],
  ],
  [".foo.test", ["http://bar.foo.test"], ["http://foo.test"]],
  ["*.foo.test", ["http://bar.foo.test"], ["http://foo.test"]],
  ["foo.test:8080", ["http://foo.test:8080"], ["http://foo.test"]],
  ["foo.test:80", ["http://foo.test"], ["http://foo.test:8080"]],
  ["bücher.test", ["http://bücher.test", "http://xn--bcher-kva.test"], []],
  ["10.1.2.3", ["http://10.1.2.3", "http://10.1.2.3:99"], ["http://10.1.2.30"]],
  ["10.1.2.3:99", ["http://10.1.2.3:99"], ["http://10.1.2.3"]],
  ["10.0.0.0/8", ["http://10.255.0.1:99"], ["http://11.0.0.1", "http://ten.test"]],
  ["fd00::/8", ["http://[fd12::1]:99"], ["http://[fe80::1]"]],
  ["fd00::1", ["http://[fd00::1]:99"], ["http://[fd00::2]"]],
  ["[fd00::1]:99", ["http://[fd00::1]:99"], ["http://[fd00::1]"]],
  [" a.test , b.test ,,", ["http://a.test", "http://b.test"], ["http://c.test"]],
  [":80", [], ["http://a.test"]],
  ["10.0.0.1/32", ["http://10.0.0.1"], ["http://10.0.0.2"]],
  ["fd00::1/128", ["http://[fd00::1]"], ["http://[fd00::2]"]],
  ["a.test/8", [], ["http://a.test"]],
  [",", [], ["http://a.test."]],
  ["10.0.0.0/99", [], ["http://10.0.0.1"]],
];
for (const [entry, covered, not] of exceptions) {
  test(`NO_PROXY ${JSON.stringify(entry)} covers ${covered.join(" and ") || "nothing"}`, () => {
    for (const key of ["NO_PROXY", "no_proxy"]) {
      const direct = [...covered, ...not].filter(
        (url) => proxyOf(url, { HTTP_PROXY: PROXY, [key]: entry }) === undefined,
      );
      expect(direct).toEqual(covered);
    }
  });
}

test("a CA is trusted beside the machine's", () => {
  const pem = serverChain("an intermediate").ca.trim();
  using _ = spyOn(trust, "systemCAs").mockReturnValue("the machine's");
  expect(withSystemCAs({ serverName: "a" })).toEqual({ serverName: "a" });
  expect(withSystemCAs({ ca: [pem] }).ca?.trim()).toBe(`the machine's\n${pem}`);
});

const before = process.env.HTTP_PROXY;
afterEach(() => {
  if (before === undefined) delete process.env.HTTP_PROXY;
  else process.env.HTTP_PROXY = before;
});

test("each URL of a redirect chooses its own proxy, and credentials go only to the first host", async () => {
  const seen: string[] = [];
  const record = (who: string, request: Request) =>
    seen.push(`${who} ${request.url} ${request.headers.get("authorization")}`);
  // The proxy gets absolute URLs, and responds on behalf of the host.
  using outside = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch(request) {
      record("proxy", request);
      return new Response("blob");
    },
  });
  using registry = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch(request) {
      record("direct", request);
      return Response.redirect("http://cdn.test/blob", 307);
    },
  });
  process.env.HTTP_PROXY = `http://127.0.0.1:${outside.port}`;
  const response = await externalFetch(registry.url, {
    headers: { authorization: "Bearer secret" },
  });
  expect(await response.text()).toBe("blob");
  expect(seen).toEqual([`direct ${registry.url} Bearer secret`, "proxy http://cdn.test/blob null"]);
});

test("a proxy that can't be reached is named, and not the host behind it", async () => {
  process.env.HTTP_PROXY = "http://user:secret@127.0.0.1:1";
  await expect(externalFetch("http://registry.test/v2/")).rejects.toThrow(
    "proxyconnect tcp: dial tcp 127.0.0.1:1: ECONNREFUSED",
  );
});
