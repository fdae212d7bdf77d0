import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { restartDelay } from "../processes/back-off.ts";
import { DataDir } from "./data-dir.ts";
import { nodeHomes, nodeName, podCidrOf } from "./node-layout.ts";

test("the first node has the machine's name, and the others add a number", () => {
  const name = nodeNameOf(hostname());
  expect([0, 1, 9].map((index) => nodeName({}, index))).toEqual([name, `${name}-2`, `${name}-10`]);
  expect(nodeName({ nodeName: "before" }, 1)).toBe("before-2");
});

test("a hostname that is not a valid node name is sanitized", () => {
  const names = ["Anna", "ANNAS_PC", "pc.home.arpa", "-a_-.b", "Büro", "___"].map((host) =>
    nodeNameOf(host),
  );
  expect(names).toEqual(["anna", "annas-pc", "pc.home.arpa", "a.b", "b-ro", "node"]);
});

test("a host name of 64 characters gives node names that are distinct and valid label values", () => {
  const host = "runner-abcdefgh-project-12345678-concurrent-0.ci.corp.example.io";
  const names = [host, `${host.slice(0, -1)}x`].flatMap((h) =>
    [0, 1, 99].map((index) => nodeName({ nodeName: nodeNameOf(h) }, index)),
  );
  for (const name of names) expect(name).toMatch(/^[a-z0-9][-.a-z0-9]{0,61}[a-z0-9]$/);
  expect(new Set(names).size).toBe(6);
  expect(nodeNameOf(host.slice(1))).toBe(host.slice(1));
});

test("each node gets a /24 of the pod CIDR, and a CIDR that is too small is rejected", () => {
  expect([podCidrOf("10.244.0.0/16", 0), podCidrOf("10.244.0.0/16", 255)]).toEqual([
    "10.244.0.0/24",
    "10.244.255.0/24",
  ]);
  expect(() => podCidrOf("10.244.0.0/23", 2)).toThrow(
    "networking.podCIDR 10.244.0.0/23 has no /24 left for node 3",
  );
});

test("the data directory shows which nodes existed", () => {
  const path = mkdtempSync(join(tmpdir(), "kubun-nodes-"));
  try {
    for (const name of ["node", "node3", "node10", "log", "nodes", "node1x"])
      mkdirSync(join(path, name));
    const homes = nodeHomes(new DataDir(path), { id: "0badcafe", runDir: "/run/kubun/0badcafe" });
    expect(homes.map((h) => [h.index, h.dir, h.runDir, h.cgroupRoot])).toEqual([
      [0, join(path, "node"), "/run/kubun/0badcafe", "/kubun-0badcafe"],
      [2, join(path, "node3"), "/run/kubun/0badcafe/n3", "/kubun-0badcafe/node3"],
      [9, join(path, "node10"), "/run/kubun/0badcafe/n10", "/kubun-0badcafe/node10"],
    ]);
    expect(nodeHomes(new DataDir(join(path, "absent")), { id: "0badcafe", runDir: "/" })).toEqual(
      [],
    );
  } finally {
    rmSync(path, { recursive: true });
  }
});

test("a node that keeps exiting is restarted with a backoff of up to 30 s", () => {
  expect([0, 1, 2, 8, 9, 100].map(restartDelay)).toEqual([100, 200, 400, 25_600, 30_000, 30_000]);
});
