// What a backup and a restore make of other machines' answers. One local server stands for the API
// server and its proxy to the nodes.
//
// @needs linux
import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type * as core from "../api/gen/core/v1.ts";
import { internalError, notFound, type StatusError } from "../api/status.ts";
import { Pki } from "../cluster/credentials/pki.ts";
import { handleImageCall } from "../cluster/images/endpoint.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, ownProcess } from "../cluster/model/data-dir.ts";
import { FORMAT } from "../migrations/format.ts";
import { encodeArchive } from "./archive.ts";
import { type NodeCall, type ReadRequest, serveNodeCall } from "./node-calls.ts";
import { readOtherMachines, type Wanted } from "./read-machines.ts";
import { RunningCluster } from "./running-cluster.ts";
import { type BackupPart, entryOf } from "./state.ts";
import { nodeNamed, removeTemporaries, settings, stream, temporary, write } from "./testing.ts";

let nodes: core.Node[];
/** By name. Others do not exist. */
let volumes: Record<string, core.PersistentVolumeStatus | StatusError>;
/** By node, its answer to a read. Others run the real handlers on `joined`. */
let answers: Record<string, ((request: ReadRequest) => BackupPart[]) | StatusError>;
let reads: [node: string, names: readonly string[]][];
let joined: DataDir;

const failure = ({ status }: StatusError): Response =>
  Response.json({ ...status, apiVersion: "v1", kind: "Status" }, { status: status.code! });

async function answerOf(node: string, call: NodeCall): Promise<Response> {
  const answer = answers[node];
  const request = call.args as ReadRequest;
  if (call.method === "read")
    reads.push([node, "volumes" in request ? request.volumes : request.images]);
  if (answer instanceof Error) return failure(answer);
  const body = answer
    ? encodeArchive(stream(...answer(request)))
    : serveNodeCall(joined.file("node"), call);
  return new Response(Buffer.concat(await Array.fromAsync(body)));
}

const dir = new DataDir(temporary());
const pki = Pki.open(dir.file("pki"));
pki.leaf({ name: "admin", commonName: "admin" });
const { cert, key } = pki.leaf({ name: "apiserver", commonName: "api", hosts: ["127.0.0.1"] });

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  tls: { cert, key },
  async fetch(request) {
    const [resource, name, , handler, method] = new URL(request.url).pathname.split("/").slice(3);
    if (resource === "persistentvolumes") {
      const status = volumes[name!] ?? notFound({ resource }, name!);
      return status instanceof Error ? failure(status) : Response.json({ metadata: {}, status });
    }
    if (!name) return Response.json({ metadata: {}, items: nodes });
    const args = await request.json();
    return handler === "images"
      ? Response.json(await handleImageCall("", joined.file("node"), method!, args))
      : await answerOf(name, { method, args } as NodeCall);
  },
});

const cluster: ClusterFile = {
  ...settings,
  runtime: undefined,
  server: server.url.origin,
  pid: process.pid,
  startTime: ownProcess().start,
};

beforeEach(() => {
  nodes = ["first", "a", "b"].map((name) => nodeNamed(name));
  [volumes, answers, reads] = [{}, {}, []];
  joined = new DataDir(temporary());
  write(joined.file("cluster.json"), JSON.stringify({ ...settings, format: FORMAT }));
  write(joined.file("node/volumes/pvc-a/table"), "rows");
});

afterAll(async () => {
  await server.stop(true);
  removeTemporaries();
});

const read = (wanted: Partial<Wanted>, from = cluster) =>
  Array.fromAsync(readOtherMachines(dir, from, { volumes: [], images: [], nodes, ...wanted }));

/** The parts besides files. */
const outcomeOf = async (...args: Parameters<typeof read>) =>
  (await read(...args)).filter(({ type }) => type !== "entry" && type !== "data");

function bound(name: string, node: string | undefined) {
  volumes[name] = { phase: "Bound" };
  return { name, node, isBound: true };
}

describe("the volumes of other machines", () => {
  test("are read from their own nodes", async () => {
    write(joined.file("node/volumes/pvc-unwanted/table"));
    const parts = await read({ volumes: [bound("pvc-a", "a")] });
    expect(reads).toEqual([["a", ["pvc-a"]]]);
    expect(parts.slice(-2)).toMatchObject([
      { type: "data", bytes: new TextEncoder().encode("rows") },
      { type: "volume", name: "pvc-a" },
    ]);
  });

  test("are missing once each, with the reason, and cost no others", async () => {
    nodes.push(nodeNamed("down", "Unknown"), nodeNamed("c"));
    answers.b = notFound({ resource: "paths" }, "volumes");
    answers.c = () => [{ type: "missing", name: "pvc-c", why: "too busy" }];
    const places = { a: "a", empty: "a", b: "b", c: "c", down: "down", homeless: undefined };
    const wanted = Object.entries(places).map(([name, node]) => bound(`pvc-${name}`, node));
    expect(await outcomeOf({ volumes: wanted })).toMatchObject([
      { type: "volume", name: "pvc-a" },
      { type: "discard", path: "restored-volumes/pvc-empty" },
      { type: "discard", path: "restored-volumes/pvc-b" },
      { type: "missing", name: "pvc-c", why: "too busy" },
      { type: "missing", name: "pvc-empty", why: "its directory is missing on node a" },
      { type: "missing", name: "pvc-b", why: "node b: its kubun is too old for this: upgrade it" },
      { type: "missing", name: "pvc-down", why: "node down is not Ready" },
      { type: "missing", name: "pvc-homeless", why: "its node no longer exists" },
    ]);
  });

  test("are not missing if they were unbound, or have been released or deleted since", async () => {
    const wanted = ["unbound", "released", "deleted", "unknown"].map((name) => bound(name, "down"));
    wanted[0]!.isBound = false;
    volumes = {
      unbound: { phase: "Bound" },
      released: { phase: "Released" },
      unknown: internalError(""),
    };
    expect(await read({ volumes: wanted })).toMatchObject([{ type: "missing", name: "unknown" }]);
  });

  test("are taken back if their node sends something else", async () => {
    answers.a = () => [entryOf("pki/ca.key", { kind: "file", size: 0 })];
    expect(await read({ volumes: [bound("pvc-a", "a")] })).toMatchObject([
      { type: "discard", path: "restored-volumes/pvc-a" },
      { type: "missing", why: "node a: its answer has a part that was not asked for" },
    ]);
  });

  test("do not share the IDs of their precopies, with each other or with this machine", async () => {
    answers.a = answers.b = () => [{ type: "precopy", id: 1, size: 0 }];
    const parts = await read({ volumes: [bound("pvc-a", "a"), bound("pvc-b", "b")] });
    const ids = parts.flatMap((part) => (part.type === "precopy" ? part.id : []));
    expect(new Set([1, ...ids]).size).toBe(3);
  });
});

describe("the images of other machines", () => {
  const sends =
    (name: string) =>
    (request: ReadRequest): BackupPart[] => [
      entryOf(`${(request as { imagesDir: string }).imagesDir}/layer`, { kind: "file", size: 0 }),
      { type: "images", names: [name], references: [name, "sha256:01"] },
    ];

  test("are each fetched once, into a directory for each node", async () => {
    nodes.push(nodeNamed("c"));
    answers = { a: sends("x:1"), b: sends("y:1") };
    const parts = await read({ images: ["x:1", "y:1"] });
    expect(reads).toEqual([
      ["a", ["x:1", "y:1"]],
      ["b", ["y:1"]],
    ]);
    expect(parts).toMatchObject([{}, { names: ["x:1"] }, {}, { names: ["y:1"] }]);
    expect(parts[0]).not.toEqual(parts[2]!);
  });

  test("are missing if only a node that is down or fails lists them", async () => {
    nodes = [
      nodeNamed("first", "True", ["pulled:1"]),
      nodeNamed("down", "False", ["x:1", "pulled:1", "pulled:2", "sent:1"]),
      nodeNamed("broken", "True", ["y:1"]),
      nodeNamed("idle", "False"),
      nodeNamed("a", "True", ["pulled:2"]),
      nodeNamed("b"),
    ];
    answers = { broken: internalError("no disk"), a: () => [], b: sends("sent:1") };
    const images = ["x:1", "y:1", "pulled:1", "pulled:2", "sent:1"];
    expect(await outcomeOf({ images })).toMatchObject([
      { type: "discard" },
      { type: "images", names: ["sent:1"] },
      { type: "missing images", names: ["x:1"], why: "node down is not Ready" },
      { type: "missing images", names: ["y:1"], why: expect.stringMatching(/broken.*no disk/) },
    ]);
  });
});

test("the backup of a stopped cluster lacks what other machines have", async () => {
  nodes = [nodeNamed("a", "True", ["x:1"])];
  const wanted = [bound("pvc-a", "a"), bound("pvc-b", undefined)];
  volumes = {};
  const why = "node a is on another machine, and the cluster is not running";
  expect(await read({ volumes: wanted, images: ["x:1"] }, settings)).toEqual([
    { type: "missing images", names: ["x:1"], why },
    { type: "missing", name: "pvc-a", why },
    { type: "missing", name: "pvc-b", why: "its node no longer exists" },
  ]);
});

describe("a restored volume", () => {
  test.each(["first", "a"])("reaches the node %s, which then lists it", async (node) => {
    using running = await RunningCluster.connect(dir, cluster);
    const from = temporary();
    write(`${from}/table`, "restored");
    expect(await running.addVolume(node, { directory: "pvc-new" }, from)).toEqual([]);
    const home = node === "first" ? dir : joined;
    expect(readFileSync(home.file("node/volumes/pvc-new/table"), "utf8")).toBe("restored");
    expect(await running.listVolumes(node)).toEqual({
      dir: home.file("node/volumes"),
      names: expect.arrayContaining(["pvc-new"]),
    });
  });

  test.each(["first", "a"])("sets the newer data of node %s aside, once", async (node) => {
    using running = await RunningCluster.connect(dir, cluster);
    const volumes = (node === "first" ? dir : joined).file("node/volumes");
    const read = (path: string) => readFileSync(`${volumes}/${path}/table`, "utf8");
    for (const [written, kept] of [
      ["newer", "restored"],
      ["later", "later"],
    ]) {
      write(`${volumes}/pvc-a/table`, written);
      const from = temporary();
      write(`${from}/table`, "restored");
      await running.addVolume(node, { directory: "pvc-a", asideName: ".set-aside-a" }, from);
      expect([read("pvc-a"), read(".set-aside-a")]).toEqual([kept!, "newer"]);
    }
  });

  test("does not stay on a machine without nodes, and a node's failure has its name", async () => {
    using running = await RunningCluster.connect(dir, { ...cluster, runtime: "none" });
    answers.first = internalError("no disk");
    await expect(running.listVolumes("first")).rejects.toThrow(/^node first: .*no disk/);
  });
});
