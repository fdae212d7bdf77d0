// Where log lines go by default on the Web: to the console, at the level that the line's first
// letter names.

const consoleMethods: Readonly<Record<string, "info" | "warn">> = { I: "info", W: "warn" };

export const writeLogLine = (line: string): void =>
  console[consoleMethods[line.charAt(0)] ?? "error"](line.trimEnd());
