import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { LogFile, type LogFileOptions } from "./file.ts";

let directory: string;
let now: number;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "kubun-log-"));
  now = Date.parse("2026-01-31T10:20:30.400Z");
});
afterEach(() => rmSync(directory, { recursive: true }));

const open = (options: Partial<LogFileOptions> = {}) =>
  new LogFile({
    path: join(directory, "audit.log"),
    maxSize: 10,
    maxAge: 0,
    maxBackups: 0,
    compress: false,
    now: () => now,
    ...options,
  });
const read = (name: string) => readFileSync(join(directory, name), "utf8");

test("a full file is rotated with a timestamp, including after a restart", () => {
  const first = open();
  first.write("12345\n");
  first.close();
  const second = open();
  second.write("6789\n");
  second.close();
  expect(read("audit-2026-01-31T10-20-30.400.log")).toBe("12345\n");
  expect(read("audit.log")).toBe("6789\n");
  expect(statSync(join(directory, "audit.log")).mode & 0o777).toBe(0o600);
});

test("backups are limited by count and age", () => {
  const file = open({ maxBackups: 2, maxAge: 60_000 });
  for (const seconds of [0, 1, 2, 3]) {
    now += seconds * 1000;
    file.write(`${seconds}23456789\n`);
  }
  expect(readdirSync(directory).length).toBe(3);
  now += 61_000;
  file.write("123456789\n");
  file.close();
  expect(readdirSync(directory).length).toBe(2);
});

test("backups can be compressed", async () => {
  const file = open({ compress: true });
  file.write("123456789\n");
  file.write("next\n");
  await file.close();
  const packed = readFileSync(join(directory, "audit-2026-01-31T10-20-30.400.log.gz"));
  expect(gunzipSync(packed).toString()).toBe("123456789\n");
});

test("logging goes on after another program has removed the file", async () => {
  const file = open();
  file.write("123456789\n");
  rmSync(join(directory, "audit.log"));
  file.write("next\n");
  await file.close();
  expect(read("audit.log")).toBe("next\n");
});

test("rotation keeps the file's mode", async () => {
  const file = open({ compress: true });
  chmodSync(join(directory, "audit.log"), 0o640);
  file.write("123456789\n");
  file.write("next\n");
  await file.close();
  const modes = readdirSync(directory).map((name) => statSync(join(directory, name)).mode & 0o777);
  expect(modes).toEqual([0o640, 0o640]);
});

test("a device is not rotated", async () => {
  symlinkSync("/dev/null", join(directory, "audit.log"));
  const file = open();
  file.write("123456789\n");
  file.write("next\n");
  await file.close();
  expect(readdirSync(directory)).toEqual(["audit.log"]);
});

test("a closed log does not write to a descriptor that may be another file's", async () => {
  const file = open();
  await file.close();
  expect(() => file.write("late\n")).toThrow("the audit log is closed");
});
