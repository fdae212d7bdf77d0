// Test helpers that run pods through the CRI.
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type ContainerConfigSchema,
  ContainerState,
  type ContainerStatus,
  type PodSandboxConfigSchema,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { until } from "../../testing/until.ts";
import { BUSYBOX, type TestHost } from "./host.ts";

export type PodInit = MessageInitShape<typeof PodSandboxConfigSchema>;
export type ContainerInit = MessageInitShape<typeof ContainerConfigSchema>;

let counter = 0;

export function podConfig(host: TestHost, more: Partial<PodInit> = {}): PodInit {
  const n = counter++;
  return {
    metadata: { name: `pod-${n}`, namespace: "default", uid: `uid-${n}`, attempt: 0 },
    hostname: `pod-${n}`,
    logDirectory: `${host.dir}/logs/pod-${n}`,
    ...more,
  } as PodInit;
}

export async function runPod(
  host: TestHost,
  more: Partial<PodInit> = {},
  handler = "",
): Promise<{ id: string; config: PodInit }> {
  const config = podConfig(host, more);
  const { podSandboxId } = await host.runtime.runPodSandbox({ config, runtimeHandler: handler });
  return { id: podSandboxId, config };
}

/**
 * Creates and starts a container that runs `shell` with `sh -c`. `more` overrides fields of the
 * container config.
 */
export async function startContainer(
  host: TestHost,
  pod: { id: string; config: PodInit },
  shell: string,
  more: Partial<ContainerInit> = {},
): Promise<string> {
  const n = counter++;
  const config = {
    metadata: { name: `c-${n}`, attempt: 0 },
    image: { image: BUSYBOX },
    command: ["sh", "-c", shell],
    logPath: `c-${n}/0.log`,
    linux: {},
    ...more,
  } as ContainerInit;
  const { containerId } = await host.runtime.createContainer({
    podSandboxId: pod.id,
    config,
    sandboxConfig: pod.config,
  });
  await host.runtime.startContainer({ containerId });
  return containerId;
}

export async function statusOf(host: TestHost, containerId: string): Promise<ContainerStatus> {
  return (await host.runtime.containerStatus({ containerId })).status!;
}

/** Waits for a container's end. */
export async function waitForExit(host: TestHost, containerId: string): Promise<ContainerStatus> {
  return await until("the container to exit", async () => {
    const status = await statusOf(host, containerId);
    return status.state === ContainerState.CONTAINER_EXITED ? status : undefined;
  });
}

/** Returns a container's output, without the prefixes of the CRI log format. */
export async function logOf(host: TestHost, containerId: string): Promise<string> {
  const { logPath } = await statusOf(host, containerId);
  const text = await Bun.file(logPath).text();
  return text
    .split("\n")
    .map((line) => /^\S+ std(?:out|err) ([FP]) (.*)$/.exec(line))
    .map((line) => (line === null ? "" : `${line[2]}${line[1] === "P" ? "" : "\n"}`))
    .join("")
    .replace(/\n$/, "");
}
