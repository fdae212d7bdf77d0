// @needs linux
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listenDatagrams } from "../../testing/datagrams.ts";
import { setLogWriter } from "../log.ts";
import { sdNotify } from "./systemd.ts";

test("a state is sent to NOTIFY_SOCKET, as a path or an abstract name", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-systemd-"));
  try {
    const abstract = `kubun-${process.pid}-${Math.floor(Math.random() * 2 ** 40)}`;
    for (const [bound, named] of [
      [join(dir, "notify"), join(dir, "notify")],
      [`\0${abstract}`, `@${abstract}`],
    ] as const) {
      using socket = listenDatagrams(bound);
      sdNotify("READY=1", named);
      sdNotify("STOPPING=1", named);
      expect([socket.next(), socket.next(), socket.next()]).toEqual([
        "READY=1",
        "STOPPING=1",
        undefined,
      ]);
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a missing listener is logged, and is not fatal", () => {
  const lines: string[] = [];
  const restore = setLogWriter((line) => lines.push(line));
  try {
    sdNotify("READY=1", "/nowhere/at/all");
    sdNotify("READY=1", `/${"x".repeat(200)}`);
  } finally {
    restore();
  }
  expect(lines).toEqual([
    expect.stringContaining("Failed to notify systemd"),
    expect.stringContaining("Failed to notify systemd"),
  ]);
});
