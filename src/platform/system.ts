// The compiler replaces `process.platform` with a constant, which src/testing/as-macos.ts could not
// override.
const { platform } = process;

/** False on macOS, the only other supported operating system, where only the control plane runs. */
export const isLinux: boolean = platform === "linux";
