// Where log lines go by default: to stderr.
import { runtime } from "./runtime/runtime.ts";

// A full disk or closed pipe must not crash the process.
runtime.onOutputError(process.stderr, () => {});

export const writeLogLine = (line: string): void => void process.stderr.write(line);
