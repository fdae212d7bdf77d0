// bunfig.toml preloads this file. A test fails if a work queue of its process reports a loop.

import { afterEach } from "bun:test";
import { WAKE_LOOP } from "../client/loop-detector.ts";
import { onWarningOrError } from "../platform/log.ts";

const reports: string[] = [];

/** Returns the reports so far, which then no longer fail the test. */
export const takeWakeLoops = (): string[] => reports.splice(0);

onWarningOrError((text) => {
  if (text.includes(WAKE_LOOP)) reports.push(text);
});

afterEach(() => {
  if (reports.length > 0) throw new Error(takeWakeLoops().join("\n"));
});
