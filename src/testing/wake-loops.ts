// bunfig.toml preloads this file. A test fails if a work queue of its process reports a loop.
import { afterEach } from "bun:test";
import { onWarningOrError } from "../platform/log.ts";

export const WAKE_LOOP = /Reconcile keeps waking itself/;

const reports: string[] = [];

/** Returns the reports so far, which then no longer fail the test. */
export const takeWakeLoops = (): string[] => reports.splice(0);

onWarningOrError((text) => {
  if (WAKE_LOOP.test(text)) reports.push(text);
});

afterEach(() => {
  if (reports.length > 0) throw new Error(takeWakeLoops().join("\n"));
});
