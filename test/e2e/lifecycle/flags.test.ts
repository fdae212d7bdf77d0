// What a later `up` does with the saved settings, and what its dry run says beforehand.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { program, type Result, TestCluster } from "../support/cluster.ts";

let cluster: TestCluster;
beforeAll(async () => {
  const { KUBUN_PROGRAM } = process.env;
  cluster = await TestCluster.up(
    [
      "--control-plane-only",
      "--apiserver-arg=anonymous-auth=false",
      "--disable=console",
      "--backup-keep=7",
    ],
    { program: KUBUN_PROGRAM ? [KUBUN_PROGRAM] : program },
  );
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const up = (...flags: string[]): Promise<Result> =>
  cluster.kubun(["up", "--detach", `--data-dir=${cluster.dataDir}`, ...flags]);

const snapshot = (): unknown => [
  readFileSync(join(cluster.dataDir, "cluster.json"), "utf8"),
  readdirSync(cluster.dataDir),
];

function write(name: string, text: string): string {
  writeFileSync(join(cluster.dir, name), text);
  return `--config=${join(cluster.dir, name)}`;
}

const clusterSpec = (): string =>
  write(
    "cluster.yaml",
    "{apiVersion: kubun.dev/v1alpha1, kind: ClusterSpec, apiServer: {args: {event-ttl: 3h}}}",
  );

test("a new flag joins the saved ones, and a restriction among them stays in force", async () => {
  expect(await up("--apiserver-arg=event-ttl=2h", "--disable=gateway")).toMatchObject({ code: 0 });
  expect(cluster.state).toMatchObject({
    apiServerArgs: ["anonymous-auth=false", "event-ttl=2h"],
    disable: ["console", "gateway"],
  });
  const anonymous = await fetch(`${cluster.state.server}/version`, {
    tls: { rejectUnauthorized: false },
  });
  expect(anonymous.status).toBe(401);
});

test.each([
  ["--apiserver-arg=tls-min-version=TLS1.3", "must be one of VersionTLS10"],
  ["--apiserver-arg=event-ttl=banana", "must be a duration"],
  ["--apiserver-arg=disable-http2-serving", "is not supported"],
  [
    "--apiserver-arg=authorization-mode=Node,RBAC --apiserver-arg=authorization-mode=RBAC",
    "more than once",
  ],
])("%s is refused, also by a dry run", async (flags, message) => {
  const before = snapshot();
  for (const extra of [[], ["--dry-run"]])
    expect(await up(...flags.split(" "), ...extra)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message),
    });
  expect(snapshot()).toEqual(before);
});

test("a dry run shows each change with its old value, and writes nothing", async () => {
  const before = snapshot();
  expect(await up("--dry-run")).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/can open .*\nNo setting would change/),
  });
  const { code, stdout } = await up("--dry-run", clusterSpec(), "--disable=console");
  expect([code, ...stdout.split("\n").slice(1)]).toEqual([
    0,
    "It would change:",
    "  --apiserver-arg: anonymous-auth=false -> (none)",
    "  --apiserver-arg: event-ttl=2h -> event-ttl=3h",
    "  --disable: gateway -> (none)",
    expect.stringMatching(/^ {2}--backup-keep: 7 -> \d+ \(default\)$/),
    expect.stringMatching(/^The steps: /),
    "",
  ]);
  expect(snapshot()).toEqual(before);
});

test("a dry run creates no cluster", async () => {
  const dataDir = join(cluster.dir, "new/cluster");
  const flags = ["--dry-run", "--control-plane-only", `--data-dir=${dataDir}`, clusterSpec()];
  expect(await cluster.kubun(["up", ...flags])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("(none) -> event-ttl=3h"),
  });
  expect(existsSync(join(cluster.dir, "new"))).toBe(false);
});

test("NAME- removes one item, and a file of flags has the whole list", async () => {
  const file = write("flags.yaml", "apiserver-arg: [event-ttl=1h, audit-log-maxage=1]");
  const { stdout } = await up(file, "--apiserver-arg=event-ttl=4h", "--disable=gateway-,dns-");
  expect(stdout).toContain("changing --apiserver-arg: anonymous-auth=false -> (none)\n");
  expect(stdout).toContain("--disable has no dns to remove\n");
  expect(cluster.state).toMatchObject({
    apiServerArgs: ["audit-log-maxage=1", "event-ttl=4h"],
    disable: ["console"],
  });
});

test("a ClusterSpec names each setting that it resets, and flags join its lists", async () => {
  const { stdout } = await up(clusterSpec(), "--apiserver-arg=anonymous-auth=false");
  expect(stdout).toContain("changing --backup-keep: 7 -> ");
  expect(stdout).toContain("changing --disable: console -> (none)\n");
  expect(cluster.state).toMatchObject({ apiServerArgs: ["event-ttl=3h", "anonymous-auth=false"] });
});
