// Creates and starts a pod's sandbox and containers.

import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { errorMessage } from "../../platform/errors.ts";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { withPathInside } from "../../platform/linux/secure-join.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { ConfigError } from "../../pod/config-error.ts";
import { makeEnvironmentVariables } from "../../pod/env.ts";
import { createdMessage, startedMessage } from "../../pod/events.ts";
import { crashLoopWait, nextRestartCount } from "../../pod/restarts.ts";
import { findContainer, type RuntimePod } from "../../pod/runtime-pod.ts";
import { utf8 } from "../../pod/utf8.ts";
import { formatRpcError } from "../cri/client.ts";
import { type DockerConfig, dockerConfig } from "../images/credentials.ts";
import { type ResolvedImage, WaitError } from "../images/manager.ts";
import { metrics } from "../model/metrics.ts";
import type { SandboxConfig } from "../model/runtime-config.ts";
import { conditionProblem } from "../node/runtime-status.ts";
import type { Volume } from "../volumes/manager.ts";
import { containerMounts } from "../volumes/mount-list.ts";
import { containerConfig, containerLogPath, podLogDirectory, sandboxConfig } from "./config.ts";
import { type PodContext, recorder } from "./context.ts";
import type { GracePeriod } from "./grace.ts";
import { hostsFile } from "./hosts-file.ts";
import { killContainer } from "./killer.ts";
import { HookError, runHook } from "./lifecycle-hooks.ts";
import { sandboxDns } from "./sandbox-dns.ts";
import { serviceEnv } from "./service-env.ts";
import { unenforcedSettingEvents } from "./unenforced.ts";

export interface Sandbox {
  id: string;
  config: SandboxConfig;
  ips: string[];
}

/** Returns the handler of a pod's RuntimeClass, or "" for the runtime's default. */
export async function runtimeHandler(ctx: PodContext, pod: coreV1.Pod): Promise<string> {
  if (!pod.spec.runtimeClassName) return "";
  return (await ctx.runtimeClass(pod.spec.runtimeClassName)).handler;
}

export async function supportsRecursiveReadOnly(
  ctx: PodContext,
  pod: coreV1.Pod,
): Promise<boolean> {
  const [{ runtimeHandlers }, name] = await Promise.all([
    ctx.cri.runtime.status({}),
    runtimeHandler(ctx, pod),
  ]);
  return runtimeHandlers.find((h) => h.name === name)?.features?.recursiveReadOnlyMounts ?? false;
}

/** Builds the sandbox config. Records an event and throws if the spec is invalid. */
export function makeSandboxConfig(
  ctx: PodContext,
  pod: coreV1.Pod,
  attempt: number,
): SandboxConfig {
  try {
    return sandboxConfig(pod, attempt, sandboxDns(ctx, pod), ctx.node);
  } catch (error) {
    recorder(ctx, pod)(
      "Warning",
      "FailedCreatePodSandBox",
      `Failed to create pod sandbox: ${formatRpcError(error)}`,
    );
    throw error;
  }
}

/** Rejects if the pod needs a user namespace and its runtime handler does not support them. */
async function checkUserNamespaceSupport(
  ctx: PodContext,
  pod: coreV1.Pod,
  handler: string,
): Promise<void> {
  if (pod.spec.hostUsers !== false) return;
  const { runtimeHandlers } = await ctx.cri.runtime.status({});
  if (!runtimeHandlers.find((h) => h.name === handler)?.features?.userNamespaces)
    throw new Error(
      `can't set \`spec.hostUsers: false\`, RuntimeClass handler ${JSON.stringify(handler)} does not support user namespaces`,
    );
}

/** Records an event and throws if the runtime's network is not ready. */
export async function checkNetworkReady(ctx: PodContext, pod: coreV1.Pod): Promise<void> {
  if (pod.spec.hostNetwork) return;
  const { status } = await ctx.cri.runtime.status({});
  const problem = conditionProblem(status, "NetworkReady");
  if (!problem) return;
  const message = `network is not ready: ${problem}`;
  recorder(ctx, pod)("Warning", "NetworkNotReady", message);
  throw new Error(message);
}

/** Records an event and throws on failure. */
export async function prepareClaims(ctx: PodContext, pod: coreV1.Pod): Promise<void> {
  await ctx.claims.prepare(pod).catch((error: unknown) => {
    recorder(ctx, pod)(
      "Warning",
      "FailedPrepareDynamicResources",
      `Failed to prepare dynamic resources: ${formatRpcError(error)}`,
    );
    throw error;
  });
}

/** Runs a sandbox and returns its ID. Records an event and throws on failure. */
export async function createSandbox(
  ctx: PodContext,
  pod: coreV1.Pod,
  config: SandboxConfig,
): Promise<string> {
  const record = recorder(ctx, pod);
  for (const { reason, message } of ctx.podWarnings?.(pod) ?? [])
    record("Warning", reason, message);
  ctx.startCounts.add(pod.spec, "attempted");
  try {
    // The pod directory lets the kubelet find the logs and cgroup if it crashes before the sandbox
    // exists.
    await mkdir(ctx.volumes.podDir(pod.metadata.uid!), { recursive: true, mode: 0o750 });
    const [handler] = await Promise.all([
      runtimeHandler(ctx, pod),
      mkdir(config.logDirectory!, { recursive: true }),
    ]);
    await checkUserNamespaceSupport(ctx, pod, handler);
    await ctx.cgroups.create(pod);
    const { podSandboxId } = await ctx.cri.runtime.runPodSandbox({
      config,
      runtimeHandler: handler,
    });
    for (const event of unenforcedSettingEvents(pod, ctx.node)) record(...event);
    ctx.startFailures.succeeded(pod, "sandbox");
    return podSandboxId;
  } catch (error) {
    ctx.startCounts.add(pod.spec, "failed");
    ctx.startFailures.failed(pod, "sandbox", formatRpcError(error), ctx.clock.elapsed());
    record(
      "Warning",
      "FailedCreatePodSandBox",
      `Failed to create pod sandbox: ${formatRpcError(error)}`,
    );
    throw error;
  }
}

export const hostsPath = (ctx: PodContext, pod: coreV1.Pod) =>
  join(ctx.volumes.podDir(pod.metadata.uid!), "etc-hosts");

/** Writes the hosts file that the pod's containers share. */
export async function writeHosts(
  ctx: PodContext,
  pod: coreV1.Pod,
  ips: readonly string[],
): Promise<void> {
  const nodeHosts = pod.spec.hostNetwork
    ? await readFile("/etc/hosts", "utf8").catch(() => "127.0.0.1\tlocalhost\n")
    : "";
  await mkdir(ctx.volumes.podDir(pod.metadata.uid!), { recursive: true, mode: 0o750 });
  await writeFile(hostsPath(ctx, pod), hostsFile(pod, ips, ctx.node.clusterDomain, nodeHosts));
}

/** Throws WaitError CrashLoopBackOff while a container must not be started again. */
export function checkCrashLoop(
  ctx: PodContext,
  pod: coreV1.Pod,
  container: coreV1.Container,
  rt: RuntimePod,
  now: number,
): void {
  const wait = crashLoopWait(ctx.backoff, pod, container, rt, now);
  if (!wait) return;
  recorder(ctx, pod, container)("Warning", "BackOff", wait.eventMessage);
  throw new WaitError(wait.reason, wait.message, { retryAfter: wait.remainingMs });
}

/** The image of a container, pulled if need be. */
export async function ensureImage(
  ctx: PodContext,
  pod: coreV1.Pod,
  container: coreV1.Container,
  sandbox: SandboxConfig,
  signal: AbortSignal,
): Promise<ResolvedImage> {
  const missing: string[] = [];
  const reportsOnFailure = ctx.node.gates.has("PullSecretEventOnFailure");
  const reportMissing = (): void => {
    if (missing.length === 0) return;
    recorder(ctx, pod)(
      "Warning",
      "FailedToRetrieveImagePullSecret",
      `Unable to retrieve some image pull secrets (${missing.join(", ")}); attempting to pull the image may not succeed.`,
    );
  };
  const ensuring = ctx.images.ensure({
    pod,
    container,
    sandbox,
    runtimeHandler: await runtimeHandler(ctx, pod),
    async credentials() {
      const configs = await pullSecrets(ctx, pod, missing);
      if (!reportsOnFailure) reportMissing();
      return configs;
    },
    record: recorder(ctx, pod, container),
    gates: ctx.node.gates,
    signal,
  });
  return ensuring.catch((error: unknown) => {
    if (reportsOnFailure && error instanceof WaitError && error.reason === "ErrImagePull")
      reportMissing();
    throw error;
  });
}

/** The images that a container mounts as volumes, pulled if need be. Throws WaitError. */
async function mountedImages(ctx: PodContext, { pod, container, sandbox, signal }: StartInput) {
  const mounted = new Set(container.volumeMounts?.map((m) => m.name));
  const imageVolumes = (pod.spec.volumes ?? []).filter((v) => v.image && mounted.has(v.name));
  if (imageVolumes.length === 0) return undefined;
  const found = await Promise.all(
    imageVolumes.map(async ({ name, image }) => {
      const { reference = "", pullPolicy } = image!;
      const imageRequest = {
        ...container,
        image: reference,
        imagePullPolicy: pullPolicy ?? "IfNotPresent",
      };
      const { ref } = await ensureImage(ctx, pod, imageRequest, sandbox.config, signal);
      return [
        name,
        { image: ref, userSpecifiedImage: reference, annotations: sandbox.config.annotations },
      ] as const;
    }),
  );
  return new Map(found);
}

/** @param missing gets the names of the Secrets that cannot be read */
async function pullSecrets(
  ctx: PodContext,
  pod: coreV1.Pod,
  missing: string[],
): Promise<DockerConfig[]> {
  const configs: DockerConfig[] = [];
  for (const { name } of pod.spec.imagePullSecrets ?? []) {
    if (!name) continue;
    try {
      const config = dockerConfig(await ctx.secret(pod, name));
      if (config) configs.push(config);
    } catch {
      missing.push(name);
    }
  }
  return configs;
}

export interface StartInput {
  pod: coreV1.Pod;
  container: coreV1.Container;
  sandbox: Sandbox;
  image: ResolvedImage;
  rt: RuntimePod;
  /** Aborted when the pod terminates. */
  signal: AbortSignal;
  /** Runs `work` with the pod's grace period, which a later deletion can shorten. */
  withGrace<T>(work: (grace: GracePeriod) => Promise<T>): Promise<T>;
}

/** A terminating pod's grace period has passed, and a postStart hook is still running. */
export class UnfinishedHookError extends Error {
  override name = "UnfinishedHookError";
}

/**
 * Creates and starts a container and runs its postStart hook. Throws WaitError with the reason to
 * show, or UnfinishedHookError.
 */
export async function startContainer(ctx: PodContext, input: StartInput): Promise<void> {
  const { pod, container, sandbox, image, rt } = input;
  const record = recorder(ctx, pod, container);
  const restartCount = nextRestartCount(pod, rt, container.name);
  const target = (container as coreV1.EphemeralContainer).targetContainerName;

  const images = await mountedImages(ctx, input);
  const imageVolumes = images?.size ?? 0;
  metrics.imageVolumesRequested.inc(imageVolumes);
  let id: string;
  try {
    const targetId = target ? findContainer(rt, target)?.id : undefined;
    if (target && !targetId) throw new Error(`unable to find target container ${target}`);
    const [config] = await Promise.all([
      buildConfig(ctx, { ...input, images }, image, restartCount, targetId),
      mkdir(
        join(podLogDirectory(ctx.node.podLogsDir, pod), containerLogPath(container.name, 0), ".."),
        { recursive: true },
      ),
    ]);
    Object.assign(config.linux!.resources!, await ctx.topology?.resourcesOf(pod, container.name));
    id = await create(ctx, sandbox, config).catch((error: unknown) => {
      throw new WaitError("CreateContainerError", (error as Error).message, { cause: error });
    });
  } catch (error) {
    const failed =
      error instanceof WaitError
        ? error
        : new WaitError("CreateContainerConfigError", errorMessage(error), { cause: error });
    record("Warning", "Failed", `Error: ${failed.message}`);
    if (failed.reason === "CreateContainerError") metrics.imageVolumeErrors.inc(imageVolumes);
    throw failed;
  }
  metrics.imageVolumesMounted.inc(imageVolumes);
  record("Normal", "Created", createdMessage(container.name, ctx.node.gates));
  try {
    await ctx.cri.runtime.startContainer({ containerId: id });
  } catch (error) {
    record("Warning", "Failed", `Error: ${(error as Error).message}`);
    throw new WaitError("RunContainerError", (error as Error).message, { cause: error });
  }
  record("Normal", "Started", startedMessage(container.name, ctx.node.gates));
  if (container.lifecycle?.postStart) await postStart(ctx, input, id);
}

async function create(
  ctx: PodContext,
  sandbox: Sandbox,
  config: ReturnType<typeof containerConfig>,
): Promise<string> {
  const { containerId } = await ctx.cri.runtime.createContainer({
    podSandboxId: sandbox.id,
    config,
    sandboxConfig: sandbox.config,
  });
  return containerId;
}

/** The same byte limit as for a ConfigMap. */
const MAX_ENV_FILE = 2 ** 20;

/** Reads an env file from a volume. Throws ConfigError. */
async function readEnvFile(volume: string, path: string): Promise<string> {
  try {
    await checkMountResponsive(join(volume, path));
    return await withPathInside(volume, path, async (at) => {
      const found = await stat(at);
      if (!found.isFile() || found.size > MAX_ENV_FILE)
        throw new Error(`not a regular file of at most ${MAX_ENV_FILE} bytes`);
      return utf8(await readFile(at), `env file ${JSON.stringify(path)}`);
    });
  } catch (error) {
    if (error instanceof ConfigError) throw error;
    throw new ConfigError(`couldn't read env file ${JSON.stringify(path)}`, { cause: error });
  }
}

function isContainerdBefore(
  { runtimeName, runtimeVersion }: PodContext,
  major: number,
  minor: number,
): boolean {
  const [hasMajor = 0, hasMinor = 0] = runtimeVersion.replace(/^v/, "").split(".").map(Number);
  return runtimeName === "containerd" && (hasMajor - major || hasMinor - minor) < 0;
}

/** Throws if the runtime would silently ignore CDI devices. */
function checkCdi(ctx: PodContext): void {
  if (isContainerdBefore(ctx, 1, 7))
    throw new ConfigError(
      `containerd ${ctx.runtimeVersion} does not support Container Device Interface (CDI) devices: use 1.7 or later, or the embedded runtime`,
    );
}

interface ConfigInput extends StartInput {
  images: Awaited<ReturnType<typeof mountedImages>>;
}

/**
 * Mounts the container's image volumes on the node if the runtime cannot. Otherwise returns
 * undefined.
 */
async function imagesOnNode(
  ctx: PodContext,
  { pod, container, sandbox, images }: ConfigInput,
): Promise<Map<string, Volume> | undefined> {
  const { channel } = ctx.cri;
  if (!images || !channel || !isContainerdBefore(ctx, 2, 1)) return undefined;
  const { mountContainerdImage } = await import("../volumes/containerd-image.ts");
  const volumes = new Map<string, Volume>();
  for (const [name, { image }] of images) {
    const path = join(
      ctx.volumes.podDir(pod.metadata.uid!),
      "volumes/kubernetes.io~image",
      name,
      container.name,
    );
    await mountContainerdImage(
      { ...ctx.cri, channel },
      { image, sandboxId: sandbox.id, use: `${name}/${container.name}`, path },
    );
    volumes.set(name, { path, readOnly: true, isProjected: false, block: false });
  }
  return volumes;
}

async function buildConfig(
  ctx: PodContext,
  input: ConfigInput,
  image: ResolvedImage,
  restartCount: number,
  targetId: string | undefined,
) {
  const { pod, container, sandbox } = input;
  // As upstream, a device plugin gets PreStartContainer even if the environment or a mount then
  // fails.
  const devices = await ctx.devices.allocate(
    pod,
    container,
    ctx.topology?.deviceNodes(pod, container.name),
  );
  const podIPs = pod.spec.hostNetwork ? ctx.hostIPs : sandbox.ips;
  const env = await makeEnvironmentVariables(pod, container, {
    configMap: (name) => ctx.objects.configMap(pod, name),
    secret: (name) => ctx.objects.secret(pod, name),
    file: (volume, path) => readEnvFile(ctx.volumes.volume(pod, volume).path, path),
    addresses: { podIPs, hostIPs: ctx.hostIPs },
    allocatable: ctx.allocatable(),
    services: serviceEnv(
      await ctx.services(pod),
      pod.metadata.namespace ?? "",
      pod.spec.enableServiceLinks ?? true,
    ),
  });
  await ctx.volumes.checkMountsResponsive(pod, container);
  const imageVolumes = await imagesOnNode(ctx, input);
  const mounts = await containerMounts({
    pod,
    container,
    env,
    volume: (name) => imageVolumes?.get(name) ?? ctx.volumes.volume(pod, name),
    ...(input.images && !imageVolumes ? { images: input.images } : {}),
    podDir: ctx.volumes.podDir(pod.metadata.uid!),
    hostsFile: hostsPath(ctx, pod),
    paths: ctx.node.paths,
    recursiveReadOnly: () => supportsRecursiveReadOnly(ctx, pod),
  }).catch((error: unknown) => {
    throw error instanceof ConfigError
      ? error
      : new ConfigError(errorMessage(error), { cause: error });
  });
  const blockDevices = (container.volumeDevices ?? []).map(({ name, devicePath }) => {
    const { path, readOnly } = ctx.volumes.volume(pod, name);
    return { containerPath: devicePath, hostPath: path, permissions: readOnly ? "r" : "mrw" };
  });
  const parts = {
    blockDevices,
    ...(devices ? { devices } : {}),
    claimCdiDevices: ctx.claims.devicesOf(pod, container),
    imageRef: image.ref,
    imageUser: image.user,
    restartCount,
    env,
    mounts,
    ...(targetId ? { targetId } : {}),
  };
  const config = containerConfig(pod, container, parts, ctx.node);
  if (config.CDIDevices?.length) checkCdi(ctx);
  return config;
}

/**
 * A terminating pod waits for its hook, as upstream, so that preStop and the stop signal come after
 * it. Unlike upstream, it waits for at most the grace period.
 */
async function waitForHook(hook: Promise<void>, { signal, withGrace }: StartInput): Promise<void> {
  await unlessAborted(hook, signal).catch(async (error: unknown) => {
    if (!signal.aborted) throw error;
    if (!(await withGrace((grace) => grace.waitFor(hook)))) throw new UnfinishedHookError();
  });
}

async function postStart(ctx: PodContext, input: StartInput, id: string): Promise<void> {
  const { pod, container, sandbox } = input;
  const podIP = sandbox.ips[0] ?? ctx.hostIPs[0] ?? "";
  const record = recorder(ctx, pod, container);
  const hookAbort = new AbortController();
  try {
    const hook = runHook(container.lifecycle!.postStart!, {
      clock: ctx.clock,
      cri: ctx.cri,
      container,
      containerId: id,
      podIP,
      version: ctx.version,
      record,
      signal: hookAbort.signal,
    });
    await waitForHook(hook, input);
  } catch (error) {
    if (!(error instanceof HookError)) throw error;
    const message = "FailedPostStartHook";
    record("Warning", message, "PostStartHook failed");
    const rt = await ctx.pleg.refresh(pod.metadata.uid!);
    const running = rt.containers.find((c) => c.id === id);
    if (running)
      await input.withGrace((grace) =>
        killContainer(ctx, { pod, container: running, grace, message, podIP }),
      );
    // Only the crash back-off delays the restart, so that it shares a sync with others, as upstream.
    throw new WaitError("PostStartHookError", error.message, { cause: error, retryAfter: 0 });
  } finally {
    hookAbort.abort();
  }
}
