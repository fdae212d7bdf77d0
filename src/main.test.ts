// What the program says of itself and of names that it does not know.
//
// @integration

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_VERSION, releaseOf } from "./api/version.ts";
import { VERSION } from "./platform/version.ts";

async function kubun(...args: string[]): Promise<{ code: number; out: string }> {
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "main.ts"), ...args], {
    stdout: "pipe",
    stderr: "pipe",
  });
  const [out, error, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { code, out: out + error };
}

const RELEASE = `Kubernetes ${releaseOf(DEFAULT_VERSION)}`;
const all = new RegExp(
  `^kubun ${RegExp.escape(VERSION)}\n${RegExp.escape(RELEASE)}\netcd 3\\.\\d+\\.\\d+\nflannel 0\\.\\d+\\.\\d+\nBun `,
);
const KUBERNETES = new RegExp(`^${RegExp.escape(RELEASE)}\n$`);
const rows: [line: string, code: number, says: RegExp][] = [
  ["--version", 0, all],
  ["version", 0, all],
  ["version", 0, /\ncommit ([0-9a-f]{40}(-dirty)?|unknown)\nbuild /],
  [
    "licenses",
    0,
    /Apache License.*JavaScriptCore.*GNU LIBRARY GENERAL.*GNU LESSER GENERAL.*\nhono \d.*Permission is hereby granted/s,
  ],
  ["status --version", 0, all],
  ["kubelet --version", 0, KUBERNETES],
  ["kube-apiserver version", 0, KUBERNETES],
  ["store --version", 0, /^etcd Version: 3\.\d+\.\d+\n/],
  ["help status", 0, /Usage:\n {2}kubun status \[flags\]/],
  ["statsu", 2, /unknown command "statsu"; did you mean 'status'\?/],
  ["create cluster", 2, /unknown command "create"; did you mean 'kubun up --name NAME'\?/],
  ["cluster delete", 2, /did you mean 'kubun down --purge'\?/],
  [
    "calicoctl ipam shwo",
    2,
    /unknown command "calicoctl ipam shwo"; did you mean 'calicoctl ipam show'\?/,
  ],
  ["etcd snapshot --help", 0, /Commands:\n {2}etcd snapshot save /],
  [
    "store --help",
    0,
    /Usage:\n {2}kubun etcd \[flags\]\n\nAliases:\n {2}kubun store\n\nSubcommands:\n {2}etcd snapshot save /,
  ],
  ["load docker-image app", 2, /did you mean 'kubun image load'\?/],
  ["up dev", 2, /unexpected argument "dev" \(did you mean --name dev\?\)/],
  ["help", 0, /^kubun .*kubun up --name dev --detach\n/],
  ["help --all", 0, /\nClusters of several machines:\n/],
  ["node add", 2, /unknown command "node add"; did you mean 'kubun up --name NAME --nodes N'\?/],
  ["up -d", 2, /unknown shorthand flag: -d \(did you mean --detach\?\)/],
  ["frobnicate", 2, /unknown command "frobnicate"; 'kubun help --all' lists the commands/],
  ["scheduler --leader-elct", 2, /unknown flag: --leader-elct \(did you mean --leader-elect\?\)/],
];
for (const [line, code, says] of rows) {
  test.concurrent(`kubun ${line}`, async () => {
    const result = await kubun(...line.split(" "));
    expect(result.out).toMatch(says);
    expect(result.code).toBe(code);
  });
}

test("a link with the name of an original is that program", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-names-"));
  try {
    for (const [name, says] of [
      ["kubelet", KUBERNETES],
      ["flanneld", /^v0\.\d+\.\d+\n$/],
    ] as const) {
      symlinkSync(join(import.meta.dir, "../bin/kubun"), join(dir, name));
      expect(Bun.spawnSync([join(dir, name), "--version"]).stdout.toString()).toMatch(says);
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
});
