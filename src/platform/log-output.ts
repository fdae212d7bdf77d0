// Where log lines go by default: to stderr.

// A full disk or closed pipe must not crash the process.
process.stderr.on("error", () => {});

export const writeLogLine = (line: string): void => void process.stderr.write(line);
