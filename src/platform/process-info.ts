// Facts about this process and its machine, for code that also runs on Web APIs alone.

export const environmentVariable = (name: string): string | undefined => process.env[name];

export const hostname = (): string => process.getBuiltinModule("node:os").hostname();

export const processId = (): number => process.pid;

export const uptimeSeconds = (): number => process.uptime();

/** The runtime, and the operating system and CPU in Go's notation, as /version reports them. */
export const runtimeInfo = (): { compiler: string; platform: string } => ({
  compiler: process.versions.deno
    ? `deno ${process.versions.deno}`
    : `bun ${process.versions.bun ?? ""}`.trim(),
  platform: `${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}`,
});

/** The CPU time of this thread, or else of the process. */
export function cpuMilliseconds(): number {
  const { user, system } = process.threadCpuUsage?.() ?? process.cpuUsage();
  return (user + system) / 1000;
}
