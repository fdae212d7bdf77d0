// How kubun's processes in an isolated node reach the machine's files: archives to import, layers
// to write, and the files of flags. They inherit a file descriptor of its root directory. A mount
// would show those files to every pod with a hostPath of /, and a hard link could not cross it.

/** Holds the number of that descriptor. */
export const MACHINE_ROOT_VARIABLE = "KUBUN_MACHINE_ROOT_FD";

/**
 * The prefix of the machine's paths, which is empty on the machine itself. It names the PID, so
 * that child processes can use it too.
 */
export function machineRoot(): string {
  const fd = process.env[MACHINE_ROOT_VARIABLE];
  return fd ? `/proc/${process.pid}/fd/${fd}` : "";
}
