// Kernel parameters (k8s.io/component-helpers/node/util/sysctl).

/**
 * The Linux namespace that isolates a sysctl or a prefix of sysctls, if one is known. The name may
 * use dots or slashes.
 */
export function sysctlNamespace(name: string): "ipc" | "net" | undefined {
  if (/^net[./]/.test(name)) return "net";
  return /^(kernel[./](sem$|shm|msg)|fs[./]mqueue[./])/.test(name) ? "ipc" : undefined;
}
