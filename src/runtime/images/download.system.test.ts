// A registry whose connections break off.
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { lacks } from "../../testing/needs.ts";
import { seeded } from "../../testing/seed.ts";
import { eventually } from "../../testing/until.ts";
import { ociParts } from "../testing/archives.ts";
import { rawTar } from "../testing/random-layers.ts";
import { Puller } from "./registry.ts";
import { ImageStore } from "./store.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-download-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const random = seeded();
const content = Buffer.from(Array.from({ length: 300_000 }, () => Math.floor(random() * 256)));
const parts = ociParts([rawTar([{ name: "big", type: "file", content }])]);
const layer = parts.layers[0]!;

type Answer = (request: IncomingMessage, response: ServerResponse) => void;

/** A registry with one image, whose layer is sent by `answer`. */
async function registry(answer: Answer): Promise<{ name: string; host: string } & Disposable> {
  const small = new Map([parts.config, parts.manifest].map((blob) => [digestOf(blob), blob]));
  const server = createServer((request, response) => {
    const last = request.url!.split("/").at(-1)!;
    if (last === digestOf(layer)) answer(request, response);
    else response.end(small.get(last) ?? parts.manifest);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { name: `${host}/a:1`, host, [Symbol.dispose]: () => void server.close() };
}

/** Sends part of the layer starting at `from`, then drops the connection. */
async function some(
  store: ImageStore,
  response: ServerResponse,
  from: number,
  count: number,
): Promise<void> {
  response.writeHead(from === 0 ? 200 : 206, {
    "content-length": layer.length - from,
    ...(from === 0 ? {} : { "content-range": `bytes ${from}-${layer.length - 1}/${layer.length}` }),
  });
  const part = layer.subarray(from, from + count);
  if (from + count >= layer.length) return void response.end(part);
  response.write(part);
  // fetch discards unread data when its connection fails.
  const files = () =>
    readdirSync(store.root, { recursive: true, encoding: "utf8" }).map((name) =>
      statSync(join(store.root, name)),
    );
  await eventually(() => expect(files().map(({ size }) => size)).toContain(from + count));
  response.destroy();
}

const first = (request: IncomingMessage): number =>
  Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? "")?.[1] ?? 0);

test.skipIf(lacks("root"))("an interrupted download resumes", async () => {
  const asked: number[] = [];
  using server = await registry((request, response) => {
    asked.push(first(request));
    some(store, response, first(request), 100_000);
  });
  const store = new ImageStore(join(dir, "resumed"));
  const image = await new Puller(store).pull(server.name);
  expect(readFileSync(join(store.lowerDirs(image)[0]!, "big")).equals(content)).toBe(true);
  expect(asked.length).toBeGreaterThan(2);
  expect(asked).toEqual([...new Set(asked)].sort((a, b) => a - b));
  expect(readdirSync(join(store.root, "tmp"))).toEqual([]);
});

test.skipIf(lacks("root"))(
  "bytes already received are skipped if the registry ignores ranges",
  async () => {
    let asked = 0;
    using server = await registry((_, response) =>
      some(store, response, 0, asked++ === 0 ? 100_000 : layer.length),
    );
    const store = new ImageStore(join(dir, "whole"));
    const image = await new Puller(store).pull(server.name);
    expect(readFileSync(join(store.lowerDirs(image)[0]!, "big")).equals(content)).toBe(true);
  },
);

test.skipIf(lacks("root"))(
  "a failed download reports its progress, and the next pull resumes it",
  async () => {
    let isUp = false;
    const asked: number[] = [];
    using server = await registry((request, response) => {
      asked.push(first(request));
      if (isUp || first(request) === 0)
        some(store, response, first(request), isUp ? layer.length : 100_000);
      else response.destroy();
    });
    const store = new ImageStore(join(dir, "again"));
    const puller = new Puller(store);
    const error = await puller.pull(server.name).catch((e: Error) => e.message);
    const came = asked.at(-1)!;
    expect(error).toStartWith(
      `download of blob ${digestOf(layer)} was interrupted after ${came} of ${layer.length} bytes: `,
    );
    expect(error).toEndWith(`${server.host} closed the connection`);
    isUp = true;
    const image = await puller.pull(server.name);
    expect(asked.at(-1)).toBe(came);
    expect(came).toBeGreaterThan(0);
    expect(existsSync(join(store.lowerDirs(image)[0]!, "big"))).toBe(true);
  },
);
