/** The other supported system is macOS, where only the control plane runs. */
export const isLinux = process.platform === "linux";
