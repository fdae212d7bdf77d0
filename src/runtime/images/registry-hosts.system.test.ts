// Settings as administrators write them for containerd, and pulls that follow them.
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { ociParts, tarOf } from "../testing/archives.ts";
import { Puller } from "./registry.ts";
import { hostsOf } from "./registry-hosts.ts";
import { ImageStore } from "./store.ts";

let dir = "";
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-hosts-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function write(name: string, text: string): void {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(join(dir, name), text);
}
const hosts = (domain: string) => hostsOf(domain, [join(dir, "none"), dir]);
const apis = (domain: string) => hosts(domain).map(({ api }) => api);

test("a registry without settings is contacted directly", () => {
  const rows = [
    ["docker.io", "https://registry-1.docker.io/v2"],
    ["example.com:5000", "https://example.com:5000/v2"],
    ["localhost:5000", "http://localhost:5000/v2"],
  ] as const;
  for (const [domain, api] of rows)
    expect(hosts(domain)).toEqual([{ api, resolves: true, pulls: true, headers: {}, tls: {} }]);
});

test("mirrors come in the file's order, and the registry after them", () => {
  write(
    "docker.io/hosts.toml",
    `server = "https://registry-1.docker.io"
[host."https://public.example"]
  capabilities = ["pull"]
[host."http://192.0.2.1:5000/cache/"]
  dial_timeout = "1.5s"
  skip_verify = true
  [host."http://192.0.2.1:5000/cache/".header]
    x-team = ["a", "b"]
[host."https://odd.example/api"]
  override_path = true`,
  );
  const mirror = { mirrorOf: "docker.io", resolves: true, pulls: true, headers: {}, tls: {} };
  expect(hosts("docker.io")).toEqual([
    { ...mirror, api: "https://public.example/v2", resolves: false },
    {
      ...mirror,
      api: "http://192.0.2.1:5000/cache/v2",
      dialTimeout: 1500,
      headers: { "x-team": "a, b" },
      tls: { rejectUnauthorized: false },
    },
    { ...mirror, api: "https://odd.example/api" },
    { api: "https://registry-1.docker.io/v2", resolves: true, pulls: true, headers: {}, tls: {} },
  ]);
});

test("a registry with a port has directories of two names, and all others share one", () => {
  write("_default/hosts.toml", `server = "mirror.example"`);
  expect(apis("example.com:5000")).toEqual(["https://mirror.example/v2"]);
  write("example.com:5000/hosts.toml", `server = "http://example.com:5000"`);
  expect(apis("example.com:5000")).toEqual(["http://example.com:5000/v2"]);
  write("example.com_5000_/hosts.toml", `server = "https://first.example/v2"`);
  expect(apis("example.com:5000")).toEqual(["https://first.example/v2"]);
});

test("certificates are found beside the file, or by Docker's names without one", () => {
  for (const name of ["ca.crt", "me.cert", "me.key"]) write(`a.example/${name}`, name);
  const tls = { ca: ["ca.crt"], cert: "me.cert", key: "me.key" };
  expect(hosts("a.example")[0]!.tls).toEqual(tls);
  write("a.example/hosts.toml", `ca = "ca.crt"\nclient = [["me.cert", "me.key"]]`);
  expect(hosts("a.example")[0]!.tls).toEqual(tls);
});

test("settings are read as leniently as by containerd", () => {
  write("a.example/hosts.toml", "");
  write("a.example/both.cert", "both");
  write("a.example/directory.crt/file", "");
  expect(hosts("a.example")[0]!.tls).toEqual({ cert: "both", key: "both" });
  write(
    "a.example/hosts.toml",
    `capabilities = []\n[host."b.example"]\ncapabilities = ["Pull", "referrers"]`,
  );
  expect(hosts("a.example")).toMatchObject([
    { pulls: true, resolves: false },
    { pulls: true, resolves: true },
  ]);
});

test("the error for an invalid file names it", () => {
  for (const [text, says] of [
    [`server = `, /hosts\.toml: /],
    [`capabilities = ["push", "fetch"]`, /hosts\.toml: unknown capability fetch/],
    [`ca = "gone.crt"`, /hosts\.toml: ENOENT.*gone\.crt/],
    [`dial_addr = "unix:///run/a.sock"`, /hosts\.toml: dial_addr is not supported/],
  ] as const) {
    write("a.example/hosts.toml", text);
    expect(() => hosts("a.example")).toThrow(says);
  }
});

describe.skipIf(lacks("root"))("a pull", () => {
  test("tries the next host if one lacks the image, fails or may not resolve tags", async () => {
    const parts = ociParts([await tarOf([{ name: "hello", content: "world" }])]);
    const blobs = new Map(
      [parts.config, parts.manifest, ...parts.layers].map((b) => [digestOf(b), b]),
    );
    const serve = (answer: (name: string) => Uint8Array | undefined) => {
      const asked: string[] = [];
      const server = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch(request) {
          const { pathname, search } = new URL(request.url);
          asked.push(pathname + search);
          const body = answer(pathname.split("/").at(-1)!);
          return body ? new Response(new Uint8Array(body)) : new Response("", { status: 404 });
        },
      });
      return {
        asked,
        server,
        url: `http://127.0.0.1:${server.port}`,
        [Symbol.dispose]: () => void server.stop(true),
      };
    };
    using empty = serve(() => undefined);
    using blobsOnly = serve((name) => blobs.get(name));
    using whole = serve((name) => (name === "v1" ? parts.manifest : blobs.get(name)));
    write(
      "team.example/hosts.toml",
      `server = "${whole.url}"
[host."http://127.0.0.1:${freePort()}"]
[host."${empty.url}"]
[host."${blobsOnly.url}"]
  capabilities = ["pull"]`,
    );
    const image = await new Puller(new ImageStore(join(dir, "store")), hosts).pull(
      "team.example/app:v1",
    );
    expect(image.tags).toEqual(["team.example/app:v1"]);
    expect(empty.asked[0]).toBe("/v2/app/manifests/v1?ns=team.example");
    expect(blobsOnly.asked.toSorted()).toEqual(
      [parts.config, ...parts.layers]
        .map((blob) => `/v2/app/blobs/${digestOf(blob)}?ns=team.example`)
        .toSorted(),
    );
    // HEAD, and GET because this mock sends no digest header.
    expect(whole.asked).toEqual(Array(2).fill("/v2/app/manifests/v1?ns=team.example"));
  });
});
