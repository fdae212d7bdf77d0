// The Container Device Interface (cncf-tags/container-device-interface, SPEC.md). Vendor spec files
// define the container edits for each "vendor.com/class=name".
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Shape, validateShape } from "../../api/config/shape.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { describeDevice } from "./devices.ts";
import type { OciDevice, OciDeviceRule, OciHook, OciSpec } from "./types.ts";

/** Later directories take precedence. */
export const cdiDirs = ["/etc/cdi", "/var/run/cdi"];

const hookNames: ReadonlySet<string> = new Set([
  "prestart",
  "createRuntime",
  "createContainer",
  "startContainer",
  "poststart",
  "poststop",
]);

interface DeviceNode extends Partial<OciDevice> {
  path: string;
  hostPath?: string;
  permissions?: string;
}

interface Edits {
  env?: string[];
  deviceNodes?: DeviceNode[];
  mounts?: { hostPath: string; containerPath: string; type?: string; options?: string[] }[];
  hooks?: ({ hookName: string } & OciHook)[];
  additionalGids?: number[];
  intelRdt?: object;
  deviceCgroupRules?: { type: "b" | "c"; major: number; minor: number; permissions?: string }[];
  netDevices?: { hostInterfaceName: string }[];
}

interface CdiFile {
  kind: string;
  containerEdits?: Edits;
  devices?: { name: string; containerEdits?: Edits }[];
}

const editsShape: Shape = {
  env: ["string"],
  deviceNodes: [
    {
      path: "string",
      hostPath: "string",
      type: "string",
      permissions: "string",
      major: "integer",
      minor: "integer",
      fileMode: "integer",
      uid: "integer",
      gid: "integer",
    },
  ],
  mounts: [{ hostPath: "string", containerPath: "string", type: "string", options: ["string"] }],
  hooks: [
    { hookName: "string", path: "string", args: ["string"], env: ["string"], timeout: "integer" },
  ],
  additionalGids: ["integer"],
};
const fileShape: Shape = {
  kind: "string",
  containerEdits: editsShape,
  devices: [{ name: "string", containerEdits: editsShape }],
};

interface CdiDevice {
  path: string;
  edits: Edits;
  /** The spec file, whose edits apply to all its devices. */
  file: CdiFile;
  directory: number;
}

async function read(path: string): Promise<CdiFile> {
  const { parseDocument } = await import("../../api/config/documents.ts");
  try {
    const file = validateShape<Partial<CdiFile>>(
      parseDocument(readTextFile(path)) ?? {},
      fileShape,
      "ignore",
    );
    if (!/^[^/]+\/[^/]+$/.test(file.kind ?? ""))
      throw new Error('its kind must be "vendor.com/class"');
    return file as CdiFile;
  } catch (error) {
    throw new Error(`${path} is not a valid CDI spec: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

/** Reads all spec files. An invalid file affects only the containers that need its devices. */
async function devices(
  directories: readonly string[],
): Promise<{ found: Map<string, CdiDevice>; errors: Error[] }> {
  const found = new Map<string, CdiDevice>();
  const conflicts = new Set<string>();
  const errors: Error[] = [];
  for (const [directory, dir] of directories.entries()) {
    const names = statSync(dir, { throwIfNoEntry: false })?.isDirectory()
      ? readdirSync(dir).sort()
      : [];
    for (const name of names.filter((n) => /\.(json|ya?ml)$/.test(n))) {
      const path = join(dir, name);
      const file = await read(path).catch((error: Error) => void errors.push(error));
      for (const device of file?.devices ?? []) {
        const id = `${file!.kind}=${device.name}`;
        const other = found.get(id);
        if (other?.directory === directory) {
          errors.push(
            new Error(`conflicting device ${JSON.stringify(id)} (specs ${path}, ${other.path})`),
          );
          conflicts.add(id);
        } else found.set(id, { path, edits: device.containerEdits ?? {}, file: file!, directory });
      }
    }
  }
  for (const id of conflicts) found.delete(id);
  return { found, errors };
}

/**
 * Translates a path that a driver in a pod has named, such as one below /var/lib/kubelet, to its
 * path on the host.
 */
export type HostPathOf = (path: string) => string;

function withHostPaths(edits: Edits, hostPathOf: HostPathOf): Edits {
  /** Translates the path in "/path", "--flag=/path" or "NAME=/path". */
  const argument = (text: string): string =>
    text.replace(/(?<=^|^[\w-]+=)\/.*/, (path) => hostPathOf(path));
  return {
    ...edits,
    deviceNodes: edits.deviceNodes?.map((node) => ({
      ...node,
      hostPath: hostPathOf(node.hostPath ?? node.path),
    })),
    mounts: edits.mounts?.map((mount) => ({ ...mount, hostPath: argument(mount.hostPath) })),
    // Only startContainer runs in the container's root.
    hooks: edits.hooks?.map((hook) =>
      hook.hookName === "startContainer"
        ? hook
        : {
            ...hook,
            path: hostPathOf(hook.path),
            args: hook.args?.map(argument),
            env: hook.env?.map(argument),
          },
    ),
  };
}

/**
 * Applies the container edits of the named CDI devices to an OCI spec. Throws an Error if no CDI
 * spec file defines a device.
 */
export async function injectDevices(
  spec: OciSpec,
  names: readonly string[],
  directories: readonly string[] = cdiDirs,
  hostPathOf: HostPathOf = (path) => path,
): Promise<void> {
  if (names.length === 0) return;
  const { found, errors } = await devices(directories);
  const missing = names.filter((name) => !found.has(name));
  if (missing.length > 0) {
    const why = errors.length > 0 ? `: ${errors.map((e) => e.message).join("; ")}` : "";
    throw new Error(
      `CDI device injection failed: unresolvable CDI devices ${missing.join(", ")}${why}`,
    );
  }
  const requested = names.map((name) => found.get(name)!);
  const specFiles = new Set(requested.map((w) => w.file));
  for (const { containerEdits } of specFiles)
    if (containerEdits) apply(spec, withHostPaths(containerEdits, hostPathOf));
  for (const { edits } of requested) apply(spec, withHostPaths(edits, hostPathOf));
}

const depth = (path: string) => path.split("/").filter((part) => part !== "").length;

function apply(spec: OciSpec, edits: Edits): void {
  const {
    env = [],
    deviceNodes = [],
    deviceCgroupRules = [],
    mounts = [],
    hooks = [],
    additionalGids = [],
    intelRdt,
    netDevices,
  } = edits;
  const { process, linux } = spec;
  const [network] = netDevices ?? [];
  if (network)
    throw new Error(
      `this runtime cannot move host network devices into containers: ${network.hostInterfaceName}`,
    );
  const nameOf = (variable: string) => variable.split("=")[0];
  for (const variable of env)
    process.env = [...process.env.filter((e) => nameOf(e) !== nameOf(variable)), variable];
  for (const node of deviceNodes) addNode(spec, node);
  for (const { type, major, minor, permissions } of deviceCgroupRules)
    allow(spec, { type, major, ...(minor >= 0 ? { minor } : {}) }, permissions);
  for (const { containerPath, hostPath, type = "bind", options = [] } of mounts)
    spec.mounts = [
      ...spec.mounts.filter((m) => m.destination !== containerPath),
      { destination: containerPath, source: hostPath, type, options },
    ].sort((a, b) => depth(a.destination) - depth(b.destination));
  for (const { hookName, ...hook } of hooks) {
    if (!hookNames.has(hookName)) throw new Error(`unknown hook name ${JSON.stringify(hookName)}`);
    spec.hooks ??= {};
    spec.hooks[hookName] = [...(spec.hooks[hookName] ?? []), hook];
  }
  const groups = new Set([
    ...(process.user.additionalGids ?? []),
    ...additionalGids.filter((gid) => gid > 0),
  ]);
  if (groups.size > 0) process.user.additionalGids = [...groups];
  if (intelRdt) linux.intelRdt = intelRdt;
}

/** Unspecified fields come from the host device. The owner defaults to the container's user. */
function addNode(spec: OciSpec, { hostPath, permissions, ...node }: DeviceNode): void {
  const { user } = spec.process;
  const at = hostPath ?? node.path;
  const host = node.type === "p" || (node.type && node.major) ? undefined : statHostDevice(at);
  if (host && node.type && node.type !== host.type)
    throw new Error(
      `CDI device (${JSON.stringify(node.path)}, ${JSON.stringify(at)}), host type mismatch (${node.type}, ${host.type})`,
    );
  const { type, major, minor } = { major: 0, minor: 0, ...node, ...host } as OciDevice;
  const [uid, gid] = [node.uid ?? user.uid, node.gid ?? user.gid];
  const { fileMode } = node;
  const device: OciDevice = {
    path: node.path,
    type,
    major,
    minor,
    ...(fileMode !== undefined ? { fileMode } : {}),
    ...(uid > 0 ? { uid } : {}),
    ...(gid > 0 ? { gid } : {}),
  };
  spec.linux.devices = [
    ...(spec.linux.devices ?? []).filter((d) => d.path !== device.path),
    device,
  ];
  if (type === "c" || type === "b") allow(spec, { type, major, minor }, permissions);
}

function statHostDevice(path: string): OciDevice {
  try {
    const found = describeDevice(path, path);
    if (found) return found;
  } catch (error) {
    throw new Error(
      `failed to stat CDI host device ${JSON.stringify(path)}: ${(error as Error).message}`,
      { cause: error },
    );
  }
  throw new Error(`failed to stat CDI host device ${JSON.stringify(path)}: not a device node`);
}

function allow(
  { linux }: OciSpec,
  device: Omit<OciDeviceRule, "allow" | "access">,
  permissions = "rwm",
): void {
  const access = permissions === "none" ? "" : permissions;
  linux.resources.devices = [
    ...(linux.resources.devices ?? []),
    { allow: true, ...device, access },
  ];
}
