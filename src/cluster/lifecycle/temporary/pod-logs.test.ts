import { afterAll, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { gzipSync } from "node:zlib";
import type { ClusterFile } from "../../model/cluster-file.ts";
import { DataDir } from "../../model/data-dir.ts";
import { copyPodLogs } from "./pod-logs.ts";

const dir = new DataDir(mkdtempSync(`${tmpdir()}/kubun-pod-logs-`));
afterAll(() => rmSync(dir.path, { recursive: true }));

const entry = (text: string, tag = "F"): string =>
  `2026-01-01T00:00:00.000000000Z stdout ${tag} ${text}\n`;

function write(path: string, content: string | Buffer, time = 2): void {
  mkdirSync(dirname(dir.file(path)), { recursive: true });
  writeFileSync(dir.file(path), content);
  utimesSync(dir.file(path), time, time);
}

test("each run of a container is copied whole, from every node, and no link is followed", async () => {
  const long = "x".repeat(200_000);
  const web = "node/kubelet/logs/default_web_1234/app";
  write(`${web}/0.log`, entry("before"), 1);
  write(`${web}/1.log.20260101-000000.gz`, gzipSync(entry("first") + entry(long, "P")));
  write(`${web}/1.log.20260101-000010`, entry(" end"));
  write(`${web}/1.log`, entry("the error"));
  write("secret", entry("secret"));
  symlinkSync(dir.file("secret"), dir.file(web, "2.log"));
  write("mounted/pods/default_db_5678/db/0.log", entry("ready"));
  mkdirSync(dir.file("node2"));
  const nodeMounts = [{ node: "one-2", hostPath: dir.file("mounted"), nodePath: "/var/log" }];
  const cluster = { id: "0", runDir: "", nodeName: "one", nodeMounts } as unknown as ClusterFile;

  const errors: unknown[] = [];
  await copyPodLogs(dir, cluster, dir.file("out"), (...error) => errors.push(error));
  const copies = readdirSync(dir.file("out")).map((name) => [
    name,
    readFileSync(dir.file("out", name), "utf8"),
  ]);
  expect([Object.fromEntries(copies), errors]).toEqual([
    {
      "default_web_app.log": `first\n${long} end\nthe error\n`,
      "default_web_app.previous.log": "before\n",
      "default_db_db.log": "ready\n",
    },
    [],
  ]);
});
