// Bulk data through the API server, the kubelet and the runtime, with kubectl as the client.
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import type * as core from "../../src/api/gen/core/v1.ts";
import { IMAGE } from "../../src/kubelet/testing/node.ts";
import { ok } from "../cluster.ts";

export interface Target {
  kubeconfig: string;
  /** A scratch directory. */
  dir: string;
}

export interface Transfer {
  name: string;
  bytes: number;
  /** Resolves with the seconds that it took. */
  run(target: Target): Promise<number>;
}

const MEBIBYTE = 2 ** 20;
const FORWARDED_MIB = 128;
const COPIED_MIB = 64;
/** The file stays below the size at which a kubelet rotates it. */
const LOG_LINES = 60_000;
const LOG_LINE_BYTES = 100;
const SOURCE_PORT = 8000;
const SINK_PORT = 8001;

const script = `
ln -s busybox /bin/tar
busybox dd if=/dev/zero of=/tmp/file bs=1M count=${COPIED_MIB} 2>/dev/null
nc -ll -p ${SOURCE_PORT} -e busybox dd if=/dev/zero bs=1M count=${FORWARDED_MIB} status=none &
nc -ll -p ${SINK_PORT} -e busybox dd of=/dev/null bs=1M count=${FORWARDED_MIB} iflag=fullblock status=none &
yes ${"x".repeat(LOG_LINE_BYTES - 1)} | head -n ${LOG_LINES}
echo ready
wait`;

/** Its last log line is "ready". */
export const pod: core.Pod = {
  metadata: { name: "streams" },
  spec: {
    // containerd would not see the token's volume, as upstream's kubelet has a mount namespace of
    // its own here.
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 0,
    containers: [
      { name: "c", image: IMAGE, imagePullPolicy: "Never", command: ["sh", "-c", script] },
    ],
  },
};

export const kubectl = ({ kubeconfig, dir }: Target, ...args: string[]): string[] => [
  "kubectl",
  `--kubeconfig=${kubeconfig}`,
  `--cache-dir=${join(dir, "cache")}`,
  ...args,
];

async function timeCommand(command: string[]): Promise<number> {
  const startedAt = performance.now();
  await ok(command);
  return (performance.now() - startedAt) / 1000;
}

/** Times one forwarded connection until the pod closes it, without kubectl's start. */
async function timeForwarded(
  target: Target,
  podPort: number,
  sentMiB: number,
  receivedMiB: number,
): Promise<number> {
  await using forwarder = Bun.spawn(kubectl(target, "port-forward", "streams", `:${podPort}`), {
    stderr: "ignore",
  });
  const { value: firstLine } = await forwarder.stdout.getReader().read();
  const port = Number(/:(\d+) ->/.exec(new TextDecoder().decode(firstLine))?.[1]);
  const startedAt = performance.now();
  const socket = connect(port, "127.0.0.1");
  const closed = once(socket, "close");
  socket.resume();
  const block = new Uint8Array(MEBIBYTE);
  for (let i = 0; i < sentMiB; i++) if (!socket.write(block)) await once(socket, "drain");
  await closed;
  if (socket.bytesRead !== receivedMiB * MEBIBYTE)
    throw new Error(`port-forward delivered ${socket.bytesRead} bytes`);
  return (performance.now() - startedAt) / 1000;
}

/** In this order, because the file that is copied to the pod comes from it. */
export const transfers: readonly Transfer[] = [
  {
    name: "port-forward, from the pod",
    bytes: FORWARDED_MIB * MEBIBYTE,
    run: (target) => timeForwarded(target, SOURCE_PORT, 0, FORWARDED_MIB),
  },
  {
    name: "port-forward, to the pod",
    bytes: FORWARDED_MIB * MEBIBYTE,
    run: (target) => timeForwarded(target, SINK_PORT, FORWARDED_MIB, 0),
  },
  {
    name: "cp, from the pod",
    bytes: COPIED_MIB * MEBIBYTE,
    run: (target) =>
      timeCommand(kubectl(target, "cp", "streams:/tmp/file", join(target.dir, "file"))),
  },
  {
    name: "cp, to the pod",
    bytes: COPIED_MIB * MEBIBYTE,
    run: (target) =>
      timeCommand(kubectl(target, "cp", join(target.dir, "file"), "streams:/tmp/copy")),
  },
  {
    name: "logs",
    bytes: LOG_LINES * LOG_LINE_BYTES,
    run: (target) => timeCommand(kubectl(target, "logs", "streams")),
  },
];
