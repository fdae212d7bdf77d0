import { afterAll, beforeAll, expect, test } from "bun:test";
import { hash } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MediaType } from "../api/rules/image-manifest.ts";
import type { ImageSource } from "./image-source.ts";
import { Registry, type RegistryOptions } from "./registry.ts";
import { Storage } from "./storage.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-registry-"));
const digestOf = (text: string) => `sha256:${hash("sha256", text)}`;
const descriptor = (text: string) => ({ digest: digestOf(text), size: text.length });
const manifestOf = (layer: string, more = {}) =>
  JSON.stringify({
    schemaVersion: 2,
    config: descriptor("{}"),
    layers: [descriptor(layer)],
    ...more,
  });

/** The content of the cluster's one image, and how often it was exported. */
const imported = { layer: "first", exports: 0 };
const source: ImageSource = {
  list: async () => [
    { repository: "imported", tag: "1", name: "docker.io/library/imported:1", id: imported.layer },
  ],
  async export(_, blobs) {
    imported.exports++;
    writeFileSync(join(blobs, hash("sha256", imported.layer)), imported.layer);
    return { manifest: Buffer.from(manifestOf(imported.layer)), config: Buffer.from("{}") };
  },
};

const users = [process.getuid!()];
let registry = new Registry({ dir, port: 0, source, users });
beforeAll(() => registry.start());
afterAll(async () => {
  await registry.stop();
  rmSync(dir, { recursive: true });
});

const send = (method: string, path: string, body?: string, headers: Record<string, string> = {}) =>
  fetch(
    `${registry.address!.replace("localhost", "127.0.0.1")}${path.startsWith("/") ? "" : "/v2/"}${path}`,
    { method, body, headers },
  );
const text = async (path: string) => (await send("GET", path)).text();
const refusal = async (response: Response) => [
  response.status,
  ((await response.json()) as { errors: { code: string }[] }).errors[0]!.code,
];

async function push(repository: string, tag: string, layer: string, more = {}): Promise<string> {
  for (const blob of ["{}", layer])
    await send("POST", `${repository}/blobs/uploads/?digest=${digestOf(blob)}`, blob);
  const response = await send("PUT", `${repository}/manifests/${tag}`, manifestOf(layer, more), {
    "content-type": MediaType.manifest,
  });
  expect(response.status).toBe(201);
  return response.headers.get("docker-content-digest")!;
}

test("a blob is uploaded in chunks, in order, and read in ranges", async () => {
  const upload = (await send("POST", "a/b/blobs/uploads/")).headers.get("location")!;
  expect(
    (await send("PATCH", upload, "hello ", { "content-range": "0-5" })).headers.get("range"),
  ).toBe("0-5");
  expect(await refusal(await send("PATCH", upload, "again", { "content-range": "0-4" }))).toEqual([
    416,
    "BLOB_UPLOAD_INVALID",
  ]);
  const blob = (
    await send("PUT", `${upload}?digest=${digestOf("hello world")}`, "world")
  ).headers.get("location")!;
  expect(await text(blob)).toBe("hello world");
  expect((await send("HEAD", blob)).headers.get("content-length")).toBe("11");
  const part = await send("GET", blob, undefined, { range: "bytes=6-" });
  expect([part.status, part.headers.get("content-range"), await part.text()]).toEqual([
    206,
    "bytes 6-10/11",
    "world",
  ]);
  expect(await (await send("GET", blob, undefined, { range: "bytes=-3" })).text()).toBe("rld");
});

test("a repository has another one's blob only once it is mounted", async () => {
  await push("source", "1", "shared");
  const digest = digestOf("shared");
  expect((await send("HEAD", `target/blobs/${digest}`)).status).toBe(404);
  expect((await send("POST", `target/blobs/uploads/?mount=${digest}&from=source`)).status).toBe(
    201,
  );
  expect(await text(`target/blobs/${digest}`)).toBe("shared");
});

test.each<[string, string, string | undefined, number, string]>([
  ["POST", `a/blobs/uploads/?digest=${digestOf("one")}`, "other", 400, "DIGEST_INVALID"],
  ["POST", "a/blobs/uploads/?digest=sha256:../../x", "", 400, "DIGEST_INVALID"],
  ["POST", "a/_tags/blobs/uploads/", "", 400, "NAME_INVALID"],
  ["POST", "a%2F..%2F../blobs/uploads/", "", 400, "NAME_INVALID"],
  ["PATCH", "a/blobs/uploads/..%2Fport", "x", 404, "BLOB_UPLOAD_UNKNOWN"],
  ["PUT", "a/manifests/1", manifestOf("absent"), 400, "MANIFEST_BLOB_UNKNOWN"],
  ["PUT", "a/manifests/1", "null", 400, "MANIFEST_INVALID"],
  [
    "PUT",
    "a/manifests/1",
    '{"schemaVersion":2,"config":{"digest":"../x"}}',
    400,
    "MANIFEST_INVALID",
  ],
  ["PUT", "a/manifests/1", " ".repeat(5 << 20), 413, "SIZE_INVALID"],
  ["PUT", `a/manifests/${digestOf("x")}`, manifestOf("x"), 400, "DIGEST_INVALID"],
  ["GET", "a/manifests/..%2F_blobs", undefined, 404, "MANIFEST_UNKNOWN"],
  ["GET", "absent/tags/list", undefined, 404, "NAME_UNKNOWN"],
  ["POST", "a/manifests/1", "", 405, "UNSUPPORTED"],
])("%s %s is refused", async (method, path, body, status, code) => {
  expect(await refusal(await send(method, path, body))).toEqual([status, code]);
});

test("a request for another host than localhost is refused", async () => {
  const { port } = new URL(registry.address!);
  const status = await new Promise((resolve) =>
    get({ host: "127.0.0.1", port, path: "/v2/", headers: { host: "localhost.example" } }, (r) =>
      resolve(r.resume().statusCode),
    ),
  );
  expect(status).toBe(403);
});

test.each<Record<string, string>>([
  { origin: "https://example.com" },
  { origin: "null" },
  { origin: "http://localhost:1" },
  { "sec-fetch-site": "cross-site" },
])("a web page's upload with %j is refused", async (headers) => {
  const response = await send("POST", `page/blobs/uploads/?digest=${digestOf("page")}`, "page", {
    "content-type": "text/plain",
    ...headers,
  });
  expect(await refusal(response)).toEqual([403, "DENIED"]);
  expect((await send("HEAD", `page/blobs/${digestOf("page")}`)).status).toBe(404);
});

test("tags are listed in pages, and referrers by their type", async () => {
  const subject = await push("listed", "a", "x");
  const signature = await push("listed", "b", "y", {
    subject: { digest: subject },
    artifactType: "signature",
  });
  const first = await send("GET", "listed/tags/list?n=1");
  expect(await first.json()).toEqual({ name: "listed", tags: ["a"] });
  expect(JSON.parse(await text(/<(.*)>/.exec(first.headers.get("link")!)![1]!)).tags).toEqual([
    "b",
  ]);
  expect(JSON.parse(await text(`listed/referrers/${subject}`))).toMatchObject({
    mediaType: MediaType.index,
    manifests: [{ digest: signature }],
  });
  expect(
    JSON.parse(await text(`listed/referrers/${subject}?artifactType=other`)).manifests,
  ).toEqual([]);
});

test("an image of the cluster is exported once for each version, until its tag is pushed", async () => {
  expect(await Promise.all([text("imported/manifests/1"), text("imported/manifests/1")])).toEqual([
    manifestOf("first"),
    manifestOf("first"),
  ]);
  expect([await text(`imported/blobs/${digestOf("first")}`), imported.exports]).toEqual([
    "first",
    1,
  ]);
  imported.layer = "second";
  expect(await text("imported/manifests/1")).toBe(manifestOf("second"));
  await push("imported", "1", "pushed");
  expect(await text("imported/manifests/1")).toBe(manifestOf("pushed"));
});

test("pushed images survive a restart, and unreferenced blobs are garbage-collected", async () => {
  await push("kept", "1", "kept layer");
  expect(
    (await send("DELETE", `gone/manifests/${await push("gone", "1", "gone layer")}`)).status,
  ).toBe(202);
  await registry.stop();
  const blobs = () =>
    ["kept layer", "gone layer", "first"].map((blob) =>
      readdirSync(join(dir, "blobs/sha256")).includes(hash("sha256", blob)),
    );
  new Storage(dir).collectGarbage(0);
  expect(blobs()).toEqual([true, true, true]);
  new Storage(dir).collectGarbage(Number.POSITIVE_INFINITY);
  expect(blobs()).toEqual([true, false, false]);
  registry = new Registry({ dir, port: 0, source, users });
  await registry.start();
  expect(await text("kept/manifests/1")).toBe(manifestOf("kept layer"));
  expect(JSON.parse(await text("gone/tags/list")).tags).toEqual([]);
});

test("a tag that looks like a temporary file is listed, and the file of an interrupted write is not", async () => {
  const digest = await push("temporary", "v1.2.3.tmp", "layer");
  await push("temporary", "v1", "layer");
  writeFileSync(join(dir, "repositories/temporary/_tags/v2.7~0.tmp"), digest);
  expect(JSON.parse(await text("temporary/tags/list")).tags).toEqual(["v1", "v1.2.3.tmp"]);
});

test("a user who is not listed can neither pull nor push, unless everyone may", async () => {
  const statuses = async (users: RegistryOptions["users"]): Promise<number[]> => {
    const other = new Registry({ dir: join(dir, "other"), port: 0, source, users });
    await other.start();
    try {
      const url = `${other.address!.replace("localhost", "127.0.0.1")}/v2/imported`;
      const pull = await fetch(`${url}/tags/list`);
      const upload = await fetch(`${url}/blobs/uploads/`, { method: "POST" });
      return [pull.status, upload.status];
    } finally {
      await other.stop();
    }
  };
  expect(await statuses([process.getuid!() + 1])).toEqual([403, 403]);
  expect(await statuses("*")).toEqual([200, 202]);
});
