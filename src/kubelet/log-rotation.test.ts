import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logger } from "../platform/log.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { container, exited, runtimePod } from "../pod/testing.ts";
import type { Cri } from "./cri/client.ts";
import type { Pleg } from "./cri/pleg.ts";
import { LogRotation, planRotation } from "./log-rotation.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "rotation-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test("keeps as many files as asked, the older ones compressed", () => {
  const files = ["0.log.20260101-000001.gz", "0.log.20260101-000002.gz", "0.log.20260101-000003"];
  expect(planRotation(files, 5)).toEqual({ remove: [], compress: ["0.log.20260101-000003"] });
  expect(planRotation(files, 3)).toEqual({
    remove: files.slice(0, 2),
    compress: ["0.log.20260101-000003"],
  });
});

test("a file that is already compressed does not count twice", () => {
  const files = ["0.log.1.gz", "0.log.2", "0.log.2.gz"];
  expect(planRotation(files, 4)).toEqual({ remove: ["0.log.2"], compress: [] });
});

test("a full log is rotated, and a log is reopened after an interrupted rotation", async () => {
  const path = (name: string) => join(dir, `${name}.log`);
  const containers = ["full", "short", "lost"].map((name) =>
    container(name, { id: name, logPath: path(name) }),
  );
  containers.push(exited("gone", 0, { id: "gone", logPath: path("gone") }));
  writeFileSync(path("full"), "0123456789");
  writeFileSync(path("short"), "0");
  writeFileSync(`${path("lost")}.20260101-000001`, "before");
  const reopened: string[] = [];
  const runtime = {
    reopenContainerLog: async ({ containerId }: { containerId: string }) => {
      reopened.push(containerId);
      writeFileSync(path(containerId), "");
    },
  };
  const rotation = new LogRotation({
    cri: { runtime } as unknown as Cri,
    pleg: { pods: new Map([["u1", runtimePod([], containers)]]) } as unknown as Pleg,
    log: logger("rotation-test"),
    maxSize: 10,
    period: 10_000,
    maxFiles: 3,
    clock: new SimulatedClock(),
  });
  await rotation.rotateAll();
  await rotation.rotateAll();
  expect(reopened).toEqual(["full", "lost"]);
  expect(readdirSync(dir).filter((f) => f.startsWith("full")).length).toBe(2);
  expect(readFileSync(`${path("lost")}.20260101-000001`, "utf8")).toBe("before");
});
