// Kernel parameters (k8s.io/component-helpers/node/util/sysctl).

/** The namespace that isolates a parameter, or all with a prefix; undefined if none is known to. Takes dots or slashes as separators. */
export function sysctlNamespace(name: string): "ipc" | "net" | undefined {
  if (/^net[./]/.test(name)) return "net";
  return /^(kernel[./](sem$|shm|msg)|fs[./]mqueue[./])/.test(name) ? "ipc" : undefined;
}
