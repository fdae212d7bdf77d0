// Defaults that both the settings and the code behind them need.

/** Milliseconds. */
export const RUNTIME_REQUEST_TIMEOUT = 120_000;

/** Host IDs are allocated to user namespaces in multiples of this. */
export const ID_BLOCK = 65_536;

export interface MachineFiles {
  readonly machineIdFile: readonly string[];
  readonly bootIdFile: readonly string[];
}

export const machineFiles: MachineFiles = {
  machineIdFile: ["/etc/machine-id", "/var/lib/dbus/machine-id"],
  bootIdFile: ["/proc/sys/kernel/random/boot_id"],
};
