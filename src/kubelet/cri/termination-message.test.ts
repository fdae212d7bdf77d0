// @needs linux
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { mkfifo } from "../../platform/ffi.ts";
import { ContainerStatusSchema } from "../../rpc/gen/cri/runtime_pb.ts";
import { terminationMessage } from "./termination-message.ts";

test("the termination message is read only from a regular file", async () => {
  const dir = mkdtempSync(join(tmpdir(), "last-words-"));
  const messageOf = (name: string) =>
    terminationMessage(
      create(ContainerStatusSchema, {
        annotations: { "io.kubernetes.container.terminationMessagePath": "/dev/termination-log" },
        mounts: [{ containerPath: "/dev/termination-log", hostPath: join(dir, name) }],
      }),
    );
  try {
    writeFileSync(join(dir, "words"), "done");
    writeFileSync(join(dir, "secret"), "of the host");
    symlinkSync("secret", join(dir, "link"));
    mkfifo(join(dir, "pipe"), 0o600);
    expect(await messageOf("words")).toBe("done");
    expect(await messageOf("link")).toStartWith(
      `Error on reading termination log ${join(dir, "link")}: ELOOP`,
    );
    expect(await messageOf("pipe")).toBe("");
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test("FallbackToLogsOnError gives the last 80 whole lines", async () => {
  const dir = mkdtempSync(join(tmpdir(), "last-words-"));
  const logPath = join(dir, "0.log");
  const record = (text: string): string => `2026-01-01T00:00:00Z ${text}\n`;
  const log = [
    record("stdout F old").repeat(100),
    record("stdout P .").repeat(200),
    record("stderr F warning"),
    record("stdout P  failed"),
  ];
  const annotations = {
    "io.kubernetes.container.terminationMessagePolicy": "FallbackToLogsOnError",
  };
  try {
    writeFileSync(logPath, log.join(""));
    expect(
      await terminationMessage(
        create(ContainerStatusSchema, { annotations, logPath, exitCode: 1 }),
      ),
    ).toBe(`${"old\n".repeat(78)}warning\n${".".repeat(200)} failed`);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
