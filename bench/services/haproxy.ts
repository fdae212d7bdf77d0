// HAProxy as a TCP proxy on a benchmark's node.
import type { Machine } from "./machine.ts";

export const HAPROXY_ADDRESS = "10.99.0.1:18080";

/** It has its default of one thread per CPU, and uses splice(2) where it expects a gain. */
export async function startHaproxy(
  machine: Machine,
  path: string,
  backend: string,
): Promise<AsyncDisposable> {
  const file = `/tmp/${machine.node.name}.haproxy`;
  await Bun.write(
    file,
    `defaults
  mode tcp
  option splice-auto
  timeout connect 5s
  timeout client 30s
  timeout server 30s
listen pods
  bind ${HAPROXY_ADDRESS}
  server pod ${backend}
`,
  );
  const child = machine.spawn(path, "-db", "-f", file);
  return {
    async [Symbol.asyncDispose]() {
      child.kill();
      await child.exited;
      await Bun.file(file).delete();
    },
  };
}
